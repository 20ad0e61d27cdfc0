package radius

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"sync"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/hsm/message"
)

// refusedTexts keeps a password that ends in digits from locking its owner in the directory.
//
// If somebody types "Summer123456" and no code, the directory is asked about "Summer", and counts a wrong password. A
// program that has saved the password repeats that until the lockout. So the server remembers the last text that was
// refused for each name, and rejects its repetitions without the directory. A text with a new code is always checked.
//
// It doesn't try the whole text as a password too, because each typo would then count twice. Any other text makes it
// forget the name's last one, so nobody can search for that text without the directory counting the guesses.
type refusedTexts struct {
	key []byte // of the MACs; it is only in memory

	mu     sync.Mutex
	byName map[string]refusedText
}

// refusedText is a text that began with a wrong password.
type refusedText struct {
	mac   []byte
	login string
	took  time.Duration // the directory's answer
}

// maxRefusedTexts is the number of names that are remembered. Beyond it, an arbitrary one is forgotten.
const maxRefusedTexts = 1 << 16

const reasonRepeated = "the same text was refused before: perhaps a saved password that ends in digits"

func newRefusedTexts() *refusedTexts {
	return &refusedTexts{key: []byte(rand.Text()), byName: map[string]refusedText{}}
}

// checkUnlessRepeated calls check for the password at the start of an attempt's text, unless that text was just refused.
func (r *refusedTexts) checkUnlessRepeated(a attempt, password wire.Secret, check func() (Person, error)) (Person, error) {
	hash := hmac.New(sha256.New, r.key)
	hash.Write(message.New("strongroom/radius-refused-text/v1", a.wholeName, password.Reveal(), a.typed.Reveal()))
	mac := hash.Sum(nil)

	if last, isRepeated := r.matchOrForget(a.wholeName, mac); isRepeated {
		time.Sleep(last.took) // a quick answer would show that the name exists, and that the password was wrong
		return Person{Login: last.login, Refused: reasonRepeated}, nil
	}

	began := time.Now()
	person, err := check()
	if err == nil && person.IsPasswordWrong {
		r.rememberText(a.wholeName, refusedText{mac: mac, login: person.Login, took: time.Since(began)})
	}
	return person, err
}

// matchOrForget returns a name's last text if it has this MAC, and forgets it otherwise.
func (r *refusedTexts) matchOrForget(name string, mac []byte) (_ refusedText, matches bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if last := r.byName[name]; hmac.Equal(last.mac, mac) {
		return last, true
	}
	delete(r.byName, name)
	return refusedText{}, false
}

func (r *refusedTexts) rememberText(name string, text refusedText) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for other := range r.byName {
		if len(r.byName) < maxRefusedTexts {
			break
		}
		delete(r.byName, other)
	}
	r.byName[name] = text
}
