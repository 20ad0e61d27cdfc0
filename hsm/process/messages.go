package process

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"

	"strongroom.internal/hsm"
)

// request is a message to the module's process.
type request struct {
	ID   uint64          `cbor:"1,keyasint"`
	Call string          `cbor:"2,keyasint"`
	Ask  cbor.RawMessage `cbor:"3,keyasint"`
}

// response is a message from the module's process. One without an ID is a status report.
type response struct {
	ID     uint64          `cbor:"1,keyasint,omitempty"`
	Answer cbor.RawMessage `cbor:"2,keyasint,omitempty"`
	Error  string          `cbor:"3,keyasint,omitempty"`
	Kind   int             `cbor:"4,keyasint,omitempty"` // index in errorKinds, from 1; 0: none of them
	News   *statusReport   `cbor:"5,keyasint,omitempty"`

	// IsAnotherPIN narrows the kind hsm.ErrPIN to hsm.ErrAnotherPIN. It is no kind of its own, because a node that
	// doesn't know it must still see a refused PIN.
	IsAnotherPIN bool `cbor:"6,keyasint,omitempty"`
}

// statusReport describes the module and its process. It is the first message, and then comes twice a second.
type statusReport struct {
	State hsm.State `cbor:"1,keyasint"`
	Info  hsm.Info  `cbor:"2,keyasint"`
	Time  time.Time `cbor:"3,keyasint"` // by the system clock, as that process reads it
	User  int       `cbor:"4,keyasint"`
	// HasFingerprints is always true. A node with release 1.11 doesn't use a process that leaves it out.
	HasFingerprints bool `cbor:"5,keyasint"`
}

// errorKinds are the errors that callers tell apart. Only append to it: the other end may be of an earlier release.
var errorKinds = []error{
	hsm.ErrGone, hsm.ErrSession, hsm.ErrPIN, hsm.ErrTag, hsm.ErrNoKey, hsm.ErrUntrusted, hsm.ErrAnotherKey, hsm.ErrBusy,
	hsm.ErrFull, hsm.ErrGuesses, hsm.ErrStep, hsm.ErrUnfit, hsm.ErrSeedLength, hsm.ErrHash,
}

func (a *response) setError(err error) {
	a.Error = err.Error()
	a.IsAnotherPIN = errors.Is(err, hsm.ErrAnotherPIN)
	if errors.Is(err, hsm.ErrPIN) {
		err = hsm.ErrPIN // whatever else has failed: after hsm.ErrGone, the node would try the PIN again
	}

	for i, kind := range errorKinds {
		if errors.Is(err, kind) {
			a.Kind = i + 1
			return
		}
	}
}

func (a *response) err() error {
	if a.Error == "" {
		return nil
	}
	e := &remoteError{text: a.Error}
	if a.Kind > 0 && a.Kind <= len(errorKinds) {
		e.kind = errorKinds[a.Kind-1]
	}
	if a.IsAnotherPIN {
		e.kind = hsm.ErrAnotherPIN
	}
	return e
}

// remoteError is an error of the other process.
type remoteError struct {
	text string
	kind error
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.kind }

var encoding = func() cbor.EncMode {
	mode, err := cbor.EncOptions{Time: cbor.TimeRFC3339Nano}.EncMode()
	if err != nil {
		panic(err)
	}
	return mode
}()

func encode(v any) ([]byte, error) { return encoding.Marshal(v) }

func decode(b []byte, v any) error { return cbor.Unmarshal(b, v) }

// maxMessage bounds a message in bytes: a wrapped key package is the longest.
const maxMessage = 1 << 20

// sender writes messages: CBOR after its length in four bytes. While one caller writes, the others' messages wait, and
// go out together.
type sender struct {
	to io.Writer

	mu      sync.Mutex
	waiting []byte
	spare   []byte
	writing bool
	err     error
}

func (s *sender) send(v any) error {
	if err := s.enqueue(v); err != nil {
		return err
	}
	return s.flush(runtime.Gosched) // others may be about to send
}

// enqueue adds a message to the next flush.
func (s *sender) enqueue(v any) error {
	message, err := encode(v)
	if err != nil {
		return err
	}
	if len(message) > maxMessage {
		return fmt.Errorf("a message between the node and the module's process has %d bytes, which is over the limit",
			len(message))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = append(binary.BigEndian.AppendUint32(s.waiting, uint32(len(message))), message...)
	clear(message) // it may have a secret
	return nil
}

// flush writes the queued messages. If another caller is already writing, it leaves them to that caller. It calls pause
// before each write.
func (s *sender) flush(pause func()) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writing {
		return s.err
	}
	s.writing = true
	for len(s.waiting) > 0 && s.err == nil {
		s.mu.Unlock()
		pause()
		s.mu.Lock()
		batch := s.waiting
		s.waiting = s.spare[:0]
		s.mu.Unlock()
		_, err := s.to.Write(batch)
		clear(batch)
		s.mu.Lock()
		s.spare, s.err = batch, err
	}
	s.writing = false
	return s.err
}

// readMessages passes every message to a callback, until an error occurs. It wipes its buffer as it goes, so the
// callback must not keep the message.
func readMessages(from io.Reader, each func(message []byte) error) error {
	buffer, filled := make([]byte, 64<<10), 0
	for {
		n, err := from.Read(buffer[filled:])
		if err != nil {
			return err
		}
		filled += n
		at := 0
		for filled-at >= 4 {
			end := at + 4 + int(binary.BigEndian.Uint32(buffer[at:]))
			if end-at > 4+maxMessage {
				return fmt.Errorf("a message between the node and the module's process has %d bytes, "+
					"which is over the limit", end-at-4)
			}
			if end > filled {
				break
			}
			if err := each(buffer[at+4 : end]); err != nil {
				return err
			}
			at = end
		}

		rest := copy(buffer, buffer[at:filled])
		clear(buffer[rest:filled])
		if filled = rest; filled == len(buffer) {
			longer := make([]byte, 2*len(buffer))
			copy(longer, buffer)
			clear(buffer)
			buffer = longer
		}
	}
}
