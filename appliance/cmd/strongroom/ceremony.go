package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

func newCeremony(o *connection) *cobra.Command {
	s := &safe{terminal: o.terminal}
	var wait time.Duration
	c := &cobra.Command{
		Use:   "ceremony --safe FILE",
		Short: "Have the safe do what operators have approved",
		Long: `The safe is the token that can pass the wrapping keys on. Run this where it is attached. It wraps the keys for each node
that operators have let in, makes new versions of the wrapping key, and seals old seeds again. It ends when nothing waits. You can
stop it at any time, and run it again.

It reads the PIN of the safe's security officer from the terminal without echo, or from stdin, and keeps it nowhere. A wrong PIN
is tried once: a few refusals lock the token.

It believes no node. It checks the signatures of the operators itself. The file operators.json next to the configuration of the
safe says who they are.`,
		Example: "  strongroom ceremony --safe safe.toml",
		RunE: func(c *cobra.Command, _ []string) (err error) {
			cluster, _, err := o.connect()
			if err != nil {
				return err
			}
			defer cluster.Close()
			defer func() { err = errors.Join(err, s.close()) }()
			if err := s.open(c.Context()); err != nil {
				return err
			}
			done, err := s.ceremony(c.Context(), cluster, time.Now().Add(wait))
			if err != nil {
				return err
			}
			return o.print(done)
		},
	}
	safeFlag(c, &s.path)
	c.Flags().DurationVar(&wait, "wait", 0, "Time to wait for something to do")
	return o.flags(c)
}

// newKey has the commands about the wrapping key.
func newKey(o *connection) *cobra.Command {
	s := &safe{terminal: o.terminal}
	rotate := &cobra.Command{
		Use:   "rotate --safe FILE",
		Short: "Propose a new version of the wrapping key",
		Long: `Do this when a node was stolen, after you have removed it. The new version is for all nodes that are members now. When
operators have approved it, strongroom ceremony makes it, and seals all seeds again.

The command shows the key of the safe. Give it to the other operators. They compare it with the text before they sign: whoever has
another safe approved can read all seeds.`,
		Example: "  strongroom key rotate --safe safe.toml",
		RunE: o.asking(func(q question) (_ any, err error) {
			defer func() { err = errors.Join(err, s.close()) }()
			if err := s.open(q.ctx); err != nil {
				return nil, err
			}
			key, err := s.showKey(q.ctx)
			if err != nil {
				return nil, err
			}
			safe := fmt.Sprintf("key SHA-256 %x", sha256.Sum256(key))
			o.wanted = []string{"safe: " + safe, "safe: unchanged, " + safe}
			return q.RotateKey(q.ctx, wire.NewVersion{SafeKey: key})
		}),
	}
	safeFlag(rotate, &s.path)
	var lose uint32
	retire := &cobra.Command{
		Use:   "retire VERSION",
		Short: "Propose to destroy an old version of the wrapping key",
		Long: `It is refused while anything is sealed under this version. When operators have approved it, all nodes destroy it. Run
strongroom ceremony once more: then the safe destroys it too.

If the ceremony has found damaged seeds, remove their credentials first. If you can't, give the seeds up with --lose.`,
		Example: "  strongroom key retire 1",
		RunE: o.asking(func(q question) (any, error) {
			o.wanted = retirement(q.args[0], lose)
			return q.RetireKey(q.ctx, q.args[0], wire.Retirement{Lose: lose})
		}),
	}
	retire.Flags().Uint32Var(&lose, "lose", 0, "give up at most this `number` of damaged seeds; their codes never work again")
	return o.flags(noun("key", "Change the wrapping key, which seals all seeds", "", rotate, newKeyCopy(o.terminal), retire))
}

// retirement is what the text of a proposal to retire a version may say.
func retirement(version string, lose uint32) []string {
	return []string{"wrapping key: version " + version, (&machine.RetireKey{Lose: lose}).LoseLine()}
}

// ceremonyDone is what a ceremony has done.
type ceremonyDone struct {
	Nodes    []string `json:"nodes,omitzero"` // that have got keys
	Made     []uint32 `json:"made,omitzero"`  // versions of the wrapping key
	Resealed int      `json:"resealed,omitzero"`
	Retired  []uint32 `json:"retired,omitzero"`
}

func (d *ceremonyDone) anything() bool {
	return len(d.Nodes)+len(d.Made)+len(d.Retired)+d.Resealed > 0
}

