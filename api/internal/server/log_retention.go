package server

import (
	"bytes"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

func (a *API) putLogRetention(ctx context.Context, c *call, r *wire.LogRetention) (*wire.Proposal, error) {
	return a.proposeToOperators(ctx, c, machine.Command{SetRetention: &machine.SetRetention{
		Retention: machine.Retention{KeepDays: r.KeepDays},
	}})
}

func (a *API) putLogWitnesses(ctx context.Context, c *call, r *wire.LogWitnesses) (*wire.Proposal, error) {
	list := make([]audit.Witness, len(r.Witnesses))
	for i, w := range r.Witnesses {
		if u, err := url.Parse(w.URL); err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" {
			return nil, invalidField("witnesses.url", "must be an http or https URL, the submission prefix of C2SP tlog-witness")
		}
		if _, err := audit.NewVerifier(w.Key); err != nil {
			return nil, invalidField("witnesses.key", "must be the verifier key of a cosigner (C2SP signed-note): "+err.Error())
		}
		if slices.ContainsFunc(list[:i], func(x audit.Witness) bool { return x.VKey == w.Key }) {
			return nil, invalidField("witnesses.key", "must be different for each witness")
		}
		list[i] = audit.Witness{VKey: w.Key, URL: w.URL}
	}

	// The policy that auditors get must be one that they can read: without keys of nodes, or of no cosigner.
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}

	policy, err := a.node.LogPolicyWith(list)
	if err != nil {
		return nil, err
	}
	if _, err := audit.ParsePolicy(policy); err != nil {
		return nil, invalidField("witnesses", "can't be in the policy of the log: "+err.Error())
	}
	return a.proposeToOperators(ctx, c, machine.Command{SetWitnesses: &machine.SetWitnesses{Witnesses: list}})
}

// recordLogArchive records that log entries have been archived. It refuses the root hash of a different log or of a
// damaged archive, because archived entries can be pruned.
func (a *API) recordLogArchive(ctx context.Context, c *call, r *wire.LogArchive) (none, error) {
	if r.WarnAfterHours == nil && c.Role != node.Operator {
		a.node.NoteRefusal(c.Caller, c.r.Pattern)
		return none{}, fmt.Errorf("the role %v may not record that the log was archived: %w", c.Role, errForbidden)
	}
	if strings.ContainsFunc(r.Where, unicode.IsControl) {
		return none{}, invalidField("where", "must have no control characters")
	}

	root, err := a.node.LogRoot(r.Tree, r.Size)
	if err != nil {
		return none{}, err
	}
	if !bytes.Equal(root[:], r.Root) {
		return none{}, invalidField("root", "must be the root of this log's tree at that size")
	}

	archive := &machine.Archive{Tree: r.Tree, Size: r.Size, Root: root, Where: r.Where}
	if r.WarnAfterHours != nil {
		if c.Role == node.Operator { // a person, whom nobody expects to come back on time
			return none{}, nil
		}
		archive.Run = &machine.ArchiveRun{Client: c.Identity, Hours: uint16(*r.WarnAfterHours)}
		if known, err := a.hasRecentArchiveRun(ctx, archive.Run); err != nil || known {
			return none{}, err
		}
		if err := a.auditorLimit.chargeEntry(c.Identity, a.node.Now()); err != nil {
			return none{}, err
		}
	}

	_, err = a.commitClusterCommand(ctx, c, machine.Command{Archive: archive})
	return none{}, err
}

// hasRecentArchiveRun reports whether this log archiver has already reported a run, with the same interval, in the last
// five minutes.
func (a *API) hasRecentArchiveRun(ctx context.Context, run *machine.ArchiveRun) (bool, error) {
	if err := a.node.Sync(ctx); err != nil {
		return false, err
	}
	all, err := node.View(a.node, machine.State.Archivers)
	return slices.ContainsFunc(all, func(last machine.Archiver) bool {
		ran := node.Moment(last.Ran)
		isRecent := a.node.Now().Sub(ran).Abs() < 5*time.Minute
		return last.Client == run.Client && isRecent && node.Moment(last.Due).Sub(ran) == time.Duration(run.Hours)*time.Hour
	}), err
}

// auditorRateLimit counts the entries of the log that auditors cause in the present hour. An auditor is trusted only to read, and must
// not be able to fill the disks.
type auditorRateLimit struct {
	mu   sync.Mutex
	hour time.Time
	made map[string]int // by identity
}

const maxAuditorEntries = 60

func (e *auditorRateLimit) chargeEntry(identity string, now time.Time) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.made == nil || now.Sub(e.hour).Abs() >= time.Hour {
		e.hour, e.made = now, map[string]int{}
	}
	if e.made[identity] == maxAuditorEntries {
		return errTooOften
	}
	e.made[identity]++
	return nil
}

// pruneLog proposes the deletion of old log entries. It refuses one that would fail, so that nobody signs in vain.
func (a *API) pruneLog(ctx context.Context, c *call, r *wire.LogPruning) (proposal *wire.Proposal, err error) {
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}
	last, err := a.node.LogEntry(r.Tree, r.Position-1)
	if err != nil {
		return nil, err
	}
	if last == nil {
		return nil, invalidField("position", "must be in the tree")
	}

	err = a.node.WithTreeRetention(ctx, r.Tree, func(t *machine.TreeRetention) (err error) {
		act := &machine.Prune{Tree: r.Tree, Position: r.Position, Last: account.Time(last.Time)}
		if keepers := t.ListKeepersOf(r.Position, a.node.Time()); len(keepers) > 0 {
			act.Keeper = keepers[len(keepers)-1] // the last to sign, whose signature lasts longest
		}
		if reason := t.CheckPrune(act, a.node.Time()); reason != nil {
			return detailedError{node.ErrPolicy, reason.Error()}
		}

		proved, err := a.node.ProvePrune(r.Tree, r.Position, t)
		if err != nil {
			return err
		}
		act.Proof = proved.Proof

		proposal, err = a.proposeToOperators(ctx, c, machine.Command{Prune: act})
		return err
	})
	return proposal, err
}
