package audit

import (
	"bytes"
	"cmp"
	"crypto"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/mod/sumdb/note"
)

// Policy says which keys an auditor trusts and how many of them have to have signed. It is a C2SP tlog-policy file:
//
//	log <vkey>                       a key of the log; any one of them has to have signed
//	witness <name> <vkey> [<url>]    a cosigner: a node, or a witness that others run
//	group <name> <k|any|all> <name>...
//	quorum <name|none>
//
// with two things that go beyond it. A log line stands for all trees of its log: names that differ only after the last
// slash are trees of one log, signed by the same keys. And a key may be of type 0x02, ECDSA on P-256, where a node's
// hardware has no Ed25519.
type Policy struct {
	logs      []logKey
	witnesses map[string]note.Verifier
	groups    map[string]witnessGroup
	quorum    string    // "none", or a name of the two
	others    []*Policy // see Or
}

// Or returns a policy that also accepts what one of some others accepts, such as that from before a restore. Each keeps
// its own quorum, so signatures for two of them don't add up.
func (p *Policy) Or(others ...*Policy) *Policy {
	either := *p
	either.others = slices.Concat(p.others, others)
	return &either
}

type logKey struct {
	originPrefix string
	alg          byte
	key          []byte // after the algorithm's byte
}

type witnessGroup struct {
	need    int
	members []string
}

// Bounds on a policy, from C2SP tlog-policy's advice and a little more.
const (
	maxPolicy = 1 << 20
	maxParts  = 1024
)

// ParsePolicy reads a policy. An error names the line.
func ParsePolicy(b []byte) (*Policy, error) {
	if len(b) > maxPolicy {
		return nil, errors.New("reading a policy: it is too long")
	}
	p := &Policy{witnesses: map[string]note.Verifier{}, groups: map[string]witnessGroup{}}
	keys := map[string]bool{}   // of logs and of witnesses: each once
	member := map[string]bool{} // names that are in a group already
	for i, line := range strings.Split(string(b), "\n") {
		fail := func(format string, args ...any) (*Policy, error) {
			return nil, fmt.Errorf("reading a policy: line %d: %s", i+1, fmt.Sprintf(format, args...))
		}
		if strings.ContainsFunc(line, func(r rune) bool { return r < 0x20 && r != '\t' || r == 0x7f }) {
			return fail("it has a control character")
		}
		f := splitPolicyLine(line)
		if len(f) == 0 || strings.HasPrefix(f[0], "#") {
			continue
		}
		if !utf8.ValidString(line) {
			return fail("it is not valid UTF-8; save the file as UTF-8")
		}
		known := func(name string) bool {
			_, w := p.witnesses[name]
			_, g := p.groups[name]
			return w || g
		}
		if len(p.logs)+len(p.witnesses)+len(p.groups) > maxParts {
			return fail("more than %d keys and groups", maxParts)
		}
		switch {
		case f[0] == "log" && (len(f) == 2 || len(f) == 3):
			v, err := NewVerifier(f[1])
			if err != nil {
				return fail("%v", err)
			}
			raw := decodeVerifierKey(f[1])
			if raw[0] == algCosignature {
				return fail("a log's key must be of type 0x01 or 0x02")
			}
			k := logKey{originPrefix: originPrefix(v.Name()), alg: raw[0], key: raw[1:]}
			k.originPrefix = cmp.Or(k.originPrefix, v.Name())
			if keys["log "+k.originPrefix+string(k.key)] {
				return fail("the same key of a log twice")
			}
			keys["log "+k.originPrefix+string(k.key)] = true
			p.logs = append(p.logs, k)
		case f[0] == "witness" && (len(f) == 3 || len(f) == 4):
			v, err := NewVerifier(f[2])
			if err != nil {
				return fail("%v", err)
			}
			raw := string(decodeVerifierKey(f[2])[1:])
			switch {
			case decodeVerifierKey(f[2])[0] == algEd25519:
				return fail("a witness's key must be of type 0x04 or 0x02")
			case f[1] == "none" || known(f[1]):
				return fail("the name %s is taken", f[1])
			case keys["witness "+raw]:
				return fail("the same key of a witness twice")
			}
			keys["witness "+raw] = true
			p.witnesses[f[1]] = v
		case f[0] == "group" && len(f) >= 4:
			if f[1] == "none" || known(f[1]) {
				return fail("the name %s is taken", f[1])
			}
			g := witnessGroup{members: f[3:]}
			switch f[2] {
			case "any":
				g.need = 1
			case "all":
				g.need = len(g.members)
			default:
				n, err := strconv.Atoi(f[2])
				if err != nil || n < 1 || n > len(g.members) || strconv.Itoa(n) != f[2] {
					return fail("%s is not a valid threshold for a group of %d members", f[2], len(g.members))
				}
				g.need = n
			}
			for _, m := range g.members {
				if !known(m) {
					return fail("%s is not defined above", m)
				}
				if member[m] {
					return fail("%s is in a group already", m)
				}
				member[m] = true
			}
			p.groups[f[1]] = g
		case f[0] == "quorum" && len(f) == 2:
			if p.quorum != "" {
				return fail("a second quorum")
			}
			if f[1] != "none" && !known(f[1]) {
				return fail("%s is not defined above", f[1])
			}
			p.quorum = f[1]
		default:
			return fail("must be log, witness, group or quorum followed by its arguments")
		}
	}
	switch {
	case p.quorum == "":
		return nil, errors.New("reading a policy: it has no quorum line")
	case len(p.logs) == 0:
		return nil, errors.New("reading a policy: it has no log line")
	}
	return p, nil
}

