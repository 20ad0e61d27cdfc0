package export

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/sumdb/note"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/text"
)

// Options say by what an export is verified. Policy is required.
type Options struct {
	// Policy has the keys that the auditor trusts, and how many of them have to have signed.
	Policy *audit.Policy
	// Since is the head of an earlier checkpoint, which the export has to be consistent with; nil: none. See ReadHead.
	Since *audit.SignedHead
	// Progress is told the number of entries that were verified, and of all in the export; nil: nobody is.
	Progress func(done, total int64)
	// Each gets each entry of the range, with the origin of its tree; it can be nil. The entries are proved only if Verify succeeds.
	Each func(origin string, e *audit.Entry) error
	// Around gets, in the same order, the entries that were read before and after the range; it can be nil.
	Around func(origin string, e *audit.Entry) error
	// MaxDistinct bounds the distinct keys, operations and days that are counted in memory; what is beyond is counted in
	// temporary files. 0: 65,536.
	MaxDistinct int
	// SignIns is the tenant whose sign-ins the report counts; empty: none.
	SignIns string
	// FollowTokens asks for Report.Tokens: each logged ID token is followed to its session and its proof.
	FollowTokens bool
	// ReadEarlier has a series also read the exports that lead up to the period without a gap, for Around.
	ReadEarlier bool

	// MaxAge is how old the last entry of a series may be; 0: any age.
	MaxAge time.Duration

	demand   *demand       // for the function Verify; nil: the period is the one that was exported
	followed *FollowReport // nil: changes of signers aren't followed
	tokens   *TokenReport  // with the kept tokens; nil: FollowTokens decides

	sinceEntriesEnd *int64 // the index after the entries of the export that has Since; nil for a checkpoint alone

	isProvedBySeries bool // the export's checkpoint needn't satisfy the policy: see Series.linkMembers
}

