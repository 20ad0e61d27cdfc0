package hsm

import (
	"crypto"
	"crypto/ecdh"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
)

// suspectSet records the keys and kinds of seed with which a call has failed, so that their self-tests run soon. The
// failed call alone doesn't prove a fault of the module: its input may have been bad.
type suspectSet struct {
	mu       sync.Mutex
	subjects map[string]bool
}

func (s *suspectSet) add(subject string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.subjects == nil {
		s.subjects = map[string]bool{}
	}
	s.subjects[subject] = true
}

// takeTests returns the self-tests of the keys with which a call has failed, and empties the set.
func (s *suspectSet) takeTests(tests []keyTest) []keyTest {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer clear(s.subjects)
	return slices.DeleteFunc(slices.Clone(tests), func(test keyTest) bool { return !s.subjects[test.subject] })
}

// observedSession is the Session that callers use. It records which keys have failed, and counts loaded seeds.
type observedSession struct {
	Session
	suspects *suspectSet
	loads    *atomic.Uint64
}

// suspectKey and suspectSeeds record a failure, if err is one, and return err.
func (s observedSession) suspectKey(name KeyName, err error) error {
	if err != nil {
		s.suspects.add(subjectOfKey(name))
	}
	return err
}

func (s observedSession) suspectSeeds(h Hash, err error) error {
	if err != nil && !errors.Is(err, ErrSeedLength) {
		s.suspects.add(subjectOfImportedSeeds(h))
	}
	return err
}

// suspectLongMessages schedules the binding key's test, which uses a long message, if a call with a long message has
// failed.
func (s observedSession) suspectLongMessages(messages [][]byte, err error) {
	if err != nil && len(messages) > 0 && len(messages[0]) >= longMessageSize {
		s.suspects.add(subjectOfKey(KeyBinding))
	}
}

func (s observedSession) Sign(name KeyName, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	signature, err := s.Session.Sign(name, digest, opts)
	return signature, s.suspectKey(name, err)
}

func (s observedSession) KeyedMAC(name KeyName, messages [][]byte) ([][]byte, error) {
	macs, err := s.Session.KeyedMAC(name, messages)
	s.suspectLongMessages(messages, err)
	return macs, s.suspectKey(name, err)
}

func (s observedSession) BindingMAC(message []byte) ([]byte, error) {
	mac, err := s.Session.BindingMAC(message)
	return mac, s.suspectKey(KeyBinding, err)
}

func (s observedSession) GenerateSeed(b Binding, h Hash, recipient *ecdh.PublicKey) (SealedSeed, *Envelope, error) {
	sealed, envelope, err := s.Session.GenerateSeed(b, h, recipient)
	if err != nil {
		s.suspects.add(subjectOfNewSeeds(h))
	}
	return sealed, envelope, err
}

func (s observedSession) RevealSeed(b Binding, h Hash) (SealedSeed, *Secret, error) {
	sealed, seed, err := s.Session.RevealSeed(b, h)
	return sealed, seed, s.suspectSeeds(h, err)
}

func (s observedSession) ImportSeed(b Binding, h Hash, seed *Secret) (SealedSeed, error) {
	sealed, err := s.Session.ImportSeed(b, h, seed)
	return sealed, s.suspectSeeds(h, err)
}

func (s observedSession) Load(b Binding, sealed SealedSeed) (Handle, error) {
	s.loads.Add(1)
	handle, err := s.Session.Load(b, sealed)
	return handle, s.suspectSeeds(sealed.Hash, err)
}

func (s observedSession) Unload(seed Handle) error {
	return s.suspectSeeds(SHA1, s.Session.Unload(seed))
}

func (s observedSession) MAC(seed Handle, h Hash, messages [][]byte) ([][]byte, error) {
	macs, err := s.Session.MAC(seed, h, messages)
	s.suspectLongMessages(messages, err)
	return macs, s.suspectSeeds(h, err)
}
