package fence

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

// Guard is one node's part in fencing. Its methods are safe for concurrent use.
type Guard struct {
	cfg *config.Config
	log hclog.Logger

	open      atomic.Pointer[openNode] // nil until Attach
	judging   sync.Mutex               // held while the node catches up before a stop
	conflicts conflictList

	mu        sync.Mutex // guards what follows
	record    record
	stored    []byte // the record in recordFile, by encodeWithoutTimestamp
	isServing bool
	onStop    context.CancelCauseFunc
	warnedAt  map[string]time.Time
}

// recordFile is in the data directory.
const recordFile = "fence.cbor"

// record is the content of recordFile.
type record struct {
	// Standing is a copy from the state. After a power cut, the state itself is behind until the nodes have a leader.
	Standing machine.Standing `cbor:"1,keyasint"`
	Applied  uint64           `cbor:"2,keyasint"` // the entry of Raft's log at which it was read

	Stop    *stop                  `cbor:"3,keyasint,omitempty"`
	Resumes []machine.ResumeFormer `cbor:"4,keyasint,omitempty"`

	// FormerVoters is the size of the cluster before a restore. It is 0 once the restored node has served.
	FormerVoters int `cbor:"5,keyasint,omitempty"`
}

// encodeWithoutTimestamp encodes the parts of a record whose change is worth a write. Raft's log has the timestamps.
func (r record) encodeWithoutTimestamp() []byte {
	r.Applied, r.Standing.Uptime.Last = 0, 0
	return machine.Encode(r)
}

// hasChecksum reports whether the file ends with the record's SHA-256. Release 1.9.0 can't read such a file, so the
// checksum begins with the cluster's first timestamp, when a downgrade is no longer possible.
func (r record) hasChecksum() bool { return r.Standing.Uptime.Term != 0 }

// encodeFile returns the content of recordFile.
func (r record) encodeFile() []byte {
	content := machine.Encode(r)
	if !r.hasChecksum() {
		return content
	}
	sum := sha256.Sum256(content)
	return append(content, sum[:]...)
}

// decodeRecordFile is the reverse of encodeFile.
func decodeRecordFile(content []byte) (r record, err error) {
	sum := sha256.Sum256(content[:max(0, len(content)-sha256.Size)])
	encoded, isIntact := bytes.CutSuffix(content, sum[:])

	err = machine.Decode(encoded, &r)
	if !isIntact && (err != nil || r.hasChecksum()) {
		return record{}, errors.New("its format or its checksum is wrong")
	}
	return r, err
}

// stop is a notice that the node has accepted.
type stop struct {
	Epoch  machine.EpochID    `cbor:"1,keyasint"`
	Notice machine.StopNotice `cbor:"2,keyasint"`
}

// ErrStopped says that a restore has replaced this node.
var ErrStopped = errors.New("a restore has stopped this node")

// Open reads a node's record. The caller holds the lock of the data directory.
func Open(cfg *config.Config, log hclog.Logger) (g *Guard, err error) {
	g = &Guard{cfg: cfg, log: log, onStop: func(error) {}, warnedAt: map[string]time.Time{}}
	g.conflicts.byAddress = map[string]conflict{}

	content, err := os.ReadFile(g.recordPath())
	if errors.Is(err, fs.ErrNotExist) {
		return g, nil
	}
	if err != nil {
		return nil, fmt.Errorf("checking whether a restore has replaced this node: %w", err)
	}

	if g.record, err = decodeRecordFile(content); err != nil {
		const fix = "It says whether a restore has replaced this node. If none has, delete the file"
		return nil, &durable.DamagedError{Path: g.recordPath(), Err: err, Fix: fix}
	}
	g.stored = g.record.encodeWithoutTimestamp()
	return g, nil
}

func (g *Guard) recordPath() string { return filepath.Join(g.cfg.Node.DataDir, recordFile) }

// storeRecord writes a record unless the file has it. The caller holds mu.
func (g *Guard) storeRecord(r record) error {
	encoded := r.encodeWithoutTimestamp()
	if bytes.Equal(encoded, g.stored) {
		return nil
	}

	if err := durable.WriteFile(g.recordPath(), r.encodeFile(), 0o600); err != nil {
		return fmt.Errorf("writing %s: %w", recordFile, err)
	}
	g.stored = encoded
	return nil
}

func (g *Guard) readRecord() record {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.record
}

// Standing returns the newest standing that the node has seen.
func (g *Guard) Standing() machine.Standing { return g.readRecord().Standing }

