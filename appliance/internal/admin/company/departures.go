package company

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/connect/dirsync"
)

// accountChanges are what the synchronisation would do with new settings. Each list has logins.
type accountChanges struct {
	Suspended, Opened []string
	IsMassDeparture   bool
}

func (c accountChanges) describeChanges() (lines []string) {
	if c.Suspended != nil {
		lines = append(lines, "accounts: SUSPENDED for "+describePeople(c.Suspended))
	}
	if c.Opened != nil {
		lines = append(lines, "accounts: created or resumed for "+describePeople(c.Opened))
	}
	return lines
}

// withSyncPlan makes the synchronisation's dry run, with the request's settings and the server's own key.
func (x *installation) withSyncPlan(ctx context.Context, use func(*client.Client, *dirsync.Plan) error) error {
	cluster, err := x.connectToCluster()
	if err != nil {
		return err
	}
	defer cluster.Close()

	return x.withTrialConfig(x.settings, func(path string) error {
		synchroniser, closeAll, err := connect.OpenSynchroniser(path, hclog.NewNullLogger())
		if err != nil {
			return err
		}
		defer closeAll()

		synchroniser.Cluster = cluster
		plan, err := synchroniser.ReadPlan(ctx)
		if err != nil {
			return err
		}
		return use(cluster, plan)
	})
}

func (x *installation) planAccounts(ctx context.Context) error {
	return x.withSyncPlan(ctx, func(_ *client.Client, plan *dirsync.Plan) error {
		changes := &x.reply.Found.Accounts
		changes.IsMassDeparture = plan.IsMassDeparture()
		for _, step := range plan.Steps {
			if slices.Contains(step.Changes, dirsync.Suspend) {
				changes.Suspended = append(changes.Suspended, step.Owner.Login)
			} else if slices.Contains(step.Changes, dirsync.Create) || slices.Contains(step.Changes, dirsync.Resume) {
				changes.Opened = append(changes.Opened, step.Owner.Login)
			}
		}
		for _, held := range plan.Held { // a later run makes these changes, so whoever approves must see them
			if held.Change == dirsync.Suspend {
				changes.Suspended = append(changes.Suspended, held.Login)
			} else {
				changes.Opened = append(changes.Opened, held.Login)
			}
		}
		return nil
	})
}

// suspendLeavers does the part of a synchronisation that closes. Like a run, it leaves out what the plan holds back.
func (x *installation) suspendLeavers(ctx context.Context) error {
	return x.withSyncPlan(ctx, func(cluster *client.Client, plan *dirsync.Plan) error {
		if plan.IsMassDeparture() {
			return dirsync.MassDepartureError{Vanished: plan.Vanished, Open: plan.Open}
		}

		for _, step := range plan.Steps {
			if !slices.Contains(step.Changes, dirsync.Suspend) {
				continue
			}
			var err error
			if slices.Contains(step.Changes, dirsync.Update) { // the directory suspends only accounts with an id
				_, err = cluster.PutAccount(ctx, step.Account, wire.NewAccount{Person: &step.Owner})
			}
			if err == nil {
				suspension := wire.AccountSuspension{Directory: true, Suspended: true}
				_, err = cluster.PutSuspension(ctx, step.Account, suspension)
			}
			if err != nil {
				return fmt.Errorf("suspending the account %q: %w", step.Account, err)
			}
		}
		return nil
	})
}
