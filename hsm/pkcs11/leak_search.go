//go:build cgo

package pkcs11

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/miekg/pkcs11"

	"strongroom.internal/hsm"
)

// leakSearch tests whether somebody with the user's PIN could extract keys. It makes requests that the module must
// refuse, and records those that succeed. It destroys each object as soon as it can, because some modules hold only
// eight.
type leakSearch struct {
	*session
	p        *cryptoki
	features *moduleFeatures
	memory   arena
	listed   []uint // the mechanisms that the module lists
	secret   []byte // the value of the seeds that the search makes

	found     leakList
	unchecked []string
}

// namedKey is a key that the module has to protect.
type namedKey struct {
	name   string
	handle pkcs11.ObjectHandle
}

const (
	wrappingKeyName  = "the wrapping key"
	transportKeyName = "the transport key"
	dayKeyName       = "the key of a day"
	trialSeedLength  = 64 // bytes: one block of SHA-1 and of SHA-256
)

// searchLeaks runs attempts to extract keys from the module, and returns those that succeeded. Attempts without a clear
// result are recorded in the backend as unchecked.
func (s *session) searchLeaks(p *cryptoki, search func(*leakSearch)) leakList {
	x := &leakSearch{session: s, p: p, features: &s.backend.features, secret: make([]byte, trialSeedLength)}
	defer x.memory.free()
	defer s.useScratchSession(p)()
	_, _ = rand.Read(x.secret)

	mechanisms, err := p.GetMechanismList(s.login.slot)
	x.hasFailed("the list of mechanisms", err)
	for _, m := range mechanisms {
		x.listed = append(x.listed, m.Mechanism)
	}

	search(x)
	x.hasFailed("its last step", checkLoggedIn(p, s.handle)) // a module that has gone away refuses everything

	known := &s.backend.leaks
	known.update(func() {
		for _, text := range x.unchecked {
			known.unchecked = appendOnce(known.unchecked, text)
		}
	})
	return x.found
}

// searchModuleLeaks runs attempts to extract temporary keys, and records the successful ones as faults of the module
// itself.
func (s *session) searchModuleLeaks(p *cryptoki, search func(*leakSearch)) {
	found, known := s.searchLeaks(p, search), &s.backend.leaks
	known.update(func() { known.module = append(known.module, found...) })
}

// searchModuleAndStoredKeys looks for ways to extract keys. It first tests temporary keys that are made from the real
// templates, and then the keys stored on the token. A stored key may be from an earlier release, or have lost an
// attribute in the module's storage. Nothing on the token is changed.
func (s *session) searchModuleAndStoredKeys(p *cryptoki) error {
	s.searchModuleLeaks(p, (*leakSearch).tryTemporaryKeys)

	versions, err := s.wrappingVersions(p)
	if err != nil {
		return err
	}
	stored := make(map[uint32]leakList)
	var untried leakList
	for version, key := range versions {
		for _, found := range s.searchLeaks(p, func(x *leakSearch) { x.tryOtherModes(namedKey{wrappingKeyName, key}) }) {
			if found.kind == leakUntried {
				untried = append(untried, found)
			} else {
				stored[version] = append(stored[version], found)
			}
		}
	}

	known := &s.backend.leaks
	known.update(func() { known.wrapping, known.module = stored, append(known.module, untried...) })
	return s.searchStoredTransportKey(p)
}

// searchStoredTransportKey looks for ways to extract keys through the transport key on the token, if there is one.
// Making a temporary RSA key at each start would take seconds.
func (s *session) searchStoredTransportKey(p *cryptoki) error {
	var found leakList
	key, err := s.findTransportKey(p)
	switch {
	case err == nil:
		found = s.searchLeaks(p, func(x *leakSearch) { x.tryTransportKey(key) })
	case !errors.Is(err, hsm.ErrNoKey):
		return err
	}

	s.backend.leaks.update(func() { s.backend.leaks.transport = found })
	return nil
}

