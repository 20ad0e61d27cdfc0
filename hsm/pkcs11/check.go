//go:build cgo

package pkcs11

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/miekg/pkcs11"
	"github.com/tink-crypto/tink-go/v2/kwp/subtle"

	"strongroom.internal/hsm"
)

// Check tests a module more thoroughly than Open does. It logs in once, and neither creates nor destroys anything on
// the token. If the module lacks a required function or protection, Check returns both the report and hsm.ErrUnfit.
func Check(_ context.Context, c Config) (*Report, error) {
	return runTrialsAndReport(c, slices.Concat(trials, slowTrials("", false)), nil)
}

// runTrialsAndReport tests a module, and returns the report. It runs the tests in first. If afterRestart isn't nil, it
// then reloads the library, logs in again, and runs those tests. If all pass, it finally looks for ways to extract
// keys.
func runTrialsAndReport(c Config, first, afterRestart []trial) (*Report, error) {
	b, err := connect(c)
	if err != nil {
		return nil, err
	}
	defer func() { _ = b.Close() }()
	r := &Report{
		Module: b.info.Manufacturer + " " + b.info.Model, Firmware: b.info.Firmware, Token: b.info.Label, Serial: b.info.Serial,
	}

	if r.Trials, err = b.runTrials(first); err != nil {
		return nil, err
	}
	r.OAEPHash = b.features.oaep.name

	if afterRestart != nil {
		if err := b.reconnect(); err != nil {
			return nil, err
		}
		more, err := b.runTrials(afterRestart)
		if err != nil {
			return nil, err
		}
		r.Trials = append(r.Trials, more...)
	}

	if errorIfUnfit(r.Trials) == nil { // the search needs keys that work
		if err := b.addLeaksToReport(r); err != nil {
			return nil, err
		}
	}
	return r, errorIfUnfit(r.Trials)
}

// reconnect closes the backend and opens it again, so that the module reads its keys from its storage.
// Nothing else may use the backend meanwhile.
func (b *Backend) reconnect() error {
	_ = b.Close()
	again, err := connect(b.config)
	if err != nil {
		return err
	}

	b.lib, b.login, b.closed = again.lib, again.login, false
	return nil
}

func (b *Backend) addLeaksToReport(r *Report) error {
	err := b.withSession(func(s *session, p *cryptoki) error {
		s.searchModuleLeaks(p, (*leakSearch).noteUnknownMechanisms)
		return s.searchModuleAndStoredKeys(p)
	})

	r.Trials = append(r.Trials, b.leaks.module.asTrials()...)
	r.NotChecked, r.Warning = b.leaks.unchecked, b.leaks.warning
	return err
}

// slowTrials returns the trials that take too long for each start of a node.
func slowTrials(safesHash string, onToken bool) []trial {
	return []trial{
		{"random numbers", "QR codes", func(t *probe) (string, error) {
			_, err := t.p.GenerateRandom(t.handle, sha256.Size)
			return "", translateError("drawing a seed", err)
		}},
		{"key check values", "creating and joining a cluster", (*probe).tryCheckValues},
		{"receiving a wrapping key", "joining", func(t *probe) (string, error) {
			return t.tryReceivingKeys(safesHash, onToken)
		}},
	}
}

func (t *probe) tryCheckValues() (string, error) {
	if t.blob == nil {
		return "", errUntried
	}
	binding, err := t.generateBindingKey(t.p, sessionPlacement)
	if err == nil {
		_, err = t.computeKeyChecks(t.p, map[uint32]pkcs11.ObjectHandle{1: t.wrapping}, binding)
	}
	return "", err
}

// tryReceivingKeys tests that the module can import a wrapping key and a binding key, as a joining node does. The host
// knows the test key's value, so it also checks that the module wraps seeds according to RFC 5649: modules of different
// vendors must be able to unwrap them.
func (t *probe) tryReceivingKeys(safesHash string, isOnToken bool) (string, error) {
	place := func() []*pkcs11.Attribute { return sessionPlacement }
	if isOnToken {
		place = t.nextTokenPlacement
	}

	if t.features.oaep.name == "" || t.blob == nil {
		return "", errUntried
	}
	oaep, err := oaepHashByName(cmp.Or(safesHash, t.features.oaep.name))
	if err != nil {
		return "", err
	}
	tokenObjectsMu.Lock()
	defer tokenObjectsMu.Unlock()
	var memory arena
	defer memory.free()
	public, private, err := t.features.generateTransportKey(t.p, t.handle,
		t.features.transportUnwrapTemplate(&memory, false, t.features.nestsTemplates), place())
	if err != nil {
		return "", err
	}
	pkix, err := t.readTransportKeyDER(t.p, public)
	if err != nil {
		return "", err
	}
	recipient, err := parseTransportKey(pkix)
	if err != nil {
		return "", err
	}
	receive := func(value []byte, template []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
		blob, err := rsa.EncryptOAEP(oaep.host.New(), rand.Reader, recipient, value, nil)
		if err != nil {
			return 0, fmt.Errorf("wrapping a key on the host: %w", err)
		}
		key, err := unwrapKey(t.p, t.handle, oaep.mechanism(), private, blob, template, len(value))
		if err != nil && oaep != t.features.oaep {
			return 0, curableError{translateError("unwrapping a key with OAEP and "+oaep.name+", as the safe wraps it", err), mixedCure}
		}
		return key, translateError("unwrapping a key", err)
	}
	value := t.knownSeed[:wrappingLength]
	key, err := receive(value, t.features.receivedWrappingKeyTemplate(&memory, place(), false))
	if err != nil {
		return "", err
	}
	sealed, err := t.wrap(key, t.seed)
	if err != nil {
		return "", translateError("sealing a seed", err)
	}
	standard, err := subtle.NewKWP(value)
	if err != nil {
		return "", err
	}
	if seed, err := standard.Unwrap(sealed); err != nil || !bytes.Equal(seed, t.knownSeed) {
		return "", errors.New("the module's key wrapping doesn't follow RFC 5649, " +
			"which Strongroom requires so that other modules can unwrap its seeds")
	}
	decrypting := withAttribute(t.features.receivedWrappingKeyTemplate(&memory, sessionPlacement, false), allowDecrypt[0])
	if _, err := receive(value, decrypting); err == nil {
		return "", errors.New("CKA_UNWRAP_TEMPLATE is not enforced: the wrapping key can be unwrapped as one that decrypts")
	}
	binding, err := receive(t.knownSeed, t.features.receivedBindingKeyTemplate(&memory, place(), false))
	if err != nil {
		return "", err
	}
	if err := t.checkKnownSeedMAC(binding, hsm.SHA256); err != nil {
		return "", err
	}

	t.searchModuleLeaks(t.p, func(x *leakSearch) {
		x.destroyTemporary(binding)
		x.tryOtherModes(namedKey{wrappingKeyName, key})
		if !isOnToken { // there, it is tried again after the restart
			x.destroyTemporary(key)
		}
		x.tryTransportKey(transportKey{private: private, pkix: pkix})
		x.tryReplacingUnwrapTemplate(namedKey{transportKeyName, private})
		x.tryExtracting(namedKey{transportKeyName, private})
	})
	return "", nil
}
