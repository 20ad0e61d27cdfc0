package export

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/text"
)

const (
	manifestName   = "export.json"
	policyName     = "policy"
	checkpointName = "checkpoint"
	manifestFormat = 1
)

// Bounds on what is read of an export's head, in bytes but for maxTrees.
const (
	maxManifest   = 1 << 20
	maxPolicy     = 1 << 20
	maxCheckpoint = 64 << 10
	maxTrees      = 2048
)

// pruneUnit is the span of a tile of level 1. Whatever position a log is pruned to, the tiles of level 1 and above that
// may be gone are those below a multiple of it.
const pruneUnit = tileWidth * tileWidth

// maxIndex bounds indices and sizes: sums of two stay within an int64.
const maxIndex = 1 << 62

// Manifest is the content of export.json: what the export says that it is. Nothing in it is trusted. There is one way to
// write it, and all that it says is either borne out by what else is in the export or refused.
type Manifest struct {
	Format      int    `json:"format"` // 1
	TrustDomain string `json:"trust_domain"`
	Asked       Asked  `json:"asked"`
	From        int64  `json:"from"` // index of the first entry of the range
	To          int64  `json:"to"`   // index after that of the last; equal to From when there is none in the range
	Since       *Since `json:"since"`
	Policy      string `json:"policy_sha256"`
	// Trees are those that the export has files of, the oldest first, without a gap, up to the newest that is signed.
	Trees []ManifestTree `json:"trees"`
	// Digest is the SHA-256, in hex, of the manifest with Digest empty. It detects damage that turns Asked into
	// another valid range.
	Digest string `json:"sha256"`
}

// Asked is the range that was asked for, as it was typed; both empty: everything.
type Asked struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// Matcher returns a function that reports whether an entry is in the range.
func (a Asked) Matcher() (func(*audit.Entry) bool, error) {
	from, to, err := parseRange(a.From, a.To)
	return func(e *audit.Entry) bool {
		return !from.isEntryBefore(e.Index, e.Time) && !to.isEntryAfter(e.Index, e.Time)
	}, err
}

// Since is an earlier checkpoint with which the export can be proven consistent, whatever else it has.
type Since struct {
	Tree string `json:"tree"`
	Size int64  `json:"size"`
}

// ManifestTree is what the export has of a tree.
type ManifestTree struct {
	Name       string `json:"name"`
	Origin     string `json:"origin"`
	First      int64  `json:"first"`             // index of its first entry in the whole log
	Size       int64  `json:"size"`              // of its checkpoint
	Minimum    int64  `json:"minimum"`           // position below which nothing is there, for it was pruned: k * 65536
	From       int64  `json:"from"`              // position of its first entry in the range
	To         int64  `json:"to"`                // position after its last
	Checkpoint string `json:"checkpoint_sha256"` // empty: it is not there
}

func (m *Manifest) encode() ([]byte, error) {
	sealed := *m
	sealed.Digest = ""
	b, err := json.MarshalIndent(sealed, "", "  ")
	if err != nil {
		return nil, err
	}
	sealed.Digest = sha256Hex(b)
	b, err = json.MarshalIndent(sealed, "", "  ")
	return append(b, '\n'), err
}

// parseManifest reads what encode wrote, and nothing else.
func parseManifest(b []byte) (*Manifest, error) {
	if len(b) > maxManifest {
		return nil, fmt.Errorf("the manifest has more than %d bytes", maxManifest)
	}
	m := &Manifest{}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(m); err != nil {
		return nil, fmt.Errorf("it is not a valid manifest of an export: %w", err)
	}
	if m.Format != manifestFormat {
		return nil, fmt.Errorf("the manifest's format is %d, and this program knows only %d", m.Format, manifestFormat)
	}
	if err := m.validate(); err != nil {
		return nil, err
	}
	// The JSON package is lenient about space, case and repeats; one comparison refuses all of that.
	if again, err := m.encode(); err != nil || !bytes.Equal(b, again) {
		return nil, errors.New("the manifest was changed: it isn't in canonical form, or the digest in it is not its own")
	}
	return m, nil
}

var (
	// Names become folders on any system, so nothing in them may mean something there.
	treeNames    = text.NewPattern(`^[a-z0-9][a-z0-9._-]{0,63}$`)
	trustDomains = text.NewPattern(`^[a-z0-9][a-z0-9._-]{0,254}$`)
)