// ceremony does one task after the other. The cluster's state has the progress, so it can be killed at any point.
func (s *safe) ceremony(ctx context.Context, cluster *client.Client, until time.Time) (*ceremonyDone, error) {
	known, err := s.meet(ctx, cluster)
	if err != nil {
		return nil, err
	}
	if _, err := s.showKey(ctx); err != nil {
		return nil, err
	}
	done := &ceremonyDone{}
	report := wire.SafeReport{}
	said, busy := time.Now(), time.Now()
	for {
		if report.Versions, err = s.versions(ctx); err != nil {
			return nil, err
		}
		report.Roster = known.Number
		if err := s.sign(ctx, known, &report); err != nil {
			return nil, err
		}
		task, err := cluster.Ceremony(ctx, report)
		if lost := errors.Is(err, client.ErrUnknownOutcome) || errors.Is(err, client.ErrUnavailable); lost && ctx.Err() == nil &&
			time.Since(busy) < patience {
			continue // a node has died: saying the same twice is harmless
		}
		if err != nil {
			return nil, err
		}
		for _, b := range report.Resealed {
			if len(b.Blob) > 0 {
				done.Resealed++
			}
		}
		report.Wrapped, report.Resealed = nil, nil
		switch {
		case task.Order != nil:
			if err := s.carryOut(ctx, known, task, &report, done); err != nil {
				return nil, err
			}
		case task.Offer != nil:
			if report.Wrapped, err = s.wrapForMember(ctx, known, task.Offer); err != nil {
				return nil, err
			}
			done.Nodes = append(done.Nodes, report.Wrapped.Node)
		case len(task.Reseal) > 0:
			if time.Since(said) > 2*time.Second {
				s.say("sealed %d seeds again; about %d are left", done.Resealed, task.SeedsLeft)
				said = time.Now()
			}
			if err := s.reseal(ctx, task.Reseal, &report); err != nil {
				return nil, err
			}
		default:
			seen, err := cluster.GetCluster(ctx)
			if err != nil {
				return nil, err
			}
			key := seen.WrappingKey
			spreading := key.Next != 0 || len(key.Retirable) < len(key.Old) && key.SeedsDamaged == 0 || len(task.Held) > 0
			switch {
			case !spreading && (done.anything() || time.Now().After(until)):
				if key.SeedsDamaged > 0 {
					s.say("%d seeds are damaged and can't be sealed again. The log of a node names them. Remove their "+
						"credentials, or give them up with `strongroom key retire VERSION --lose %[1]d`", key.SeedsDamaged)
				}
				s.say("nothing waits for the safe")
				return done, nil
			case spreading && time.Since(busy) > patience && time.Now().After(until):
				s.say("some node has not taken in version %d of the wrapping key, or still has a retired one. Run this command "+
					"again when all nodes are up", max(key.Active, key.Next))
				return done, nil
			}
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(time.Second / 4):
			}
			continue
		}
		busy = time.Now()
	}
}

// patience is how long a ceremony waits for nodes that take in a new version. They do it within seconds, or are down.
const patience = time.Minute

func (s *safe) versions(ctx context.Context) ([]uint32, error) { return versionsOf(ctx, s.pool) }

// versionsOf are the versions of the wrapping key in a module, oldest first.
func versionsOf(ctx context.Context, pool *hsm.Pool) ([]uint32, error) {
	checks, err := pool.KeyChecks(ctx)
	versions := []uint32{}
	for _, c := range checks {
		if c.Name == hsm.KeyWrapping {
			versions = append(versions, c.Version)
		}
	}
	slices.Sort(versions)
	return versions, err
}

// meet reads who the operators are. The first time, somebody who knows them has to say that they are right.
func (s *safe) meet(ctx context.Context, cluster *client.Client) (*council, error) {
	known, err := s.council()
	if known != nil || err != nil {
		return known, err
	}
	seen, err := cluster.GetCluster(ctx)
	if err != nil {
		return nil, err
	}
	if len(seen.Operators) == 0 {
		return nil, errors.New("this cluster has no operators with keys. Name them first: see `strongroom operators change --help`")
	}
	known = &council{ClusterID: seen.ID, Number: seen.Roster, Roster: wire.Roster{Operators: seen.Operators, Approvals: seen.Approvals}}
	s.say("the safe doesn't know the operators yet. The cluster says that %d of these must approve:", known.Approvals)
	for _, o := range known.Operators {
		s.say("  %s %s", o.Name, o.Key)
	}
	if !s.yes {
		refused := &exitError{exitRefused, fmt.Errorf("nothing was done. If these are the operators, run it again with --yes")}
		if !isTerminal(s.in) {
			return nil, refused
		}
		if answer, err := s.choose("Are these the operators", "yes", "no"); err != nil || answer != "yes" {
			return nil, refused
		}
	}
	return known, s.keep(known)
}

