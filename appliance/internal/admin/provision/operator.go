// Package provision is an operator's side of pairing. From their own machine, it creates a cluster on waiting nodes, restores one on
// them, signs for either, and hands a waiting node to a cluster that runs. Package pairing describes the codes and the connection.
//
// A creation and a restore take the same steps:
//
//  1. One operator pairs the nodes, checks them, and gives each the order. They sign it, and get the cluster's code.
//  2. Other operators read the order from the nodes, compare it with that code, and sign it.
//  3. The safe checks the signatures, and wraps the keys for each node. In a creation, it makes them only now.
//  4. The first node makes the state, and the certificates of all nodes. Then all nodes start.
//  5. Each operator asks every node who the operators and the nodes are, and compares that with the code.
//
// No key of a cluster exists before step 3, so an order that isn't signed leaves nothing to destroy. Each step can be repeated: the
// nodes keep their progress, and the safe's folder has the rest.
package provision

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/bootstrap"
	"strongroom.internal/appliance/internal/node/pairing"
	"strongroom.internal/cluster/machine"
)

// Operator is the person who runs a command.
type Operator struct {
	*term.Terminal
	Key     ssh.Signer
	Session *tls.Certificate // signed by Key
	Profile Profile
	// Wait bounds each wait for other people and for the nodes.
	Wait time.Duration
	// ShowAttestation tells them what a node has proved. ShowCode gives them the cluster's code.
	ShowAttestation func(machine.ApproveNode) (hasFailed bool)
	ShowCode        func(pairing.ClusterCode) error
}

// ErrAttestationFailed refuses --yes for a node whose attestation has failed. Only a person may overrule that verdict.
var ErrAttestationFailed = term.WithExit(term.ExitRefused, errors.New("nothing is signed, because a node's "+
	"attestation is NOT APPROVED. To sign all the same, run this command at a terminal, without --yes"))

// findSelf returns this operator as an order names them.
func (o *Operator) findSelf(order *pairing.Order) (*machine.Operator, error) {
	key := o.Key.PublicKey().Marshal()
	if self := order.FindOperator(key); self != nil {
		return self, nil
	}
	return nil, fmt.Errorf("your key %s isn't among the operators: %s", machine.Operator{Key: key}.Fingerprint(), order.Roster)
}

// showOrder prints the text that operators sign. It reports whether the attestation of any node has failed.
func (o *Operator) showOrder(order *pairing.Order) (hasFailed bool) {
	fmt.Fprint(o.Err, term.Escape(order.Proposal.Text))
	for _, n := range order.Nodes() {
		o.Say("node %s:", n.Member.ID)
		if o.ShowAttestation(n) {
			hasFailed = true
		}
	}
	if order.Proposal.Act.BeginEpoch != nil { // its text has only their number; the cluster's code pins them
		bootstrap.ShowRevocations(o.Terminal, order.Revocations)
		o.Say("the restored cluster will have these operators: %s", order.Roster)
		o.Say("don't sign if one of them has been removed: then the safe's folder is too old")
	}
	return hasFailed
}

// signOrder shows an order, and adds the operator's signature if they agree. It asks nothing if they have signed it before.
func (o *Operator) signOrder(order *pairing.Order) error {
	self, err := o.findSelf(order)
	if err != nil || order.Proposal.Signatures[self.Name] != nil {
		return err
	}

	if hasFailed := o.showOrder(order); hasFailed && o.Yes {
		return ErrAttestationFailed
	}
	o.Say("compare each node's keys with what its own screen shows. Ask each operator whether the key is theirs")
	if err := o.ConfirmSigning("run this command again"); err != nil {
		return err
	}
	signature, err := sshsig.Sign(strings.NewReader(order.Proposal.Text), o.Key, sshsig.HashSHA512, machine.ActNamespace)
	if err != nil {
		return fmt.Errorf("signing: %w", err)
	}
	order.AddSignatures(map[string][]byte{self.Name: signature.Marshal()})
	return nil
}

// How often a wait looks again, and how often it repeats why it goes on.
const (
	pollInterval     = 500 * time.Millisecond
	reminderInterval = time.Minute
	// quietPeriod is how long a wait says nothing. Most reasons to wait end by themselves within it.
	quietPeriod = 3 * time.Second
)

// notYetError is the reason why a wait goes on.
type notYetError struct{ error }

func (e notYetError) Unwrap() error { return e.error }

// await repeats a check while it returns a notYetError.
func (o *Operator) await(ctx context.Context, check func(context.Context) error) error {
	deadline, speakAt, said := time.Now().Add(o.Wait), time.Now().Add(quietPeriod), ""
	for tick := time.Tick(pollInterval); ; {
		err := check(ctx)
		if _, isNotYet := errors.AsType[notYetError](err); !isNotYet {
			return err
		}
		if time.Now().After(deadline) {
			return term.WithExit(term.ExitFailure, fmt.Errorf("stopped waiting: %w. Nothing is lost: run this command again", err))
		}
		if now := time.Now(); ctx.Err() == nil && now.After(speakAt) && (err.Error() != said || now.After(speakAt.Add(reminderInterval))) {
			said, speakAt = err.Error(), now.Add(quietPeriod)
			o.Say("waiting: %s", said)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; run this command again to go on", ctx.Err())
		case <-tick:
		}
	}
}