// Verify verifies an export, and answers what it shows; the caller closes the report. The first thing that is wrong is a
// *Fault. Any other error says that the export could not be read, or not be counted.
func Verify(ctx context.Context, e *Export, o Options) (*Report, error) {
	began := time.Now()
	if err := e.readDescription(); err != nil {
		return nil, err
	}
	sinceEnd := o.findEndOfLastAudit(e.manifest.findSinceEnd(o.Since))
	own := demand{period: e.manifest.Asked}
	if o.demand != nil {
		own = *o.demand
	}
	p, err := newPeriodReader(e.manifest, own.resolvePeriod(e.manifest, sinceEnd), o)
	if err != nil {
		return nil, err
	}
	p.own, p.sinceEnd, p.claimed = own, sinceEnd, e.manifest.Asked
	for _, t := range e.manifest.Trees {
		p.coverage.AddTree(t.Name, t.First, t.Size)
	}
	p.coverage.deletions = []int64{findDeletion(e.proposed)}
	p.coverage.addClockCorrections(audit.FindClockCorrections(e.proposed)...)

	c, err := p.readExport(ctx, e, o)
	if err == nil {
		err = p.finishPeriod(c, time.Since(began))
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	return p.Report, nil
}

// verifyTiles verifies all files after the checkpoints.
func (e *Export) verifyTiles(ctx context.Context, c *checker) error {
	workers := runtime.GOMAXPROCS(0)
	err := processInOrder(ctx, allFiles(c.plans), workers, 4*workers,
		func(_ context.Context, f tileFile) func() (*parsedFile, error) {
			load := e.reader.startRead(f.name, f.path(), f.maxSize())
			return func() (*parsedFile, error) {
				data, err := load()
				if err != nil {
					return nil, faultIfMissing(f.name, f.path(), err)
				}
				return f.parse(data), nil
			}
		}, c.verifyAndConsume)
	if err != nil {
		return err
	}
	if err := c.finishTree(); err != nil {
		return err
	}
	return e.reader.checkNoExtraFiles(func(path string) bool { return c.isExpectedFile(path) || e.ignoreIfHidden(path) })
}

func (c *checker) checkSinceTreeIsExported() error {
	same := func(t ManifestTree) bool { return t.Origin == c.since.Origin }
	if c.since == nil || slices.ContainsFunc(c.manifest.Trees, same) {
		return nil
	}
	return fileFault(c.since.Tree(), manifestName, "it doesn't include %s, the tree of the earlier checkpoint; %s",
		c.since.Origin, c.adviseOnSince())
}

func (e *Export) readFile(tree, path string, limit int) ([]byte, error) {
	b, err := e.reader.startRead(tree, path, limit)()
	return b, faultIfMissing(tree, path, err)
}

// readDescription reads and checks the manifest and the proposed policy, once.
func (e *Export) readDescription() error {
	if e.manifest != nil {
		return nil
	}
	b, err := e.readFile("", manifestName, maxManifest)
	if err != nil {
		return err
	}
	m, err := parseManifest(b)
	if err != nil {
		return fileFault("", manifestName, "%v", err)
	}
	proposed, err := e.readFile("", policyName, maxPolicy)
	if err != nil {
		return err
	}
	if sha256Hex(proposed) != m.Policy {
		return fileFault("", policyName, "it is not the one whose SHA-256 is in %s", manifestName)
	}
	e.manifest, e.proposed = m, proposed
	return nil
}

// Manifest returns what the export says that it is. Only Verify proves it.
func (e *Export) Manifest() (*Manifest, error) {
	err := e.readDescription()
	return e.manifest, err
}

// readHeads reads and checks what comes before the tiles: the description, and the trees' checkpoints.
func (e *Export) readHeads(p *audit.Policy, mustBeSigned bool) (*Manifest, []treeHead, error) {
	if err := e.readDescription(); err != nil {
		return nil, nil, err
	}
	m := e.manifest
	heads := make([]treeHead, len(m.Trees))
	for k, t := range m.Trees {
		if t.Checkpoint == "" {
			continue
		}
		b, err := e.readFile(t.Name, t.Name+"/"+checkpointName, maxCheckpoint)
		if err != nil {
			return nil, nil, err
		}
		if heads[k], err = t.verifyCheckpoint(b, p, mustBeSigned && k == len(m.Trees)-1); err != nil {
			return nil, nil, err
		}
	}
	return m, heads, nil
}

// verifyCheckpoint checks a tree's checkpoint. That of an older tree need not satisfy the policy, whose keys may be newer than
// it: the tree after it vouches for it.
func (t ManifestTree) verifyCheckpoint(checkpoint []byte, p *audit.Policy, newest bool) (treeHead, error) {
	path := t.Name + "/" + checkpointName
	h, err := p.Open(checkpoint)
	var forged *note.InvalidSignatureError
	if err != nil && (newest || errors.As(err, &forged)) {
		return treeHead{}, fileFault(t.Name, path, "%v", err)
	}
	got := treeHead{known: true, signed: h.Signed}
	if err != nil {
		if h.Origin, h.Size, h.Root, err = parseUnverifiedCheckpoint(checkpoint); err != nil {
			return treeHead{}, fileFault(t.Name, path, "%v", err)
		}
	}
	got.root = h.Root
	switch {
	case h.Origin != t.Origin:
		return treeHead{}, fileFault(t.Name, path, "it is a checkpoint of %s, but %s says %s", h.Origin, manifestName, t.Origin)
	case h.Size != t.Size:
		return treeHead{}, fileFault(t.Name, path, "it is a checkpoint of size %d, but %s says %d", h.Size, manifestName, t.Size)
	case sha256Hex(checkpoint) != t.Checkpoint:
		return treeHead{}, fileFault(t.Name, path, "it is not the one whose SHA-256 is in %s", manifestName)
	}
	return got, nil
}

func parseUnverifiedCheckpoint(checkpoint []byte) (origin string, size int64, root hash, err error) {
	var n *note.UnverifiedNoteError
	if _, err := note.Open(checkpoint, nil); !errors.As(err, &n) {
		return "", 0, root, fmt.Errorf("%w: %w", audit.ErrCheckpoint, err)
	}
	return audit.ParseCheckpointText(n.Note.Text)
}

// isExpectedFile says whether a path is that of a file of the export.
func (c *checker) isExpectedFile(path string) bool {
	if path == manifestName || path == policyName {
		return true
	}
	name, resource, _ := strings.Cut(path, "/")
	for k, p := range c.plans {
		if p.name != name {
			continue
		}
		if resource == checkpointName {
			return c.manifest.Trees[k].Checkpoint != ""
		}
		t, err := parseTilePath(resource)
		return err == nil && p.hasTile(t)
	}
	return false
}

func sha256Hex(b []byte) string {
	h := sha256.Sum256(b)
	return hex.EncodeToString(h[:])
}

// ReadHead reads the head of an earlier export or of a checkpoint file, and checks its signatures: audit.ErrCheckpoint, or
// a *Fault, when they are not what the policy wants. Nothing else of an export is looked at.
func ReadHead(path string, p *audit.Policy) (audit.SignedHead, error) {
	h, err := readHead(path, p, true)
	if err != nil {
		return h, fmt.Errorf("reading the earlier checkpoint %s: %w", path, err)
	}
	return h, nil
}

// ReadClaimedHead is ReadHead without the check of signatures. That is enough to choose the files of an export.
func ReadClaimedHead(path string) (audit.SignedHead, error) {
	return readHead(path, &audit.Policy{}, false)
}

// openSavedCheckpoint opens a checkpoint as a person has saved it. It quotes nothing of another file, which may be a secret.
func openSavedCheckpoint(file []byte, p *audit.Policy, mustBeSigned bool) (h audit.SignedHead, _ error) {
	checkpoint, err := text.Decode(file)
	if err != nil {
		return audit.SignedHead{}, fmt.Errorf("%w: the file is not an export, and as a checkpoint, %w", audit.ErrCheckpoint, err)
	}
	if !bytes.Contains(checkpoint, []byte("\n\n— ")) {
		return audit.SignedHead{}, fmt.Errorf("%w: the file has no checkpoint with signatures, "+
			"and is not an export", audit.ErrCheckpoint)
	}
	if mustBeSigned {
		return p.Open(checkpoint)
	}
	h.Origin, h.Size, h.Root, err = parseUnverifiedCheckpoint(checkpoint)
	return h, err
}

func readHead(path string, p *audit.Policy, mustBeSigned bool) (audit.SignedHead, error) {
	e, err := Open(path)
	if err != nil {
		return audit.SignedHead{}, err
	}
	defer e.Close()
	if a, ok := e.reader.(*tarReader); ok {
		start, err := a.from.Peek(maxCheckpoint + 1)
		if len(start) == 0 {
			return audit.SignedHead{}, err
		}
		if len(start) <= maxCheckpoint && !bytes.HasPrefix(start, []byte(manifestName+"\x00")) {
			return openSavedCheckpoint(bytes.Clone(start), p, mustBeSigned)
		}
	}
	m, heads, err := e.readHeads(p, mustBeSigned)
	if err != nil {
		return audit.SignedHead{}, err
	}
	t, h := m.Trees[len(m.Trees)-1], heads[len(heads)-1]
	return audit.SignedHead{
		Origin: t.Origin, Size: t.Size, Root: h.root, Text: audit.CheckpointText(t.Origin, t.Size, h.root), Signed: h.signed,
	}, nil
}
