package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
	"strongroom.internal/appliance/internal/base/term"
)

func newClusterCommand(o *connection) *cobra.Command {
	return o.addConnectionFlags(newCommandGroup("cluster", "Create or restore a cluster, connect to it, and show its status", "",
		newClusterCreateCommand(o), newClusterConnectCommand(o), newClusterCodeCommand(o), newClusterRestoreCommand(o),
		newClusterStatusCommand(o), newSupportBundleCommand(o), newAcknowledgeSoftwareCommand(o)))
}

func newClusterStatusCommand(o *connection) *cobra.Command {
	var isStrict bool
	var nodeConfig string
	c := &cobra.Command{
		Use:   "status",
		Short: "Show whether users can sign in, and what to do",
		Long: `Begins with a verdict and a numbered list of what to do, worst first. Then it shows the nodes and the connectors.
It queries each node, so it also shows where the nodes disagree. A problem of several nodes takes one line. With --output
json, the field troubles lists it for each node.

It needs the key of an operator, an auditor or a monitor. On a node, root needs none.

The section recovery says whether the cluster could be restored if all nodes were lost: proved, not proved, or no.

Exit code 1: no node answers. Exit code 3: the cluster has no quorum, and nothing can be verified.
Exit code 6: a problem is critical, or the cluster can't be restored. With --strict also: there is any problem or
recovery risk, recovery is not proved, or a join or an upgrade is unfinished.`,
		Example: "  strongroom cluster status\n  strongroom cluster status --strict",
		RunE: func(c *cobra.Command, _ []string) error {
			in, err := o.newInspectorAnywhere(nodeConfig)
			if err != nil {
				return err
			}
			defer in.close()
			return o.showClusterStatus(c.Context(), in, isStrict)
		},
	}
	c.Flags().StringVar(&nodeConfig, "config", "", nodeConfigHelp)
	c.Flags().BoolVar(&isStrict, "strict", false, "Exit with 6 if there is any warning, or recovery is not proved")
	return c
}

func (o *connection) showClusterStatus(ctx context.Context, in *inspector, isStrict bool) error {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	s, err := in.fetchClusterStatus(ctx)
	if err != nil {
		return err
	}
	if err := o.printClusterStatus(s); err != nil {
		return err
	}
	if in.cluster != nil {
		o.followRoots(ctx, in.cluster, s.roots)
		o.warnOfStaleNodes(ctx, in.cluster, in.nodes)
	}

	switch {
	case !s.Quorum && !s.hasNode(nodeStatus.isDown):
		return term.WithExit(term.ExitNoQuorum, errors.New("no quorum: all nodes answer, but none commits in time, "+
			"and nothing can be verified. Check their disks, and the links between them"))
	case !s.Quorum:
		return term.WithExit(term.ExitNoQuorum, errors.New("no quorum: too few nodes are up, and nothing can be verified"))
	case isStrict:
		return s.checkStrictly()
	}
	return s.checkNothingIsCritical()
}

func (o *connection) printClusterStatus(s *clusterStatus) error {
	if o.Format == "json" {
		defer o.sayProblems(s)
		return o.Print(s)
	}
	o.sayProblems(s)

	// The sentences are too wide for a table.
	printed := *s
	printed.Verdict, printed.Troubles, printed.Notes, printed.WaitingProposals = "", nil, nil, nil
	printed.Recovery, printed.Connectors = withoutSentences(s.Recovery), nil
	for _, c := range s.Connectors {
		if c.Kind != "" {
			c.Problem = ""
			printed.Connectors = append(printed.Connectors, c)
		}
	}
	return o.Print(&printed)
}

// clusterStatus is the cluster, with the answers of all nodes.
type clusterStatus struct {
	Verdict string `json:"verdict,omitzero"` // a sentence for people

	ID     string `json:"id"`
	Leader string `json:"leader,omitzero"`
	Term   uint64 `json:"term"`
	Quorum bool   `json:"quorum"`
	// Operators has their names. Approvals is how many of them must approve what gives power.
	Operators []string `json:"operators,omitzero"`
	Approvals int      `json:"approvals,omitzero"`

	// FeatureLevel says which rules hold.
	FeatureLevel uint32                 `json:"feature_level"`
	WrappingKey  wire.WrappingKey       `json:"wrapping_key"`
	Rotation     *wire.Rotation         `json:"rotation,omitzero"`
	Modules      wire.Modules           `json:"modules,omitzero"`
	Nodes        []nodeStatus           `json:"nodes"`
	Connectors   []wire.Connector       `json:"connectors,omitzero"`
	Recovery     *wire.DisasterRecovery `json:"recovery,omitzero"`
	Troubles     []wire.Trouble         `json:"troubles,omitzero"`

	WaitingProposals []wire.WaitingProposal `json:"waiting_proposals,omitzero"`
	// Notes are facts that may be deliberate, and what wasn't checked. They aren't problems.
	Notes []string `json:"notes,omitzero"`

	loneOfficers, officersWithoutAccount []string // see wire.Cluster
	roots                                []wire.SignedRoot
	outsiders                            []nodeStatus // see queryOtherAddresses
}

