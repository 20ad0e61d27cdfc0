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

// Command is about the cluster and not about one account. It leaves at least one log entry. Exactly one pointer is set.
type Command struct {
	Time   account.Time `cbor:"1,keyasint"`
	Actor  string       `cbor:"2,keyasint"`
	Node   string       `cbor:"3,keyasint"`
	Module string       `cbor:"4,keyasint"`
	// Strict says that the node knows the rules of level 1. All nodes of this release set it.
	Strict bool `cbor:"5,keyasint,omitempty"`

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

	BeginEpoch *BeginEpoch `cbor:"59,keyasint,omitempty"`
	Restore    *Restore    `cbor:"60,keyasint,omitempty"`

	Raise *Level `cbor:"61,keyasint,omitempty"`
	Move  *Move  `cbor:"62,keyasint,omitempty"`

	ResetAccounts *ResetAccounts `cbor:"63,keyasint,omitempty"`
	SweepStep     *SweepStep     `cbor:"64,keyasint,omitempty"`
	ExtendClients *ExtendClients `cbor:"65,keyasint,omitempty"`

	// The next number is 66. Earlier releases used the numbers that are missing.
	Refuse *Refuse `cbor:"42,keyasint,omitempty"`
	Remark *Remark `cbor:"43,keyasint,omitempty"`
}

// Result answers a Command.
type Result struct {
	Outcome account.Outcome `cbor:"1,keyasint"`
	Entry   int64           `cbor:"2,keyasint"` // index of the first log entry
}

// Encode is the command as an engine takes it.
func (c *Command) Encode() []byte { return encode(aboutCluster, c) }

// kind is one kind of Command.
type kind interface {
	// decide reads what it needs and says what the command does. It writes nothing: the decision does, later.
	decide(tx Tx, now account.Time) (decision, error)
}

// kind returns the pointer that is set; nil when none is.
func (c *Command) kind() kind {
	if all := c.kinds(); len(all) > 0 {
		return all[0]
	}
	return nil
}

// kinds are all pointers that are set: another node may have set more than one.
func (c *Command) kinds() []kind {
	return slices.DeleteFunc([]kind{
		given(c.Found), given(c.SetPolicy), given(c.AddToken), given(c.Admit), given(c.Join), given(c.Retire),
		given(c.Certify), given(c.Install), given(c.SetWitnesses), given(c.SetRetention), given(c.Archive), given(c.Prune),
		given(c.SetWebhook), given(c.PublishDay), given(c.DestroyDay), given(c.Reseal), given(c.Refuse),
		given(c.Remark), given(c.Propose), given(c.Decide), given(c.SetRoster), given(c.ApproveNode), given(c.AdmitClient),
		given(c.RenewClient), given(c.SuspendClient), given(c.SuspendTenant), given(c.Deliver),
		given(c.RotateKey), given(c.OfferKey), given(c.HoldKeys), given(c.Activate), given(c.ReplaceSeals), given(c.RetireKey),
		given(c.ExtendClients),
		given(c.BeginEpoch), given(c.Restore), given(c.Raise), given(c.Move), given(c.ResetAccounts), given(c.SweepStep),
	}, func(k kind) bool { return k == nil })
}

// checked is a kind with fields that must be right. An API checks them too; another node may not.
type checked interface {
	// check says why no node makes such a command. The node is the one that made it.
	check(node string) error
}

var errKind = errors.New("a command of an unknown kind")

func (c *Command) origin() (node string, at account.Time) { return c.Node, c.Time }

func (c *Command) check() error {
	k := c.kind()
	if k == nil {
		return errKind
	}
	if k, is := k.(checked); is {
		return k.check(c.Node)
	}
	return nil
}

// checkOwn refuses what one node says in the name of another.
func checkOwn(about, node string) error {
	if about != node {
		return fmt.Errorf("node %q speaks for node %q", node, about)
	}
	return nil
}

// given is nil for a pointer that is not set.
func given[T any, K interface {
	*T
	kind
}](k K) kind {
	if k == nil {
		return nil
	}
	return k
}

// decision is the effect of one Command: its log entries, of one outcome, and its writes.
type decision struct {
	keyUse    // the first entry
	outcome   account.Outcome
	coalesced uint32   // of the first entry
	write     func()   // nil: nothing
	also      []keyUse // the entries that follow
	tree      string   // that this command begins; empty: none
	// accounts are those that write changes. Their entries come last.
	accounts []changedAccount
}

type changedAccount struct {
	tenant, name string
	entry        *audit.Entry
}

// keyUse is an act, as its log entry tells of it, and the key that it used or made.
type keyUse struct {
	operation string
	key       hsm.KeyName // empty: none
	version   uint32      // of the key; 0: the first
	subject   string      // the node, tenant or client that it is about
	detail    string
}

func (c *Command) apply(m *Machine, tx Tx) (Applied, error) {
	k := c.kind()
	if k == nil {
		return Applied{}, errKind
	}
	strict, err := State{tx}.AtLeast(levelStrictCommands)
	if err != nil {
		return Applied{}, err
	}
	now := c.Time
	if strict { // a leader can date commands back, and what has run out must not work again
		now = max(now, account.Time(tx.LogHead().Time))
	}
	d, err := k.decide(tx, now)
	if err != nil {
		return Applied{}, err
	}
	if _, is := k.(act); is || c.AddToken != nil { // a token is an approval that nobody has signed
		// Only a proposal carries it out. Without a roster, in a cluster of an earlier release, an operator's certificate is
		// enough.
		_, found, err := State{tx}.Roster()
		if err != nil {
			return Applied{}, err
		}
		if found || c.ResetAccounts != nil {
			d.outcome, d.write, d.accounts = account.RefusedByPolicy, nil, nil
		}
	}
	applied := Applied{Finish: func(index int64) []byte {
		if c.Strict && !strict {
			tx.Set([]byte(levelRecord), Encode(true))
		}
		if d.write != nil {
			d.write()
		}
		for _, a := range d.accounts {
			tell(m.Noticed, a.tenant, a.name)
			tell(m.Changed, a.tenant, a.name)
		}
		return Encode(Result{Outcome: d.outcome, Entry: index})
	}}
	for _, use := range append([]keyUse{d.keyUse}, d.also...) {
		entry := &audit.Entry{
			Time: int64(c.Time), Actor: c.Actor, Operation: use.operation, Outcome: d.outcome.String(),
			Key: string(use.key), Subject: use.subject, Node: c.Node, Module: c.Module, Detail: use.detail,
		}
		if use.key != "" {
			entry.KeyVersion = max(use.version, 1)
		}
		applied.Entries = append(applied.Entries, entry)
	}
	for _, a := range d.accounts {
		a.entry.Actor, a.entry.Node, a.entry.Module = c.Actor, c.Node, c.Module
		applied.Entries = append(applied.Entries, a.entry)
	}
	applied.Entries[0].Coalesced = d.coalesced
	if d.tree != "" {
		applied.NewTree = &NewTree{Name: d.tree}
	}
	return applied, nil
}

// Operations of more than one kind of command. They are signed: never change one.
const (
	opCertify = "issue-certificate"
	opMake    = "create-key"
	opOwnKey  = "create-node-key"
)

// inJSON is a record as the detail of an entry.
func inJSON(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		return ""
	}
	return string(b)
}
