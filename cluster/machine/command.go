package machine

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/hsm"
)

// Command is a replicated command that concerns the cluster or a tenant, unlike an account.Command. It leaves at least
// one log entry. Exactly one pointer is set.
type Command struct {
	Time   account.Time `cbor:"1,keyasint"`
	Actor  string       `cbor:"2,keyasint"`
	Node   string       `cbor:"3,keyasint"`
	Module string       `cbor:"4,keyasint"`
	// Strict says that the node knows the rules of level 1. All nodes of this release set it.
	Strict bool `cbor:"5,keyasint,omitempty"`
	// Claims go into the command's log entries.
	Claims account.Claims `cbor:"6,keyasint,omitzero"`

	Found     *Found     `cbor:"10,keyasint,omitempty"`
	SetPolicy *SetPolicy `cbor:"11,keyasint,omitempty"`
	AddToken  *AddToken  `cbor:"12,keyasint,omitempty"`
	Admit     *Admit     `cbor:"13,keyasint,omitempty"`
	Join      *Join      `cbor:"14,keyasint,omitempty"`
	Retire    *Retire    `cbor:"15,keyasint,omitempty"`
	Certify   *Certify   `cbor:"16,keyasint,omitempty"`

	Install      *Install      `cbor:"17,keyasint,omitempty"`
	SetWitnesses *SetWitnesses `cbor:"18,keyasint,omitempty"`
	SetRetention *SetRetention `cbor:"19,keyasint,omitempty"`
	Archive      *Archive      `cbor:"20,keyasint,omitempty"`
	Prune        *Prune        `cbor:"21,keyasint,omitempty"`

	SetWebhook *SetWebhook `cbor:"30,keyasint,omitempty"`

	PublishDay *PublishDay `cbor:"37,keyasint,omitempty"`
	DestroyDay *DestroyDay `cbor:"38,keyasint,omitempty"`
	Reseal     *Reseal     `cbor:"39,keyasint,omitempty"`

	Propose       *Propose       `cbor:"44,keyasint,omitempty"`
	Decide        *Decide        `cbor:"45,keyasint,omitempty"`
	SetRoster     *SetRoster     `cbor:"46,keyasint,omitempty"`
	ApproveNode   *ApproveNode   `cbor:"47,keyasint,omitempty"`
	AdmitClient   *AdmitClient   `cbor:"48,keyasint,omitempty"`
	RenewClient   *RenewClient   `cbor:"49,keyasint,omitempty"`
	SuspendClient *SuspendClient `cbor:"50,keyasint,omitempty"`
	SuspendTenant *SuspendTenant `cbor:"51,keyasint,omitempty"`

	Deliver      *Deliver      `cbor:"52,keyasint,omitempty"`
	RotateKey    *RotateKey    `cbor:"53,keyasint,omitempty"`
	OfferKey     *OfferKey     `cbor:"54,keyasint,omitempty"`
	HoldKeys     *HoldKeys     `cbor:"55,keyasint,omitempty"`
	Activate     *Activate     `cbor:"56,keyasint,omitempty"`
	ReplaceSeals *ReplaceSeals `cbor:"57,keyasint,omitempty"`
	RetireKey    *RetireKey    `cbor:"58,keyasint,omitempty"`

	DeliverKeySet   *DeliverKeySet   `cbor:"120,keyasint,omitempty"`
	RetireAuthority *RetireAuthority `cbor:"121,keyasint,omitempty"`
	EndRoots        *EndRoots        `cbor:"122,keyasint,omitempty"`
	ReportRoots     *ReportRoots     `cbor:"123,keyasint,omitempty"`

	BeginEpoch *BeginEpoch `cbor:"59,keyasint,omitempty"`
	Restore    *Restore    `cbor:"60,keyasint,omitempty"`

	StopFormer   *StopFormer   `cbor:"170,keyasint,omitempty"`
	ResumeFormer *ResumeFormer `cbor:"171,keyasint,omitempty"`

	SetImage *SetImage `cbor:"150,keyasint,omitempty"`

	ReportSafe    *SafeStatement `cbor:"160,keyasint,omitempty"`
	StoreBackup   *BackupReceipt `cbor:"161,keyasint,omitempty"`
	Drill         *Drill         `cbor:"162,keyasint,omitempty"`
	ReportCustody *Custody       `cbor:"231,keyasint,omitempty"`
	UseBackup     *BackupUse     `cbor:"200,keyasint,omitempty"`

	SetRecoveryRecipient *RecoveryRecipient `cbor:"180,keyasint,omitempty"`
	ReportRecoveryKey    *NodeRecoveryKey   `cbor:"181,keyasint,omitempty"`

	StartDeleting *StartDeleting `cbor:"190,keyasint,omitempty"`
	StopDeleting  *StopDeleting  `cbor:"191,keyasint,omitempty"`
	RecordCopy    *RecordCopy    `cbor:"192,keyasint,omitempty"`
	Expire        *Expire        `cbor:"193,keyasint,omitempty"`

	ReportCopy     *CopyReport     `cbor:"194,keyasint,omitempty"`
	KeepCopiesFrom *KeepCopiesFrom `cbor:"195,keyasint,omitempty"`

	Raise *Level `cbor:"61,keyasint,omitempty"`
	Move  *Move  `cbor:"62,keyasint,omitempty"`

	ResetAccounts *ResetAccounts `cbor:"63,keyasint,omitempty"`
	SweepStep     *SweepStep     `cbor:"64,keyasint,omitempty"`
	ExtendClients *ExtendClients `cbor:"65,keyasint,omitempty"`

	SetUpTenant   *SetUpTenant   `cbor:"70,keyasint,omitempty"`
	LinkAccounts  *LinkAccounts  `cbor:"71,keyasint,omitempty"`
	ContinueLinks *ContinueLinks `cbor:"72,keyasint,omitempty"`

	CreateCluster *CreateCluster `cbor:"73,keyasint,omitempty"`
	LabelSafe     *LabelSafe     `cbor:"74,keyasint,omitempty"`

	ReadLog     *ReadLog     `cbor:"75,keyasint,omitempty"`
	ForgetNames *ForgetNames `cbor:"76,keyasint,omitempty"`

	// Give a new kind a number above the highest one in use. Don't fill the gaps below 77: earlier releases used most
	// of those numbers.
	Refuse *Refuse `cbor:"42,keyasint,omitempty"`
	Remark *Remark `cbor:"43,keyasint,omitempty"`
}

