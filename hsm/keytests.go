package hsm

import (
	"context"
	"crypto"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"

	"strongroom.internal/hsm/message"
)

// keyTest is a self-test that uses one key, or one kind of seed, as a node does. It takes nothing from a caller, so its
// failure is the module's fault. What it computes never leaves the pool.
type keyTest struct {
	subject string
	run     func(Session) error
	// makesSeed marks a test that runs only at start-up and after a failure. Otherwise, its keys would flood an HSM's
	// audit log, and its sessions could cause TPM_RC_CONTEXT_GAP while another program keeps an old one open.
	makesSeed bool
}

func subjectOfKey(name KeyName) string     { return fmt.Sprintf("the %s key", name) }
func subjectOfImportedSeeds(h Hash) string { return fmt.Sprintf("imported %v seeds", h) }
func subjectOfNewSeeds(h Hash) string      { return fmt.Sprintf("new %v seeds", h) }

// keyTestMessage is the message that the tests sign. Nothing else uses its domain string.
var keyTestMessage = message.New("strongroom/key-test/v1")

// longMessageSize is more than a TPM takes in one command. It has other commands for such messages.
const longMessageSize = 1025

// listKeyTests returns the tests of all keys in use. There are none until the cluster's keys are installed.
func (p *Pool) listKeyTests() (tests []keyTest) {
	installed := p.installedKeys()
	if len(installed) == 0 {
		return nil
	}

	add := func(subject string, run func(Session) error) { tests = append(tests, keyTest{subject, run, false}) }
	for _, name := range []KeyName{KeyIdentity, KeyLog} {
		add(subjectOfKey(name), func(s Session) error { return p.testNodeKey(s, name) })
	}
	add(subjectOfKey(KeyBinding), testBindingKey)
	for _, key := range installed {
		add(subjectOfKey(key.Name.OfVersion(key.Version)), func(s Session) error { return testClusterKey(s, key) })
	}
	for _, h := range []Hash{SHA1, SHA256, SHA512} {
		tests = append(tests,
			keyTest{subjectOfImportedSeeds(h), func(s Session) error { return p.testImportedSeed(s, h) }, true},
			keyTest{subjectOfNewSeeds(h), func(s Session) error { return p.testNewSeed(s, h) }, true})
	}
	return tests
}

// isOfPlainCodes reports whether this is the test of what ordinary codes depend on: unsealing a seed, and HMAC-SHA-1.
func (t keyTest) isOfPlainCodes() bool { return t.subject == subjectOfImportedSeeds(SHA1) }

// keyTestTries is how often in a row a test has to fail. A session can die, or a key be replaced, during one try.
const keyTestTries = 3

// runKeyTest runs a test up to keyTestTries times, and returns ErrGone with the reason if it always fails. If the
// module is full or busy, the test is postponed, with one exception: in the test of ordinary codes, it must have room
// for one seed after all others were unloaded. The test runs in a new session, or in held if no session is free.
func (p *Pool) runKeyTest(ctx context.Context, held Session, test keyTest) (err error) {
	defer p.expectAnswer()()

	for try := range keyTestTries {
		if ctx.Err() != nil {
			return fmt.Errorf("testing %s: %w: %w", test.subject, ErrBusy, ctx.Err())
		}
		err = p.withScratchSession(ctx, held, func(s Session) error {
			if try > 0 {
				p.unloadAllSeeds(s)
			}
			return test.run(s)
		})
		if err == nil {
			return nil
		}

		stopsCodes := errors.Is(err, ErrFull) && test.isOfPlainCodes()
		if p.isFullOrBusy(err) && !stopsCodes {
			p.postponed.add(test.subject)
			return nil
		}
	}
	return fmt.Errorf("%w: the test of %s fails: %s", ErrGone, test.subject, Reason(err))
}

// withScratchSession runs fn in a new session and then closes it, which destroys any objects that fn has left. If no
// session is free, fn runs in held, the caller's own session.
func (p *Pool) withScratchSession(ctx context.Context, held Session, fn func(Session) error) error {
	s, err := p.backend.OpenSession(ctx)
	if errors.Is(err, ErrBusy) && held != nil {
		return fn(held)
	}
	if err != nil {
		return err
	}

	defer func() { _ = s.Close() }()
	return fn(s)
}

