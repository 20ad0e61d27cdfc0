package node

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
)

// External witnesses cosign the log's checkpoints by C2SP tlog-witness. The leader shows each of them the newest
// checkpoint, with proof that it is consistent with the one that the witness saw last; what comes back is added to the
// checkpoint. A witness that is away holds nothing up.

const (
	maxWitnessBody  = 64 << 10
	maxWitnessProof = 63 // C2SP tlog-witness: at most 63 lines
	newYearWarning  = 30 * 24 * time.Hour
)

// WitnessTrouble is a witness that doesn't cosign, or that won't after New Year.
type WitnessTrouble struct {
	URL   string
	Since time.Time // when this leader first saw it
	Next  bool      // it is about next year's tree
	Text  string    // what is wrong, and what to do
}

// WitnessTroubles is empty on all nodes but the leader.
func (n *Node) WitnessTroubles() []WitnessTrouble {
	if list := n.witnessTroubles.Load(); list != nil && n.isLeader() {
		return *list
	}
	return nil
}

// witnessState is what the leader remembers of one witness.
type witnessState struct {
	audit.Witness
	pausedUntil time.Time                    // until when, by Retry-After
	trees       map[string]*witnessTreeState // by origin; with "before " for the question whether it knows one
}

// witnessTreeState is what the leader remembers of one witness and one tree.
type witnessTreeState struct {
	seen     int64 // the size that it saw last, as far as this node knows
	failure  error
	failures int
	since    time.Time // of the first failure
	next     time.Time // of the next try
}

// askWithBackoff asks about a tree, unless the witness has to be left alone for now.
func (w *witnessState) askWithBackoff(tree string, now time.Time, ask func(*witnessTreeState) error) *witnessTreeState {
	s := cmp.Or(w.trees[tree], &witnessTreeState{})
	w.trees[tree] = s
	if time.Now().Before(s.next) || time.Now().Before(w.pausedUntil) {
		return s
	}
	if s.failure = ask(s); s.failure == nil {
		s.failures = 0
		return s
	}
	if s.failures == 0 {
		s.since = now
	}
	s.next = time.Now().Add(backoff(s.failures))
	s.failures++
	return s
}

// collectCosignatures runs on the leader. It shows the newest checkpoints to every witness that has not cosigned them.
func (n *Node) collectCosignatures(ctx context.Context) error {
	info := n.cluster.Load()
	list, err := View(n, machine.State.Witnesses)
	if info == nil || !n.isLeader() || err != nil || len(list) == 0 {
		n.witnesses = nil
		n.witnessTroubles.Store(nil)
		return err
	}
	heads, err := n.Engine.Log().Heads()
	if err != nil {
		return err
	}
	var checkpoints []machine.Checkpoint
	for _, h := range heads[max(0, len(heads)-2):] { // the last checkpoint of the tree before comes when the new one has begun
		c, err := n.latestCheckpoint(h.Tree)
		if err != nil {
			return err
		}
		if c.Size > 0 {
			checkpoints = append(checkpoints, c)
		}
	}
	var asking sync.WaitGroup
	kept, found := map[audit.Witness]*witnessState{}, make([][]WitnessTrouble, len(list))
	for i, listed := range list {
		w := cmp.Or(n.witnesses[listed], &witnessState{Witness: listed, trees: map[string]*witnessTreeState{}})
		kept[listed] = w
		asking.Go(func() { found[i] = n.submitCheckpointsToWitness(ctx, *info, w, checkpoints) })
	}
	asking.Wait()
	troubles := slices.Concat(found...)
	n.witnesses = kept
	n.witnessTroubles.Store(&troubles)
	for _, t := range troubles {
		err = errors.Join(err, reportedError{errors.New(t.Text)})
	}
	return err
}

// submitCheckpointsToWitness asks a witness to cosign checkpoints. Only a failure of the last one is worth a warning: a new
// witness doesn't know last year's tree.
func (n *Node) submitCheckpointsToWitness(
	ctx context.Context, info machine.Cluster, w *witnessState, checkpoints []machine.Checkpoint,
) (found []WitnessTrouble) {
	const orDrop = "or drop the witness with `strongroom log set-witnesses`"
	now := n.Now().UTC()
	for i, c := range checkpoints {
		origin := audit.Origin(info.TrustDomain, c.Tree)
		s := w.askWithBackoff(origin, now, func(s *witnessTreeState) error { return n.requestCosignature(ctx, info, w, s, c) })
		if s.failure != nil && i == len(checkpoints)-1 {
			advice := "Send its owner what `strongroom audit policy` prints"
			if errors.Is(s.failure, errWitnessBehindDeletion) {
				advice = "Ask its owner to forget that size, wait for next year's tree"
			}
			found = append(found, WitnessTrouble{URL: w.URL, Since: s.since, Text: fmt.Sprintf(
				"the witness at %s doesn't cosign %s: %v. %s, %s", w.URL, origin, s.failure, advice, orDrop)})
		}
	}
	if next := now.Add(newYearWarning).Year(); next > now.Year() {
		origin := audit.Origin(info.TrustDomain, strconv.Itoa(next))
		ask := func(s *witnessTreeState) error { return n.checkWitnessKnowsOrigin(ctx, w, s, origin) }
		if s := w.askWithBackoff("before "+origin, now, ask); s.failure != nil {
			found = append(found, WitnessTrouble{URL: w.URL, Since: s.since, Next: true, Text: fmt.Sprintf(
				"the witness at %s may stop cosigning at New Year, when %s begins: %v. Send its owner the field next of "+
					"`strongroom log get --output json`, %s", w.URL, origin, s.failure, orDrop)})
		}
	}
	return found
}

