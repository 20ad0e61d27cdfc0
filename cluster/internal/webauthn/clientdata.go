package webauthn

import (
	"encoding/base64"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// checkClientData checks what the browser says. The data is one JSON object in valid UTF-8, after an optional byte order
// mark. Names are compared exactly after unescaping, no object has a name twice, and unknown members are ignored.
//
// encoding/json can't do this: it ignores the case of names, lets the last duplicate win, and changes between releases.
func (want Expected) checkClientData(ceremony string, data []byte) error {
	if len(data) > MaxClientData || !utf8.Valid(data) {
		return ErrMalformed
	}
	text := jsonText(strings.TrimPrefix(string(data), "\ufeff"))
	value, _ := text.readValue(text.nextToken(), 1)
	members, isObject := value.(map[string]any)
	origin, hasOrigin := members["origin"].(string)
	switch {
	case !isObject || strings.Trim(string(text), jsonSpace) != "":
		return ErrMalformed
	case members["type"] != ceremony:
		return ErrType
	case len(want.Challenge) < minChallenge || members["challenge"] != base64.RawURLEncoding.EncodeToString(want.Challenge):
		return ErrChallenge
	case !hasOrigin || !slices.Contains(want.Origins, origin):
		return ErrOrigin
	case members["crossOrigin"] != nil && members["crossOrigin"] != jsonLiteral("false"), members["topOrigin"] != nil:
		return ErrCrossOrigin
	}
	return nil
}

type (
	jsonText    string // what is left to read
	jsonLiteral string // a number, true, false or an array
)

const jsonSpace = " \t\r\n"

// The tokens of RFC 8259.
var (
	jsonToken = regexp.MustCompile(`^(?:[][{}:,]|true|false|null|-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?|` +
		`"(?:[^"\\\x00-\x1f]|\\["\\/bfnrt]|\\u[0-9a-fA-F]{4})*")`)
	jsonEscape = regexp.MustCompile(`\\(?:u....|.)`)
)

// nextToken consumes the next token, which is empty at the end and at an error.
func (t *jsonText) nextToken() string {
	rest := strings.TrimLeft(string(*t), jsonSpace)
	token := jsonToken.FindString(rest)
	*t = jsonText(rest[len(token):])
	return token
}

// readValue consumes the value that begins with a token. It is nil for null and at an error. An array has no content.
func (t *jsonText) readValue(first string, depth int) (value any, ok bool) {
	switch {
	case first == "" || strings.Contains("]}:,", first) || depth > maxDepth:
		return nil, false
	case first == "null":
		return nil, true
	case first[0] == '"':
		return jsonEscape.ReplaceAllStringFunc(first[1:len(first)-1], unescape), true
	case first != "{" && first != "[":
		return jsonLiteral(first), true
	}
	members, last := map[string]any{}, string(first[0]+2) // the closing bracket
	for n, token := 0, t.nextToken(); token != last; n, token = n+1, t.nextToken() {
		if n > 0 {
			if token != "," {
				return nil, false
			}
			token = t.nextToken()
		}
		if value, ok = t.readValue(token, depth+1); ok && first == "{" {
			name, isString := value.(string)
			if _, twice := members[name]; !isString || twice || t.nextToken() != ":" {
				return nil, false
			}
			members[name], ok = t.readValue(t.nextToken(), depth+1)
		}
		if !ok {
			return nil, false
		}
	}
	if first == "[" {
		return jsonLiteral("[]"), true
	}
	return members, true
}

// unescape reads one escape. Each half of a surrogate pair becomes U+FFFD: browsers write what is compared in ASCII.
func unescape(escape string) string {
	if i := strings.IndexByte(`"\/bfnrt`, escape[1]); i >= 0 {
		return "\"\\/\b\f\n\r\t"[i : i+1]
	}
	code, _ := strconv.ParseUint(escape[2:], 16, 16)
	return string(rune(code))
}
