package server

import (
	"context"
	"slices"
	"strings"

	"strongroom.internal/api/internal/health"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm/boot"
)

var clusterOperations = []operation{
	newOperation("GET /livez", anybody, "livez", "Ask whether the process is alive", "",
		(*API).livez).withoutQuota().withoutFloor(),
	newOperation("GET /readyz", anybody, "readyz", "Check whether the node can verify codes", `
If not, the response is the problem unavailable. Clients that the cluster knows see what is missing.`,
		(*API).readyz).withoutQuota().withoutFloor(),
	newOperation("GET /v1/cluster", operator|auditor|monitor|member, "get-cluster", "Read the state of the cluster", `
As the node that answers sees it.`, (*API).getCluster).withoutFloor(),
	newOperation("GET /v1/diagnostics", operator|monitor|member, "get-diagnostics", "Read a node's part of a support bundle", `
The command is strongroom cluster support-bundle.`, (*API).getDiagnostics).withoutFloor(),
	newOperation("POST /v1/connector-reports", verifier|enroller|helpdesk|auditor, "report-connector",
		"Report whether a connector is ready", `
Send it every ten seconds. After 45 seconds without one, the status calls the connector silent. It writes no log entry.`,
		(*API).reportConnector),
	newOperation("GET /v1/nodes", verifier|enroller|helpdesk|operator|auditor|officer, "get-node-addresses",
		"List the nodes' addresses", `
As the node that answers knows them. Use it to notice that a configured list of nodes is out of date.`, (*API).getNodeAddresses),
	newOperation("POST /v1/nodes", operator, "admit-node", "Propose to admit a node", `
With the request that `+"`strongroom join`"+` has written. Only a node with exactly these keys can join then.`,
		(*API).admitNode).withStatusCreated(),
	newOperation("POST /v1/join", anybody, "join", "Join the cluster", `
For new nodes. Until operators have approved exactly this request, the response is the problem not-approved, and nothing is
stored. Then it is no-keys until the safe has wrapped the cluster's keys for the node. The command is strongroom join.`,
		(*API).joinCluster).withStatusCreated(),
	newOperation("POST /v1/ceremony", operator, "ceremony", "Ask what the safe has to do next", `
The safe is the token that distributes the wrapping keys. The request says what it has just done. The response contains the next
step, or nothing if no approved operation is waiting for the safe. The command is strongroom ceremony.`, (*API).nextCeremonyStep),
	newOperation("POST /v1/wrapping-key", operator, "rotate-key", "Propose a new version of the wrapping key", `
For all nodes that are members now. When operators have approved it, the safe generates it in a ceremony. With all or stolen, the
cluster's other keys are rotated too.`, (*API).rotateKey).withStatusCreated(),
	newOperation("DELETE /v1/wrapping-key/{version}", operator, "retire-key", "Propose to destroy an old version of the wrapping key", `
Fails with the problem sealed while anything is encrypted under it. With the word authority as the version, it proposes to retire the old
CA certificates after a rotation of all keys.`, (*API).retireKey),
	newRawOperation[wire.BackupQuery]("GET /v1/backup", operator, "get-backup", "application/octet-stream", "Create a backup", `
Only hardware with the cluster keys can decrypt it. A majority of nodes signs the state first, which takes some seconds. The trailer
Content-Digest has the SHA-256 of the whole response (RFC 9530). Without it, the backup isn't complete. The command is strongroom
backup make.`, (*API).serveBackup).withMaxWait(forever),
	newOperation("POST /v1/backup-receipts", operator, "report-backup", "Report that a backup is stored", `
The status then knows of it. A safe destroys no key because of this report alone. The command strongroom backup make
sends this.`, (*API).reportBackup),
	newOperation("POST /v1/safes", operator, "report-safes", "Report the keys and the operators that each safe has", `
It is rejected if the safe has other keys than the node. The cluster records the statements of the
approved safe and of its copies. Each command that opens the safe sends this.`, (*API).reportSafes),
	newOperation("GET /v1/safes", operator, "get-safe-history", "Read what a safe needs to catch up", `
A ceremony reads this if the safe has missed a restore, or has lost its operators.json.`, (*API).getSafeHistory),
	newOperation("POST /v1/safes/recipient", operator, "set-recovery-recipient",
		"Let nodes generate recovery keys for the safe", `
A ceremony calls this. Each node on the image then replaces the recovery key of its disk.`,
		(*API).setRecoveryRecipient),
	newOperation("POST /v1/drills", operator, "report-drill", "Report the result of a recovery drill", `
It goes into the log with the safe's signature. The command is strongroom backup verify --safe.`,
		(*API).reportDrill),
	newOperation("DELETE /v1/nodes/{id}", operator, "remove-node", "Remove a node from the cluster", "", (*API).removeNode),
}

