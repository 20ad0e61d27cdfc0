package provision

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"strongroom.internal/api"
	"strongroom.internal/appliance/internal/admin/setup"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/bootstrap"
	"strongroom.internal/appliance/internal/node/pairing"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// Creation is what `cluster create` is told.
type Creation struct {
	Nodes       []pairing.NodeCode
	Operators   []machine.Operator // the one who runs the command may be missing
	Approvals   int                // 0: two, or one if there is one operator
	TrustDomain string
	Safe        *safe.Safe
	NewSafe     setup.NewSafe // counts if the safe has no configuration yet
	// ChooseCustodians says who gets the safe. self is the operator who runs the command.
	ChooseCustodians func(self string, roster *machine.Roster) (machine.Custodians, error)
}

// Create creates a cluster on waiting nodes, and connects the operator to it.
func (o *Operator) Create(ctx context.Context, c Creation) (*Connection, error) {
	roster, err := o.completeRoster(c)
	if err != nil {
		return nil, term.WithExit(term.ExitUsage, err)
	}
	l, err := newLaunch(ctx, o, c.Safe, c.Nodes)
	if err != nil {
		return nil, err
	}
	known, err := c.Safe.ReadRoster()
	if err != nil {
		return nil, err
	}
	isCreating := l.order != nil && l.order.Proposal.Act.CreateCluster != nil
	if isCreating && l.isStarting() {
		return l.startNodes(ctx)
	}
	if known != nil && (!isCreating || l.certificates != nil) {
		return nil, fmt.Errorf("the safe in %s belongs to the cluster %s, so nothing was done. `strongroom cluster status` shows that "+
			"cluster, and `strongroom node admit` adds a node to it. Another cluster needs another safe", filepath.Dir(c.Safe.Path), known.ClusterID)
	}
	self := (&pairing.Order{Roster: *roster}).FindOperator(o.Key.PublicKey().Marshal())
	if c.Safe.Custodians, err = c.ChooseCustodians(self.Name, roster); err != nil {
		return nil, err
	}
	if l.nodes, err = o.pairNodes(ctx, c.Nodes); err != nil {
		return nil, err
	}
	defer l.nodes.close()
	for _, n := range l.nodes {
		if err := safe.CheckHasNoLeaks("node "+n.Request.Node, n.Request.ModuleDetails); err != nil {
			return nil, err
		}
	}

	o.Say("the nodes have modules of the kind %s. That is permanent: with another kind, everybody has to enrol again",
		l.nodes[0].ModuleKind)
	act := &machine.CreateCluster{TrustDomain: c.TrustDomain, Roster: *roster, Nodes: l.nodes.approvals()}
	if act.Safe, err = l.openNewSafe(ctx, c.NewSafe, known != nil); err != nil {
		return nil, err
	}
	act.SafeModule, act.SafeKind = machine.DescribeModule(c.Safe.Info()), machine.KindOfModule(c.Safe.Info())
	act.SafeSerial = machine.NewSafeLabel(c.Safe.Info()).TPMSerial
	if err := l.prepareCreationOrder(act, known != nil); err != nil {
		return nil, err
	}
	if err := c.Safe.AskOfficer(); err != nil {
		return nil, err
	}
	if err := l.collectSignatures(ctx); err != nil {
		return nil, err
	}
	if err := l.makeFirstKey(ctx, known != nil); err != nil {
		return nil, err
	}
	if err := l.giveKeys(ctx); err != nil {
		return nil, err
	}
	if err := l.makeState(ctx); err != nil {
		return nil, err
	}
	return l.startNodes(ctx)
}

