//go:build cgo

package pkcs11

import (
	"errors"
	"slices"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// allowedMechanisms returns the attribute that lets a key work only with these mechanisms.
func allowedMechanisms(mechanisms ...uint) *pkcs11.Attribute {
	var list []byte
	for _, m := range mechanisms {
		list = appendWord(list, uint64(m))
	}
	return newAttribute(pkcs11.CKA_ALLOWED_MECHANISMS, list)
}

// limitTo adds CKA_ALLOWED_MECHANISMS to a template, so that its key works with only one mechanism. If the module
// doesn't support that attribute, it returns the template unchanged.
func (f *moduleFeatures) limitTo(mechanism uint, template []*pkcs11.Attribute) []*pkcs11.Attribute {
	if !f.limitsMechanisms {
		return template
	}
	return slices.Concat([]*pkcs11.Attribute{allowedMechanisms(mechanism)}, template)
}

// limitToRFC5649 restricts a wrapping key's template to AES key wrap with padding, if the module supports that. The
// mechanism can have two numbers.
func (f *moduleFeatures) limitToRFC5649(template []*pkcs11.Attribute) []*pkcs11.Attribute {
	return withAttribute(f.limitTo(f.kwp, template), allowedMechanisms(f.kwpLimit...))
}

// arrivalLimit returns the CKA_ALLOWED_MECHANISMS that a transport key forces on the keys that it unwraps. It has one
// template for the wrapping key and the binding key, so the list has the mechanisms of both. Each key's type and uses
// rule out the other's mechanism.
func (f *moduleFeatures) arrivalLimit() *pkcs11.Attribute {
	return allowedMechanisms(append([]uint{pkcs11.CKM_SHA256_HMAC}, f.kwpLimit...)...)
}

// withArrivalLimit sets CKA_ALLOWED_MECHANISMS in an imported key's template to the list that the transport key forces
// on it, if the module supports that.
func (f *moduleFeatures) withArrivalLimit(template []*pkcs11.Attribute) []*pkcs11.Attribute {
	if !f.forcesMechanisms {
		return template
	}
	return withAttribute(template, f.arrivalLimit())
}

// tryLimitingMechanisms tests whether all kinds of keys still work with CKA_ALLOWED_MECHANISMS. If not, keys are made
// without it. Either way, the tests for key extraction (see leakSearch) show which mechanisms the module really
// refuses.
func (t *probe) tryLimitingMechanisms() (string, error) {
	if !t.hasClusterTemplate || t.blob == nil {
		return "not tried", nil // an earlier trial has said why
	}

	// A key also allows the standard's present number, so that it outlives an update that drops the module's own.
	own := []uint{t.features.kwp}
	withStandard := slices.Compact(slices.Sorted(slices.Values([]uint{t.features.kwp, ckmAESKeyWrapKWP})))

	// Each is tried twice, because one passing fault would leave a key without its limit for good.
	before := *t.features
	var err error
	for _, limit := range [][]uint{withStandard, withStandard, own, own} {
		t.features.limitsMechanisms, t.features.kwpLimit = true, limit
		if err = t.useLimitedKeys(); err == nil {
			return "", nil
		}
		*t.features = before
	}

	if errors.Is(err, hsm.ErrFull) {
		return "", err
	}
	return "it has none, so other mechanisms must be switched off: " + err.Error(), nil
}

// listUsableKWPNumbers returns the mechanism numbers that may stand for AES key wrap with padding (kwpMechanisms).
// Those that the token's wrapping keys accept come first, because an updated module may offer a new number that the
// existing keys don't allow.
func (t *probe) listUsableKWPNumbers() []uint {
	stored, _ := t.listOwnKeys(t.p, wrappingLabel) // Open searches again, and reports a failure
	accepted := slices.DeleteFunc(slices.Clone(kwpMechanisms), func(number uint) bool {
		return slices.ContainsFunc(stored, func(k ownKey) bool {
			_, err := t.backend.lib.shim.wrap(uint(t.handle), number, uint(k.handle), uint(t.seed))
			return err != nil
		})
	})

	others := slices.DeleteFunc(slices.Clone(kwpMechanisms), func(m uint) bool { return slices.Contains(accepted, m) })
	return append(accepted, others...)
}

// useLimitedKeys tests that each kind of key can be made and used with CKA_ALLOWED_MECHANISMS set. It skips the RSA
// key, which takes too long.
func (t *probe) useLimitedKeys() (err error) {
	limited := *t
	if limited.wrapping, err = t.generateWrappingKey(t.p, sessionPlacement); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = t.p.DestroyObject(t.handle, limited.wrapping)
		}
	}()
	if limited.blob, err = t.wrap(limited.wrapping, t.seed); err != nil {
		return translateError("sealing a seed", err)
	}

	for _, try := range []trialFunc{
		(*probe).tryUnsealing, (*probe).tryCheckValues, (*probe).tryP256Signature, (*probe).trySealingSigner,
		(*probe).tryDayKey, (*probe).tryMakingLogKey,
	} {
		if _, err := limited.runInScratchSession(try); err != nil {
			return err
		}
	}

	_ = t.p.DestroyObject(t.handle, t.wrapping)
	*t = limited
	return nil
}

