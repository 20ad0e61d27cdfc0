// Package audit is the key-usage log: entries, the RFC 6962 trees over them, and everything that auditors verify.
//
// # An entry
//
// An entry is one line of JSON (RFC 8259). Its exact bytes, without a line end, are hashed into the tree. It always has
// all of these members, in this order, with no space between tokens:
//
//	{"v":2,"index":7,"time":1767225600000,"tenant":"acme","account":"9f86d081884c7d659a2feaa0c55ad015",
//	"actor":"spiffe://strongroom.example/tenant/acme/frontend/web","request":"0b51a5f1d0d04c5c9c1d3b8f2a6e7c44",
//	"operation":"verify","key":"totp-1","subject":"","key_version":3,"macs":3,"outcome":"accepted",
//	"node":"n1","module":"SC-0001","coalesced":0,"detail":""}
//
// (It is one line; here it is broken to be readable.) The fields of [Entry] explain the members. Numbers are decimal
// integers. v is the version of this format. index and time are not negative. Strings are UTF-8. Only three kinds of
// characters are escaped: the quotation mark as \", the backslash as \\, and U+0000 to U+001F as \u00xx with lower-case
// hexadecimal digits. A byte that isn't UTF-8 becomes U+FFFD. A string is cut at the start of a character if it has
// more than [MaxField] bytes ([MaxDetail] for detail). So making an entry never fails, and an entry never has more than
// [MaxEntry] bytes: a log that refused an entry would stop the cluster.
//
// From feature level 6 on, no detail is cut: a long one goes on in the next entries. See [Entry.SplitLongDetail].
//
// Each entry has exactly one encoding. [ParseEntry] refuses all bytes that [Entry.AppendJSON] doesn't write. A new
// member means a new version. Version 1 had no coalesced and no detail, and can still be read.
//
// # What has an entry
//
// There is an entry for each request that uses a seed or a cluster key (wrapping, device-trust, authority, code, pepper);
// for each change of keys, nodes, operators, clients and policies; and for each refusal of these.
//
// Some uses of a key have no entry, such as the signatures of TLS handshakes and of checkpoints.
// appliance/docs/reference/key-uses.md lists each call to a module with its entry, or the reason for having none.
//
// While an account is locked, attempts use no key. The first one has an entry. The others are counted, and the next
// entry of the account has their number in coalesced. The same goes for a wrong code that is sent again. From feature
// level 7 on, [OpCountRefusals] entries have these numbers, after ten minutes at most, and the details of entries about
// sign-ins begin with [SignInFacts].
//
// If a node refuses a request because of the client's role, it writes a "refuse-request" entry within a second. The
// subject is the route. Each client gets one entry for its first refusal, and then at most one in ten minutes: it stands
// for one refusal, and coalesced has the number of the others. If the node ends, the refusals that it has only counted are
// lost. Callers that the cluster doesn't know have no entries.
//
// The same goes for requests about an account, a sign-in or a credential that doesn't exist, if they use no key. A client's
// first one has an entry of its own. Those of the next ten minutes have one "refuse-request" entry together; its subject is
// the operation of the first of them.
//
// From feature level 6 on, a client's reads of the log have [OpReadLog] entries. They are gathered like refusals, for each kind of read
// and each pseudonym that is searched for, and the detail has their number.
//
// # Trees
//
// The log is a sequence of trees, one for each year. index counts over all trees, and is never used twice. Times never
// run backwards. A tree is the Merkle tree of RFC 6962, Section 2.1, with SHA-256. Its origin (C2SP tlog-checkpoint) is
// the trust domain, "/log/" and the name of the tree. The position of an entry is its index minus the index of the
// first entry of its tree.
//
// The last entry of a finished tree is "end-tree"; its subject is the name of the next tree. The first entry of the
// next tree is "begin-tree"; its subject is the tree's own name, and its detail has the three lines of the last
// checkpoint of the old tree. So the newest checkpoint covers all trees.
//
// If the cluster has lost a majority of its nodes and went on from a backup, the old tree has no "end-tree": its last entries are
// lost, and so their indexes come again. The next tree, such as 2026-e2, begins with "begin-epoch". Its detail has three more lines
// if somebody had a newer checkpoint of the old tree: that one.
//
// A [Tree] has only the right edge of a tree. That is enough to append entries and to compute the root. It is part of
// the replicated state.
package audit

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	// MaxEntry bounds the bytes of an entry: C2SP tlog-tiles gives an entry's length sixteen bits.
	MaxEntry = 1<<16 - 1
	// MaxField bounds each string of an entry but the detail, in bytes before escaping. Ten of them and the detail, each
	// byte escaped to six, stay below MaxEntry.
	MaxField = 512
	// MaxDetail bounds the detail likewise.
	MaxDetail = 2048
)

