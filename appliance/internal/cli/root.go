package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/term"
)

// Program is the program, without the process around it.
type Program struct {
	Version        string // of the release
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// Now is the clock by which a keeper dates its signatures; nil: the machine's.
	Now func() time.Time
}

// clockKey finds Program.Now in a command's context.
type clockKey struct{}

func readClock(ctx context.Context) time.Time {
	if now, _ := ctx.Value(clockKey{}).(func() time.Time); now != nil {
		return now()
	}
	return time.Now()
}

// Run runs the command that args name, and returns the exit code.
func (p Program) Run(ctx context.Context, args []string) int {
	t := &term.Terminal{In: p.Stdin, Out: p.Stdout, Err: p.Stderr, Interrupted: ctx.Done()}
	defer t.Flush()
	if err := exit.CheckStart(args); err != nil {
		t.Say("%v", err)
		return exit.Code(err)
	}

	root := newRootCommand(t, p.Version)
	root.SetArgs(args)
	root.SetIn(p.Stdin)
	root.SetOut(p.Stdout)
	root.SetErr(p.Stderr)
	err := root.ExecuteContext(context.WithValue(ctx, clockKey{}, p.Now))
	if err != nil {
		t.Say("%s", term.Explain(err))
	}
	return exit.CodeForParent(err)
}

// The help lists commands in the order in which they are added, so that first steps come first.
func init() { cobra.EnableCommandSorting = false }

const manualPath = "/usr/share/doc/strongroom/manual.md"

// commonTasks open the help. A test checks that each names a command.
var commonTasks = []string{
	"Try it on one machine      setup --lab",
	"Set up a node              setup --pair",
	"Become an operator         operators key NAME",
	"Create a cluster           cluster create",
	"Deploy the connectors      connect apply",
	"See what is wrong          cluster status",
	"Approve a change           proposal approve ID",
	"Block a user               account suspend ACCOUNT",
	"Use the safe               ceremony",
	"Test the backups           backup verify --safe FOLDER",
	"Restore a cluster          cluster restore",
	"Export the audit log       audit export",
	"Ask for help               cluster support-bundle FILE",
}

func newRootCommand(t *term.Terminal, version string) *cobra.Command {
	root := &cobra.Command{
		Use:   "strongroom",
		Short: "Verify sign-in codes in hardware, on every node of a cluster",
		Long: `Strongroom verifies second factors. Seeds stay in hardware, and each sign-in goes into a signed audit log.

  To                         run strongroom
  ` + strings.Join(commonTasks, "\n  ") + `

The manual is ` + manualPath + `. Each command has --help.
Data goes to stdout, everything else to stderr. Secrets are never flags: commands ask for them, or read stdin or files.`,
		SilenceUsage:      true,
		SilenceErrors:     true,
		DisableAutoGenTag: true,
		RunE:              requireSubcommand,
	}
	root.PersistentFlags().Var(&t.Format, "output", "Format of the data: text or json")
	root.PersistentFlags().BoolVar(&t.Yes, "yes", false, "Don't ask for confirmation before an action that can't be undone")
	root.PersistentFlags().StringVar(&t.SecretsDir, "secrets-dir", "",
		"Folder with passphrases, PINs and state keys, for jobs; see unattended.md")
	_ = root.RegisterFlagCompletionFunc("output",
		cobra.FixedCompletions([]string{"text", "json"}, cobra.ShellCompDirectiveNoFileComp))
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error { return usageError(c, err) })
	root.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(strings.ReplaceAll(name, "_", "-")) // as the API writes it
	})
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), "FlagUsages", "FlagUsagesWrapped 120"))
	help := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) { fillFlagHelp(c); help(c, args) })

	addTopLevelCommands(root, t, version)
	installArgsValidators(root)
	if !platform.IsLinux {
		refuseLinuxOnlyCommands(root)
	}
	return root
}

