package engine_test

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/clustertest"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// logModule is a module that has the log key of a node, a stand-in for the pepper, and nothing else.
type logModule struct {
	node.Module
	id string
}

func (m logModule) Signer(context.Context, hsm.KeyName) (crypto.Signer, error) {
	return stateKey(m.id), nil
}

// Pepper is for the key of permits, which each node derives at its start.
func (logModule) Pepper(_ context.Context, messages [][]byte) (macs [][]byte, _ error) {
	for _, message := range messages {
		sum := sha256.Sum256(message)
		macs = append(macs, sum[:])
	}
	return macs, nil
}

func (logModule) InstallClusterKeys(context.Context, []hsm.SealedKey) error { return nil }
func (logModule) SealUnder(uint32)                                          {}
func (logModule) Info() hsm.Info                                            { return hsm.Info{} }
func (logModule) State() hsm.State                                          { return hsm.State{Status: hsm.Ready} }

func (logModule) DayKeys(context.Context) ([]uint32, error) { return nil, errors.New("none") }

// One member tells each of the others another history, and signs both, as they do with theirs. They find out by themselves,
// answer nobody, and say who it was.
func TestTwoHistoriesAreFound(t *testing.T) {
	t.Parallel()
	c := startReal(t)
	at := (c.leader() + 1) % 3
	u := c.usurp(t, at)
	for _, i := range []int{(at + 1) % 3, (at + 2) % 3} {
		v, e := c.node(i)
		write := func(cmd machine.LogCommand) {
			cmd.Time, cmd.Node = now(), u.id
			if err := u.append(v, cmd.Encode()); err != nil {
				t.Fatal(err)
			}
		}
		remark := machine.Command{Time: now(), Node: u.id, Remark: &machine.Remark{Text: "the history of " + v.id}}
		if err := u.append(v, remark.Encode()); err != nil {
			t.Fatal(err)
		}
		write(machine.LogCommand{Intend: &machine.Intend{}})
		var intent machine.Intent
		eventually(t, "there is something to sign", func() bool {
			_ = e.View(func(r engine.Reader) (err error) { intent, err = machine.State{Reader: r}.Intent(); return err })
			return intent.Size > 0
		})
		for _, id := range []string{u.id, v.id} {
			text := audit.CheckpointText(audit.Origin(clustertest.TrustDomain, intent.Tree), intent.Size, intent.Root)
			lines, err := audit.Sign(rand.Reader, text, audit.CosignerName(clustertest.TrustDomain, id), time.Now().Unix(), stateKey(id))
			if err != nil {
				t.Fatal(err)
			}
			cmd := machine.LogCommand{Time: now(), Node: id, Sign: &machine.Sign{
				Tree: intent.Tree, Size: intent.Size, Root: intent.Root, Effects: intent.Effects, Log: lines.Log, Cosigner: lines.Cosigner,
			}}
			cmd.Sign.EffectsSignature = ed25519.Sign(stateKey(id), cmd.Sign.EffectsText(clustertest.TrustDomain))
			if err := u.append(v, cmd.Encode()); err != nil {
				t.Fatal(err)
			}
		}
	}
	honest := map[string]*node.Node{}
	for _, i := range []int{(at + 1) % 3, (at + 2) % 3} {
		v, e := c.node(i)
		n, err := node.New(node.Config{
			NodeID: v.id, Pool: logModule{id: v.id}, Engine: e, Members: e, Machine: &machine.Machine{},
			Body: func(node.Notice) ([]byte, error) { return nil, errors.New("none") },
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- n.Run(ctx) }()
		defer func() {
			stop()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}()
		honest[v.id] = n
	}
	for id, n := range honest {
		eventually(t, id+" finds the other history", func() bool {
			err := n.Usable()
			return err != nil && strings.Contains(err.Error(), "["+u.id+"] have signed both")
		})
	}

	// Operators turn the liar off, and remove it and the node whose history they give up.
	u.stop()
	kept := c.leader()
	n, e := c.node(kept)
	for _, gone := range []int{at, 3 - at - kept} {
		old, _ := c.node(gone)
		c.order(t, machine.Command{Retire: &machine.Retire{ID: old.id}})
		eventually(t, old.id+" is removed", func() bool {
			return !slices.ContainsFunc(e.Status().Members, func(m engine.MemberStatus) bool { return m.ID == old.id })
		})
	}
	eventually(t, "the node that is left answers again", func() bool { return honest[n.id].Usable() == nil })
}