// Entry is one use of a key, or one act on keys, members, clients or policy. Its JSON bytes, made by AppendJSON, are
// the exact bytes that are hashed into the tree. It never holds a code, a seed, a phone number or a password.
type Entry struct {
	Version    uint8  // of the format; 0 when making one: the newest, which is 2
	Index      int64  // position in the log, from 0
	Time       int64  // Unix milliseconds, committed time
	Tenant     string // empty for acts of the cluster
	Account    string // pseudonym, 32 hex digits; empty for acts of the cluster
	Actor      string // SPIFFE ID of the certificate that asked; empty for the cluster itself
	Request    string // request id, 32 hex digits: see RequestID; an account's is hashed with its salt. Empty where the act had none
	Operation  string // such as "verify", "enrol-device", "join-node"
	Key        string // id of the key that was used: a credential's id, or the name of a cluster key
	Subject    string // what an act of the cluster concerns: a node's id, a tenant, a certificate's SPIFFE ID
	KeyVersion uint32 // of the wrapping key that sealed it, or of the cluster key
	MACs       uint32 // computed in the module for this act, those of abandoned evaluations included
	Outcome    string // such as "accepted", "wrong", "spent", "locked", "done", "refused-by-policy"
	Node       string // that used the key
	Module     string // serial of its module

	// Coalesced is the number of attempts on the account since its entry before this one that have no entry of their own: it was
	// locked, or the same text was refused a moment ago. Likewise for the refused requests of a client.
	Coalesced uint32
	// Detail is what the other members can't say, in a form that the operation determines: what a policy is now, which
	// module a new node has.
	Detail string
}

// formatVersion is the version of the entries that are made.
const formatVersion = 2

// AppendJSON appends the entry's bytes to dst. It is written by hand because the bytes are signed: they must be the same
// on every node and in every release, whatever a JSON library comes to think.
func (e *Entry) AppendJSON(dst []byte) []byte {
	version := e.Version
	if version == 0 {
		version = formatVersion
	}
	dst = strconv.AppendUint(append(dst, `{"v":`...), uint64(version), 10)
	dst = strconv.AppendInt(append(dst, `,"index":`...), e.Index, 10)
	dst = strconv.AppendInt(append(dst, `,"time":`...), e.Time, 10)
	dst = appendString(append(dst, `,"tenant":`...), e.Tenant)
	dst = appendString(append(dst, `,"account":`...), e.Account)
	dst = appendString(append(dst, `,"actor":`...), e.Actor)
	dst = appendString(append(dst, `,"request":`...), e.Request)
	dst = appendString(append(dst, `,"operation":`...), e.Operation)
	dst = appendString(append(dst, `,"key":`...), e.Key)
	dst = appendString(append(dst, `,"subject":`...), e.Subject)
	dst = strconv.AppendUint(append(dst, `,"key_version":`...), uint64(e.KeyVersion), 10)
	dst = strconv.AppendUint(append(dst, `,"macs":`...), uint64(e.MACs), 10)
	dst = appendString(append(dst, `,"outcome":`...), e.Outcome)
	dst = appendString(append(dst, `,"node":`...), e.Node)
	dst = appendString(append(dst, `,"module":`...), e.Module)
	if version >= 2 {
		dst = strconv.AppendUint(append(dst, `,"coalesced":`...), uint64(e.Coalesced), 10)
		dst = appendBoundedString(append(dst, `,"detail":`...), e.Detail, MaxDetail)
	}
	return append(dst, '}')
}

func appendString(dst []byte, s string) []byte { return appendBoundedString(dst, s, MaxField) }

