package machine

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

const (
	// copyLife is how long a keeper's signature counts after it has verified its copy.
	copyLife = dayLength
	// maxKeeperLead is how far a keeper's clock may be ahead of the cluster's.
	maxKeeperLead account.Time = 5 * 60 * 1000
)

// LogCopy is the signed statement of a keeper, a machine that keeps a copy of the log, that it has verified each entry
// of a tree from position From up to Size in its copy.
type LogCopy struct {
	Keeper    [ed25519.PublicKeySize]byte `cbor:"1,keyasint"`
	Tree      string                      `cbor:"2,keyasint"`
	From      int64                       `cbor:"3,keyasint"`
	Size      int64                       `cbor:"4,keyasint"`
	Root      [audit.HashSize]byte        `cbor:"5,keyasint"` // of the tree at Size
	Verified  account.Time                `cbor:"6,keyasint"` // by the keeper's clock
	Signature [ed25519.SignatureSize]byte `cbor:"7,keyasint"` // over Text
}

// Text returns the statement that a keeper signs about its copy of the log. origin is that of the tree's checkpoints.
func (c *LogCopy) Text(origin string) []byte {
	return fmt.Appendf(nil, "strongroom log copy v1\norigin: %s\nfrom: %d\nsize: %d\nroot: %x\nverified: %d\n",
		quoteASCII(origin), c.From, c.Size, c.Root, c.Verified)
}

// isFreshStatement reports whether a keeper's statement with this time still counts.
func isFreshStatement(signed, now account.Time) bool {
	return now-copyLife <= signed && signed <= now+maxKeeperLead
}

// LastCopies returns when each keeper of a copy of the log last verified that copy, by the keeper's public key.
func (s State) LastCopies() (map[[ed25519.PublicKeySize]byte]account.Time, error) {
	last := map[[ed25519.PublicKeySize]byte]account.Time{}
	err := scanRecords(s, copiesPrefix, func(_ string, copies []LogCopy) {
		for _, logCopy := range copies {
			last[logCopy.Keeper] = max(last[logCopy.Keeper], logCopy.Verified)
		}
	})
	return last, err
}

// RecordCopy stores a keeper's signed statement that it has a copy of one of the log's trees. It replaces that keeper's
// earlier one.
type RecordCopy struct {
	Copy LogCopy `cbor:"1,keyasint"`
	// Proof shows that the tree's newest checkpoint begins with the copy's root.
	Proof audit.TreeProof `cbor:"2,keyasint,omitempty"`
}

// CheckCopy verifies a keeper's signed statement that it has a copy of the log. The error says why it doesn't count.
func (t *TreeRetention) CheckCopy(report *RecordCopy, now account.Time) error {
	logCopy := &report.Copy
	statement := keeperStatement{
		keeper: logCopy.Keeper, text: logCopy.Text(t.origin), signature: logCopy.Signature, time: logCopy.Verified,
	}
	for _, old := range t.copies {
		if old.Keeper == logCopy.Keeper && old != *logCopy {
			statement.previous = &old.Verified
		}
	}
	if err := t.deletion.checkStatement(statement, now); err != nil {
		return err
	}

	if logCopy.From < 0 || logCopy.From >= logCopy.Size ||
		!report.Proof.ShowsPrefix(t.signed, audit.Head{Size: logCopy.Size, Root: logCopy.Root}) {
		return errors.New("the keeper's copy of the log is not a part of this cluster's signed log")
	}
	return nil
}

// keeperStatement is the signed part of a LogCopy or a CopyReport.
type keeperStatement struct {
	keeper    [ed25519.PublicKeySize]byte
	text      []byte
	signature [ed25519.SignatureSize]byte
	time      account.Time
	previous  *account.Time // of the different statement that it would replace; nil: none
}

// checkStatement returns an error unless an approved keeper has signed the statement, and it is no replay.
func (d Deletion) checkStatement(s keeperStatement, now account.Time) error {
	// A previous time in the future comes from clocks that were ahead, and must not block the keeper.
	isSuperseded := s.previous != nil && s.time <= *s.previous && *s.previous <= now+maxKeeperLead

	switch {
	case d.NameOf(s.keeper) == "":
		return errors.New("operators haven't approved this keeper's key, so its copy of the log doesn't count: " +
			"see `strongroom log start-deleting --help`")
	case !ed25519.Verify(s.keeper[:], s.text, s.signature[:]):
		return errors.New("the keeper's signature is wrong, so its copy of the log doesn't count")
	case !isFreshStatement(s.time, now):
		return fmt.Errorf("the copy of the log wasn't verified in the 24 hours before the cluster's time, %s: "+
			"compare the keeper's clock (on the machine that keeps the copy) with that time", rfc3339(now))
	case isSuperseded:
		return errors.New("this keeper (a machine that keeps a copy of the log) has already reported a verification " +
			"with the same or a later time, so its clock may have gone back: try again in five minutes")
	}
	return nil
}

func (q *RecordCopy) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{operation: "record-log-copy"}, outcome: account.RefusedByPolicy}
	logCopy := q.Copy
	retention, err := State{tx}.TreeRetention(logCopy.Tree)
	if err != nil || retention.CheckCopy(q, now) != nil {
		return result, err
	}

	others := slices.DeleteFunc(retention.copies, func(old LogCopy) bool { return old.Keeper == logCopy.Keeper })
	result.outcome, result.subject = account.Done, logCopy.Tree
	result.detail = fmt.Sprintf("%s\nkeeper: %s\nsignature: %x", logCopy.Text(retention.origin),
		retention.deletion.NameOf(logCopy.Keeper), logCopy.Signature)
	result.write = func() { tx.Set([]byte(copiesPrefix+logCopy.Tree), Encode(append(others, logCopy))) }
	return result, nil
}
