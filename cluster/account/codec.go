package account

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/fxamacker/cbor/v2"

	"strongroom.internal/cluster/internal/fastcbor"
)

//go:generate go run ../internal/fastcbor/generate codec_generated.go State Command

var decoderLimits = fastcbor.Limits{NestedLevels: 8, ArrayElements: MaxMatches, MapPairs: 64}

// encodingRoom is the initial size of an encoding buffer, in bytes. It is enough for most commands, and for an account
// with one authenticator.
const encodingRoom = 512

var (
	encoder = must(cbor.CoreDetEncOptions().EncMode())
	decoder = must(cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		MaxNestedLevels:   decoderLimits.NestedLevels,
		MaxArrayElements:  decoderLimits.ArrayElements,
		MaxMapPairs:       decoderLimits.MapPairs,
	}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// unmarshal decodes with a generated decoder. If that gives up, the library decodes the input, or says what is wrong with it.
func unmarshal[T any](raw []byte, v *T, read func(*fastcbor.Reader, *T)) error {
	if fastcbor.Decode(raw, v, decoderLimits, read) {
		return nil
	}
	return decoder.Unmarshal(raw, v)
}

// Errors of the decoders. Each means that this node must stop: the data is damaged, or of another release.
var (
	ErrState   = errors.New("not a valid account state")
	ErrCommand = errors.New("not a valid account command")
)

// EncodeState returns the canonical CBOR encoding of a state that came from Apply or DecodeState.
func EncodeState(state *State) []byte {
	if state == nil {
		return must(encoder.Marshal(state)) // null
	}
	return appendState(make([]byte, 0, encodingRoom), state)
}

// DecodeState decodes and validates a state of the current version, and returns ErrState for anything else. It accepts
// non-canonical encodings, because detecting them would double the cost of a read, and only this program writes states.
func DecodeState(raw []byte) (*State, error) {
	state := &State{}
	if len(raw) > MaxState {
		return nil, fmt.Errorf("%w: %d bytes are too many", ErrState, len(raw))
	}
	if err := unmarshal(raw, state, readState); err != nil {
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
	return appendCommand(make([]byte, 0, encodingRoom), cmd)
}

// DecodeCommand reads a command. It accepts only what EncodeCommand makes. Everything else is ErrCommand. An unknown
// kind or field is of a later release: if some nodes ignored it, their states would differ.
func DecodeCommand(raw []byte) (*Command, error) {
	cmd := &Command{}
	if len(raw) > MaxCommand {
		return nil, fmt.Errorf("%w: %d bytes are too many", ErrCommand, len(raw))
	}
	if err := unmarshal(raw, cmd, readCommand); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCommand, err)
	}
	if err := cmd.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCommand, err)
	}

	// The decoder accepts other orders of keys, longer forms of numbers and empty fields. Encoding the value again finds
	// all of them.
	if !bytes.Equal(raw, appendCommand(make([]byte, 0, len(raw)), cmd)) {
		return nil, fmt.Errorf("%w: its encoding is not canonical", ErrCommand)
	}
	return cmd, nil
}