// decodeVerifierKey decodes the last part of a vkey that NewVerifier has accepted.
func decodeVerifierKey(vkey string) []byte {
	_, rest, _ := strings.Cut(vkey, "+")
	_, encoded, _ := strings.Cut(rest, "+") // base64 has plus signs of its own
	raw, _ := base64.StdEncoding.DecodeString(encoded)
	return raw
}

// ErrCheckpoint: a checkpoint is not one, or not signed as the policy wants.
var ErrCheckpoint = errors.New("the checkpoint is refused")

// maxNote bounds a signed checkpoint, in bytes.
const maxNote = 64 << 10

// SignedHead is the content of a checkpoint that satisfies a policy.
type SignedHead struct {
	Origin string
	Size   int64
	Root   [HashSize]byte
	Text   string   // of the checkpoint, without signatures
	Signed []string // the names of the policy's witnesses that have cosigned, sorted
}

// Tree is the name of the checkpoint's tree.
func (h SignedHead) Tree() string { return h.Origin[strings.LastIndexByte(h.Origin, '/')+1:] }

// Open checks a checkpoint against the policy, and answers ErrCheckpoint otherwise. A signature of a known key that is
// wrong refuses the whole checkpoint, with a *note.InvalidSignatureError; signatures of unknown keys are ignored (C2SP
// signed-note).
func (p *Policy) Open(checkpoint []byte) (SignedHead, error) {
	head, err := p.openWithOwnKeys(checkpoint)
	if _, isForged := errors.AsType[*note.InvalidSignatureError](err); err == nil || isForged {
		return head, err
	}

	for _, other := range p.others {
		if head, refusal := other.Open(checkpoint); refusal == nil {
			return head, nil
		}
	}
	return head, err
}

