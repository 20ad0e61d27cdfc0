// Package permit writes and reads the opaque values that a front-end keeps: permits, the secrets of sign-ins, and
// marks. It is pure. cluster/account/PERMITS.md has the design.
//
//	permit.go  a permit as text, with its MAC
//	key.go     what else the key computes: a sign-in's secret, and the MAC that recognises a double click
//	mark.go    a mark as text
package permit

import (
	"crypto/hmac"
	"encoding/base64"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// prefix begins each permit. No id of a sign-in has it, so the header Step-Up can take both.
const prefix = "permit."

// MaxLength is the length of the longest text that can be a permit.
const MaxLength = 256

var encoding = base64.RawURLEncoding.Strict()

// Content is what a permit's text has before its MAC, as CBOR.
type Content struct {
	KeyVersion uint32         `cbor:"1,keyasint,omitempty"`
	Permit     account.Permit `cbor:"2,keyasint"`
}

// LooksLikePermit reports whether a text is meant as a permit. It may be damaged.
func LooksLikePermit(text string) bool { return strings.HasPrefix(text, prefix) }

// Write returns a permit's text: the prefix, and the content and its MAC in base64url.
func (k Key) Write(owner Owner, content Content) string {
	encoded := machine.Encode(content)
	mac := k.computeMAC("strongroom/permit/v1", owner, string(encoded))
	return prefix + encoding.EncodeToString(append(encoded, mac...))
}

// Read returns what a text claims to have. Trust it only after HasWritten.
func Read(text string) (content Content, ok bool) {
	if len(text) > MaxLength || !LooksLikePermit(text) {
		return content, false
	}

	raw, err := encoding.DecodeString(text[len(prefix):])
	if err != nil {
		return content, false
	}
	if len(raw) <= macSize {
		return content, false
	}
	return content, machine.Decode(raw[:len(raw)-macSize], &content) == nil
}

// HasWritten reports whether the text is exactly what the key writes for this owner and content.
func (k Key) HasWritten(owner Owner, content Content, text string) bool {
	return hmac.Equal([]byte(k.Write(owner, content)), []byte(text))
}