// carryOut does what operators have approved, and adds it to the next report.
func (s *safe) carryOut(
	ctx context.Context, known *council, task *wire.SafeTask, report *wire.SafeReport, done *ceremonyDone,
) error {
	p, err := known.verify(task.Order)
	if err != nil {
		return err
	}
	switch {
	case p.Act.SetRoster != nil:
		known.replace(p.Act.SetRoster)
		s.say("the operators have changed")
		return s.keep(known)
	case p.Act.ApproveNode != nil:
		admit := p.Act.ApproveNode
		if time.Now().UnixMilli() > int64(p.Until) { // nobody has signed admit.Until
			return fmt.Errorf("the approval of node %s is over; is the clock of this machine right?", admit.Member.ID)
		}
		if !known.admits(admit) {
			err := fmt.Errorf("the approval of node %s is from before version %d of the wrapping key, which is not for this node. If it "+
				"was removed, look at the node that answers. If it still waits to join, give it a new node.id", admit.Member.ID, known.Version)
			if slices.Contains(report.Refused, admit.Member.ID) {
				return err
			}
			s.say("%v", err)
			report.Refused = append(report.Refused, admit.Member.ID)
			return nil
		}
		known.joins(admit.Member.Holder())
		if err := s.keep(known); err != nil {
			return err
		}
		to := recipient{admit.Member.ID, admit.Transport, hsm.AllKeys, admit.Boot}
		if report.Wrapped, err = s.wrapFor(ctx, known, to); err != nil {
			return err
		}
		done.Nodes = append(done.Nodes, admit.Member.ID)
	case p.Act.RotateKey != nil:
		if key, err := signingKey(ctx, s.pool); err != nil || !bytes.Equal(key, p.Act.RotateKey.Safe) {
			return errors.Join(err, fmt.Errorf("version %d of the wrapping key is for another safe, with the key SHA-256 %x: use that one",
				p.Act.RotateKey.Version, sha256.Sum256(p.Act.RotateKey.Safe)))
		}
		if err := known.newer(p.Act.RotateKey, report.Versions); err != nil {
			return err
		}
		known.makes(p.Act.RotateKey)
		if err := s.keep(known); err != nil { // first: without it, no node could get the key
			return err
		}
		s.say("making version %d of the wrapping key", known.Version)
		err = s.pool.CreateWrappingKey(ctx, known.Version)
		done.Made = append(done.Made, known.Version)
		failpoint.Hit("safe-made")
	case p.Act.RetireKey != nil:
		version := p.Act.RetireKey.Version
		if !known.destroyed(version, slices.Max(report.Versions), task.Held) {
			return fmt.Errorf("the safe keeps version %d of the wrapping key: most of the nodes that it knows have not signed that they "+
				"have destroyed theirs. Look at the node that answers. If it is right, run strongroom key rotate, and then this again", version)
		}
		s.say("destroying version %d of the wrapping key", version)
		s.pool.SealUnder(slices.Max(report.Versions))
		err = s.pool.DestroyWrappingKey(ctx, version)
		done.Retired = append(done.Retired, version)
	default:
		err = errors.New("the cluster wants something that this release can't do")
	}
	return err
}

// wrapForMember wraps the newest version for a node that lacks it.
func (s *safe) wrapForMember(ctx context.Context, known *council, raw []byte) (*wire.WrappedKeys, error) {
	var offer machine.OfferKey
	if err := machine.Decode(raw, &offer); err != nil {
		return nil, fmt.Errorf("reading a transport key: %w", err)
	}
	if !known.allows(&offer) {
		return nil, fmt.Errorf("operators have not approved version %d of the wrapping key for node %s with this transport key. Look at "+
			"this node, and at the one that answers", offer.Version, offer.Node)
	}
	return s.wrapFor(ctx, known, recipient{offer.Node, offer.Transport, offer.Version, nil})
}

// recipient is a node for which the safe wraps keys.
type recipient struct {
	id        string
	transport []byte // PKIX DER
	version   uint32 // of the wrapping key, or hsm.AllKeys
	boot      []byte // proof of a new node, or nil
}

// wrapFor wraps keys to a transport key, and signs them.
func (s *safe) wrapFor(ctx context.Context, known *council, to recipient) (*wire.WrappedKeys, error) {
	s.say("node %s: wrapping the keys for the transport key with the SHA-256 %x", to.id, sha256.Sum256(to.transport))
	if _, err := s.officer(ctx, to.transport, giveNothing); err != nil {
		return nil, err
	}
	pack, err := s.pool.ExportTo(ctx, to.transport, to.version)
	if err != nil {
		return nil, err
	}
	if err := lockKeys(&pack, to, s.pool.Info()); err != nil {
		return nil, err
	}
	keys := machine.Encode(pack)
	signature, err := node.SignText(ctx, s.pool, machine.DeliveryText(known.ClusterID, to.id, keys))
	failpoint.Hit("safe-wrapped")
	return &wire.WrappedKeys{Node: to.id, Keys: keys, Signature: signature}, err
}
