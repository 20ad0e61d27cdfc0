package wire

import "time"

// Cluster is the cluster as one node sees it.
type Cluster struct {
	ID string `json:"id"`
	// The name of the cluster in the identities of its clients.
	TrustDomain string `json:"trust_domain" example:"strongroom.example"`
	// The node that answers.
	Node    string `json:"node" example:"n1"`
	Version string `json:"version,omitzero"`
	// Which rules apply. It rises when all nodes know the next ones.
	FeatureLevel uint32 `json:"feature_level,omitzero"`
	// The highest feature level that the node that answers knows.
	KnownLevel uint32 `json:"known_level,omitzero"`
	// Absent if no leader is known.
	Leader string `json:"leader,omitzero" example:"n1"`
	Term   uint64 `json:"term"`
	// The index of the last command that this node has applied.
	Applied uint64 `json:"applied"`
	// The difference between this node's clock and the median of the others.
	ClockOffsetMS float64 `json:"clock_offset_ms"`
	// Entries of the audit log that this node still has to fetch from other nodes.
	LogMissing int64 `json:"log_missing,omitzero"`
	// Absent in a cluster that was created without a list of operators. There, one operator's certificate is enough
	// for everything.
	Operators []Operator `json:"operators,omitzero"`
	// When each operator's key was last used.
	KeyUses []OperatorKeyUse `json:"key_uses,omitzero"`
	// How many operators must approve what gives power.
	Approvals int `json:"approvals,omitzero"`
	// The managed tenants in which one officer alone can reset an account.
	LoneOfficers []string `json:"lone_officers,omitzero"`
	// The officers whose entries name no account, as TENANT/NAME. They can approve for an account of their own that has another name.
	OfficersWithoutAccount []string `json:"officers_without_account,omitzero"`
	// The tenants that have access rules, and clients that are exempt from them.
	RuleExemptions []RuleExemption `json:"rule_exemptions,omitzero"`
	// How often the operators have changed.
	Roster      uint32      `json:"roster,omitzero"`
	WrappingKey WrappingKey `json:"wrapping_key"`
	Nodes       []Node      `json:"nodes"`
	// The key with which the safe signs, PKIX DER. Absent if the cluster knows none.
	SafeKey []byte `json:"safe_key,omitzero"`
	// The public approval key in the configuration of the node that answers, as a line of an SSH public key file. Only TPMs have one.
	ApprovalKey string `json:"approval_key,omitzero"`
	// Absent if this node runs the package, and no image is approved.
	Image ImageStatus `json:"image,omitzero"`
	// Absent if this node has no backup schedule.
	Backup *LastBackup `json:"backup,omitzero"`
	// Those of the node that answers.
	Settings *NodeSettings `json:"settings,omitzero"`
	// Why this node's module can't generate a key for the earlier settings of a day. Absent if it has all keys.
	DayKeyProblem string `json:"day_key_problem,omitzero"`
	// A weakness or fault of this node's module, and what to do. Absent if there is none.
	ModuleWarning string `json:"module_warning,omitzero"`
	// The modules that hold the keys.
	Modules Modules `json:"modules,omitzero"`
	// The keys of the cluster and of its nodes.
	Keys Keys `json:"keys,omitzero"`
	// Whether the cluster could be restored if all nodes were lost.
	Recovery *DisasterRecovery `json:"recovery,omitzero"`
	// The connectors, and the other clients of tenants. At most 1000.
	Connectors []Connector `json:"connectors,omitzero"`
	// The proposals that wait for operators.
	WaitingProposals []WaitingProposal `json:"waiting_proposals,omitzero"`
	// What needs an operator, by the state and the clock of the node that answers. At most 200 of each cause.
	Troubles []Trouble `json:"troubles,omitzero"`
}

// WaitingProposal is an open proposal, without its text.
type WaitingProposal struct {
	ID         string    `json:"id"`
	Act        string    `json:"act" example:"admit-client"`
	ProposedBy string    `json:"proposed_by" example:"alice"`
	ExpiresAt  time.Time `json:"expires_at"`
}

// Diagnostics is what a node adds to a support bundle. It has no secrets, and no names of accounts.
type Diagnostics struct {
	// The node's configuration, in TOML.
	Config string `json:"config"`
	// In the text format of Prometheus.
	Metrics string `json:"metrics"`
	// The newest lines of the node's own log since its start, without the values that could name an account.
	Log string `json:"log"`
}

// Trouble is a problem that needs an operator, now or soon.
type Trouble struct {
	// The alert for it has the same name: client-expired is StrongroomClientExpired. Later releases may add causes.
	Cause string `json:"cause" example:"client-expired"`
	// Critical: it stops sign-ins now, or data is in danger.
	Severity string `json:"severity" enum:"critical,warning"`
	// Whether it stops some or all sign-ins: now if it is critical, and else when it is due.
	StopsSignIns bool `json:"stops_sign_ins,omitzero"`
	// The node that has it. Absent if it concerns the whole cluster.
	Node string `json:"node,omitzero"`
	// The client, tenant or witness that it concerns.
	Subject string `json:"subject,omitzero"`
	// When something runs out, or ran out. Absent if there is no such time.
	Due time.Time `json:"due,omitzero"`
	// A human-readable description of the problem.
	Text string `json:"text"`
	// How to fix it. Commands are in backticks. Absent if the text says it.
	Fix string `json:"fix,omitzero"`
}

