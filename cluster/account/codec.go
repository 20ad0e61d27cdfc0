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
	ErrState   = errors.New("not a valid account state")
	ErrCommand = errors.New("not a valid account command")
)

// EncodeState returns the canonical CBOR encoding of a state that came from Apply or DecodeState.
func EncodeState(state *State) []byte {
	return must(encoder.Marshal(state))
}

// DecodeState decodes and validates a state of the current version, and returns ErrState for anything else. It accepts
// non-canonical encodings, because detecting them would double the cost of a read, and only this program writes states.
func DecodeState(raw []byte) (*State, error) {
	state := &State{}
	if len(raw) > MaxState {
		return nil, fmt.Errorf("%w: %d bytes are too many", ErrState, len(raw))
	}
	if err := decoder.Unmarshal(raw, state); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrState, err)
	}
	if state.Version != stateVersion {
		return nil, fmt.Errorf("%w: version %d is not known", ErrState, state.Version)
	}
	if err := state.validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrState, err)
	}
	return state, nil
}

// EncodeCommand returns the canonical CBOR encoding of a command. It panics if the command is invalid, because every
// node would stop at it. Call Validate first if the command depends on input.
func EncodeCommand(cmd *Command) []byte {
	if err := cmd.Validate(); err != nil {
		panic(fmt.Sprintf("encoding a command: %v", err))
	}
	return must(encoder.Marshal(cmd))
}

// DecodeCommand reads a command. It accepts only what EncodeCommand makes. Everything else is ErrCommand. An unknown
// kind or field is of a later release: if some nodes ignored it, their states would differ.
func DecodeCommand(raw []byte) (*Command, error) {
	cmd := &Command{}
	if len(raw) > MaxCommand {
		return nil, fmt.Errorf("%w: %d bytes are too many", ErrCommand, len(raw))
	}
	if err := decoder.Unmarshal(raw, cmd); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCommand, err)
	}
	if err := cmd.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCommand, err)
	}

	// The decoder accepts other orders of keys, longer forms of numbers and empty fields. Encoding the value again finds
	// all of them.
	if !bytes.Equal(raw, must(encoder.Marshal(cmd))) {
		return nil, fmt.Errorf("%w: its encoding is not canonical", ErrCommand)
	}
	return cmd, nil
}
