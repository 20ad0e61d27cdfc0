package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// View reads from this node's state, which may be behind the cluster's.
func View[T any](n *Node, read func(machine.State) (T, error)) (v T, err error) {
	err = n.Engine.View(func(r engine.Reader) error {
		v, err = read(machine.State{Reader: r})
		return err
	})
	return v, err
}

// BindsClient reports whether the client with a name must apply all of its tenant's access rules.
func (n *Node) BindsClient(tenant, name string) (bool, error) {
	return n.newestState().BindsClient(tenant, name)
}

// newestState is for reads of a single record, which need no consistent view. It can be ahead of a View that begins later.
func (n *Node) newestState() machine.State { return machine.State{Reader: newestReader{n}} }

// newestReader reads each record from the newest state, so two of them may be of different states.
type newestReader struct{ node *Node }

func (r newestReader) Get(key []byte) ([]byte, error) { return r.node.Engine.Get(key) }

func (r newestReader) Scan(prefix, from []byte, fn func(key, value []byte) bool) error {
	return r.node.Engine.View(func(v engine.Reader) error { return v.Scan(prefix, from, fn) })
}

// Sync returns when this node's state has all that was committed before the call: what is read then is linearizable.
// Without a majority it is ErrUnavailable.
func (n *Node) Sync(ctx context.Context) error { return translateEngineError(n.Engine.Sync(ctx)) }

// trySyncTimeout bounds TrySync. It is reached only in the seconds after a quorum is lost.
const trySyncTimeout = time.Second

// TrySync is Sync for callers that would rather have old data than none. Without a leader, it returns at once.
func (n *Node) TrySync(ctx context.Context) {
	if n.Members.Status().Leader == "" {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, trySyncTimeout)
	defer cancel()
	_ = n.Engine.Sync(ctx)
}

// Account reads an account from this node's state, which may be behind; nil when there is none. A phantom, the record
// of failed attempts on a name that has no account, is returned like an account.
func (n *Node) Account(tenant, name string) (*account.State, error) {
	return n.newestState().Account(tenant, name)
}

// AccountAt is Account from a state that contains the command at a position, such as Propose returns.
func (n *Node) AccountAt(ctx context.Context, position uint64, tenant, name string) (*account.State, error) {
	if err := n.Engine.WaitApplied(ctx, position); err != nil {
		return nil, translateEngineError(err)
	}
	return n.Account(tenant, name)
}

// Current reads an account linearizably. It is ErrNotFound for a name that has no account.
func (n *Node) Current(ctx context.Context, tenant, name string) (*account.State, error) {
	if err := cmp.Or(n.checkNoFork(), n.Sync(ctx)); err != nil {
		return nil, err
	}
	state, err := n.Account(tenant, name)
	if err != nil {
		return nil, err
	}
	if state == nil || state.Phantom {
		return nil, ErrNotFound
	}
	return state, nil
}

// Policy reads a tenant's policy from this node's state; a tenant without one has the zero policy.
// Callers share its slices and maps, and must not change them.
func (n *Node) Policy(tenant string) (account.Policy, error) {
	return n.newestState().SharedPolicy(tenant)
}

// Noticed returns a channel that is closed when the next notice of an account can be read, or of a whole tenant if the
// account is empty. Get it before reading the state.
func (n *Node) Noticed(tenant, name string) <-chan struct{} {
	return n.Hooks.noticeSignals.forAccount(tenant, name).waitChannel()
}

// Settle waits up to 20 ms until views contain the change that a hook of the machine has just announced.
func (n *Node) Settle(ctx context.Context) {
	applied := n.Members.Status().Applied
	wait, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
	defer cancel()
	_ = n.Engine.WaitApplied(wait, applied+1)
}

