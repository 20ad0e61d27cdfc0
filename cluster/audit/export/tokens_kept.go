package export

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/text"
)

const maxTokenFile = 256 << 20

// keptToken is an ID token that an application has accepted, where it stands in the file. It is decoded only when it is
// needed, because decoded claims take several times the memory.
type keptToken struct {
	text    []byte
	line    int
	verdict tokenVerdict
}

// compactJWT matches a token, or what is left of it. `{"` begins with eyJ in base64.
var compactJWT = text.NewPattern(`eyJ[\w-]{12,}(?:\.[\w-]*){0,2}`)

// readKeptTokens finds the tokens anywhere in a text, such as a list, a table or an application's log. Repeated ones count once.
func readKeptTokens(path string) (tokens []*keptToken, _ error) {
	content, err := readBounded(path, maxTokenFile)
	if err != nil {
		return nil, err
	}
	if content, err = text.Decode(content); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}

	isSeen, number := map[[sha256.Size]byte]bool{}, 0
	for line := range bytes.Lines(content) {
		number++
		for _, match := range compactJWT.FindAll(line, -1) {
			if sum := sha256.Sum256(match); !isSeen[sum] {
				isSeen[sum] = true
				tokens = append(tokens, &keptToken{text: match, line: number})
			}
		}
	}
	if len(tokens) == 0 {
		return nil, fmt.Errorf("%s has no ID token; give a text file, not a packed one, "+
			"with tokens as applications get them: they begin with eyJ", path)
	}
	return tokens, nil
}

// idToken is a decoded token. Nothing in it is verified.
type idToken struct {
	header, claims jsonObject
	signed         []byte // what the signature covers
	signature      string // in base64url
}

var (
	errNoIDToken    = errors.New("it is cut off, or is not an ID token")
	errRepeatedName = errors.New("it has a claim or a header field twice, so applications may read it differently")
)

// decode returns as much of the token as it can read, also with an error.
func (k *keptToken) decode() (*idToken, error) {
	header, rest, _ := bytes.Cut(k.text, []byte("."))
	claims, signature, _ := bytes.Cut(rest, []byte("."))

	t := &idToken{signature: string(signature)}
	var err error
	if t.claims, err = decodeJSONObject(claims); err != nil {
		return t, err
	}
	t.signed = k.text[:len(header)+1+len(claims)]
	t.header, err = decodeJSONObject(header)
	return t, err
}

// jsonObject is the header or the claims of a token. Its methods return zero for a member that is absent or of another type.
type jsonObject map[string]json.RawMessage

// decodeJSONObject refuses names that differ only in case, because some libraries take them for the same.
func decodeJSONObject(encoded []byte) (jsonObject, error) {
	plain, err := base64.RawURLEncoding.AppendDecode(nil, encoded)
	if err != nil || !json.Valid(plain) {
		return nil, errNoIDToken
	}
	decoder := json.NewDecoder(bytes.NewReader(plain))
	if first, _ := decoder.Token(); first != json.Delim('{') {
		return nil, errNoIDToken
	}

	object, isSeen := jsonObject{}, map[string]bool{}
	for decoder.More() {
		key, _ := decoder.Token() // the text is valid
		name, _ := key.(string)
		var value json.RawMessage
		if decoder.Decode(&value) != nil {
			return nil, errNoIDToken
		}

		folded := strings.ToLower(strings.ToUpper(name))
		if isSeen[folded] {
			err = errRepeatedName
		}
		object[name], isSeen[folded] = value, true
	}
	return object, err
}

func (o jsonObject) readText(name string) (value string) {
	_ = json.Unmarshal(o[name], &value)
	return value
}

// readList takes a single text as a list of one, as RFC 7519, Section 4.1.3, does for aud.
func (o jsonObject) readList(name string) (values []string) {
	if single := o.readText(name); single != "" {
		return []string{single}
	}
	if json.Unmarshal(o[name], &values) != nil {
		return nil
	}
	return values
}

// readTime returns Unix milliseconds.
func (o jsonObject) readTime(name string) int64 {
	const year10000 = 253402300800

	var seconds float64
	if json.Unmarshal(o[name], &seconds) != nil || seconds < 0 || seconds >= year10000 {
		return 0
	}
	return int64(seconds * 1000)
}

// loggedID returns the jti as the detail of an entry has it.
func (t *idToken) loggedID() string { return audit.EscapeDetail(t.claims.readText("jti")) }

func (k *keptToken) describe() TokenFinding {
	t, _ := k.decode() // the verdict has the error
	shorten := func(claim string) string { return fmt.Sprintf("%.128s", claim) }
	f := TokenFinding{
		Where: fmt.Sprint("line ", k.line), ID: shorten(t.claims.readText("jti")), Subject: shorten(t.claims.readText("sub")),
		Audience: shorten(strings.Join(t.claims.readList("aud"), " ")), Why: k.verdict.why,
	}
	if issued := t.claims.readTime("iat"); issued != 0 {
		f.Time = formatTime(issued)
	}
	return f
}
