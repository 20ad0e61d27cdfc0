// Package wire is the JSON between the API and its clients: plain types, shared by both sides.
//
// The comments on types and fields are the API's documentation: openapi.json and the page /docs have them word for
// word. The tags have the limits. A field with omitempty or omitzero may be absent.
//
// Times are RFC 3339 in UTC. Bytes are base64. A Secret prints as "(redacted)"; only [Marshal] writes it in clear.
// The package imports nothing of ours, so a front-end that uses the client links nothing of the server.
package wire

import (
	"encoding"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"log/slog"
)

const redacted = "(redacted)"

var errMarshal = errors.New("a secret can only be written by wire.Marshal")

// Secret is text that must not be shown by accident, such as a code. It can be read from JSON. It can't be printed,
// logged or marshalled. The zero value is empty.
type Secret struct {
	text *string // a pointer, because fmt prints fields of structs in some errors, and doesn't follow pointers there
}

// NewSecret makes a secret of a text.
func NewSecret(s string) Secret {
	if s == "" {
		return Secret{}
	}
	return Secret{&s}
}

// Reveal returns the text.
func (s Secret) Reveal() string {
	if s.text == nil {
		return ""
	}
	return *s.text
}

// IsZero reports whether the text is empty.
func (s Secret) IsZero() bool { return s.text == nil }

// UnmarshalText takes the text; decoders of JSON call it.
func (s *Secret) UnmarshalText(b []byte) error {
	*s = NewSecret(string(b))
	return nil
}

func (Secret) String() string               { return redacted }
func (Secret) GoString() string             { return redacted }
func (Secret) Format(f fmt.State, _ rune)   { _, _ = io.WriteString(f, redacted) }
func (Secret) MarshalText() ([]byte, error) { return nil, errMarshal }
func (Secret) LogValue() slog.Value         { return slog.StringValue(redacted) }

var _ encoding.TextMarshaler = Secret{}

var reveal = json.WithMarshalers(json.MarshalToFunc(func(e *jsontext.Encoder, s Secret) error {
	return e.WriteToken(jsontext.String(s.Reveal()))
}))

// Marshal writes v as JSON, with its secrets in clear. The result goes to the other side and nowhere else.
func Marshal(v any) ([]byte, error) { return json.Marshal(v, reveal) }

// Unmarshal reads one JSON value. It refuses a name that is twice in an object. It ignores names that v doesn't have,
// so that a client can talk to a newer server.
func Unmarshal(b []byte, v any) error { return json.Unmarshal(b, v) }

// UnmarshalStrict is Unmarshal for requests: it refuses names that v doesn't have.
func UnmarshalStrict(b []byte, v any) error {
	return json.Unmarshal(b, v, json.RejectUnknownMembers(true))
}
