package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/people/report"
)

const reportHelp = `Counts who is enrolled and with what, who has only SMS and who hasn't signed in, and the failures, locks and resets of
the last seven days. Days are those of this machine's time zone. --group lists the users in a group; --output json lists all users.

It needs the key of the help desk, or that of an officer and --tenant. In CSV, a name that a spreadsheet would run as a formula begins
with an apostrophe.`

// reportFlags are the flags of `account report`.
type reportFlags struct {
	table, group string
	unusedDays   int
}

func newAccountReportCommand(o *connection) *cobra.Command {
	var flags reportFlags
	c := &cobra.Command{
		Use:   "report",
		Short: "Report who is enrolled, who hasn't signed in, and the week's failures",
		Long:  reportHelp,
		Example: `  strongroom account report
  strongroom account report --group texts_only
  strongroom account report --csv people >people.csv`,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := flags.validate(o.Format); err != nil {
				return usageError(c, err)
			}
			cluster, err := o.connectClient()
			if err != nil {
				return err
			}
			defer cluster.Close()
			progress := time.NewTicker(2 * time.Second)
			defer progress.Stop()
			sayProgress := func(p report.Progress) {
				select {
				case <-progress.C:
					o.Say("read so far: %d of %d days, %d accounts", p.Days, report.Days, p.Accounts)
				default:
				}
			}
			options := report.Options{Now: time.Now(), UnusedDays: flags.unusedDays, OnProgress: sayProgress}
			r, err := report.Read(client.WithTenant(c.Context(), o.tenantHeader), cluster, options)
			if err != nil {
				return explainRefusedListing(err)
			}
			return o.printReport(r, flags)
		},
	}
	groups := listReportGroupNames()
	c.Flags().StringVar(&flags.table, "csv", "", "Print one table as CSV: "+strings.Join(report.Tables, ", "))
	c.Flags().StringVar(&flags.group, "group", "", "List the users in one group: "+strings.Join(groups, ", "))
	c.Flags().IntVar(&flags.unusedDays, "unused-days", report.DefaultUnusedDays, "Days after which a user counts as inactive")
	_ = c.RegisterFlagCompletionFunc("csv", cobra.FixedCompletions(report.Tables, cobra.ShellCompDirectiveNoFileComp))
	_ = c.RegisterFlagCompletionFunc("group", cobra.FixedCompletions(groups, cobra.ShellCompDirectiveNoFileComp))
	return c
}

func listReportGroupNames() (names []string) {
	for _, g := range report.Groups {
		names = append(names, g.Name)
	}
	return names
}

func (f reportFlags) validate(format term.Format) error {
	_, isGroup := report.FindGroup(f.group)
	switch {
	case f.table != "" && !slices.Contains(report.Tables, f.table):
		return fmt.Errorf("--csv must be one of %s", strings.Join(report.Tables, ", "))
	case f.table != "" && format == "json":
		return errors.New("--csv can't be used with --output json")
	case f.group != "" && !isGroup:
		return fmt.Errorf("--group must be one of %s", strings.Join(listReportGroupNames(), ", "))
	case f.group != "" && f.table != "" && f.table != "people":
		return errors.New("--group lists people, so it can only be combined with --csv people")
	case f.unusedDays < 1 || f.unusedDays > report.MaxUnusedDays:
		return fmt.Errorf("--unused-days must be 1 to %d", report.MaxUnusedDays)
	}
	return nil
}

func (o *connection) printReport(r *report.Report, flags reportFlags) error {
	group, hasGroup := report.FindGroup(flags.group)
	if !hasGroup {
		group = report.Everybody
	}
	switch {
	case flags.table != "":
		return r.WriteCSV(o.Out, flags.table, group)
	case hasGroup:
		people := r.ListPeople(group)
		defer o.Say("accounts: %d", len(people))
		return o.Print(people)
	case o.Format != "json":
		r.People = nil
	}
	return o.Print(r)
}
