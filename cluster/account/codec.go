package account

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/fxamacker/cbor/v2"
)

var (
	encoder = must(cbor.CoreDetEncOptions().EncMode())
	decoder = must(cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		MaxNestedLevels:   8,
		MaxArrayElements:  MaxMatches,
		MaxMapPairs:       64,
	}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Errors of the decoders. Each means that this node must stop: the data is damaged, or of another release.
var (
	ErrState   = errors.New("not an account's state")
	ErrCommand = errors.New("not an account's command")
)

// EncodeState makes the one encoding of a state that Apply or DecodeState made.
func EncodeState(s *State) []byte { return must(encoder.Marshal(s)) }

// DecodeState reads a state of this version. Everything else is ErrState. It takes other ways of writing the same state,
// because looking for them would double the cost of a read, and only this program writes states.
func DecodeState(b []byte) (*State, error) {
	s := &State{}
	if len(b) > MaxState {
		return nil, fmt.Errorf("%w: %d bytes are too many", ErrState, len(b))
	}
	if err := decoder.Unmarshal(b, s); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrState, err)
	}
	if s.Version != stateVersion {
		return nil, fmt.Errorf("%w: version %d is not known", ErrState, s.Version)
	}
	if err := s.validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrState, err)
	}
	return s, nil
}

// EncodeCommand makes the one encoding of a command. It panics if the command is invalid, because every node would stop
// at it. Call Validate first if the command depends on input.
func EncodeCommand(c *Command) []byte {
	if err := c.Validate(); err != nil {
		panic(fmt.Sprintf("encoding a command: %v", err))
	}
	return must(encoder.Marshal(c))
}

// DecodeCommand reads a command. It accepts only what EncodeCommand makes. Everything else is ErrCommand. An unknown
// kind or field is of a later release: if some nodes ignored it, their states would differ.
func DecodeCommand(b []byte) (*Command, error) {
	c := &Command{}
	if len(b) > MaxCommand {
		return nil, fmt.Errorf("%w: %d bytes are too many", ErrCommand, len(b))
	}
	if err := decoder.Unmarshal(b, c); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCommand, err)
	}
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCommand, err)
	}
	// The library accepts other orders of keys, longer forms of numbers and empty fields. Encoding the value again finds
	// all of them.
	if !bytes.Equal(b, must(encoder.Marshal(c))) {
		return nil, fmt.Errorf("%w: it isn't written the one way", ErrCommand)
	}
	return c, nil
}