// nodeStatus is a node. All after Ready is its own answer, but for the labels of its module.
type nodeStatus struct {
	ID            string  `json:"id"`
	Role          string  `json:"role"` // leader, voter or learner
	APIAddress    string  `json:"api_address"`
	ModuleSerial  string  `json:"module_serial"`
	Ready         bool    `json:"ready"`
	ModuleStatus  string  `json:"module_status,omitzero"`
	ModuleApart   bool    `json:"module_apart,omitzero"`
	ModuleKind    string  `json:"module_kind"`
	ModuleProof   string  `json:"module_proof"`
	Applied       uint64  `json:"applied,omitzero"`
	LogTree       string  `json:"log_tree,omitzero"`
	LogSize       int64   `json:"log_size,omitzero"`
	LogSigned     int64   `json:"log_signed,omitzero"`
	LogMissing    int64   `json:"log_missing,omitzero"`
	ClockOffsetMS float64 `json:"clock_offset_ms,omitzero"`
	Version       string  `json:"version,omitzero"` // empty: it didn't answer
	Image         string  `json:"image,omitzero"`   // empty: it runs the package
	KnownLevel    uint32  `json:"known_level,omitzero"`
	BackupAge     string  `json:"backup_age,omitzero"` // of the newest one: "5h10m0s", none or unknown

	hasQuorum         bool
	epoch             int      // 0: it has no quorum, or didn't answer
	logKeys           []string // of the members that it knows
	logRoot           []byte
	unreachableReason string // why it didn't answer
	unreachableFix    string // what to do, if the cause is known
	askedAt           time.Time
	answeredAt        string            // the address at which it has answered
	contact           *wire.NodeContact // if it didn't answer, and the other nodes have heard it since
	isSlow            bool              // it has accepted the connection, and hasn't answered in time
	isUnheard         bool              // it didn't answer, and a node with a quorum doesn't hear it either
	answeredAs        string            // the id that the machine at its address gave
	failedChecks      []wire.FieldError // to be ready
	ownView           wire.Cluster      // its answer
}

// fetchClusterStatus learns the nodes from the first one that answers, then asks each of them. If the first one has no quorum, it may
// be cut off, or removed. Then one that has a quorum describes the cluster.
func (in *inspector) fetchClusterStatus(ctx context.Context) (*clusterStatus, error) {
	short, cancel := context.WithTimeout(ctx, time.Duration(len(in.nodes))*nodeQueryTimeout)
	defer cancel()
	seen, err := in.describeCluster(short)
	if err != nil {
		return nil, err
	}

	s := in.queryAllNodes(ctx, seen)
	current := func(n nodeStatus) bool { return n.hasQuorum && n.ownView.ID != "" }
	first := slices.ContainsFunc(s.Nodes, func(n nodeStatus) bool { return n.ID == seen.Node && current(n) })
	if i := slices.IndexFunc(s.Nodes, current); i >= 0 && !first {
		s = in.queryAllNodes(ctx, &s.Nodes[i].ownView)
	}

	in.askAboutUnreachable(ctx, s)
	s.Troubles, s.Recovery = s.listTroubles(time.Now()), s.mergeRecovery()
	s.Notes = slices.Concat(s.listBackupPlaceNotes(), s.listUncheckedConnectors(), s.listTheftNotes(), s.listCustodyNotes())
	for _, exemption := range seen.RuleExemptions {
		s.Notes = append(s.Notes, policyfile.DescribeExemption(exemption))
	}
	s.Verdict = s.describeVerdict()
	return s, nil
}

// explainNoNodeAnswers replaces the usual advice for a cluster that is unavailable, which is to ask for its status.
func explainNoNodeAnswers(err error) error {
	if term.IsFailedHandshake(err) || !errors.Is(err, client.ErrUnavailable) {
		return err
	}
	const advice = "No node answers in time. Unless this machine's network is at fault, sign-ins fail or are very slow. " +
		"On each node, run `systemctl status strongroom` and " +
		"`strongroom cluster status` as root, " +
		"or read the console of an image. --nodes names other nodes."
	return term.WithExit(term.ExitFailure, fmt.Errorf("%w\n  %s", err, advice))
}