var errWitnessBehindDeletion = errors.New("the hashes that would prove the log's growth to the witness are deleted")

var errUnknownOrigin = errors.New("the witness doesn't know this origin, the log's name (404); " +
	"ask its owner to add the log")

// checkWitnessKnowsOrigin asks whether a witness knows an origin, with an empty checkpoint that nobody has signed. The answer has
// to be 404 if it doesn't, and 403 if it does. The protocol has no way to register an origin.
func (n *Node) checkWitnessKnowsOrigin(ctx context.Context, w *witnessState, s *witnessTreeState, origin string) error {
	text := audit.CheckpointText(origin, 0, sha256.Sum256(nil))
	unsigned := "— unsigned " + base64.StdEncoding.EncodeToString(make([]byte, 68)) + "\n"
	status, _, err := n.postToWitness(ctx, w, append([]byte("old 0\n\n"), audit.Checkpoint(text, unsigned)...))
	switch {
	case err != nil:
		return err
	case status == http.StatusNotFound:
		return errUnknownOrigin
	case status != http.StatusForbidden:
		return fmt.Errorf("the witness answers %d, an unexpected HTTP status", status)
	}
	s.next = time.Now().Add(24 * time.Hour)
	return nil
}

func (n *Node) requestCosignature(ctx context.Context, info machine.Cluster, w *witnessState, s *witnessTreeState, c machine.Checkpoint) error {
	if slices.ContainsFunc(c.Witnesses, func(x machine.Cosignature) bool { return x.VKey == w.VKey }) {
		return nil
	}
	for range 2 {
		body, err := n.buildWitnessRequest(info, c, s.seen)
		if err != nil {
			s.seen = 0 // the next attempt asks the witness again, whose owner may have reset it
			return err
		}
		status, answer, err := n.postToWitness(ctx, w, body)
		if err != nil {
			return err
		}
		switch status {
		case http.StatusOK:
			line, err := findCosignatureLine(answer, c.Text(info.TrustDomain), w.VKey)
			if err != nil {
				return err
			}
			s.seen = c.Size
			return n.proposeLogCommand(ctx, machine.LogCommand{Cosign: &machine.Cosign{Tree: c.Tree, Size: c.Size, VKey: w.VKey, Line: line}})
		case http.StatusConflict: // it says which size it knows
			size, err := strconv.ParseInt(strings.TrimSpace(string(answer)), 10, 64)
			if err != nil || size < 0 || size > c.Size {
				return fmt.Errorf("the witness claims to know size %q of the log, which has only %d entries",
					bytes.TrimSpace(answer[:min(len(answer), 32)]), c.Size)
			}
			s.seen = size
		case http.StatusNotFound:
			return errUnknownOrigin
		case http.StatusForbidden:
			return errors.New("the witness knows none of the nodes' keys, or takes only Ed25519 (403)")
		default:
			return fmt.Errorf("the witness answers %d, an unexpected HTTP status", status)
		}
	}
	return errors.New("the witness keeps reporting different sizes for the log")
}

// buildWitnessRequest is the body of add-checkpoint: "old <size>", the consistency proof, an empty line, the checkpoint.
func (n *Node) buildWitnessRequest(info machine.Cluster, c machine.Checkpoint, seen int64) ([]byte, error) {
	b := fmt.Appendf(nil, "old %d\n", seen)
	if seen > 0 && seen < c.Size {
		t, err := n.Engine.Log().Tree(c.Tree)
		if err != nil {
			return nil, err
		}
		proof, err := tlog.ProveTree(c.Size, seen, t)
		if errors.Is(translateLogError(err), ErrPruned) {
			return nil, fmt.Errorf("the witness can't catch up: it last saw size %d of the log, and %w",
				seen, errWitnessBehindDeletion)
		}
		if err != nil || len(proof) > maxWitnessProof {
			return nil, fmt.Errorf("proving that size %d follows size %d: %w", c.Size, seen, err)
		}
		for _, h := range proof {
			b = append(base64.StdEncoding.AppendEncode(b, h[:]), '\n')
		}
	}
	return append(append(b, '\n'), c.Note(info.TrustDomain)...), nil
}

func (n *Node) postToWitness(ctx context.Context, w *witnessState, body []byte) (status int, answer []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, postTimeout)
	defer cancel()
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(w.URL, "/")+"/add-checkpoint", bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	a, err := n.http.Do(q)
	if err != nil {
		return 0, nil, err
	}
	defer a.Body.Close()
	w.pausedUntil = time.Now().Add(parseRetryAfter(a, n.Now()))
	answer, err = io.ReadAll(io.LimitReader(a.Body, maxWitnessBody))
	return a.StatusCode, answer, err
}

// findCosignatureLine finds the one signature line of a witness's answer that is of its key.
func findCosignatureLine(answer []byte, text, vkey string) (string, error) {
	for line := range strings.Lines(string(answer)) {
		if len(line) <= machine.MaxWitnessLine && audit.CheckLine(text, line, vkey) == nil {
			return line, nil
		}
	}
	return "", errors.New("the witness's answer has no signature of its key")
}