func (a *API) getCluster(ctx context.Context, _ *call, _ *none) (*wire.Cluster, error) {
	s, err := a.node.Status(ctx)
	if err != nil {
		return nil, err
	}

	w := &wire.Cluster{
		ID: s.ClusterID, TrustDomain: a.trustDomain, Node: s.Node, Version: s.Version, Leader: s.Leader, Term: s.Term, Applied: s.Applied,
		FeatureLevel: s.Level, KnownLevel: machine.Known, ClockOffsetMS: float64(s.Clock.Microseconds()) / 1000, LogMissing: s.LogMissing,
		WrappingKey: wire.WrappingKey{
			Active: s.Wrapping.Active, Next: s.Wrapping.Next, Old: s.Wrapping.Old, Retirable: s.Retirable, SeedsLeft: s.SealsLeft,
			InUse: s.InUse, SeedsDamaged: s.SealsDamaged,
		},
		Nodes: make([]wire.Node, len(s.Members)), DayKeyProblem: s.DayKeyProblem, ModuleWarning: s.Info.Warning,
	}

	w.Modules = describeModules(&s)
	if b := s.LastBackup; b != nil {
		w.Backup = &wire.LastBackup{MadeAt: b.Made, Unknown: b.Unknown}
		if b.Err != nil {
			w.Backup.Problem = b.Err.Error()
		}
	}

	if w.Troubles, err = a.findTroubles(ctx, &s); err != nil {
		return nil, err
	}
	if w.Recovery, err = a.health.JudgeRecovery(&s); err != nil {
		return nil, err
	}

	roster, err := a.operatorRoster()
	if err != nil {
		return nil, err
	}

	if w.LoneOfficers, err = node.View(a.node, func(s machine.State) (tenants []string, err error) {
		err = s.ManagedTenants(func(tenant string, p account.ManagedPolicy) {
			if p.Approvals() == 1 {
				tenants = append(tenants, tenant)
			}
			w.OfficersWithoutAccount = append(w.OfficersWithoutAccount, listOfficersWithoutAccount(tenant, p)...)
		})
		return tenants, err
	}); err != nil {
		return nil, err
	}

	if w.RuleExemptions, err = node.View(a.node, listRuleExemptions); err != nil {
		return nil, err
	}
	if w.SafeKey, err = node.View(a.node, machine.State.Safe); err != nil {
		return nil, err
	}
	if w.Keys, err = node.View(a.node, a.describeKeys); err != nil {
		return nil, err
	}
	if w.Image, err = a.readImageStatus(); err != nil {
		return nil, err
	}

	if w.KeyUses, err = node.View(a.node, health.ListKeyUses); err != nil {
		return nil, err
	}

	if w.Connectors, err = a.health.Connectors(); err != nil {
		return nil, err
	}
	if w.WaitingProposals, err = node.View(a.node, a.listWaitingProposals); err != nil {
		return nil, err
	}

	w.Settings = &wire.NodeSettings{
		BackupPlace: (*wire.BackupPlace)(a.node.BackupPlace.Load()), APINames: a.node.Addresses.Names,
	}
	w.ApprovalKey = a.approvalKey
	contacts := a.health.DescribeContacts(&s)
	known := WireRoster(&roster)
	w.Operators, w.Approvals, w.Roster = known.Operators, known.Approvals, roster.Number
	for i, m := range s.Members {
		w.Nodes[i] = wire.Node{
			ID: m.ID, APIAddress: m.APIAddr, ClusterAddress: m.ClusterAddr, Voter: m.Voter, Leader: m.Leader, LogKey: m.LogKey,
			IdentityKey: m.IdentityKey, Module: m.Module, ModuleSerial: m.Serial, Contact: contacts[m.ID],
		}
		labels := m.ShownLabels()
		w.Nodes[i].ModuleKind, w.Nodes[i].ModuleProof = string(labels.Kind), string(labels.Proof)
		if m.ID == s.Node {
			w.Nodes[i].ModuleStatus = strings.ReplaceAll(strings.ToLower(s.Module.Status.String()), " ", "_")
			w.Nodes[i].ModuleReason, w.Nodes[i].ModuleApart = s.Module.Reason, s.Info.Apart
		}
	}
	return w, nil
}