func (p *Policy) openWithOwnKeys(checkpoint []byte) (SignedHead, error) {
	refuse := func(format string, args ...any) (SignedHead, error) {
		return SignedHead{}, fmt.Errorf("%w: %s", ErrCheckpoint, fmt.Sprintf(format, args...))
	}
	if len(checkpoint) > maxNote {
		return refuse("it has %d bytes", len(checkpoint))
	}
	origin, _, _ := bytes.Cut(checkpoint, []byte("\n"))
	verifiers, err := p.verifiersFor(string(origin))
	if err != nil {
		return refuse("%v", err)
	}
	n, err := note.Open(checkpoint, verifiers)
	if _, unknown := errors.AsType[*note.UnverifiedNoteError](err); unknown {
		return SignedHead{}, fmt.Errorf("%w: %w: no key of the policy has signed it. It is forged, or the cluster has other nodes now. "+
			"If they were replaced, use the policy file that `verify --follow` writes. "+
			"If operators confirm a restore, give --policy twice: see \"After a disaster\" in audit.md", ErrCheckpoint, err)
	}
	if err != nil {
		return SignedHead{}, fmt.Errorf("%w: %w", ErrCheckpoint, err)
	}
	h := SignedHead{Text: n.Text}
	if h.Origin, h.Size, h.Root, err = ParseCheckpointText(n.Text); err != nil {
		return refuse("%v", err)
	}
	byLog := false
	for _, s := range n.Sigs {
		if s.Name == h.Origin {
			byLog = true
		}
		for name, w := range p.witnesses {
			if w.Name() == s.Name && w.KeyHash() == s.Hash {
				h.Signed = append(h.Signed, name)
			}
		}
	}
	slices.Sort(h.Signed)
	if !byLog {
		return refuse("no key of the log has signed it")
	}
	if p.quorum != "none" && !p.isQuorumReached(p.quorum, h.Signed) {
		return refuse("%v have cosigned it, which is not a quorum", h.Signed)
	}
	return h, nil
}

func (p *Policy) isQuorumReached(name string, signed []string) bool {
	g, ok := p.groups[name]
	if !ok {
		return slices.Contains(signed, name)
	}
	n := 0
	for _, m := range g.members {
		if p.isQuorumReached(m, signed) {
			n++
		}
	}
	return n >= g.need
}

// verifiersFor returns the policy's keys, with the names under which they sign checkpoints of an origin.
func (p *Policy) verifiersFor(origin string) (note.Verifiers, error) {
	var list []note.Verifier
	known := false
	for _, l := range p.logs {
		if l.originPrefix != originPrefix(origin) && l.originPrefix != origin {
			continue
		}
		known = true
		v, err := NewVerifier(formatVerifierKey(origin, l.alg, l.key))
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	if !known {
		return nil, fmt.Errorf("its origin %q matches no log in the policy", origin)
	}
	for _, w := range p.witnesses {
		list = append(list, w)
	}
	return note.VerifierList(list...), nil
}

// Signer is a node as a policy names it.
type Signer struct {
	Node string
	Key  crypto.PublicKey
}

// Witness is a cosigner that others run.
type Witness struct {
	VKey string // of type 0x04
	URL  string // submission prefix of C2SP tlog-witness
}

// WitnessName is the name that FormatPolicy gives to the witness at an index of its list.
func WitnessName(index int) string { return "external-" + strconv.Itoa(index+1) }

// FormatPolicy writes the policy that a cluster proposes: any node's key for the log, and a majority of its nodes as
// cosigners. Witnesses are listed and not required: each auditor decides how many of them must sign.
func FormatPolicy(trustDomain, tree string, nodes []Signer, witnesses []Witness) ([]byte, error) {
	var b bytes.Buffer
	origin := Origin(trustDomain, tree)
	fmt.Fprintf(&b, "# Keys of the key-usage log of %s, and how many have to have signed a checkpoint.\n", trustDomain)
	fmt.Fprintf(&b, "# C2SP tlog-policy. A log line stands for all trees %s*.\n\n", originPrefix(origin))
	for _, n := range nodes {
		vkey, err := LogVerifierKey(origin, n.Key)
		if err != nil {
			return nil, fmt.Errorf("the log key of %s: %w", n.Node, err)
		}
		fmt.Fprintf(&b, "log %s\n", vkey)
	}
	b.WriteByte('\n')
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = n.Node
		vkey, err := CosignerVerifierKey(CosignerName(trustDomain, n.Node), n.Key)
		if err != nil {
			return nil, fmt.Errorf("the log key of %s: %w", n.Node, err)
		}
		fmt.Fprintf(&b, "witness %s %s\n", n.Node, vkey)
	}
	for i, w := range witnesses {
		fmt.Fprintf(&b, "witness %s %s %s\n", WitnessName(i), w.VKey, w.URL)
	}
	fmt.Fprintf(&b, "\ngroup nodes %d %s\nquorum nodes\n", Majority(len(nodes)), strings.Join(names, " "))
	return b.Bytes(), nil
}

// Majority is how many of n nodes have to sign a checkpoint before it counts.
func Majority(n int) int { return n/2 + 1 }
