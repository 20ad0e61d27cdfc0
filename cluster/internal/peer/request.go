package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// The forward protocol carries requests of one node to another over a connection that stays open. Either side sends
// frames:
//
//	uint32 length of what follows, uint64 id, 1 byte kind, payload
//
// Numbers are big-endian. The side that connected asks, and picks the ids; the other answers each with a frame of the
// same id and kind, in any order. The first byte of an answer is its status, and what follows a status other than
// StatusOK is a message. Nothing is forwarded twice: a node that isn't the leader answers with an error.
//

// The kinds of requests. Package engine specifies their payloads. Kind 4 was that of an earlier release.
const (
	KindPropose     = 1 // a batch of commands; answered by their outcomes
	KindReadIndex   = 2 // nothing; answered by a uint64 index that must be applied before a read
	KindPing        = 3 // nothing, ids, or an address; answered by the state of the node
	KindLogFile     = 5 // the name of a file of the key-usage log; answered by its bytes
	KindSignatures  = 6 // a position; answered by the signatures of the state there
	KindLeaderless  = 7 // nothing; answered by the last position in Raft's log, if the node has no leader
	KindSignedState = 8 // a uint64 index; the leader then has a state signed that has this entry
)

// StatusOK is the status of an answer that is no error.
const StatusOK = 0

const (
	statusNoEffect = 1
	statusUnknown  = 2
	statusNoLeader = 3 // had no effect, and another node is the one to ask

	frameHead   = 4 + 8 + 1
	maxRequest  = 1 << 20  // bytes of a frame; a batch has a quarter of that
	maxAnswer   = 64 << 20 // likewise
	maxAtOnce   = 256      // requests of one connection that are served at once
	forwardRead = 64 << 10
)

// The classes of errors. An error keeps its class on the way from a handler to the caller.
var (
	// ErrNoEffect: the request did nothing, and will do nothing.
	ErrNoEffect = errors.New("the request had no effect")
	// ErrUnknown: the request may have been carried out.
	ErrUnknown = errors.New("outcome unknown")
	// ErrNoLeader is an ErrNoEffect after which another node is the one to ask, or nobody is for now.
	ErrNoLeader = fmt.Errorf("%w: this node is not the leader or knows none", ErrNoEffect)
)

// StatusOf returns the status byte for an error. An error of no class counts as ErrUnknown.
func StatusOf(err error) byte {
	switch {
	case err == nil:
		return StatusOK
	case errors.Is(err, ErrNoLeader):
		return statusNoLeader
	case errors.Is(err, ErrNoEffect):
		return statusNoEffect
	}
	return statusUnknown
}

// StatusError returns the error for a status byte and a message; nil for StatusOK.
func StatusError(s byte, message string) error {
	switch s {
	case StatusOK:
		return nil
	case statusNoLeader:
		return ErrNoLeader
	case statusNoEffect:
		return fmt.Errorf("%w: the leader says: %s", ErrNoEffect, message)
	}
	return fmt.Errorf("%w: the leader says: %s", ErrUnknown, message)
}

func appendFrame(dst []byte, id uint64, kind byte, payload ...[]byte) []byte {
	n := 8 + 1
	for _, part := range payload {
		n += len(part)
	}
	dst = binary.BigEndian.AppendUint32(slices.Grow(dst, 4+n), uint32(n))
	dst = binary.BigEndian.AppendUint64(dst, id)
	dst = append(dst, kind)
	for _, part := range payload {
		dst = append(dst, part...)
	}
	return dst
}

func readFrame(r io.Reader, most uint32) (id uint64, kind byte, payload []byte, err error) {
	var head [frameHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, 0, nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n < 9 || n > most {
		return 0, 0, nil, fmt.Errorf("a message from another node has the invalid length %d", n)
	}
	payload = make([]byte, n-9)
	_, err = io.ReadFull(r, payload)
	return binary.BigEndian.Uint64(head[4:]), head[12], payload, err
}