// appendBoundedString appends s as a JSON string, by the rules of the package comment.
func appendBoundedString(dst []byte, s string, most int) []byte {
	s = truncateUTF8(s, most)
	dst = append(dst, '"')
	start := 0 // of the run that needs no escape
	for i := 0; i < len(s); {
		c := s[i]
		if c >= utf8.RuneSelf {
			r, n := utf8.DecodeRuneInString(s[i:])
			if r == utf8.RuneError && n == 1 {
				dst = append(dst, s[start:i]...)
				dst = utf8.AppendRune(dst, utf8.RuneError)
				start = i + 1
			}
			i += n
			continue
		}
		if c >= 0x20 && c != '"' && c != '\\' {
			i++
			continue
		}
		dst = append(dst, s[start:i]...)
		if c < 0x20 {
			const hex = "0123456789abcdef"
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		} else {
			dst = append(dst, '\\', c)
		}
		i++
		start = i
	}
	dst = append(dst, s[start:]...)
	return append(dst, '"')
}

// truncateUTF8 shortens s to a number of bytes before escaping. A bad byte counts as the three bytes of U+FFFD, so a text that
// was cut is never cut again when it is parsed and written.
func truncateUTF8(s string, most int) string {
	if len(s) <= most/3 {
		return s
	}
	written := 0
	for i, r := range s {
		n := utf8.RuneLen(r) // a bad byte ranges as U+FFFD
		if written+n > most {
			return s[:i]
		}
		written += n
	}
	return s
}

// ErrEntry: the bytes are not those of an entry.
var ErrEntry = errors.New("not a log entry")

// ParseEntry reads the bytes of an entry. It accepts exactly what AppendJSON makes of some entry with an index and a
// time that are not negative, and answers ErrEntry otherwise. The strings of an entry share one copy of b.
//
// It is written by hand, like AppendJSON, because each entry is read to be indexed and to be verified. A JSON library
// accepts other orders, cases, spaces, escapes and repetitions, so the entry would have to be written again to compare
// it.
func ParseEntry(b []byte) (*Entry, error) {
	if len(b) > MaxEntry {
		return nil, fmt.Errorf("%w: %d bytes are too many", ErrEntry, len(b))
	}
	s := string(b)
	p := &entryParser{rest: s}
	e := &Entry{Version: uint8(p.readNumber(`{"v":`, math.MaxUint8))}
	if !p.failed && e.Version != 1 && e.Version != formatVersion {
		return nil, fmt.Errorf("%w: version %d is not known", ErrEntry, e.Version)
	}
	e.Index = int64(p.readNumber(`,"index":`, math.MaxInt64))
	e.Time = int64(p.readNumber(`,"time":`, math.MaxInt64))
	e.Tenant = p.readString(`,"tenant":"`, MaxField)
	e.Account = p.readString(`,"account":"`, MaxField)
	e.Actor = p.readString(`,"actor":"`, MaxField)
	e.Request = p.readString(`,"request":"`, MaxField)
	e.Operation = p.readString(`,"operation":"`, MaxField)
	e.Key = p.readString(`,"key":"`, MaxField)
	e.Subject = p.readString(`,"subject":"`, MaxField)
	e.KeyVersion = uint32(p.readNumber(`,"key_version":`, math.MaxUint32))
	e.MACs = uint32(p.readNumber(`,"macs":`, math.MaxUint32))
	e.Outcome = p.readString(`,"outcome":"`, MaxField)
	e.Node = p.readString(`,"node":"`, MaxField)
	e.Module = p.readString(`,"module":"`, MaxField)
	if e.Version >= 2 {
		e.Coalesced = uint32(p.readNumber(`,"coalesced":`, math.MaxUint32))
		e.Detail = p.readString(`,"detail":"`, MaxDetail)
	}
	p.expectLiteral("}")
	if p.failed || p.rest != "" {
		return nil, fmt.Errorf("%w: it isn't in canonical form, from byte %d on", ErrEntry, len(s)-len(p.rest))
	}
	return e, nil
}

// entryParser reads from the left. Once something wasn't there it has failed, stays where that was and reads nothing.
type entryParser struct {
	rest   string
	failed bool
}