// The severities of a [Trouble].
const (
	SeverityCritical = "critical"
	SeverityWarning  = "warning"
)

// LastBackup is how a node's schedule for backups stands.
type LastBackup struct {
	// When the newest backup was made, by this node or another. Absent if there is none.
	MadeAt time.Time `json:"made_at,omitzero"`
	// Why the last backup failed. Absent if it succeeded.
	Problem string `json:"problem,omitzero"`
	// The node hasn't read its backups yet.
	Unknown bool `json:"unknown,omitzero"`
}

// Node is a node of the cluster.
type Node struct {
	ID             string `json:"id" example:"n1"`
	APIAddress     string `json:"api_address"`
	ClusterAddress string `json:"cluster_address"`
	Voter          bool   `json:"voter"`
	Leader         bool   `json:"leader"`
	// The public key with which the node signs checkpoints, PKIX DER.
	LogKey []byte `json:"log_key"`
	// The public key of the node's certificate, PKIX DER.
	IdentityKey []byte `json:"identity_key,omitzero"`
	// The kind of its hardware module.
	Module       string `json:"module"`
	ModuleSerial string `json:"module_serial"`
	// Only for the node that answers.
	ModuleStatus string `json:"module_status,omitzero" enum:"starting,ready,gone,pin_refused"`
	// Why the module is not ready.
	ModuleReason string `json:"module_reason,omitzero"`
	// Whether the process of the module has a user of its own, so that the node can't read the PIN.
	ModuleApart bool `json:"module_apart,omitzero"`
	// Software also stands for a virtual machine's TPM. It goes by the maker and the model that the node has reported.
	ModuleKind string `json:"module_kind,omitzero" enum:"hardware,software"`
	// With certificate, the node has shown one of its TPM's maker when it was admitted. Operators verify the maker, not the cluster.
	ModuleProof string `json:"module_proof,omitzero" enum:"certificate,reported"`
	// What the node that answers hears from this one. Absent if it hasn't answered the last ping, and for the
	// node that answers.
	Contact *NodeContact `json:"contact,omitzero"`
}

// NodeContact is what one node hears from another, which answers its ping every second.
type NodeContact struct {
	// The time since the last answer.
	AgeMS int64 `json:"age_ms"`
	// Whether it has its module and its keys, can write its log, and trusts its clock.
	Ready bool `json:"ready"`
	// Its slow parts, and the webhooks that it can't reach.
	Troubles []Trouble `json:"troubles,omitzero"`
}

// NodeAddresses says where clients reach the cluster. A client can compare it with the list in its configuration.
type NodeAddresses struct {
	// The API address of each node, as host:port.
	Current []string `json:"current"`
	// The API addresses of removed nodes that no node has now.
	Removed []string `json:"removed,omitzero"`
}

// JoinRequest is what a node shows that wants to join.
type JoinRequest struct {
	Node string `json:"node" minLength:"1" maxLength:"64" example:"n2"`
	// host:port of its Raft listener.
	ClusterAddress string `json:"cluster_address" minLength:"1" maxLength:"256"`
	// host:port of its API listener.
	APIAddress string `json:"api_address" minLength:"1" maxLength:"256"`
	// PKIX DER.
	IdentityKey []byte `json:"identity_key" maxLength:"2048"`
	// PKIX DER.
	LogKey []byte `json:"log_key" maxLength:"2048"`
	// The key to which the safe wraps the keys of the cluster: RSA, or P-256 in a TPM. PKIX DER.
	TransportKey []byte `json:"transport_key" maxLength:"2048"`
	// Whether the module keeps the transport key permanently. Then the node gets new versions of the wrapping key only
	// through it.
	KeepsTransportKey bool   `json:"keeps_transport_key,omitzero"`
	ModuleSerial      string `json:"module_serial" maxLength:"64"`
	// Manufacturer, model and firmware.
	ModuleDetails string `json:"module_details" maxLength:"256"`
	// The TPM of the node has signed which image the node has booted. Operators read it in the proposal.
	BootProof []byte `json:"boot_proof,omitzero" maxLength:"8192"`
	// For admit-node: put the module's kind and proof into the proposal.
	WithLabels bool `json:"with_labels,omitzero"`
}

// Admission has what a node needs to be a member.
type Admission struct {
	ClusterID   string `json:"cluster_id"`
	TrustDomain string `json:"trust_domain"`
	// PEM, the node's certificate first.
	Certificate string `json:"certificate"`
	// PEM.
	Authority string `json:"authority"`
	// The wrapping keys, wrapped with the transport key; CBOR.
	Keys []byte `json:"keys"`
	// The safe's signature of the keys.
	Signature []byte `json:"signature,omitzero"`
	// The key with which the safe signs, PKIX DER.
	SafeKey []byte `json:"safe_key,omitzero"`
	// The keys of the members by their names, PKIX DER. Until the node is a member, it talks only with these.
	Members map[string][]byte `json:"members,omitempty"`
	// A program that doesn't know this feature level can't join.
	FeatureLevel uint32 `json:"feature_level,omitzero"`
	// A release that knows it.
	Release string `json:"release,omitzero"`
}

