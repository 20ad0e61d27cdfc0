package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/tiles"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
)

// slate is a Memory.
type slate struct{ last SignedHead }

func (s *slate) Last() (SignedHead, error)     { return s.last, nil }
func (s *slate) Keep(h SignedHead) error       { s.last = h; return nil }
func (s *slate) KeepLevel(machine.Level) error { return nil }

// intended is a state that has an intent and nothing else.
type intended machine.Intent

func (i intended) Get(key []byte) ([]byte, error) {
	if string(key) != "g/intent" {
		return nil, nil
	}
	return machine.Encode(machine.Intent(i)), nil
}

func (intended) Scan(_, _ []byte, _ func(key, value []byte) bool) error { return nil }

// lagging is an engine whose state is behind until Sync.
type lagging struct {
	engine.Engine
	behind, current engine.Reader
	synced          bool
	proposed        int

	store *tiles.Store
	has   int64
}

func (l *lagging) Sync(context.Context) error { l.synced = true; return nil }

func (l *lagging) View(fn func(engine.Reader) error) error {
	if l.synced {
		return fn(l.current)
	}
	return fn(l.behind)
}

func (l *lagging) Log() engine.Log { return held{store: l.store, has: l.has} }

// held is the log of two trees, each of the same entries.
type held struct {
	engine.Log
	store *tiles.Store
	has   int64 // entries that are on the node
}

const heldSize = 9

func (h held) Tree(string) (*tiles.Reader, error) {
	return tiles.NewReader(h.store, heldSize, func(from int64, n int) (entries [][]byte, err error) {
		for ; from < h.has && len(entries) < n; from++ {
			entries = append(entries, fmt.Append(nil, "entry ", from))
		}
		return entries, nil
	}), nil
}

func (h held) Heads() ([]audit.Head, error) { return []audit.Head{{Tree: "2026", Size: heldSize}}, nil }

// Propose is of a cluster that has no majority for anything.
func (l *lagging) Propose(context.Context, []byte) (engine.Result, error) {
	l.proposed++
	return engine.Result{}, nil
}

// TestWaitingForACheckpointAsksForOneNowAndThen: not each time that each of those who wait looks.
func TestWaitingForACheckpointAsksForOneNowAndThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := intended{Tree: "2026", Size: 5, Time: account.Time(time.Now().UnixMilli())}
		laggard := &lagging{behind: state}
		s := &Node{Config: Config{Engine: laggard, Now: time.Now}}
		s.level.hasReachedFloor.Store(true)
		for _, tc := range []struct {
			wait time.Duration
			most int
		}{{4 * time.Second, 0}, {1100 * time.Millisecond, 2}} {
			ctx, cancel := context.WithTimeout(t.Context(), tc.wait)
			_, err := s.awaitCheckpoint(ctx, "2026", heldSize)
			cancel()
			if !errors.Is(err, ErrUnavailable) {
				t.Errorf("%v, want ErrUnavailable", err)
			}
			if laggard.proposed > tc.most {
				t.Errorf("an intent waits for its majority, and within %v %d others were proposed", tc.wait, laggard.proposed)
			}
		}
		if laggard.proposed == 0 {
			t.Error("another intent was due, and nobody proposed it")
		}
	})
}

// leading is Members of which this node is the leader.
type leading struct{ Members }

func (leading) Backup(context.Context, int64, func(backup.About) (io.WriteCloser, error)) error {
	return errors.ErrUnsupported
}
func (leading) Status() engine.Status                        { return engine.Status{Leader: "n1"} }
func (leading) ClockError() error                            { return nil }
func (leading) SignState(func([]byte) ([]byte, error)) error { return nil }

// forgetful is a Memory that can't be read.
type forgetful struct{ slate }

func (*forgetful) Last() (SignedHead, error) { return SignedHead{}, errors.New("no memory") }

// TestALeaderThatCantSignAsksTheOthers: two of three nodes are enough, and only the leader asks.
func TestALeaderThatCantSignAsksTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := intended{Tree: "2026", Size: 5, Time: account.Time(time.Now().UnixMilli())}
		laggard := &lagging{behind: state}
		s := &Node{Config: Config{
			Hooks:  SetHooks(nil),
			NodeID: "n1", Engine: laggard, Members: leading{}, Memory: &forgetful{}, Now: time.Now, Log: hclog.NewNullLogger(),
		}}
		s.cluster.Store(&machine.Cluster{TrustDomain: "d.test"})
		s.level.hasReachedFloor.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := s.runLogSigning(ctx); err != nil {
			t.Fatal(err)
		}
		if laggard.proposed == 0 {
			t.Error("it asked for nothing, because it can't sign itself")
		}
	})
}