func (t *probe) tryMakingLogKey() (string, error) {
	_, _, err := t.generateNodeKey(t.p, sessionPlacement, t.features.ed25519)
	return "", translateError("making the key of the log", err)
}

// tryForcingMechanisms tests whether the module lets an unwrap template force CKA_ALLOWED_MECHANISMS on imported keys.
// An AES key stands in for the transport key.
func (t *probe) tryForcingMechanisms() (string, error) {
	t.features.forcesMechanisms = t.features.limitsMechanisms
	if t.features.forcesMechanisms && t.isArrivalLimitForced() {
		return "", nil
	}

	t.features.forcesMechanisms = false
	return "it has none, so a node sets the limit itself", nil
}

func (t *probe) isArrivalLimitForced() bool {
	var memory arena
	defer memory.free()
	f := t.features

	carrier, err := t.generatePlainAESKey(newAttribute(pkcs11.CKA_WRAP, true), newAttribute(pkcs11.CKA_UNWRAP, true),
		f.transportUnwrapTemplate(&memory, false, f.nestsTemplates))
	if err != nil {
		return false
	}
	aesKey, err := t.generatePlainAESKey(newAttribute(pkcs11.CKA_EXTRACTABLE, true))
	if err != nil {
		return false
	}
	receive := func(key pkcs11.ObjectHandle, template []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
		blob, err := t.wrap(carrier, key)
		if err != nil {
			return 0, err
		}
		return t.unwrap(carrier, blob, template)
	}

	binding, err := receive(t.seed, f.receivedBindingKeyTemplate(&memory, sessionPlacement, false))
	if err != nil || t.checkKnownSeedMAC(binding, hsm.SHA256) != nil {
		return false
	}
	template := f.receivedWrappingKeyTemplate(&memory, sessionPlacement, false)
	if _, err := receive(aesKey, template); err != nil {
		return false
	}

	return !t.canLiftLimit(t.p, template, func(template []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
		return receive(aesKey, template)
	})
}

// canLiftLimit reports whether a key can be unwrapped without the CKA_ALLOWED_MECHANISMS that the transport key should
// force on it.
func (s *session) canLiftLimit(p *cryptoki, template []*pkcs11.Attribute, unwrap keyMaker) bool {
	for _, lifted := range [][]*pkcs11.Attribute{
		withAttribute(template, allowedMechanisms(pkcs11.CKM_AES_CBC_PAD)),
		withoutAttribute(template, pkcs11.CKA_ALLOWED_MECHANISMS),
	} {
		key, err := unwrap(lifted)
		if err != nil {
			continue
		}

		// The module may have added the limit by itself. It may also sort the list, so only the lengths are compared.
		got, err := p.GetAttributeValue(s.handle, key, []*pkcs11.Attribute{newAttribute(pkcs11.CKA_ALLOWED_MECHANISMS, nil)})
		_ = p.DestroyObject(s.handle, key)
		if err != nil || len(got[0].Value) != len(s.backend.features.arrivalLimit().Value) {
			return true
		}
	}
	return false
}