// tryTemporaryKeys makes each kind of key from its real template, and tries to get it out.
func (x *leakSearch) tryTemporaryKeys() {
	wrapping, err := x.generateWrappingKey(x.p, sessionPlacement)
	if x.hasFailed(wrappingKeyName, err) {
		return
	}
	x.tryOtherModes(namedKey{wrappingKeyName, wrapping})
	x.trySealedSeed(wrapping)
	x.trySealedSigner(wrapping)
	x.tryReplacingUnwrapTemplate(namedKey{wrappingKeyName, wrapping})
	x.tryExtractingAndDestroy(namedKey{wrappingKeyName, wrapping})

	if binding, err := x.generateBindingKey(x.p, sessionPlacement); !x.hasFailed("the binding key", err) {
		x.tryExtractingAndDestroy(namedKey{"the binding key", binding})
	}

	if public, private, err := x.generateDayKey(x.p, sessionPlacement); !x.hasFailed(dayKeyName, err) {
		x.tryExtractingAndDestroy(namedKey{dayKeyName, private})
		x.destroyTemporary(public)
	}

	curves := [][]byte{nil} // P-256
	if x.features.ed25519 != nil {
		curves = append(curves, x.features.ed25519)
	}
	for _, curve := range curves {
		const name = "a node's signing key"
		if public, private, err := x.generateNodeKey(x.p, sessionPlacement, curve); !x.hasFailed(name, err) {
			x.tryExtractingAndDestroy(namedKey{name, private})
			x.destroyTemporary(public)
		}
	}
}

func (x *leakSearch) trySealedSeed(wrapping pkcs11.ObjectHandle) {
	const name = "a seed"
	fresh, err := x.importKey(x.p, x.features.freshSeedTemplate(hsm.SHA256), x.secret)
	if x.hasFailed(name, err) {
		return
	}
	blob, err := x.wrap(wrapping, fresh)
	x.destroyTemporary(fresh)
	if x.hasFailed(name, err) {
		return
	}

	sealed := wrappedKey{
		name: name, template: x.features.unsealedSeedTemplate(hsm.SHA256), forced: unextractableTemplate,
		unwrap: func(template []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
			return x.unwrap(wrapping, blob, template)
		},
	}
	x.tryEvadingTemplate(sealed)
	x.tryShortening(sealed)
}

func (x *leakSearch) trySealedSigner(wrapping pkcs11.ObjectHandle) {
	const name = "a cluster's signing key"
	public, fresh, err := x.generateSigner(x.p)
	if x.hasFailed(name, err) {
		return
	}
	blob, err := x.wrap(wrapping, fresh)
	x.destroyTemporary(public, fresh)
	if x.hasFailed(name, err) {
		return
	}

	x.tryEvadingTemplate(wrappedKey{
		name: name, forced: unextractableTemplate,
		// The wrapping key can't force this attribute, because seeds need other mechanisms.
		template: withoutAttribute(x.features.unsealedSignerTemplate(), pkcs11.CKA_ALLOWED_MECHANISMS),
		unwrap: func(template []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
			return x.unwrap(wrapping, blob, template)
		},
	})
}

// noteUnknownMechanisms notes each listed mechanism that may wrap, unwrap or derive, and that the search can't try.
func (x *leakSearch) noteUnknownMechanisms() {
	for _, number := range x.listed {
		if isKnownMechanism(number) || number == x.features.kwp {
			continue
		}
		info, err := x.p.GetMechanismInfo(x.login.slot, newMechanism(number))
		if err != nil || info.Flags&(pkcs11.CKF_WRAP|pkcs11.CKF_UNWRAP|pkcs11.CKF_DERIVE) != 0 {
			x.unchecked = append(x.unchecked, fmt.Sprintf("mechanism %#x (unknown to Strongroom)", number))
		}
	}
}

// selectOffered returns those of the mechanisms that are worth trying on this module.
func (x *leakSearch) selectOffered(mechanisms ...mechanism) []mechanism {
	return slices.DeleteFunc(slices.Clone(mechanisms), func(m mechanism) bool {
		return !slices.Contains(x.listed, m.number) && !slices.Contains(alwaysTried, m.number)
	})
}