// Three signatures of a Nuvoton TPM take 0.6 s. With a checkpoint each second, codes would get less than half of the chip.
func TestALeaderWithASlowModuleAsksForCheckpointsLessOften(t *testing.T) {
	now := time.Unix(1_790_000_000, 0)
	for _, tc := range []struct {
		signingTook, sinceLast time.Duration
		wantProposed           int
	}{
		{time.Millisecond, time.Second, 1},
		{600 * time.Millisecond, 4 * time.Second, 0},
		{600 * time.Millisecond, 5 * time.Second, 1},
	} {
		last := intended{Tree: "2026", Size: 5, Published: true, Time: account.Time(now.Add(-tc.sinceLast).UnixMilli())}
		laggard := &lagging{behind: last}
		leader := &Node{Config: Config{NodeID: "n1", Engine: laggard, Members: leading{}, Now: func() time.Time { return now }}}
		leader.cluster.Store(&machine.Cluster{TrustDomain: "d.test"})
		leader.level.hasReachedFloor.Store(true)
		leader.lastSigning.Store(&checkpointSigning{took: tc.signingTook})
		if err := leader.proposeCheckpointAsLeader(t.Context()); err != nil || laggard.proposed != tc.wantProposed {
			t.Errorf("%+v: %d proposed, %v", tc, laggard.proposed, err)
		}
	}
}

// A node that has just started sees old intents again while Raft applies what its state had not kept: it signs nothing,
// and it isn't one whose state was set back. That is one that has less than it signed when it has all that is committed.
//
// Nor does it sign what its own log doesn't have, whatever its state says: a state comes whole from a leader.
func TestWhatIsSigned(t *testing.T) {
	head := func(tree string, size int64) SignedHead {
		var log audit.Tree
		for i := range size {
			log.Append(fmt.Append(nil, "entry ", i))
		}
		return SignedHead{Tree: tree, Size: size, Root: log.Root()}
	}
	other := func(h SignedHead) SignedHead {
		h.Root[0] ^= 1
		return h
	}
	all := int64(heldSize)
	for name, tc := range map[string]struct {
		signed, now, later SignedHead // now: in the state; later: once it has all
		has                int64      // entries that the node has
		may                bool
		err                error
	}{
		"the first":                   {now: head("2026", 5), later: head("2026", 5), has: all, may: true},
		"the next":                    {head("2026", 5), head("2026", 9), head("2026", 9), all, true, nil},
		"the same again":              {head("2026", 5), head("2026", 5), head("2026", 5), all, true, nil},
		"the next tree's":             {head("2026", 5), head("2027", 1), head("2027", 1), all, true, nil},
		"catching up to it":           {head("2026", 5), head("2026", 3), head("2026", 5), all, false, nil},
		"catching up beyond it":       {head("2026", 5), head("2026", 3), head("2026", 8), all, false, nil},
		"catching up from a tree ago": {head("2027", 1), head("2026", 3), head("2027", 1), all, false, nil},
		"set back":                    {head("2026", 5), head("2026", 3), head("2026", 4), all, false, ErrRolledBack},
		"set back by a tree":          {head("2027", 1), head("2026", 9), head("2026", 9), all, false, ErrRolledBack},
		"another root":                {head("2026", 5), other(head("2026", 5)), head("2026", 9), all, false, ErrRolledBack},
		"a root made up":              {head("2026", 5), other(head("2026", 9)), other(head("2026", 9)), all, false, errRootMismatch},
		"the first made up":           {now: other(head("2026", 9)), later: other(head("2026", 9)), has: all, err: errRootMismatch},
		"the next of another history": {other(head("2026", 5)), head("2026", 9), head("2026", 9), all, false, ErrRolledBack},
		"of another tree's history":   {other(head("2026", 5)), head("2027", 1), head("2027", 1), all, false, ErrRolledBack},
		"what is still being fetched": {head("2026", 5), head("2026", 9), head("2026", 9), 7, false, ErrUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			with := func(h SignedHead) intended { return intended{Tree: h.Tree, Size: h.Size, Root: h.Root} }
			store, err := tiles.Open(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			noted := &slate{tc.signed}
			laggard := &lagging{behind: with(tc.now), current: with(tc.later), store: store, has: tc.has}
			s := &Node{Config: Config{Engine: laggard, Memory: noted}}
			may, err := s.checkAndPersistHead(t.Context(), tc.now)
			if may != tc.may || !errors.Is(err, tc.err) {
				t.Errorf("%v, %v; want %v, %v", may, err, tc.may, tc.err)
			}
			want := tc.signed
			if tc.may {
				want = tc.now
			}
			if noted.last != want {
				t.Errorf("it noted %+v, want %+v", noted.last, want)
			}
		})
	}
}
