package node

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

const (
	// sweepBatchSize is how many accounts the leader changes in one step.
	sweepBatchSize = machine.MaxAliases
	// maxNoticesDuringSweep is how many waiting notices stop a sweep that tells owners.
	// Otherwise, it would crowd out more urgent notices.
	maxNoticesDuringSweep = 1_000
)

// eraseLeavers has the leader erase the accounts of leavers whose wait is over.
func (n *Node) eraseLeavers(ctx context.Context) error {
	return n.proposeForDueAccounts(ctx, machine.State.DueLeavers, func(cmd *account.Command) { cmd.Delete = &account.Delete{Leaver: true} })
}

// eraseSessions has the leader erase the sessions of accounts that have none left that counts, and likewise the
// origins of their sign-ins.
func (n *Node) eraseSessions(ctx context.Context) error {
	erase := func(cmd *account.Command) { cmd.EndSession = &account.EndSession{Expired: true} }
	return errors.Join(
		n.proposeForDueAccounts(ctx, machine.State.DueSessions, erase),
		n.proposeForDueAccounts(ctx, machine.State.DueOrigins, erase),
	)
}

// logCountedRefusals has the leader log the refused attempts that accounts have only counted so far.
func (n *Node) logCountedRefusals(ctx context.Context) error {
	return n.proposeForDueAccounts(ctx, machine.State.DueRefusals, func(cmd *account.Command) {
		cmd.CountRefusals = &account.CountRefusals{}
	})
}

// dueScanner reads an index of accounts by time.
type dueScanner func(s machine.State, now account.Time, fn func(tenant, name string) bool) error

func (n *Node) proposeForDueAccounts(ctx context.Context, scan dueScanner, kind func(*account.Command)) error {
	if !n.isLeader() {
		return nil
	}
	due, err := View(n, func(s machine.State) (due []machine.Listed, err error) {
		err = scan(s, n.Time(), func(tenant, name string) bool {
			due = append(due, machine.Listed{Tenant: tenant, Name: name})
			return len(due) < sweepBatchSize
		})
		return due, err
	})
	if err != nil {
		return err
	}
	return n.proposeForEachAccount(ctx, due, kind)
}

// proposeForEachAccount commits a command of the cluster's own for each account.
func (n *Node) proposeForEachAccount(ctx context.Context, accounts []machine.Listed, kind func(*account.Command)) error {
	var group errgroup.Group
	for _, a := range accounts {
		group.Go(func() error {
			cmd, err := n.Command(Caller{Tenant: a.Tenant}, "", a.Name)
			if err != nil {
				return err
			}
			cmd.Strict = true
			kind(cmd)
			_, _, err = n.Propose(ctx, cmd)
			return err
		})
	}
	return group.Wait()
}

// advanceSweeps has the leader go on with each sweep. A new leader begins again at the first account, and passes over what is done.
func (n *Node) advanceSweeps(ctx context.Context) error {
	if !n.isLeader() {
		return nil
	}
	all, err := View(n, machine.State.Sweeps)
	swept := make(map[machine.Sweep]string, len(all))
	for _, w := range all {
		after, failed := n.sweepAccountsAfter(ctx, w, n.sweptUpTo[w])
		if swept[w] = after; failed != nil {
			err = errors.Join(err, fmt.Errorf("going through the accounts of tenant %s: %w", w.Tenant, failed))
		}
	}
	n.sweptUpTo = swept
	return err
}

// sweepAccountsAfter goes on after a name for as long as it can, and returns the last name that is done.
func (n *Node) sweepAccountsAfter(ctx context.Context, w machine.Sweep, after string) (string, error) {
	for {
		step := machine.SweepStep{Sweep: w}
		var unmanaged []machine.Listed
		last, err := View(n, func(s machine.State) (string, error) {
			outbox, err := s.Outbox(w.Tenant)
			if err == nil && w.Kind == machine.ManageSweep && max(outbox.Waiting[machine.ToFrontend], outbox.Waiting[machine.ToGateway]) > maxNoticesDuringSweep {
				err = errors.New("the owners can't be told that their accounts become managed by officers, " +
					"because too many notices wait to be delivered")
			}
			if running, errRunning := s.Sweeping(w.Tenant, w.Kind); err != nil || !running {
				return "", errors.Join(err, errRunning)
			}
			return s.Accounts(w.Tenant, after, func(a machine.Listed) bool {
				switch {
				case a.State.Phantom:
				case w.Kind == machine.ManageSweep && a.State.Management.From == 0:
					unmanaged = append(unmanaged, a)
				case w.Kind == machine.FoldSweep && foldName(a.Name) != a.Name:
					step.Aliases = append(step.Aliases, machine.Alias{Folded: foldName(a.Name), Name: a.Name})
				}
				return len(unmanaged)+len(step.Aliases) < sweepBatchSize
			})
		})
		if err == nil {
			err = n.proposeForEachAccount(ctx, unmanaged, func(cmd *account.Command) { cmd.Manage = &account.Manage{} })
		}
		if step.Finished = last == ""; err == nil && (step.Finished || len(step.Aliases) > 0) {
			_, _, err = n.ProposeCluster(ctx, machine.Command{SweepStep: &step})
		}
		if err != nil || step.Finished {
			return after, errors.Join(err, ctx.Err())
		}
		after = last
	}
}