// queryAllNodes asks each node of a description of the cluster, and the other configured addresses.
func (in *inspector) queryAllNodes(ctx context.Context, seen *wire.Cluster) *clusterStatus {
	s := &clusterStatus{ID: seen.ID, Leader: seen.Leader, Term: seen.Term, Nodes: make([]nodeStatus, len(seen.Nodes))}
	s.Approvals, s.FeatureLevel, s.WrappingKey = seen.Approvals, seen.FeatureLevel, seen.WrappingKey
	s.Modules, s.loneOfficers, s.officersWithoutAccount = seen.Modules, seen.LoneOfficers, seen.OfficersWithoutAccount
	s.Rotation, s.roots = seen.Keys.Rotation, seen.Keys.Roots
	s.Connectors, s.WaitingProposals = seen.Connectors, seen.WaitingProposals
	for _, operator := range seen.Operators {
		s.Operators = append(s.Operators, operator.Name)
	}
	var asking sync.WaitGroup
	for i, n := range seen.Nodes {
		s.Nodes[i] = nodeStatus{
			ID: n.ID, Role: "learner", APIAddress: n.APIAddress,
			ModuleSerial: n.ModuleSerial, ModuleKind: n.ModuleKind, ModuleProof: n.ModuleProof,
		}
		switch {
		case n.Leader:
			s.Nodes[i].Role = "leader"
		case n.Voter:
			s.Nodes[i].Role = "voter"
		}
		asking.Go(func() { s.Nodes[i].queryNode(ctx, in) })
	}
	s.outsiders = in.queryOtherAddresses(ctx, seen)
	asking.Wait()

	s.adoptOutsiders()
	s.Quorum = slices.ContainsFunc(s.Nodes, func(n nodeStatus) bool { return n.hasQuorum })
	s.explainWrongAddresses(seen)
	return s
}

// queryNode fills in the answers of a node.
func (n *nodeStatus) queryNode(ctx context.Context, in *inspector) {
	n.askedAt = time.Now()
	var hasConnected atomic.Bool
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{ConnectDone: func(network, _ string, err error) {
		if err == nil && network != "unix" {
			hasConnected.Store(true)
		}
	}})

	lacks, err := in.fetchFailedChecks(traced, n.APIAddress)
	if err != nil {
		timeout, _ := errors.AsType[net.Error](err)
		n.isSlow = hasConnected.Load() && timeout != nil && timeout.Timeout()
		n.unreachableReason, n.answeredAs = err.Error(), findClaimedNodeID(err)
		return
	}
	n.Ready, n.failedChecks, n.answeredAt = len(lacks) == 0, lacks, n.APIAddress
	n.hasQuorum = !slices.ContainsFunc(lacks, func(l wire.FieldError) bool { return l.Field == "quorum" })
	if own := new(wire.Cluster); in.getJSON(ctx, n.APIAddress, "/v1/cluster", own) == nil {
		n.Applied, n.LogMissing, n.ClockOffsetMS, n.Version, n.KnownLevel = own.Applied, own.LogMissing, own.ClockOffsetMS,
			own.Version, own.KnownLevel
		n.ownView, n.Image, n.answeredAs = *own, own.Image.Running, own.Node
		if b := own.Backup; b != nil {
			n.BackupAge = map[bool]string{false: "none", true: "unknown"}[b.Unknown]
			if !b.MadeAt.IsZero() {
				n.BackupAge = time.Since(b.MadeAt).Round(time.Minute).String()
			}
		}
		for _, x := range own.Nodes {
			if x.ID == own.Node {
				n.ModuleStatus, n.ModuleApart = x.ModuleStatus, x.ModuleApart
			}
		}
	}
	if log := new(wire.Log); in.getJSON(ctx, n.APIAddress, "/v1/log", log) == nil && len(log.Trees) > 0 {
		newest := log.Trees[len(log.Trees)-1]
		n.LogTree, n.LogSize, n.LogSigned, n.logRoot = newest.Name, newest.Size, newest.Signed, newest.Root
		n.epoch, n.logKeys = findEpoch(log), log.Next.Keys
	}
}

func formatFailedChecks(lacks []wire.FieldError) string {
	var list []string
	for _, l := range lacks {
		list = append(list, l.Field+": "+l.Reason)
	}
	return strings.Join(list, "; ")
}
