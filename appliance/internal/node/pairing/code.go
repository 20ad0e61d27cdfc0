package pairing

import (
	"bytes"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/text"
)

// Digest is the first half of a SHA-256. An attacker needs a second preimage, so 128 bits are enough.
type Digest [16]byte

// NewDigest hashes content.
func NewDigest(content []byte) Digest {
	sum := sha256.Sum256(content)
	return Digest(sum[:len(Digest{})])
}

// Secret proves that an operator has seen a node's code.
type Secret [16]byte

// NodeCode is a pairing code: it lets one operator take over a waiting node.
type NodeCode struct {
	_       struct{} `cbor:",toarray"`
	Address string   // of the node's API, HOST:PORT
	Key     Digest   // of the node's identity key, PKIX DER
	Secret  Secret
	Expires int64 // Unix seconds
}

// OperatorCode is the name and the public key of an operator.
type OperatorCode struct {
	_    struct{} `cbor:",toarray"`
	Name string
	Key  []byte // as SSH writes it
}

// ClusterCode lets an operator find a cluster, and tell whether its nodes lie. It has no secret.
type ClusterCode struct {
	_         struct{} `cbor:",toarray"`
	Addresses []string // of the nodes' APIs
	Summary   Digest   // of the cluster's id and trust domain, its operators, and its nodes with their keys
	Order     Digest   // of the text that creates or restores the cluster; zero in the code of a cluster that runs
}

// The beginnings of the codes. Base32 has no hyphen, so none of them can be inside a code.
const (
	nodePrefix     = "srnode1-"
	operatorPrefix = "sroperator1-"
	clusterPrefix  = "srcluster1-"
	clientPrefix   = "srclient1-"
)

// Text is the code as people paste it.
func (c NodeCode) Text() string { return formatCode(nodePrefix, c) }

// Text is the code as people paste it.
func (c OperatorCode) Text() string { return formatCode(operatorPrefix, c) }

// Text is the code as people paste it.
func (c ClusterCode) Text() string { return formatCode(clusterPrefix, c) }

const (
	checksumSize = 4
	// MaxText bounds the codes that are parsed together, in bytes.
	MaxText = 64 << 10
)

var (
	codeEncoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)
	codePrefix   = text.NewPattern(nodePrefix + "|" + operatorPrefix + "|" + clusterPrefix + "|" + clientPrefix)
)

func formatCode(prefix string, code any) string {
	content := machine.Encode(code)
	return prefix + codeEncoding.EncodeToString(append(content, computeChecksum(prefix, content)...))
}

func computeChecksum(prefix string, content []byte) []byte {
	sum := sha256.Sum256(append([]byte(prefix), content...))
	return sum[:checksumSize]
}

// Codes are what a person has pasted, in its order.
type Codes struct {
	Nodes     []NodeCode
	Operators []OperatorCode
	Clusters  []ClusterCode
}

// ErrMistyped says that a text isn't a whole code. No message quotes a code, because it may have a secret.
var ErrMistyped = errors.New("is mistyped or incomplete")

// HasCode reports whether a text begins as a code does.
func HasCode(text string) bool {
	at := codePrefix.FindStringIndex(removePastingDebris(text))
	return at != nil && at[0] == 0
}

// ParseCodes reads any number of codes. Blanks, line breaks, quotes and capitals do no harm, also inside a code.
func ParseCodes(text string) (codes Codes, err error) {
	if len(text) > MaxText {
		return codes, fmt.Errorf("the codes have more than %d bytes together", MaxText)
	}
	text = removePastingDebris(text)
	prefixes := codePrefix.FindAllStringIndex(text, -1)
	if text != "" && (prefixes == nil || prefixes[0][0] > 0) {
		return codes, fmt.Errorf("the first code %w: it must begin with %s, %s or %s. Copy the whole line again",
			ErrMistyped, nodePrefix, operatorPrefix, clusterPrefix)
	}
	for i, at := range prefixes {
		end := len(text)
		if i+1 < len(prefixes) {
			end = prefixes[i+1][0]
		}
		prefix, body := text[at[0]:at[1]], text[at[1]:end]
		isWhole := false
		switch prefix {
		case nodePrefix:
			isWhole = appendCode(&codes.Nodes, prefix, body)
		case operatorPrefix:
			isWhole = appendCode(&codes.Operators, prefix, body)
		case clusterPrefix:
			isWhole = appendCode(&codes.Clusters, prefix, body)
		case clientPrefix:
			return codes, fmt.Errorf("code %d is a client code, which is for `strongroom client key`", i+1)
		}
		if !isWhole {
			return codes, fmt.Errorf("code %d, which begins with %s, %w. Copy the whole line again", i+1, prefix, ErrMistyped)
		}
	}
	return codes, nil
}

func appendCode[T any](codes *[]T, prefix, body string) (isWhole bool) {
	raw, err := codeEncoding.DecodeString(body)
	if err != nil || len(raw) < checksumSize || codeEncoding.EncodeToString(raw) != body {
		return false
	}
	content, checksum := raw[:len(raw)-checksumSize], raw[len(raw)-checksumSize:]
	var code T
	if !bytes.Equal(checksum, computeChecksum(prefix, content)) || machine.Decode(content, &code) != nil {
		return false
	}
	*codes = append(*codes, code)
	return true
}

// removePastingDebris drops what terminals, mail and chat programs put around and into a long word.
func removePastingDebris(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || unicode.In(r, unicode.Cf, unicode.Quotation_Mark) || strings.ContainsRune("`\\>,", r) {
			return -1
		}
		return unicode.ToLower(r)
	}, text)
}
