//go:build cgo

package pkcs11

import (
	"crypto/ecdh"
	"errors"
	"fmt"
	"slices"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

const dayLabel = "strongroom-day"

// CreateDayKey makes the key pair for a calendar day on the token (see hsm.DayKey), unless it exists. The key can only
// be used for ECDH. Its private half can't be extracted, copied or changed.
func (s *session) CreateDayKey(day uint32) (hsm.DayKey, error) {
	p, err := s.lockLibrary()
	if err != nil {
		return hsm.DayKey{}, err
	}
	defer s.unlockLibrary()
	made := hsm.DayKey{Day: day, X963: s.backend.features.x963}
	public, private, err := s.findDayKey(p, day)
	if err != nil {
		return hsm.DayKey{}, err
	}
	if public == 0 || private == 0 { // half of one is what a crash left
		if err := s.destroyDayKey(p, day); err != nil {
			return hsm.DayKey{}, err
		}
		tokenObjectsMu.Lock()
		public, _, err = s.generateDayKey(p, tokenPlacement(dayLabel, day))
		tokenObjectsMu.Unlock()
		if err != nil {
			return hsm.DayKey{}, translateError("making the key of a day", err)
		}
	}
	made.Public, err = s.readPublicKeyDER(p, public)
	return made, err
}

func (s *session) generateDayKey(
	p *cryptoki, place []*pkcs11.Attribute,
) (public, private pkcs11.ObjectHandle, err error) {
	place = slices.Clip(place)
	return p.GenerateKeyPair(s.handle, newMechanism(pkcs11.CKM_EC_KEY_PAIR_GEN),
		append(place, newAttribute(pkcs11.CKA_EC_PARAMS, oidP256), newAttribute(pkcs11.CKA_VERIFY, false)),
		append(s.backend.features.limitTo(pkcs11.CKM_ECDH1_DERIVE, place),
			newAttribute(pkcs11.CKA_PRIVATE, true), newAttribute(pkcs11.CKA_SENSITIVE, true),
			newAttribute(pkcs11.CKA_EXTRACTABLE, false), newAttribute(pkcs11.CKA_DERIVE, true),
			newAttribute(pkcs11.CKA_DECRYPT, false), newAttribute(pkcs11.CKA_UNWRAP, false), newAttribute(pkcs11.CKA_SIGN, false),
			newAttribute(pkcs11.CKA_COPYABLE, false), newAttribute(pkcs11.CKA_MODIFIABLE, false)))
}

// findDayKey finds the private and the public half of a day's key pair, and returns 0 for a missing one. Handles are
// not remembered: a destroyed key must not be found.
func (s *session) findDayKey(p *cryptoki, day uint32) (public, private pkcs11.ObjectHandle, err error) {
	keys, err := s.listOwnKeys(p, dayLabel)
	if err != nil {
		return 0, 0, err
	}
	halves := map[uint]*pkcs11.ObjectHandle{pkcs11.CKO_PUBLIC_KEY: &public, pkcs11.CKO_PRIVATE_KEY: &private}
	for _, k := range keys {
		if half := halves[k.class]; half != nil && k.version == day {
			if *half != 0 {
				return 0, 0, errors.New("finding the key of a day: the token has two keys for the same day, " +
					"but must have only one")
			}
			*half = k.handle
		}
	}
	return public, private, nil
}

// DayKeys lists the calendar days for which the token has a key pair (see hsm.DayKey), or one half of a pair.
func (s *session) DayKeys() ([]uint32, error) {
	p, err := s.lockLibrary()
	if err != nil {
		return nil, err
	}
	defer s.unlockLibrary()
	keys, err := s.listOwnKeys(p, dayLabel)
	if err != nil {
		return nil, err
	}
	var days []uint32
	for _, k := range keys {
		days = append(days, k.version)
	}
	slices.Sort(days)
	return slices.Compact(days), nil
}

func (s *session) OpenDay(day uint32, sealed []byte) (*hsm.Secret, error) {
	p, err := s.lockLibrary()
	if err != nil {
		return nil, err
	}
	defer s.unlockLibrary()
	public, private, err := s.findDayKey(p, day)
	if err != nil {
		return nil, err
	}
	if public == 0 || private == 0 {
		return nil, fmt.Errorf("finding the key of a day: %w", hsm.ErrNoKey)
	}
	return s.openDay(p, day, public, private, sealed)
}

func (s *session) openDay(
	p *cryptoki, day uint32, public, private pkcs11.ObjectHandle, sealed []byte,
) (*hsm.Secret, error) {
	point, err := s.readECPoint(p, public)
	if err != nil {
		return nil, err
	}
	key, err := ecdh.P256().NewPublicKey(point)
	if err != nil {
		return nil, fmt.Errorf("reading the key of a day: %w", err)
	}
	x := &dayExchange{s, p, private, key}
	if s.backend.features.x963 {
		return hsm.OpenDayX963(day, sealed, func(ephemeral *ecdh.PublicKey, info []byte) ([]byte, error) {
			return x.deriveSecret(ephemeral, pkcs11.CKD_SHA256_KDF, info)
		})
	}
	return hsm.OpenDaySecret(day, x, sealed)
}

// dayExchange is a key of a day as an ecdh.KeyExchanger, within one call of its session.
type dayExchange struct {
	s       *session
	p       *cryptoki
	private pkcs11.ObjectHandle
	public  *ecdh.PublicKey
}

func (x *dayExchange) PublicKey() *ecdh.PublicKey { return x.public }
func (x *dayExchange) Curve() ecdh.Curve          { return ecdh.P256() }

// ECDH computes a shared secret in the module, and returns it in clear. That is safe: it protects only one sealed
// value, which the host gets anyway.
func (x *dayExchange) ECDH(peer *ecdh.PublicKey) ([]byte, error) {
	return x.deriveSecret(peer, pkcs11.CKD_NULL, nil)
}

func (x *dayExchange) deriveSecret(peer *ecdh.PublicKey, kdf uint, info []byte) ([]byte, error) {
	shared, err := x.p.DeriveKey(x.s.handle,
		[]*pkcs11.Mechanism{pkcs11.NewMechanism(pkcs11.CKM_ECDH1_DERIVE,
			pkcs11.NewECDH1DeriveParams(kdf, info, peer.Bytes()))},
		x.private, []*pkcs11.Attribute{
			newAttribute(pkcs11.CKA_CLASS, pkcs11.CKO_SECRET_KEY), newAttribute(pkcs11.CKA_KEY_TYPE, pkcs11.CKK_GENERIC_SECRET),
			newAttribute(pkcs11.CKA_VALUE_LEN, 32), newAttribute(pkcs11.CKA_TOKEN, false), newAttribute(pkcs11.CKA_PRIVATE, true),
			newAttribute(pkcs11.CKA_SENSITIVE, false), newAttribute(pkcs11.CKA_EXTRACTABLE, true),
		})
	if err != nil {
		return nil, translateError("computing ECDH with a day key", err)
	}
	defer func() { _ = x.p.DestroyObject(x.s.handle, shared) }()
	values, err := x.p.GetAttributeValue(x.s.handle, shared, []*pkcs11.Attribute{newAttribute(pkcs11.CKA_VALUE, nil)})
	if err != nil {
		return nil, translateError("reading the ECDH secret of a day key", err)
	}
	return values[0].Value, nil
}

// DestroyDayKey destroys a day's key pair, the private half first, so that this node can no longer decrypt what was
// sealed to it.
func (s *session) DestroyDayKey(day uint32) error {
	p, err := s.lockLibrary()
	if err != nil {
		return err
	}
	defer s.unlockLibrary()
	return s.destroyDayKey(p, day)
}

func (s *session) destroyDayKey(p *cryptoki, day uint32) error {
	public, private, err := s.findDayKey(p, day)
	if err != nil {
		return err
	}
	tokenObjectsMu.Lock()
	defer tokenObjectsMu.Unlock()
	for _, object := range []pkcs11.ObjectHandle{private, public} {
		if object == 0 {
			continue
		}
		if err := s.destroyObjectLocked(p, object); err != nil {
			return err
		}
	}
	return nil
}
