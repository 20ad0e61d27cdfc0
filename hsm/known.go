package hsm

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"errors"
	"fmt"

	"strongroom.internal/hsm/message"
)

// testSeed is a seed that belongs to no account, and whose value this process knows. It shows whether a module computes right
// codes.
type testSeed struct {
	epoch  uint64 // in which it was loaded
	handle Handle
	hash   Hash
	seed   []byte
}

// selfTest is a known-answer test: the module computes a MAC that this process can check. If the MAC is wrong, it
// returns ErrGone.
//
// It runs after each computation whose result is stored, refuses a user, or counts as a user's failed attempt. A right
// code needs no self-test: only a correct computation could have matched the code on the person's device.
// A wrong code on a TPM is an exception: see confirmWrongCode.
func (p *Pool) selfTest(s Session) error {
	k, epoch := p.testSeed.Load(), p.epoch.Load()
	if k != nil && k.epoch == epoch {
		if err := k.checkMAC(s); !errors.Is(err, ErrSession) && !errors.Is(err, ErrNoKey) {
			return err
		} // the session that had loaded it is dead, or its version of the wrapping key was destroyed
	}
	made, err := p.loadTestSeed(s, epoch)
	if errors.Is(err, ErrGone) {
		p.unloadAllSeeds(s)
		made, err = p.loadTestSeed(s, epoch)
	}
	if made == nil {
		return err
	}
	err = made.checkMAC(s)
	if err != nil || !p.testSeed.CompareAndSwap(k, made) {
		_ = s.Unload(made.handle) // another caller's stays
	}
	return err
}

func (k *testSeed) checkMAC(s Session) error {
	counter := make([]byte, 8)
	_, _ = rand.Read(counter)
	macs, err := s.MAC(k.handle, k.hash, [][]byte{counter})
	if err != nil {
		return fmt.Errorf("testing HMAC-%v: %w", k.hash.Crypto(), err)
	}
	right := hmac.New(k.hash.Crypto().New, k.seed)
	right.Write(counter)
	if !hmac.Equal(macs[0], right.Sum(nil)) {
		return fmt.Errorf("%w: it computes wrong codes", ErrGone)
	}
	return nil
}

// loadTestSeed seals a random seed and loads it. It returns nil if the module has no wrapping key or no room: then no self-test
// is possible.
func (p *Pool) loadTestSeed(s Session, epoch uint64) (*testSeed, error) {
	k := &testSeed{epoch: epoch, hash: SHA1, seed: make([]byte, sha1.Size)}
	_, _ = rand.Read(k.seed)
	sealed, err := s.ImportSeed(decoyBinding, SHA1, NewSecret(bytes.Clone(k.seed)))
	if err == nil {
		k.handle, err = loadJustSealed(s, decoyBinding, sealed)
	}
	switch {
	case err == nil:
		return k, nil
	case errors.Is(err, ErrGone), errors.Is(err, ErrSession):
		return nil, err
	case p.isFullOrBusy(err), p.dropExpectedRefusal(s, err) == nil:
		return nil, nil
	}
	return nil, fmt.Errorf("%w: the test of HMAC-SHA-1 fails: %s", ErrGone, err.Error())
}

// dropExpectedRefusal filters an error from sealing a seed. It returns nil if a healthy module would refuse too: it
// lacks the wrapping key or the hash, or it has several versions of the key and wasn't told which one seals.
func (p *Pool) dropExpectedRefusal(s Session, err error) error {
	if errors.Is(err, ErrNoKey) || errors.Is(err, ErrHash) {
		return nil
	}
	if !p.hasSealingVersion.Load() {
		const checksOfOneVersion = 2 // with that of the binding key
		if checks, _ := s.KeyChecks(); len(checks) > checksOfOneVersion {
			return nil
		}
	}
	return err
}

