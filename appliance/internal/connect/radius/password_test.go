package radius

import (
	"context"
	"net/netip"
	"sync"
	"testing"

	"strongroom.internal/api/wire"
)

// countingDirectory takes only the password "right", and counts the others.
type countingDirectory struct {
	Directory
	wrongPasswords int
}

func (d *countingDirectory) Authenticate(_ context.Context, name string, password wire.Secret) (Person, error) {
	if password.Reveal() == "right" {
		return Person{Account: name}, nil
	}
	d.wrongPasswords++
	return Person{IsPasswordWrong: true}, nil
}

func TestOutageDoesNotRevealARightPassword(t *testing.T) {
	n, people := newNode(t), &countingDirectory{}
	server := newRig(t, n, Challenge).server
	server.directory, server.clients[0].ChecksPassword = people, false
	isAnswered := func(request []byte) (hasAnswer bool) {
		var work sync.WaitGroup
		server.handlePacket(request, netip.MustParseAddrPort("127.0.0.1:1812"), &work, func([]byte) { hasAnswer = true })
		work.Wait()
		return hasAnswer
	}

	n.will(problem(403, "unknown-client", ""))
	for _, password := range []string{"right", "wrong"} {
		request := newRequest(t, "alice", password, nil)
		for range 3 {
			if isAnswered(request) {
				t.Errorf("the %s password gets an answer", password)
			}
		}
	}
	if people.wrongPasswords != 1 {
		t.Errorf("the directory counts one typo %d times", people.wrongPasswords)
	}

	n.will(says(struct{}{}))
	if !isAnswered(newRequest(t, "alice", "wrong again", nil)) {
		t.Error("after the outage, a wrong password isn't rejected")
	}
}