// CopyStanding is KeepStanding for the present state of an engine.
func (g *Guard) CopyStanding(raft *engine.Raft) error {
	applied := raft.Status().Applied
	return raft.View(func(r engine.Reader) error {
		standing, err := machine.State{Reader: r}.Standing()
		if err != nil {
			return err
		}
		return g.KeepStanding(standing, applied)
	})
}

// KeepStanding takes the standing of a state that has an entry of Raft's log, unless the guard has a newer one.
func (g *Guard) KeepStanding(standing machine.Standing, applied uint64) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	isChanged := !bytes.Equal(machine.Encode(standing), machine.Encode(g.record.Standing))
	if isChanged && applied >= g.record.Applied {
		g.record.Standing, g.record.Applied = standing, applied
	}
	return g.storeRecord(g.record)
}

// ListUncommittedResumes returns what operators have undone on this node, and the state could record but hasn't.
func (g *Guard) ListUncommittedResumes() []machine.ResumeFormer {
	r := g.readRecord()
	return slices.DeleteFunc(slices.Clone(r.Resumes), func(q machine.ResumeFormer) bool {
		return !r.Standing.CanRecordResumes || slices.Contains(r.Standing.Resumed, q.Epoch)
	})
}

// CheckNotStopped returns ErrStopped, with advice, while the node must not serve.
func (g *Guard) CheckNotStopped() error {
	r := g.readRecord()
	if r.Stop == nil {
		return nil
	}

	return fmt.Errorf("%w: %s. This node's data is kept. Switch this node off. If the restore was a mistake, switch the "+
		"restored nodes off instead, and run `strongroom node resume %s`. See \"Undo a stop\" in disaster-recovery.md",
		ErrStopped, r.Stop.describe(r.Standing.Roster), g.cfg.ClusterAddress())
}

// UntilStopped returns a context that ends with the cause ErrStopped when the node is stopped. There is one at a time.
func (g *Guard) UntilStopped(ctx context.Context) (context.Context, context.CancelFunc) {
	g.mu.Lock()
	defer g.mu.Unlock()

	ctx, cancel := context.WithCancelCause(ctx)
	g.onStop = cancel
	if g.record.Stop != nil {
		cancel(ErrStopped)
	}
	return ctx, func() { cancel(nil) }
}

// findNewestEpoch returns the newest epoch that the node knows, and its notice if that is countersigned.
func (r *record) findNewestEpoch() (uint32, *machine.StopNotice) {
	switch own := r.Standing; {
	case r.Stop != nil:
		return r.Stop.Epoch.Number, &r.Stop.Notice
	case own.Notice != nil && own.Notice.Signature != nil:
		return own.Epoch.Number, own.Notice
	default:
		return own.Epoch.Number, nil
	}
}

func (g *Guard) answerRequest(q request) (answer reply) {
	var refusal error
	switch {
	case q.Notice != nil:
		refusal = g.takeNotice(q.Notice)
	case q.Approvals != nil:
		refusal = g.takeApprovals(q.Approvals)
	}
	if refusal != nil {
		answer.Refusal = refusal.Error()
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	answer.Cluster, answer.Node = g.record.Standing.Cluster, g.cfg.Node.ID
	answer.IsServing, answer.IsStopped = g.isServing, g.record.Stop != nil
	if answer.Epoch, answer.Notice = g.record.findNewestEpoch(); answer.Epoch <= q.Epoch {
		answer.Notice = nil
	}
	return answer
}

// takeApprovals undoes the stop, or says why the signatures don't.
func (g *Guard) takeApprovals(signatures [][]byte) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	next := g.record
	if next.Stop == nil {
		return nil
	}

	resume := machine.ResumeFormer{Epoch: next.Stop.Epoch, Changes: next.Stop.Notice.Changes, Signatures: signatures}
	signers, err := resume.Verify(next.Standing.Roster)
	if err != nil {
		return err
	}
	short := machine.ResumeFormer{Epoch: resume.Epoch, Signatures: signatures}
	if _, err := short.Verify(next.Standing.Roster); err == nil {
		resume = short // the changes of many years don't fit into a command
	}

	next.Stop, next.Resumes = nil, append(slices.Clip(next.Resumes), resume)
	if err := g.storeRecord(next); err != nil {
		return err
	}
	g.record = next
	g.log.Warn("operators have undone the stop of this node", "epoch", resume.Epoch.Number, "operators", signers)
	return nil
}