func (a *API) getNodeAddresses(context.Context, *call, *none) (*wire.NodeAddresses, error) {
	members, err := node.View(a.node, machine.State.Members)
	if err != nil {
		return nil, err
	}

	addresses := &wire.NodeAddresses{Current: []string{}}
	for _, m := range members {
		if m.Retired {
			addresses.Removed = append(addresses.Removed, m.APIAddr)
		} else {
			addresses.Current = append(addresses.Current, m.APIAddr)
		}
	}

	isCurrent := func(address string) bool { return slices.Contains(addresses.Current, address) }
	slices.Sort(addresses.Removed)
	addresses.Removed = slices.DeleteFunc(slices.Compact(addresses.Removed), isCurrent)
	return addresses, nil
}

func (a *API) admitNode(ctx context.Context, c *call, r *wire.JoinRequest) (*wire.Proposal, error) {
	request := nodeJoinRequest(r)
	if err := request.Validate(); err != nil {
		return nil, err
	}
	if r.BootProof != nil {
		if _, err := boot.ParseProof(r.BootProof); err != nil {
			return nil, invalidField("boot_proof", "must be what `strongroom join` has written")
		}
	}

	members, err := node.View(a.node, machine.State.Members)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(members, func(m machine.Member) bool { return m.ID == r.Node && m.Retired }) {
		return nil, invalidField("node", "is the id of a node that was removed; give the new node another node.id, and let it ask again")
	}

	labels, err := a.checkAndLabelModule(ctx, r)
	if err != nil {
		return nil, err
	}

	until := account.Time(node.Moment(a.node.Time()).Add(proposalLife).UnixMilli())
	return a.proposeToOperators(ctx, c, machine.Command{ApproveNode: &machine.ApproveNode{
		Member: request.Member(), Transport: r.TransportKey, Until: until, Boot: r.BootProof, Labels: labels,
	}})
}

func nodeJoinRequest(r *wire.JoinRequest) *node.JoinRequest {
	return &node.JoinRequest{
		NodeID: r.Node, ClusterAddr: r.ClusterAddress, APIAddr: r.APIAddress, IdentityKey: r.IdentityKey,
		LogKey: r.LogKey, TransportKey: r.TransportKey, ModuleSerial: r.ModuleSerial, ModuleDetails: r.ModuleDetails,
		KeepsTransport: r.KeepsTransportKey,
	}
}

func (a *API) joinCluster(ctx context.Context, _ *call, r *wire.JoinRequest) (*wire.Admission, error) {
	joined, err := a.node.Join(ctx, *nodeJoinRequest(r))
	return &wire.Admission{
		ClusterID: joined.ClusterID, TrustDomain: joined.TrustDomain, Certificate: string(joined.Certificate),
		Authority: string(joined.Authority), Keys: joined.Keys, Signature: joined.Signature, SafeKey: joined.Safe,
		Members: joined.Members, FeatureLevel: joined.Level.Number, Release: joined.Level.Release,
	}, err
}

// ValidateJoinRequest reports what is wrong with a node's request to join the cluster.
func ValidateJoinRequest(r *wire.JoinRequest) error { return nodeJoinRequest(r).Validate() }

// JoinMember returns the member record that the cluster will keep for a joining node.
func JoinMember(r *wire.JoinRequest) machine.Member { return nodeJoinRequest(r).Member() }

// WireJoinRequest converts a join request to its API form, which the joining node sends.
func WireJoinRequest(r node.JoinRequest) wire.JoinRequest {
	return wire.JoinRequest{
		Node: r.NodeID, ClusterAddress: r.ClusterAddr, APIAddress: r.APIAddr,
		IdentityKey: r.IdentityKey, LogKey: r.LogKey, TransportKey: r.TransportKey, ModuleSerial: r.ModuleSerial,
		ModuleDetails: r.ModuleDetails, KeepsTransportKey: r.KeepsTransport,
	}
}

// JoinResponse converts the API's answer to a join request to the form that package node uses.
func JoinResponse(w *wire.Admission) node.JoinResponse {
	return node.JoinResponse{
		ClusterID: w.ClusterID, TrustDomain: w.TrustDomain, Certificate: []byte(w.Certificate),
		Authority: []byte(w.Authority), Keys: w.Keys, Signature: w.Signature, Safe: w.SafeKey, Members: w.Members,
		Level: machine.Level{Number: w.FeatureLevel, Release: w.Release},
	}
}

// removeNode proposes to remove a node from the cluster. The module of the node keeps the keys until they are destroyed
// there: after a theft, rotate all keys too.
func (a *API) removeNode(ctx context.Context, c *call, _ *none) (*wire.Proposal, error) {
	return a.proposeToOperators(ctx, c, machine.Command{Retire: &machine.Retire{ID: c.ID}})
}