// completeRoster adds the operator who runs the command, under the name of their key's folder. It sorts the operators, so that the
// order of the codes doesn't change the text that they sign.
func (o *Operator) completeRoster(c Creation) (*machine.Roster, error) {
	if !node.ValidName(c.TrustDomain) {
		return nil, fmt.Errorf("--trust-domain: %q %s", c.TrustDomain, node.NameRule)
	}
	roster := &machine.Roster{Operators: slices.Clone(c.Operators)}
	own := o.Key.PublicKey().Marshal()
	if !slices.ContainsFunc(roster.Operators, func(other machine.Operator) bool { return bytes.Equal(other.Key, own) }) {
		roster.Operators = append(roster.Operators, machine.Operator{Name: filepath.Base(o.Profile.Credentials), Key: own})
	}
	slices.SortFunc(roster.Operators, func(a, b machine.Operator) int { return cmp.Compare(a.Name, b.Name) })
	if len(roster.Operators) == 1 && c.Approvals != 1 { // a forgotten code must not make a cluster of one person
		return nil, errors.New("give the codes of at least two other operators; `strongroom operators key NAME` shows theirs. " +
			"For a lab in which you alone can do everything, add --approvals 1")
	}
	roster.Approvals = cmp.Or(c.Approvals, 2)
	return roster, roster.Validate()
}

// openNewSafe makes the safe if it has no configuration, opens it, and returns its key.
func (l *launch) openNewSafe(ctx context.Context, n setup.NewSafe, isApproved bool) (key []byte, err error) {
	n.ModuleKind = l.nodes[0].ModuleKind
	err = setup.WithSafe(ctx, l.safe, n, func() (err error) {
		if key, err = l.openSafe(ctx); err != nil || isApproved {
			return err
		}
		return cmp.Or(l.safe.CheckIsNoNode(ctx), l.checkSafeIsUnused(ctx),
			safe.CheckHasNoLeaks("the safe", machine.DescribeModule(l.safe.Info())))
	})
	return key, err
}

func (l *launch) checkSafeIsUnused(ctx context.Context) error {
	checks, err := l.safe.KeyChecks(ctx)
	if err == nil && len(checks) > 0 {
		return errors.New("the safe has the keys of another cluster, so nothing was done. Use another safe. If that cluster is gone for " +
			"good, you can also clear this TPM, or initialise this token again")
	}
	return err
}

// prepareCreationOrder keeps the order of the last run if it still fits. Once operators have approved the safe's keys, only the nodes
// can change, and the same operators have to sign for that.
func (l *launch) prepareCreationOrder(act *machine.CreateCluster, isApproved bool) error {
	now := account.Time(time.Now().UnixMilli())
	var id [16]byte
	_, _ = rand.Read(id[:]) // it never fails
	order := pairing.Order{ClusterID: hex.EncodeToString(id[:]), TrustDomain: act.TrustDomain, Roster: act.Roster}
	if last := l.order; last != nil && last.Proposal.Act.CreateCluster != nil {
		was := last.Proposal.Act.CreateCluster
		if bytes.Equal(machine.Encode(was), machine.Encode(act)) && (isApproved || now < last.Proposal.Until) {
			return nil
		}
		if isApproved {
			if !bytes.Equal(machine.Encode(was.Roster), machine.Encode(act.Roster)) || was.TrustDomain != act.TrustDomain || !bytes.Equal(was.Safe, act.Safe) {
				return fmt.Errorf("operators have signed for the cluster %s with this safe: %s. "+
					"Repeat the command with these operators and this trust domain. "+
					"You can change the operators when the cluster runs", was.TrustDomain, was.Roster)
			}
			order.ClusterID = last.ClusterID
		}
	}
	order.Proposal = bootstrap.NewProposal(machine.Command{CreateCluster: act}, &act.Roster, now)
	if self := order.FindOperator(l.Key.PublicKey().Marshal()); self != nil {
		order.Proposal.By = self.Name
	}
	return l.replaceOrder(order)
}

// makeFirstKey writes the operators before it makes the key. So a safe with keys and without operators is never this cluster's.
func (l *launch) makeFirstKey(ctx context.Context, wasApproved bool) error {
	if !wasApproved {
		if err := l.checkSafeIsUnused(ctx); err != nil { // another command may have used it during the wait
			return err
		}
		if err := l.safe.KeepRoster(&safe.TrustedRoster{ClusterID: l.order.ClusterID, Roster: api.WireRoster(&l.order.Roster)}); err != nil {
			return err
		}
	}
	if err := l.safe.MakeFirstKey(ctx); err != nil {
		return err
	}
	if err := l.safe.PrepareRecoveryKeys(ctx); err != nil {
		return err
	}
	if err := l.safe.SignRoster(ctx, &l.order.Roster); err != nil {
		return err
	}
	return l.safe.RecordCustodians(ctx)
}