// Result answers a Command.
type Result struct {
	Outcome account.Outcome `cbor:"1,keyasint"`
	Entry   int64           `cbor:"2,keyasint"` // index of the first log entry
}

// Encode serialises the command for the engine to replicate.
func (c *Command) Encode() []byte { return encode(aboutCluster, c) }

// kind is the interface that each type of operation in a Command implements.
type kind interface {
	// decide reads the state and computes the command's effect. It writes nothing: decision.write does that later.
	decide(tx Tx, now account.Time) (decision, error)
}

// kind returns the operation that the command carries, which is its one non-nil field, or nil if there is none.
func (c *Command) kind() kind {
	if all := c.kinds(); len(all) > 0 {
		return all[0]
	}
	return nil
}

// kinds returns all operations that the command carries. A valid command has one, but another node may have set
// several.
func (c *Command) kinds() []kind {
	return slices.DeleteFunc([]kind{
		kindOrNil(c.Found), kindOrNil(c.SetPolicy), kindOrNil(c.AddToken), kindOrNil(c.Admit), kindOrNil(c.Join), kindOrNil(c.Retire),
		kindOrNil(c.SetImage), kindOrNil(c.ReportSafe), kindOrNil(c.StoreBackup), kindOrNil(c.Drill), kindOrNil(c.UseBackup),
		kindOrNil(c.StopFormer), kindOrNil(c.ResumeFormer), kindOrNil(c.SetRecoveryRecipient), kindOrNil(c.ReportRecoveryKey),
		kindOrNil(c.Certify), kindOrNil(c.Install), kindOrNil(c.SetWitnesses), kindOrNil(c.SetRetention), kindOrNil(c.Archive), kindOrNil(c.Prune),
		kindOrNil(c.StartDeleting), kindOrNil(c.StopDeleting), kindOrNil(c.RecordCopy), kindOrNil(c.Expire),
		kindOrNil(c.ReportCustody), kindOrNil(c.ReportCopy), kindOrNil(c.KeepCopiesFrom),
		kindOrNil(c.SetWebhook), kindOrNil(c.PublishDay), kindOrNil(c.DestroyDay), kindOrNil(c.Reseal), kindOrNil(c.Refuse),
		kindOrNil(c.Remark), kindOrNil(c.Propose), kindOrNil(c.Decide), kindOrNil(c.SetRoster), kindOrNil(c.ApproveNode), kindOrNil(c.AdmitClient),
		kindOrNil(c.RenewClient), kindOrNil(c.SuspendClient), kindOrNil(c.SuspendTenant), kindOrNil(c.Deliver),
		kindOrNil(c.RotateKey), kindOrNil(c.OfferKey), kindOrNil(c.HoldKeys), kindOrNil(c.Activate), kindOrNil(c.ReplaceSeals), kindOrNil(c.RetireKey),
		kindOrNil(c.DeliverKeySet), kindOrNil(c.RetireAuthority), kindOrNil(c.EndRoots), kindOrNil(c.ReportRoots),
		kindOrNil(c.ExtendClients), kindOrNil(c.LinkAccounts), kindOrNil(c.ContinueLinks), kindOrNil(c.SetUpTenant),
		kindOrNil(c.BeginEpoch), kindOrNil(c.Restore), kindOrNil(c.Raise), kindOrNil(c.Move), kindOrNil(c.ResetAccounts), kindOrNil(c.SweepStep),
		kindOrNil(c.CreateCluster), kindOrNil(c.LabelSafe), kindOrNil(c.ReadLog), kindOrNil(c.ForgetNames),
	}, func(k kind) bool { return k == nil })
}

// checkedKind is a kind of Command whose fields need validation. The API validates them too, but a compromised node can
// skip that.
type checkedKind interface {
	// check returns an error if the command is malformed. node is the id of the node that made it.
	check(node string) error
}

