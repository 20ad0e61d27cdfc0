package daemon

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/appliance/internal/node/revocation"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// revocationsAtOnce is how many commands share a write to the disk.
const revocationsAtOnce = 64

// repeatRevocations commits a list's commands about accounts, before the restored node serves anybody. It can be repeated.
func (n *Node) repeatRevocations(ctx context.Context, list *revocation.List, release string) error {
	commands := list.ListAccountCommands()
	if len(commands) == 0 {
		return nil
	}

	// The commands need the newest rules, and this node is the only member.
	raise := machine.Command{
		Time: account.Time(time.Now().UnixMilli()), Node: n.Identity.NodeID, Module: n.pool.Info().Serial, Strict: true,
		Raise: &machine.Level{Number: machine.Known, Release: release},
	}
	if _, err := n.Engine.Propose(ctx, raise.Encode()); err != nil {
		return err
	}

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(revocationsAtOnce)
	for _, command := range commands {
		group.Go(func() error { return n.commitRevocation(ctx, &command) })
	}
	return group.Wait()
}

func (n *Node) commitRevocation(ctx context.Context, command *account.Command) error {
	command.Time, command.Node, command.Module = account.Time(time.Now().UnixMilli()), n.Identity.NodeID, n.pool.Info().Serial
	command.Salt = make([]byte, 16)
	_, _ = rand.Read(command.Salt) // never fails

	answer, err := n.Engine.Propose(ctx, machine.EncodeAccount(command))
	if err != nil {
		return err
	}
	var result account.Result
	if err := machine.Decode(answer.Data, &result); err != nil {
		return err
	}

	hasExpired := result.Outcome == account.NotFound // such as a seed that was never used
	if result.Outcome != account.Done && !hasExpired {
		return fmt.Errorf("the account %q of the tenant %q: %v", command.Account, command.Tenant, result.Outcome)
	}
	return nil
}
