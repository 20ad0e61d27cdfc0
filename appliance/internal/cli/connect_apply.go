package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/admin/company"
	"strongroom.internal/appliance/internal/base/term"
)

// companyCommand has the flags of `connect plan` and `connect apply`.
type companyCommand struct {
	*connection
	file      string
	apply     company.Apply
	export    company.Export
	isOffline bool
	wait      time.Duration // for the approval
}

func newConnectPlanCommand(o *connection) *cobra.Command {
	x := &companyCommand{connection: o, apply: company.Apply{IsDryRun: true}}
	c := &cobra.Command{
		Use:   "plan",
		Short: "Show how the servers and the tenant differ from company.toml",
		Long: `Run it as an operator. It prints one line for each change that apply would make, and makes none. Through ssh, each server
with a change tests its new settings. The last lines say who gains and who loses access.

With --from, it first writes the file for a tenant that was set up by hand.

Exit code 0: nothing differs. 5: something does. 78: the file is wrong. 1: a server has failed. See "Configure with company.toml" in company.md.`,
		Example: "  strongroom connect plan\n  strongroom connect plan --tenant acme --from root@2fa.acme.example,root@radius.acme.example",
	}
	c.Flags().StringSliceVar(&x.export.Servers, "from", nil, "Write a new file from the connectors on these servers, each USER@HOST or local")
	c.Flags().StringVar(&x.export.Tenant, "tenant", "", "With --from: name of the tenant")
	c.Flags().StringVar(&x.export.Folder, "folder", "", "With --from: folder of the configurations on each server (default: the package's)")
	c.Flags().BoolVar(&x.isOffline, "offline", false, "Only check the file's keys and types, "+
		"and print what each server would get, without contacting any server")
	c.MarkFlagsRequiredTogether("from", "tenant")
	c.MarkFlagsMutuallyExclusive("from", "offline")
	return x.addSharedFlags(c)
}

func newConnectApplyCommand(o *connection) *cobra.Command {
	x := &companyCommand{connection: o}
	c := x.addSharedFlags(&cobra.Command{
		Use:   "apply",
		Short: "Apply company.toml to the servers and the tenant",
		Long: `Run it as an operator. Through ssh, it tests the new settings, and generates any missing keys and secrets. If the
cluster has to change, it first blocks access that the new policy must not grant. Then it opens one proposal. After the
approval, it writes the configurations, and restarts one service at a time. Without --wait, it stops at the proposal: run it
again after the approval. After a failure, run it again too.

Exit code 4: it needs --open, --allow-pause or --overwrite-edits. 78: the file is wrong.
See "Configure with company.toml" in company.md.`,
		Example: "  strongroom connect apply\n  strongroom connect apply --secret ldap.secret=new.password",
	})
	c.Flags().Var(newDurationFlag(&x.wait, 0), "wait", "Time to wait for the approval, such as 8h; exits with 1 if it doesn't come")
	return c
}

func newConnectExampleCommand(t *term.Terminal) *cobra.Command {
	return newExampleCommand(t, "Print an example company.toml", "  strongroom connect example >company.toml", company.Example)
}

func (x *companyCommand) addSharedFlags(c *cobra.Command) *cobra.Command {
	c.RunE = x.run
	flags := c.Flags()
	flags.StringVar(&x.file, "file", company.DefaultFile, "Path of company.toml")
	flags.StringArrayVar(&x.apply.Secrets, "secret", nil,
		"Secret for all servers that use it, NAME=FILE with a file of mode 600; can be repeated")
	flags.StringSliceVar(&x.apply.Open, "open", nil, "Confirm a change that can give a user more access; "+
		"use the name that plan prints")
	flags.BoolVar(&x.apply.OverwriteEdits, "overwrite-edits", false, "Replace configurations that were edited on a server")
	flags.BoolVar(&x.apply.AllowPause, "allow-pause", false, "Turn off what plan marks with PAUSE, until after the approval")
	flags.BoolVar(&x.apply.SetWebhook, "set-webhook", false,
		"Point the tenant's front-end webhook to the portal, even if it points elsewhere")
	_ = c.MarkFlagFilename("file", "toml")
	return x.addConnectionFlags(c)
}

func (x *companyCommand) run(c *cobra.Command, _ []string) (err error) {
	if x.export.Servers != nil {
		err = x.runAsOperator(c, &x.apply.Operator, func() error { return x.export.Write(c.Context(), &x.apply.Operator, x.file) })
	} else if x.export.Folder != "" {
		err = usageError(c, errors.New("--folder needs --from; otherwise, set folder in the file"))
	}
	if err != nil {
		return err
	}
	if x.apply.Company, err = company.ReadCompany(x.file); err != nil {
		return err
	}
	if x.isOffline {
		return x.printSettings()
	}
	x.apply.Show = x.printLines
	return x.runAsOperator(c, &x.apply.Operator, func() error {
		unused := x.apply // a run keeps its findings in it
		result, err := x.apply.Run(c.Context())
		if err != nil {
			return err
		}
		if x.wait == 0 || result.Proposal == nil || result.Proposal.State != "open" {
			return x.printResult(result)
		}

		if err := x.awaitApproval(c.Context(), result.Proposal.ID); err != nil {
			return err
		}
		x.apply = unused
		if result, err = x.apply.Run(c.Context()); err != nil {
			return err
		}
		return x.printResult(result)
	})
}

// awaitApproval returns nil once a proposal is carried out. It outlasts nodes that don't answer.
func (x *companyCommand) awaitApproval(ctx context.Context, id string) error {
	x.Say("waiting for the approval of the proposal %s", id)
	ctx, cancel := context.WithTimeout(ctx, x.wait)
	defer cancel()

	for tick := time.Tick(time.Second); ; {
		p, err := x.apply.Cluster.GetProposal(ctx, id)
		switch {
		case err == nil && p.State == "done":
			return nil
		case err == nil && p.State != "open":
			return term.WithExit(term.ExitRefused, fmt.Errorf("the proposal %s has ended as %s", id, p.State))
		}

		select {
		case <-tick:
		case <-ctx.Done():
			return term.WithExit(term.ExitFailure, errors.New("stopped waiting. Run this command again after the approval"))
		}
	}
}

func (x *companyCommand) printSettings() error {
	x.apply.Company.SayWarnings(x.Terminal)
	x.apply.Company.WarnOfIdleRules(x.Terminal)
	lines := x.apply.Company.DescribeSettings()
	if x.printLines(lines); x.Format == "json" {
		return x.Print(map[string][]string{"settings": lines})
	}
	x.Say("the keys and types of %s are right; without --offline, the servers check the values", x.file)
	return nil
}

func (x *companyCommand) printLines(lines []string) {
	if len(lines) > 0 && x.Format != "json" {
		fmt.Fprintln(x.Out, term.Escape(strings.Join(lines, "\n")))
	}
}

func (x *companyCommand) printResult(result *company.Result) error {
	if err := x.printNextCommands(result); err != nil {
		return err
	}
	switch {
	case len(result.Changes) == 0:
		x.Say("nothing to change")
	case x.apply.IsDryRun:
		command := strings.Join(append([]string{x.apply.Command()}, result.NeededFlags...), " ")
		for _, door := range x.apply.Open {
			command += " --open " + door
		}
		return term.WithExit(term.ExitDiffers, fmt.Errorf("nothing was changed yet: `%s` makes these changes", command))
	case len(result.Next) == 0:
		x.Say("all changes are made")
	}
	return nil
}
