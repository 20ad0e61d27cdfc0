package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/admin/linking"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/connect/dirsync"
	"strongroom.internal/appliance/internal/node/datadir"
)

func newDirectoryCommand(t *term.Terminal) *cobra.Command {
	var options dirsync.Options
	var dryRun bool
	run := withSynchroniser(t, &cobra.Command{
		Use: "run", Short: "Run the directory sync once, or show what would be done",
		Long: `It can run beside the service, or from cron. It renews the connector's key when that is a day old.

If more than ten users, and more than a tenth of all, have vanished from the group, it doesn't suspend those, and exits
with code 4. Then review them with --dry-run, and confirm their number with --allow-departures. The same goes for
--allow-matches, and unlinked accounts whose namesakes were already disabled when the cluster was upgraded.`,
		Example: "  strongroom connect directory run --dry-run\n  strongroom connect directory run --allow-departures 300",
	}, func(ctx context.Context, s *dirsync.Synchroniser) error {
		if dryRun {
			return printPlan(ctx, t, s)
		}
		renewKeyIfDue(ctx, s)
		return synchroniseOnce(ctx, t, s, options)
	})
	run.Flags().BoolVar(&dryRun, "dry-run", false, "Print what would be done, and change nothing")
	run.Flags().IntVar(&options.AllowDepartures, "allow-departures", 0,
		"Continue if at most this many users have vanished, even if that counts as a mass departure")
	run.Flags().IntVar(&options.AllowMatches, "allow-matches", 0,
		"Suspend the unlinked accounts that wait for a confirmation, if they are at most this many")
	c := newConnectorCommand(t, connect.Directory)
	c.AddCommand(run, withSynchroniser(t, &cobra.Command{
		Use: "list", Short: "List the accounts that officers have to link to users, as CSV",
		Long: `It changes nothing. Officers read the list, and sign it with strongroom account link. A row with a note is uncertain, and is
skipped until the note is removed.`,
		Example: "  strongroom connect directory list >people.csv",
	}, func(ctx context.Context, s *dirsync.Synchroniser) error { return printLinks(ctx, t, s) }))
	return c
}

// withSynchroniser has a command read the configuration, and call work.
func withSynchroniser(t *term.Terminal, c *cobra.Command, work func(context.Context, *dirsync.Synchroniser) error) *cobra.Command {
	var path string
	c.Flags().StringVar(&path, "config", "/etc/strongroom/directory.toml", "Configuration of the connector (TOML)")
	_ = c.MarkFlagFilename("config", "toml")
	c.RunE = func(c *cobra.Command, _ []string) error {
		s, closeAll, err := connect.OpenSynchroniser(path, hardenAndCreateLogger(t, connect.Directory))
		if err != nil {
			return err
		}
		defer closeAll()

		if s.OwnKey != "" {
			s.OwnKey.RenewWhenRefused(s.Cluster, func(err error) { finishKeyRenewal(s, err) })
		}
		return work(c.Context(), s)
	}
	return c
}

// renewKeyIfDue renews a key that is a day old, as the service does. Otherwise, one that only cron uses would expire.
func renewKeyIfDue(ctx context.Context, s *dirsync.Synchroniser) {
	if s.OwnKey == "" {
		return
	}

	info, err := os.Stat(filepath.Join(string(s.OwnKey), client.KeyFile))
	if err == nil && time.Since(info.ModTime()) >= 24*time.Hour {
		_, err = s.OwnKey.Renew(ctx, s.Cluster)
		finishKeyRenewal(s, err)
	}
}

// finishKeyRenewal gives the files that root has written to the service's user. It only logs a failure, because the
// present key may still work.
func finishKeyRenewal(s *dirsync.Synchroniser, renewalErr error) {
	if err := errors.Join(renewalErr, datadir.HandOverKey(s.OwnKey)); err != nil {
		s.Log.Error("renewing the key of this connector", "folder", s.OwnKey, "error", err)
	}
}

func synchroniseOnce(ctx context.Context, t *term.Terminal, s *dirsync.Synchroniser, options dirsync.Options) error {
	report, err := s.Run(ctx, options)
	if report == nil {
		return err
	}

	sayTroubles(t, report.Plan)
	if count := len(report.Unconfirmed); count > 0 {
		err = errors.Join(err, fmt.Errorf("%d suspensions wait for a confirmation: --dry-run lists them", count))
	}
	if _, isHeld := errors.AsType[dirsync.MassDepartureError](err); isHeld || len(report.Unconfirmed) > 0 {
		err = term.WithExit(term.ExitRefused, err)
	}
	return errors.Join(err, t.Print(struct {
		People    int `json:"people"`
		Created   int `json:"created"`
		Updated   int `json:"updated"`
		Suspended int `json:"suspended"`
		Resumed   int `json:"resumed"`
		Deleted   int `json:"deleted"`
		Mailed    int `json:"mailed"`
	}{
		report.People, report.Done[dirsync.Create], report.Done[dirsync.Update], report.Done[dirsync.Suspend], report.Done[dirsync.Resume],
		report.Done[dirsync.Delete], report.Mailed,
	}))
}

func printPlan(ctx context.Context, t *term.Terminal, s *dirsync.Synchroniser) error {
	plan, err := s.ReadPlan(ctx)
	if err != nil {
		return err
	}
	type row struct {
		Change  dirsync.Change `json:"change"`
		Account string         `json:"account"`
		Login   string         `json:"login"`
		Detail  string         `json:"detail"`
	}
	rows := []row{}
	for _, step := range plan.Steps {
		for _, change := range step.Changes {
			if step.NeedsConfirmation {
				change = dirsync.Confirm
			}
			rows = append(rows, row{change, step.Account, step.Owner.Login, step.Reason})
		}
	}
	for _, held := range plan.Held {
		rows = append(rows, row{dirsync.Hold, held.Account, held.Login, held.Describe()})
	}
	for _, letter := range plan.Letters {
		rows = append(rows, row{dirsync.Mail, letter.Account, letter.Login, fmt.Sprintf("number %d, to %s", letter.Number, letter.Address)})
	}
	err = t.Print(rows)
	t.Say("%d people: %d accounts would be changed, and %d mails sent", plan.People, len(plan.Steps), len(plan.Letters))
	if plan.Fallback != "" {
		t.Say("the first server in urls has failed, so this plan is from %s, which may lag: %d changes are held",
			plan.Fallback, len(plan.Held))
	}
	sayTroubles(t, plan)
	if plan.IsMassDeparture() {
		t.Say("%v", dirsync.MassDepartureError{Vanished: plan.Vanished, Open: plan.Open})
	}
	return errors.Join(err, plan.LookupErr)
}

func sayTroubles(t *term.Terminal, plan *dirsync.Plan) {
	for _, trouble := range plan.Troubles() {
		if len(trouble.Logins) > 0 {
			t.Say("%d %s. Among them are %+q", len(trouble.Logins), trouble.Text, trouble.Examples())
		}
	}
}

func printLinks(ctx context.Context, t *term.Terminal, s *dirsync.Synchroniser) error {
	plan, err := s.ReadPlan(ctx)
	if err != nil {
		return err
	}
	rows, noted := [][]string{linking.Columns}, 0
	for _, link := range plan.Links {
		rows = append(rows, []string{link.Account, link.Person, link.Replaces, link.Login, link.Note})
		if link.Note != "" {
			noted++
		}
	}
	t.Say("%d accounts, of which %d have a note", len(plan.Links), noted)
	if t.Format == "json" {
		return t.Print(append([]dirsync.Link{}, plan.Links...))
	}
	return t.WriteCSV(rows...)
}