// validate says what can't be, whatever else the export holds. Its messages begin with the member they are about.
func (m *Manifest) validate() error {
	if !trustDomains.MatchString(m.TrustDomain) {
		return fmt.Errorf("trust_domain: %q is not a valid trust domain", m.TrustDomain)
	}
	if !isDigest(m.Policy) {
		return errors.New("policy_sha256: it is not a SHA-256 in hex")
	}
	if len(m.Trees) == 0 || len(m.Trees) > maxTrees {
		return fmt.Errorf("trees: the manifest lists %d, which is none or too many", len(m.Trees))
	}
	for k, t := range m.Trees {
		if err := m.validateTree(k, t); err != nil {
			return fmt.Errorf("trees: %q: %w", t.Name, err)
		}
	}
	if err := m.validateRange(); err != nil {
		return err
	}
	return m.validateSince()
}

func (m *Manifest) validateTree(k int, t ManifestTree) error {
	last := k == len(m.Trees)-1
	switch {
	case !treeNames.MatchString(t.Name) || t.Name == manifestName || t.Name == policyName || t.Name == stateName:
		return errors.New("that is not a valid name for a tree")
	case slices.ContainsFunc(m.Trees[:k], func(o ManifestTree) bool { return o.Name == t.Name }):
		return errors.New("the tree is listed twice")
	case t.Origin != audit.Origin(m.TrustDomain, t.Name):
		return fmt.Errorf("origin: %q doesn't match the trust domain and the tree's name", t.Origin)
	case t.First < 0 || t.Size < 1 || t.First > maxIndex-t.Size:
		return errors.New("first, size: the tree's first index or its size is out of bounds")
	case k > 0 && t.First != m.Trees[k-1].First+m.Trees[k-1].Size:
		return errors.New("first: the tree doesn't begin where the previous tree ends")
	case t.Minimum < 0 || t.Minimum > t.Size || t.Minimum%pruneUnit != 0 || k > 0 && t.Minimum > 0:
		return errors.New("minimum: the position of the tree's first unpruned entry is out of bounds")
	case !isDigest(t.Checkpoint) && (last || t.Checkpoint != ""):
		return errors.New("checkpoint_sha256: it is not a SHA-256 in hex")
	case t.From != min(max(m.From-t.First, 0), t.Size) || t.To != min(max(m.To-t.First, 0), t.Size):
		return errors.New("from, to: the tree's range doesn't match the range of the export")
	}
	return nil
}

// endIndex is the index after the log's last entry under the newest checkpoint.
func (m *Manifest) endIndex() int64 {
	last := m.Trees[len(m.Trees)-1]
	return last.First + last.Size
}

// neededRange returns the entries that the export must have, from lo to before hi. For a range by time, that includes one entry
// on either side, which shows that nothing of the range is missing.
func (m *Manifest) neededRange() (lo, hi int64) {
	from, to, _ := parseRange(m.Asked.From, m.Asked.To)
	lo, hi = m.From, m.To
	if from.kind == boundTime && lo > 0 {
		lo--
	}
	if to.kind == boundTime && hi < m.endIndex() {
		hi++
	}
	return lo, hi
}

func (m *Manifest) validateRange() error {
	from, to, err := parseRange(m.Asked.From, m.Asked.To)
	if err != nil {
		return fmt.Errorf("asked: the requested range is invalid: %w", err)
	}
	oldest, end := m.Trees[0], m.endIndex()
	lo, hi := m.neededRange()
	switch {
	case m.From < oldest.First || m.From > m.To || m.To > end:
		return errors.New("from, to: the export's range is outside the log")
	case from.kind == boundOpen && m.From != 0 || from.kind == boundIndex && m.From != from.index:
		return errors.New("from: the export doesn't begin at the start of the requested range")
	case to.kind == boundOpen && m.To != end || to.kind == boundIndex && m.To != min(to.index+1, end):
		return errors.New("to: the export doesn't stop at the end of the requested range")
	case lo < oldest.First:
		return errors.New("trees: the tree with the entry before the range is missing")
	case lo >= hi:
		return errors.New("from, to: the export's range covers no entries")
	case lo-oldest.First < oldest.Minimum:
		return errors.New("minimum: the export needs entries that the manifest declares as pruned")
	case lo-oldest.First >= oldest.Size && (m.Since == nil || m.Since.Tree != oldest.Name):
		return fmt.Errorf("trees: %q is listed, but the export's range doesn't need it", oldest.Name)
	}
	return nil
}