// loadJustSealed loads a seed that the module sealed a moment ago. A failure means that the module is faulty, so it is
// reported as ErrGone. ErrSession and ErrFull are returned unchanged.
func loadJustSealed(s Session, b Binding, sealed SealedSeed) (Handle, error) {
	handle, err := s.Load(b, sealed)
	if err != nil && !errors.Is(err, ErrSession) && !errors.Is(err, ErrFull) {
		err = fmt.Errorf("%w: it can't open what it has just sealed: %s", ErrGone, err.Error())
	}
	return handle, err
}

// callWithSelfTest runs fn in a session, and then the known-answer test that detects a faulty module. Use it if the
// result is stored, refuses a user, or counts as a user's failed attempt.
func callWithSelfTest[T any](ctx context.Context, p *Pool, fn func(Session) (T, error)) (T, error) {
	return callWithRetry(ctx, p, func(s Session) (T, error) {
		value, err := fn(s)
		return value, p.confirmBySelfTest(s, err)
	})
}

// confirmBySelfTest runs the self-test if err is nil or ErrTag, since a faulty module could cause either. It returns
// the self-test's error if there is one, and otherwise err.
func (p *Pool) confirmBySelfTest(s Session, err error) error {
	if err == nil || errors.Is(err, ErrTag) {
		if wrong := p.selfTest(s); wrong != nil {
			return wrong
		}
	}
	return err
}

// confirmWrongCode runs the self-test after a code has matched nothing, to rule out a faulty module. On a TPM it leaves
// that to the periodic health checks, once they have a test seed: otherwise, a wrong code would take 8 commands instead
// of 5.
func (p *Pool) confirmWrongCode(s Session) error {
	if _, slow := p.backend.(slowBackend); slow && p.hasTestSeed() {
		return nil
	}

	// The test seed stays loaded, so it can't show that the module has begun to unseal seeds wrongly.
	p.postponed.add(subjectOfImportedSeeds(SHA1))
	return p.selfTest(s)
}

// loadedKeyTestMessage is the message of confirmLoadedKey. Its MACs have no other use.
var loadedKeyTestMessage = message.New("strongroom/loaded-key-test/v1")

// confirmLoadedKey is the self-test after MACs under a cluster key. A TPM still has that key loaded, so the test there
// is one more MAC under it, where the test seed would take three commands. The known answer is the one that the TPM
// gave in a call that passed the ordinary self-test.
func (p *Pool) confirmLoadedKey(s Session, name KeyName) error {
	if _, slow := p.backend.(slowBackend); !slow {
		return p.selfTest(s)
	}

	macs, err := s.KeyedMAC(name, [][]byte{loadedKeyTestMessage})
	if err != nil {
		return err
	}
	known, isKnown := p.knownAnswers.Load(name)
	if isKnown && hmac.Equal(macs[0], known.([]byte)) {
		return nil
	}

	if err := p.selfTest(s); err != nil {
		return err
	}
	if isKnown { // one of the two answers was wrong, and so may this call's be
		p.knownAnswers.Delete(name)
		return fmt.Errorf("%w: the %s key gave two different MACs of one message", ErrSession, name)
	}
	p.knownAnswers.Store(name, macs[0])
	return nil
}

func (p *Pool) hasTestSeed() bool {
	k := p.testSeed.Load()
	return k != nil && k.epoch == p.epoch.Load()
}

// sealAndVerify runs fn, which seals a new seed, and checks that the module can open the record and passes the self-test.
func sealAndVerify[T any](
	ctx context.Context, p *Pool, b Binding, fn func(Session) (SealedSeed, T, error),
) (SealedSeed, T, error) {
	type made struct {
		seed SealedSeed
		more T
	}
	m, err := callWithSelfTest(ctx, p, func(s Session) (m made, err error) {
		if m.seed, m.more, err = fn(s); err != nil {
			return m, err
		}
		handle, err := loadJustSealed(s, b, m.seed)
		if err != nil {
			p.testSeed.Store(nil) // the next self-test seals too
			return made{}, err
		}
		return m, s.Unload(handle)
	})
	return m.seed, m.more, err
}
