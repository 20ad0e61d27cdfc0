package mail

import (
	"errors"
	"sync"
	"time"
)

// A mail server can take long to answer about one recipient, as when it asks a dead server about them. That message
// then keeps its connection, and the others get a new one.
const (
	// recipientPatience is how long other messages wait for that answer.
	recipientPatience = 750 * time.Millisecond
	// maxSetAside bounds such connections. Exchange Online allows a mailbox three in all.
	maxSetAside = 2
	// maxSlowRecipients bounds the addresses that are remembered.
	maxSlowRecipients = 1000
)

var errRecipientHangs = Rejection{error: errors.New("the server doesn't answer about this recipient"), Temporary: true}

// slowRecipients knows the messages that were set aside. It is safe for concurrent use.
type slowRecipients struct {
	mu       sync.Mutex // guards what follows
	setAside int
	hasHung  map[string]bool // by address, at its last try
}

// mustWait reports whether a repeat has to leave the connections to first tries.
func (r *slowRecipients) mustWait(address string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.hasHung[address] && r.setAside > 0
}

func (r *slowRecipients) takePlace() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.setAside == maxSetAside {
		return false
	}
	r.setAside++
	return true
}

func (r *slowRecipients) freePlace() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.setAside--
}

func (r *slowRecipients) recordOutcome(address string, outcome error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.hasHung == nil || len(r.hasHung) == maxSlowRecipients {
		r.hasHung = map[string]bool{}
	}

	if errors.Is(outcome, errRecipientHangs) {
		r.hasHung[address] = true
	} else {
		delete(r.hasHung, address)
	}
}

// setAside is the result of a transfer that goes on, on a connection of its own.
type setAside struct {
	session *session
	ended   <-chan error
}

func (*setAside) Error() string { return "the message waits for the server" }

// transferOrSetAside finishes a message, or returns a *setAside. The caller has the turn.
func (s *Server) transferOrSetAside(c *session, recipient string, content []byte) error {
	answered, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		err := c.nameRecipient(recipient)
		close(answered)
		if err == nil {
			err = c.sendContent(content)
		}
		ended <- err
	}()

	select {
	case <-answered:
	case <-time.After(recipientPatience):
		if s.slow.takePlace() {
			return &setAside{c, ended}
		}
		_ = c.socket.Close() // which ends the wait
	}
	return <-ended
}

// awaitSetAside returns the outcome of a message that was set aside. The caller doesn't have the turn.
func (s *Server) awaitSetAside(message *setAside) error {
	defer s.slow.freePlace()
	defer message.session.close()
	return s.nameServerIn(<-message.ended)
}