// WrappingKey is the key that seals seeds.
type WrappingKey struct {
	// The version that seals new seeds.
	Active uint32 `json:"active"`
	// A version that operators have approved. It becomes active when all nodes have it.
	Next uint32 `json:"next,omitzero"`
	// Earlier versions that are not retired.
	Old []uint32 `json:"old,omitzero"`
	// Those of them that nothing needs any more.
	Retirable []uint32 `json:"retirable,omitzero"`
	// The versions that a safe must have for a rotation or a ceremony.
	InUse []uint32 `json:"in_use,omitzero"`
	// Seeds that still have to be sealed again, under the active version. The node counts them now and then.
	SeedsLeft int64 `json:"seeds_left,omitzero"`
	// Seeds that are damaged and can't be sealed again. No old version can be retired until their credentials are
	// removed, or operators give the seeds up. The log of a node names them.
	SeedsDamaged int `json:"seeds_damaged,omitzero"`
}

// NewVersion asks for a new version of the wrapping key.
type NewVersion struct {
	// The key with which the safe signs, PKIX DER.
	SafeKey []byte `json:"safe_key" maxLength:"1024"`
	// Also rotate the CA, the device-trust key, the code key and the pepper.
	All bool `json:"all,omitzero"`
	// Removed nodes that were stolen. It implies all, and marks the present credentials and webhooks as exposed.
	Stolen []string `json:"stolen,omitzero" maxItems:"16"`
}

// Retirement has the options for retiring a version of the wrapping key.
type Retirement struct {
	// How many damaged seeds operators give up. Their codes never work again. Default: 0.
	Lose uint32 `json:"lose,omitzero"`
	// For the CA: continue even if some clients haven't reported the new root.
	CutOff bool `json:"cut_off,omitzero"`
}

// SafeReport is what the safe has, and what it has just done.
type SafeReport struct {
	// The number of the roster that the safe knows, as the texts of proposals have it.
	Roster uint32 `json:"roster"`
	// The versions of the wrapping key that the safe has.
	Versions []uint32       `json:"versions" maxItems:"1024"`
	Wrapped  *WrappedKeys   `json:"wrapped,omitzero"`
	Resealed []ResealedBlob `json:"resealed,omitzero" maxItems:"1024"`
	// The safe's signature of the list resealed, also of an empty one.
	Signature []byte `json:"signature,omitzero" maxLength:"256"`
	// Nodes that the safe doesn't admit, though they were approved.
	Refused []string `json:"refused,omitzero" maxItems:"1024"`
	// What the safe says about its own module.
	Label *SafeLabel `json:"label,omitzero"`
	// The other keys of a rotation of all keys, wrapped and signed, as CBOR.
	KeySet []byte `json:"key_set,omitzero" maxLength:"16384"`
	// The safe's signature of the end of the old roots.
	EndSignature []byte `json:"end_signature,omitzero" maxLength:"256"`
}

// ResealedBlob is a sealed seed or key under the newest version.
type ResealedBlob struct {
	// SHA-256 of the blob that it replaces. If the task had a whole record, the hash of this record and its account.
	Was []byte `json:"was" maxLength:"44"`
	// The new blob, or the whole new record if the task had a whole record. Absent if the safe can't open the old one.
	Blob []byte `json:"blob,omitzero" maxLength:"2048"`
}

// SealedBlob is a sealed seed or key.
type SealedBlob struct {
	Version uint32 `json:"version"`
	Blob    []byte `json:"blob"`
	// The whole record of a seed, and whose it is, as CBOR. Nodes send it if the safe has signed its report.
	// Keys have none.
	Placed []byte `json:"placed,omitzero"`
}

// WrappedKeys are the wrapping keys as the safe has wrapped them for one node.
type WrappedKeys struct {
	Node string `json:"node" minLength:"1" maxLength:"64" example:"n4"`
	// CBOR; only the module of the node can open it.
	Keys []byte `json:"keys" maxLength:"32768"`
	// By the key of the safe.
	Signature []byte `json:"signature" maxLength:"256"`
}

// SafeTask is what the safe has to do next: one of these, or nothing.
type SafeTask struct {
	// A proposal with the signatures of the operators, as CBOR. The safe verifies it, because a node could lie.
	Order []byte `json:"order,omitzero"`
	// The transport key of a node that is missing the newest version, with its signature, as CBOR.
	Offer  []byte       `json:"offer,omitzero"`
	Reseal []SealedBlob `json:"reseal,omitzero"`
	// The versions that each node has, signed by the node, as CBOR. Absent unless the safe still has a retired version.
	Held [][]byte `json:"held,omitzero"`
	// Seeds that still have to be sealed again.
	SeedsLeft int64 `json:"seeds_left,omitzero"`
	// The nodes that haven't confirmed the newest version of the wrapping key, or still have a retired one.
	Behind []string `json:"behind,omitzero"`
}