var errKind = errors.New("the replicated command is of an unknown kind")

func (c *Command) origin() (node string, at account.Time) { return c.Node, c.Time }

func (c *Command) check() error {
	cmdKind := c.kind()
	if cmdKind == nil {
		return errKind
	}
	if !c.Claims.IsValid() {
		return errors.New("the service and the person that a request names for the audit log " +
			"must each be one word of at most 64 bytes")
	}
	if checked, ok := cmdKind.(checkedKind); ok {
		return checked.check(c.Node)
	}
	return nil
}

// checkIsSender returns an error unless the node that a command is about is the node that made it.
func checkIsSender(about, node string) error {
	if about != node {
		return fmt.Errorf("node %q can't send a command on behalf of node %q", node, about)
	}
	return nil
}

// kindOrNil converts a field of Command to the interface kind. A nil pointer gives a nil interface.
func kindOrNil[T any, K interface {
	*T
	kind
}](k K) kind {
	if k == nil {
		return nil
	}
	return k
}

// decision is the effect of one Command: its writes, and its log entries, which share one outcome.
type decision struct {
	entryDraft  // the first entry
	outcome     account.Outcome
	coalesced   uint32       // of the first entry
	write       func()       // nil: nothing
	moreEntries []entryDraft // the entries that follow
	newTree     string       // that this command begins; empty: none
	erases      [][]byte     // Applied.Erases
	// accounts are those that write changes. Their entries come last.
	accounts []changedAccount
}

type changedAccount struct {
	tenant, name string
	entry        *audit.Entry
}

// entryDraft has the fields of a log entry that a decision chooses. Command.apply fills in the others.
type entryDraft struct {
	operation string
	key       hsm.KeyName // empty: none
	version   uint32      // of the key; 0: the first
	subject   string      // the node, tenant or client that it is about
	detail    string
}

func (c *Command) apply(machine *Machine, tx Tx) (Applied, error) {
	cmdKind := c.kind()
	if cmdKind == nil {
		return Applied{}, errKind
	}
	strict, err := State{tx}.AtLeast(levelStrictCommands)
	if err != nil {
		return Applied{}, err
	}
	now := c.Time
	if strict { // a leader can date commands back, and what has run out must not work again
		logTime, err := State{tx}.correctedLogTime(account.Time(tx.LogHead().Time))
		if err != nil {
			return Applied{}, err
		}
		now = max(now, logTime)
	}

	result, err := cmdKind.decide(tx, now)
	if err != nil {
		return Applied{}, err
	}
	if _, ok := cmdKind.(operatorAct); ok || c.AddToken != nil { // a token is an approval that nobody has signed
		// Only a proposal carries it out. Without a roster, in a cluster of an earlier release, an operator's certificate is
		// enough.
		_, found, err := State{tx}.Roster()
		if err != nil {
			return Applied{}, err
		}
		if found || c.ResetAccounts != nil || c.LinkAccounts != nil {
			result.outcome, result.write, result.accounts = account.RefusedByPolicy, nil, nil
		}
	}

	applied := Applied{Erases: result.erases, Finish: func(index int64) []byte {
		if c.Strict && !strict {
			tx.Set([]byte(levelRecord), Encode(true))
		}
		if result.write != nil {
			result.write()
		}
		for _, changed := range result.accounts {
			callHook(machine.Noticed, changed.tenant, changed.name)
			callHook(machine.Changed, changed.tenant, changed.name)
		}
		return Encode(Result{Outcome: result.outcome, Entry: index})
	}}

	for _, use := range append([]entryDraft{result.entryDraft}, result.moreEntries...) {
		entry := &audit.Entry{
			Time: int64(c.Time), Actor: c.Actor, Operation: use.operation, Outcome: result.outcome.String(),
			Key: string(use.key), Subject: use.subject, Node: c.Node, Module: c.Module, Detail: use.detail,
		}
		if use.key != "" {
			if entry.KeyVersion, err = use.findLoggedVersion(State{tx}); err != nil {
				return Applied{}, err
			}
		}
		applied.Entries = append(applied.Entries, entry)
	}
	c.Claims.AddTo(applied.Entries)
	for _, changed := range result.accounts {
		changed.entry.Node, changed.entry.Module = c.Node, c.Module
		if changed.isOfAct() {
			changed.entry.Actor = c.Actor
			c.Claims.AddTo([]*audit.Entry{changed.entry})
		}
		applied.Entries = append(applied.Entries, changed.entry)
	}
	applied.Entries[0].Coalesced = result.coalesced
	if result.newTree != "" {
		applied.NewTree = &NewTree{Name: result.newTree}
	}
	return applied, nil
}

// Names of operations that several kinds of commands write to the log. They are signed: never change one.
const (
	opCertify       = "issue-certificate"
	opCreateKey     = "create-key"
	opCreateNodeKey = "create-node-key"
)

// jsonString encodes a record for the detail of an entry. It is empty if the record can't be encoded.
func jsonString(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		return ""
	}
	return string(b)
}