// testAllKeys runs every key test now, and sets the status to Gone if one fails. It also returns an error if a test
// can't run, because the module is gone or ctx has ended.
func (p *Pool) testAllKeys(ctx context.Context) error {
	for _, test := range p.listKeyTests() {
		// The test's verdict is a result of the call, and not its error: a health check must not overrule it.
		failure, err := callWithRetry(ctx, p, func(s Session) (error, error) { return p.runKeyTest(ctx, s, test), nil })
		if err != nil {
			return fmt.Errorf("testing %s: %w", test.subject, err)
		}
		if failure != nil {
			p.setStateFromError(failure)
			return failure
		}
	}

	p.hasTestedKeys.Store(true)
	return nil
}

// crowdedBackend is a Backend that reports a lack of room with other errors besides ErrFull and ErrBusy, and can
// recognise those errors.
type crowdedBackend interface{ IsOutOfRoom(error) bool }

func (p *Pool) isFullOrBusy(err error) bool {
	crowded, canTell := p.backend.(crowdedBackend)
	return errors.Is(err, ErrFull) || errors.Is(err, ErrBusy) || canTell && crowded.IsOutOfRoom(err)
}

// unloadAllSeeds makes room before a test is repeated: vendors have their own codes for a module that is full.
func (p *Pool) unloadAllSeeds(s Session) {
	for _, handle := range p.resident.removeMatching(func(Binding) bool { return true }) {
		_ = s.Unload(handle) // otherwise it dies with its session
	}
}

// testNodeKey checks that one of the node's own keys makes valid signatures. A missing key passes if the pool has never
// seen it: a safe, for example, has no log key.
func (p *Pool) testNodeKey(s Session, name KeyName) error {
	if _, isInUse := p.nodeKeysInUse.Load(name); !isInUse {
		switch _, err := s.PublicKey(name); {
		case errors.Is(err, ErrNoKey), errors.Is(err, ErrPIN):
			return nil
		case err != nil: // such as a lost session, which doesn't show that the key exists
			return err
		}
		p.nodeKeysInUse.Store(name, true)
	}
	return explainMissingKey(s, testSignature(s, name))
}

func testBindingKey(s Session) error {
	long := make([]byte, longMessageSize)
	copy(long, keyTestMessage)
	_, err := s.BindingMAC(long)
	return err
}

func testClusterKey(s Session, key SealedKey) error {
	name := key.Name.OfVersion(key.Version)
	if len(key.Public) > 0 {
		return testSignature(s, name)
	}
	_, err := s.KeyedMAC(name, [][]byte{keyTestMessage})
	return err
}

func testSignature(s Session, name KeyName) error {
	public, err := s.PublicKey(name)
	if err != nil {
		return err
	}

	var signature []byte
	var isRight bool
	switch public := public.(type) {
	case ed25519.PublicKey:
		signature, err = s.Sign(name, keyTestMessage, crypto.Hash(0))
		isRight = ed25519.Verify(public, keyTestMessage, signature)
	case *ecdsa.PublicKey:
		digest := sha256.Sum256(keyTestMessage)
		signature, err = s.Sign(name, digest[:], crypto.SHA256)
		isRight = ecdsa.VerifyASN1(public, digest[:], signature)
	}

	if err == nil && !isRight {
		return errors.New("it computes wrong signatures")
	}
	return err
}

func (p *Pool) testImportedSeed(s Session, h Hash) error {
	sealed, seed, err := s.RevealSeed(decoyBinding, h)
	if err != nil {
		return p.dropExpectedRefusal(s, err)
	}
	return testSealedSeed(s, sealed, seed)
}

// testNewSeed tests an enrolment: it generates a seed for a throwaway device key, opens the envelope, and compares a
// MAC.
func (p *Pool) testNewSeed(s Session, h Hash) error {
	device, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	sealed, envelope, err := s.GenerateSeed(decoyBinding, h, device.PublicKey())
	if err != nil {
		return p.dropExpectedRefusal(s, err)
	}

	seed, err := OpenEnvelope(device, decoyBinding, *envelope)
	if err != nil {
		return fmt.Errorf("it can't open what it has just sealed for a device: %w", err)
	}
	return testSealedSeed(s, sealed, seed)
}

// testSealedSeed loads a sealed seed, and checks that the module computes the same MAC with it as this process does
// with the clear seed. It wipes the clear seed.
func testSealedSeed(s Session, sealed SealedSeed, seed *Secret) error {
	defer seed.Destroy()
	handle, err := loadJustSealed(s, decoyBinding, sealed)
	if err != nil {
		return err
	}

	known := testSeed{handle: handle, hash: sealed.Hash, seed: seed.Reveal()}
	if err := known.checkMAC(s); err != nil {
		return err
	}
	return s.Unload(handle)
}