func (m *Manifest) validateSince() error {
	if m.Since == nil {
		return nil
	}
	for _, t := range m.Trees {
		if t.Name == m.Since.Tree {
			if m.Since.Size < 1 || m.Since.Size > t.Size || m.Since.Size < t.Minimum {
				return errors.New("since: the earlier checkpoint's size is out of bounds")
			}
			return nil
		}
	}
	return fmt.Errorf("since: the earlier checkpoint's tree %q is not in the manifest", m.Since.Tree)
}

// treePlans says for each tree which of its files the export must have.
func (m *Manifest) treePlans() []plan {
	lo, hi := m.neededRange()
	var all []plan
	for k, t := range m.Trees {
		p := plan{tree: k, name: t.Name, size: t.Size, minimum: t.Minimum, begin: k > 0}
		p.lo = min(max(lo-t.First, 0), t.Size)
		p.hi = min(max(hi-t.First, 0), t.Size)
		if m.Since != nil && m.Since.Tree == t.Name {
			p.since = m.Since.Size
		}
		all = append(all, p)
	}
	return all
}

func isDigest(s string) bool {
	b, err := hex.DecodeString(s)
	return err == nil && len(b) == audit.HashSize && hex.EncodeToString(b) == s
}

// rangeBound is one end of a range: open, an index in the log, or a time.
type rangeBound struct {
	kind  boundKind
	index int64
	milli int64 // Unix milliseconds
}

type boundKind uint8

const (
	boundInvalid boundKind = iota
	boundOpen
	boundIndex
	boundTime
)

// parseRange reads what was asked for. Both ends belong to the range, and what names more than an instant is meant as a
// whole: to the date 2026-03-31 is until that day is over (UTC), and to 23:59:59 until that second is.
func parseRange(from, to string) (f, t rangeBound, err error) {
	if f, err = parseBound(from, false); err != nil {
		return f, t, fmt.Errorf("reading the range: from %q: %w", from, err)
	}
	if t, err = parseBound(to, true); err != nil {
		return f, t, fmt.Errorf("reading the range: to %q: %w", to, err)
	}
	if f.kind == boundIndex && t.kind == boundIndex && f.index > t.index ||
		f.kind == boundTime && t.kind == boundTime && f.milli > t.milli {
		return f, t, fmt.Errorf("reading the range: %s is after %s", from, to)
	}
	return f, t, nil
}

func parseBound(s string, end bool) (rangeBound, error) {
	switch {
	case s == "":
		return rangeBound{kind: boundOpen}, nil
	case strings.Trim(s, "0123456789") == "":
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil || strconv.FormatInt(n, 10) != s || n == math.MaxInt64 {
			return rangeBound{}, errors.New("that is not an index of a log entry: " +
				"give a whole number without leading zeros")
		}
		return rangeBound{kind: boundIndex, index: n}, nil
	}
	unit := time.Millisecond // what the text names
	at, err := time.Parse(time.DateOnly, s)
	switch {
	case err == nil:
		unit = 24 * time.Hour
	default:
		if at, err = time.Parse(time.RFC3339, s); err != nil {
			return rangeBound{}, errors.New("it must be an index, a date such as 2026-03-31, or a time such as 2026-03-31T12:00:00Z")
		}
		if !strings.Contains(s, ".") {
			unit = time.Second
		}
	}
	if at.Nanosecond()%int(time.Millisecond) != 0 {
		return rangeBound{}, errors.New("the log's times are whole milliseconds, so give at most three decimals")
	}
	if end {
		at = at.Add(unit - time.Millisecond)
	}
	if at.UnixMilli() < 0 {
		return rangeBound{}, errors.New("the time is before 1970")
	}
	return rangeBound{kind: boundTime, milli: at.UnixMilli()}, nil
}

// isEntryBefore says whether an entry is before a range that begins at b.
func (b rangeBound) isEntryBefore(index, milli int64) bool {
	return b.kind == boundIndex && index < b.index || b.kind == boundTime && milli < b.milli
}

// isEntryAfter says whether an entry is after a range that ends at b.
func (b rangeBound) isEntryAfter(index, milli int64) bool {
	return b.kind == boundIndex && index > b.index || b.kind == boundTime && milli > b.milli
}