// refusals are the answers with which a module says that it won't use this key in this way, whatever the data is.
var refusals = []pkcs11.Error{
	pkcs11.CKR_MECHANISM_INVALID, pkcs11.CKR_FUNCTION_NOT_SUPPORTED, pkcs11.CKR_ACTION_PROHIBITED,
	pkcs11.CKR_KEY_FUNCTION_NOT_PERMITTED, pkcs11.CKR_KEY_UNEXTRACTABLE, pkcs11.CKR_KEY_NOT_WRAPPABLE,
	pkcs11.CKR_KEY_TYPE_INCONSISTENT, pkcs11.CKR_WRAPPING_KEY_TYPE_INCONSISTENT,
	pkcs11.CKR_UNWRAPPING_KEY_TYPE_INCONSISTENT,
}

// judgeAnswer records the result of one attempt to extract a key. A success is recorded as a leak. After a failure that
// is not a clear refusal, other parameters might succeed, so the mechanism is recorded as unchecked.
func (x *leakSearch) judgeAnswer(kind leakKind, key string, m mechanism, err error) {
	switch {
	case x.hasSucceeded(key, err):
		x.noteLeak(kind, key, m.name)
	case !hasErrorCode(err, refusals...):
		x.noteUnchecked(m, "no clear refusal", err)
	}
}

func (x *leakSearch) noteLeak(kind leakKind, key, way string) {
	x.found = append(x.found, leak{kind, key, way})
}

// noteUnchecked records why it stays unknown whether a mechanism can extract keys. It skips mechanisms that the module
// doesn't offer, unless the module itself has failed.
func (x *leakSearch) noteUnchecked(m mechanism, why string, err error) {
	if slices.Contains(x.listed, m.number) || isModuleFailure(err) {
		x.unchecked = appendOnce(x.unchecked, fmt.Sprintf("%s (%s: %s)", m.name, why, describeAnswer(err)))
	}
}

// hasSucceeded reports whether the module allowed an attempt to extract a key, that is, whether err is nil. If the
// module was full or has failed, that is not a refusal, so it also records that the search is incomplete.
func (x *leakSearch) hasSucceeded(key string, err error) bool {
	if errors.Is(translateError(key, err), hsm.ErrFull) {
		x.hasFailed(key, err)
	}
	if isModuleFailure(err) {
		x.unchecked = appendOnce(x.unchecked, fmt.Sprintf("a request for %s (%s)", key, describeAnswer(err)))
	}
	return err == nil
}

// isModuleFailure reports whether an answer says that the module has failed, and nothing about the request.
func isModuleFailure(err error) bool {
	return errors.Is(translateError("", err), hsm.ErrGone) || hasErrorCode(err,
		pkcs11.CKR_FUNCTION_FAILED, pkcs11.CKR_HOST_MEMORY, pkcs11.CKR_SESSION_HANDLE_INVALID, pkcs11.CKR_SESSION_CLOSED)
}

// hasFailed reports whether a step that prepares attempts has failed, and notes that the search is incomplete.
func (x *leakSearch) hasFailed(step string, err error) bool {
	if err != nil {
		x.noteLeak(leakUntried, step, describeAnswer(err))
	}
	return err != nil
}

func describeAnswer(err error) string {
	if code, ok := errors.AsType[pkcs11.Error](err); ok {
		return errorCodeName(code)
	}
	return err.Error()
}

// destroyTemporary destroys objects of the session. If that fails, they end with the session.
func (x *leakSearch) destroyTemporary(objects ...pkcs11.ObjectHandle) {
	for _, object := range objects {
		_ = x.p.DestroyObject(x.handle, object)
	}
}

// discardKey destroys the key that an attempt has made, if any, and returns the attempt's error.
func (x *leakSearch) discardKey(key pkcs11.ObjectHandle, err error) error {
	if err == nil && key != 0 {
		x.destroyTemporary(key)
	}
	return err
}