// Status is the cluster as this node sees it, without asking the others.
func (n *Node) Status(ctx context.Context) (ClusterStatus, error) {
	raft := n.Members.Status()
	records, err := View(n, machine.State.Members)
	if err != nil {
		return ClusterStatus{}, err
	}
	trees, err := n.LogTrees(ctx)
	if err != nil && !errors.Is(err, ErrUnavailable) {
		return ClusterStatus{}, fmt.Errorf("reading the log's head: %w", err)
	}
	status := ClusterStatus{
		Node: n.NodeID, Leader: raft.Leader, Term: raft.Term, Applied: raft.Applied,
		LogSize: raft.LogSize, LogMissing: raft.Missing,
		Module: n.Pool.State(), Info: n.Pool.Info(), Version: n.Version,
	}
	status.LogSigned = SignedUpTo(trees)
	if status.NoticesWaiting, status.NoticesLost, err = n.outboxTotals(); err != nil {
		return ClusterStatus{}, fmt.Errorf("reading the outboxes: %w", err)
	}
	if status.Wrapping, err = View(n, func(s machine.State) (machine.Wrapping, error) {
		w, err := s.Wrapping()
		if err != nil {
			return w, err
		}
		if status.InUse, err = s.VersionsInUse(); err != nil {
			return w, err
		}
		status.SealsDamaged, err = s.CountDamaged(&w)
		for _, v := range w.Old {
			if outcome, err := s.Retirable(machine.RetireKey{Version: v}); err == nil && outcome == account.Done {
				status.Retirable = append(status.Retirable, v)
			}
		}
		return w, err
	}); err != nil {
		return ClusterStatus{}, err
	}
	if _, err := View(n, status.readModules); err != nil {
		return ClusterStatus{}, err
	}
	level, err := View(n, machine.State.Level)
	if err != nil {
		return ClusterStatus{}, err
	}
	status.Level, status.SealsLeft, status.LastBackup = level.Number, n.sealsLeft.Load(), n.LastBackup.Load()
	if err := n.days.lastError(); err != nil {
		status.DayKeyProblem = err.Error()
	}
	status.UpkeepFailures = n.upkeep.listFailures()
	status.Clock, _ = n.Members.ClockOffset()
	if info := n.cluster.Load(); info != nil {
		status.ClusterID = info.ID
	}
	voters := make(map[string]bool, len(raft.Members))
	for _, m := range raft.Members {
		voters[m.ID] = m.Voter
	}
	for _, m := range records {
		if m.Retired {
			continue
		}
		status.Members = append(status.Members, Member{Member: m, Leader: m.ID == raft.Leader, Voter: voters[m.ID]})
	}
	return status, nil
}

// Ready says what this node lacks to answer a verification now. It is alive whatever this says.
func (n *Node) Ready(ctx context.Context) []Check {
	quorumError := n.Engine.Sync(ctx)
	checks := []Check{
		{"module", nil},
		{"keys", nil},
		{"clock", n.Members.ClockError()},
		{"address", n.checkAddress(quorumError == nil)}, // before the quorum, because it can be the cause
		{"quorum", quorumError},
		{"log", cmp.Or(n.checkNoFork(), n.CheckSameHistory(), n.Engine.Log().Health())},
		{"level", n.CheckFloor()},
	}
	if state := n.Pool.State(); state.Status != hsm.Ready {
		checks[0].Err = fmt.Errorf("%v since %s: %s", state.Status, state.Since.UTC().Format("15:04:05"), state.Reason)
	}
	if n.cluster.Load() == nil {
		checks[1].Err = errors.New("the cluster's keys are not installed yet")
	} else if n.lacksActiveKey.Load() {
		checks[1].Err = errors.New("the module lacks the active version of the wrapping key; run `strongroom ceremony`")
	}
	return checks
}

// Member is a node as the cluster's status shows it.
type Member struct {
	machine.Member
	Leader bool
	Voter  bool
}

// ClusterStatus is the state of the cluster as one node sees it.
type ClusterStatus struct {
	Wrapping  machine.Wrapping
	Retirable []uint32 // old versions of the wrapping key that nothing needs any more
	InUse     []uint32 // versions of the wrapping key that a safe must have
	SealsLeft int64    // seeds under old versions of the wrapping key
	// SealsDamaged are seeds that can't be sealed again. The log of the node that has found them names their
	// credentials.
	SealsDamaged int
	ClusterID    string
	Node         string
	Leader       string // empty: none known
	Term         uint64
	Applied      uint64
	Members      []Member
	LogSize      int64 // entries in all trees
	LogSigned    int64 // entries, in all trees, up to which a checkpoint counts
	LogMissing   int64 // entries that this node has still to fetch from others

	NoticesWaiting int       // to be delivered, of all tenants
	NoticesLost    uint64    // dropped, because too many waited
	Module         hsm.State // of this node
	Info           hsm.Info
	Clock          time.Duration // this node's offset from its peers' median
	LastBackup     *LastBackup   // nil: see Node
	Version        string
	Level          uint32 // of the state
	DayKeyProblem  string // why this node's module has made no key of a day; empty if it has all
	UpkeepFailures []UpkeepFailure

	Safe     machine.SafeLabel
	Software []machine.SoftwareModule
}

// Check is one line of readiness.
type Check struct {
	Name string // "module", "keys", "clock", "address", "quorum", "log", "level"
	Err  error  // nil: well
}