func (p *entryParser) expectLiteral(want string) {
	after, ok := strings.CutPrefix(p.rest, want)
	if p.failed || !ok {
		p.failed = true
		return
	}
	p.rest = after
}

// readNumber reads what strconv.AppendUint writes of numbers up to most, which is at least 9, after a literal.
func (p *entryParser) readNumber(before string, most uint64) uint64 {
	p.expectLiteral(before)
	if p.failed {
		return 0
	}
	n, i := uint64(0), 0
	for ; i < len(p.rest) && '0' <= p.rest[i] && p.rest[i] <= '9'; i++ {
		digit := uint64(p.rest[i] - '0')
		if n > (most-digit)/10 {
			p.failed = true
			return 0
		}
		n = 10*n + digit
	}
	if i == 0 || p.rest[0] == '0' && i > 1 {
		p.failed = true
		return 0
	}
	p.rest = p.rest[i:]
	return n
}

// readString reads what appendBoundedString writes, after a literal that ends with the opening quotation mark.
func (p *entryParser) readString(before string, most int) string {
	p.expectLiteral(before)
	if p.failed {
		return ""
	}
	s := p.rest
	var unescaped []byte // all before start, once there was an escape
	start := 0
	for i := skipPlainBytes(s, 0); i < len(s); i = skipPlainBytes(s, i) {
		switch c := s[i]; {
		case c == '"':
			v := s[start:i]
			if unescaped != nil {
				v = string(append(unescaped, v...))
			}
			if len(v) > most || !utf8.ValidString(v) {
				p.failed = true
				return ""
			}
			p.rest = s[i+1:]
			return v
		case c == '\\':
			r, n := unescape(s[i:])
			if n == 0 {
				p.failed = true
				return ""
			}
			unescaped = append(append(unescaped, s[start:i]...), r)
			i += n
			start = i
		case c < 0x20:
			p.failed = true
			return ""
		}
	}
	p.failed = true
	return ""
}

// skipPlainBytes returns the index of the next quotation mark, backslash or control character from i on, or len(s).
func skipPlainBytes(s string, i int) int {
	for i < len(s) && isPlainByte[s[i]] {
		i++
	}
	return i
}

var isPlainByte = func() (is [256]bool) {
	for c := range is {
		is[c] = c >= 0x20 && c != '"' && c != '\\'
	}
	return is
}()

// unescape reads the escape at the start of s, and its length; 0 if it is none of those that AppendJSON writes.
func unescape(s string) (c byte, n int) {
	if strings.HasPrefix(s, `\"`) || strings.HasPrefix(s, `\\`) {
		return s[1], 2
	}
	if len(s) < 6 || s[:5] != `\u000` && s[:5] != `\u001` {
		return 0, 0
	}
	low := strings.IndexByte("0123456789abcdef", s[5])
	if low < 0 {
		return 0, 0
	}
	return (s[4]-'0')<<4 | byte(low), 6
}

// RequestID names a request by who sent it and its Idempotency-Key: the first 16 bytes of SHA-256
// over "strongroom/request/v1", a NUL, the length of the actor's SPIFFE ID in decimal, a colon, that ID, and the key. The
// actor is part of it, so no client can meet another's requests. It is zero for an empty key: such a request can't be
// repeated, and its entry names none. Entries have it in hex; those of an account, salted: see [Entry.Request].
func RequestID(actor, idempotencyKey string) (id [16]byte) {
	if idempotencyKey == "" {
		return id
	}
	text := append(make([]byte, 0, 256), "strongroom/request/v1\x00"...)
	text = append(strconv.AppendInt(text, int64(len(actor)), 10), ':')
	text = append(append(text, actor...), idempotencyKey...)
	sum := sha256.Sum256(text)
	return [16]byte(sum[:16])
}

// TreeState says where a tree of the log stands.
type TreeState struct {
	Name    string
	Origin  string // in its checkpoints
	First   int64  // index of its first entry in the whole log
	Size    int64  // number of its entries
	Closed  bool   // the next tree has begun
	Minimum int64  // entries before this position are pruned
	Signed  int64  // size of its newest checkpoint; 0: it has none
}
