package account

import (
	"bytes"
	"slices"
)

// KeyVersions records which of an account's codes and tokens were made before a key rotation, and with which key
// version. It doesn't depend on a clock.
type KeyVersions struct {
	Present uint32 `cbor:"1,keyasint,omitempty"`
	// Former is the key version of the codes with sequence numbers up to LastCode and LastStepCode.
	Former       uint32 `cbor:"2,keyasint,omitempty"`
	LastCode     uint32 `cbor:"3,keyasint,omitempty"`
	LastStepCode uint32 `cbor:"4,keyasint,omitempty"`

	Tokens []FormerToken `cbor:"5,keyasint,omitempty"`
}

// Rotation says which version of three cluster keys is in use: the key that computes sent codes, the MAC key for stored
// secrets (the pepper), and the device-trust key. They are rotated together. In all fields and
// results of this file, version 0 is the first one.
type Rotation struct {
	Version  uint32 `cbor:"1,keyasint,omitempty"`
	Previous uint32 `cbor:"2,keyasint,omitempty"`
	// AfterTheft is the newest version that has replaced stolen keys; 0: none has.
	AfterTheft uint32 `cbor:"3,keyasint,omitempty"`
}

// FormerToken records the version of the MAC key (the pepper) for a link's or a grant's token that was issued before a
// key rotation.
type FormerToken struct {
	Nonce  []byte `cbor:"1,keyasint"` // the link, or Grant.Random
	Pepper uint32 `cbor:"2,keyasint,omitempty"`
}

// OfCode returns the version of the key that computes the sent or pushed code with this sequence number.
func (k *KeyVersions) OfCode(number uint32) uint32 {
	if number != 0 && number <= k.LastCode {
		return k.Former
	}
	return k.Present
}

// OfStepCode returns the version of the key that computes the two-step verification code with this sequence number.
func (k *KeyVersions) OfStepCode(number uint32) uint32 {
	if number != 0 && number <= k.LastStepCode {
		return k.Former
	}
	return k.Present
}

// OfToken returns the version of the MAC key (the pepper) that made a link's or a grant's token. nonce is the link, or
// Grant.Random.
func (k *KeyVersions) OfToken(nonce []byte) uint32 {
	for _, token := range k.Tokens {
		if bytes.Equal(token.Nonce, nonce) {
			return token.Pepper
		}
	}
	return k.Present
}

// AppPasswordPeppers lists the versions of the MAC key (the pepper) under which an app password is tried, the present
// one last. The previous one is always among them, so that the time of an answer doesn't tell who has old passwords.
func (s *State) AppPasswordPeppers(rotation Rotation) []uint32 {
	versions := []uint32{rotation.Previous, rotation.Version}
	if s != nil {
		for _, password := range s.AppPasswords.List {
			versions = append(versions, password.Pepper)
		}
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}

// pepperedSecret is a credential that is stored only as MACs: backup codes, a recovery key or an app password.
type pepperedSecret struct {
	id     string
	added  Time
	pepper uint32
}

func (s *State) listPepperedSecrets() (all []pepperedSecret) {
	if codes := &s.BackupCodes; len(codes.Left) > 0 {
		all = append(all, pepperedSecret{BackupCodesID, codes.Added, codes.Pepper})
	}
	if twoStep := &s.TwoStep; len(twoStep.Key) > 0 {
		all = append(all, pepperedSecret{RecoveryKeyID, twoStep.KeyAt, twoStep.KeyPepper})
	}
	for _, password := range s.AppPasswords.List {
		all = append(all, pepperedSecret{password.ID, password.Added, password.Pepper})
	}
	return all
}

// CountSecretsBelow counts the sets of backup codes, recovery keys and app passwords whose MACs were made with a key
// older than this version.
func (s *State) CountSecretsBelow(version uint32) int {
	return len(slices.DeleteFunc(s.listPepperedSecrets(), func(x pepperedSecret) bool { return x.pepper >= version }))
}

// ExposedCredentials returns the ids of the seeds, backup codes, recovery key and app passwords from before a time. A thief with
// the keys of that time can compute the codes of the seeds, and guess at the others offline.
func (s *State) ExposedCredentials(until Time) (ids []string) {
	for i := range s.Credentials {
		if credential := &s.Credentials[i]; credential.Added < until {
			ids = append(ids, credential.ID)
		}
	}
	for _, secret := range s.listPepperedSecrets() {
		if secret.added < until {
			ids = append(ids, secret.id)
		}
	}
	return ids
}