// addTopLevelCommands adds the commands in the order of the help: the recommended way first, the ways by hand last.
func addTopLevelCommands(root *cobra.Command, t *term.Terminal, version string) {
	o := &connection{Terminal: t}
	addHelpSection(root, "Getting started",
		newSetupCommand(t), newOperatorsCommand(o), newClusterCommand(o), newConnectCommand(o),
		newDevCommand(t, version))
	addHelpSection(root, "For operators and auditors",
		newConsoleCommand(o), newProposalCommand(o), newNodeCommand(o), newKeyCommand(o), newCeremonyCommand(o),
		newBackupCommand(o), newClientCommand(o), newTenantCommand(o), newPolicyCommand(o), newWebhookCommand(o),
		newLogCommand(o), newAuditCommand(o))
	addHelpSection(root, "Accounts and sign-ins",
		newAccountCommand(o), newCredentialCommand(o), newSignInCommand(o), newRecoveryCommand(o), newDeviceCommand(o))
	addHelpSection(root, "On a node",
		newConfigCommand(t), newModuleCommand(t), newServeCommand(t, version), newHealthCommand(o))

	const about = "About this program"
	addHelpSection(root, about, newVersionCommand(t, version))
	root.SetHelpCommandGroupID(about)
	root.SetCompletionCommandGroupID(about)

	addHelpSection(root, "By hand, and in emergencies",
		newPairCommand(t, version), newInitCommand(t, version), newJoinCommand(t), newRestoreCommand(t, version),
		newClockCommand(t))

	// These are hidden.
	root.AddCommand(newOfficerCommand(t), newTakeKeysCommand(t), newCheckSafeCommand(t))
	root.AddCommand(newAskSafeCommand(t))
	root.AddCommand(newIdentifyModuleCommand(t))
}

// addHelpSection adds commands that the parent's help lists under a title. The title is also their group's id.
func addHelpSection(parent *cobra.Command, title string, commands ...*cobra.Command) {
	parent.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, c := range commands {
		c.GroupID = title
		parent.AddCommand(c)
	}
}

// newCommandGroup returns a command that only has subcommands.
func newCommandGroup(use, short, long string, commands ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Long: strings.TrimSpace(long), RunE: requireSubcommand}
	c.AddCommand(commands...)
	return c
}

// requireSubcommand is the RunE of a command group: it shows the help, or refuses an unknown subcommand.
func requireSubcommand(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usageError(c, fmt.Errorf("unknown command %q", args[0]))
	}
	return c.Help()
}

// usageError reports a mistake on the command line, and points to the command's help.
func usageError(c *cobra.Command, err error) error {
	return term.WithExit(term.ExitUsage, fmt.Errorf("%w; see `%s --help`", err, c.CommandPath()))
}

// argsValidatorFromUsage derives the number of arguments from a command's usage line. Each word before the flags is one, [WORD]
// can be left out, and WORD... can be repeated.
func argsValidatorFromUsage(use string) cobra.PositionalArgs {
	least, most := 0, 0
	for _, word := range strings.Fields(use)[1:] {
		if strings.HasPrefix(word, "--") {
			break
		}
		if strings.HasSuffix(word, "...]") {
			return cobra.MinimumNArgs(least)
		}
		if strings.HasSuffix(word, "...") {
			return cobra.MinimumNArgs(least + 1)
		}
		if most++; word[0] != '[' {
			least++
		}
	}
	switch {
	case most == 0:
		return cobra.NoArgs
	case least == most:
		return cobra.ExactArgs(most)
	}
	return cobra.RangeArgs(least, most)
}

// installArgsValidators turns wrong arguments and missing flags into usage errors, with cobra's suggestions where it has some.
func installArgsValidators(c *cobra.Command) {
	check := argsValidatorFromUsage(c.Use)
	c.Args = func(c *cobra.Command, args []string) error {
		if c.HasSubCommands() && len(args) > 0 {
			err := fmt.Errorf("unknown command %q", args[0])
			c.SuggestionsMinimumDistance = 2 // edits
			if like := c.SuggestionsFor(args[0]); len(like) > 0 {
				err = fmt.Errorf("%w; did you mean %s?", err, strings.Join(like, ", "))
			}
			return usageError(c, err)
		}
		if err := check(c, args); err != nil {
			return usageError(c, fmt.Errorf("%w: %s", err, c.UseLine()))
		}
		if err := c.ValidateRequiredFlags(); err != nil {
			return usageError(c, err)
		}
		return nil
	}
	for _, sub := range c.Commands() {
		installArgsValidators(sub)
	}
}
