// Command strongroom-verify verifies exports of the audit log, and receipts. It is for auditors: it needs only a
// policy file, no network and no hardware. It has nothing of the server, and builds anywhere without cgo. `strongroom
// audit` has the same commands.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/auditreport"
	"strongroom.internal/appliance/internal/base/release"
	"strongroom.internal/cluster/audit/export"
)

// version can be replaced by the linker.
var version = release.Version

// Exit codes, those of strongroom.
const (
	exitFailure = 1 // it could not be read
	exitUsage   = 2
	exitRefused = 4 // it must not be believed
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run is the program, without the process around it.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	say := func(format string, args ...any) {
		fmt.Fprintln(stderr, "strongroom-verify:", escapeUnprintable(fmt.Sprintf(format, args...)))
	}
	root, began := newRootCommand(stdout, say), false
	for _, c := range root.Commands() {
		work := c.RunE
		c.RunE = func(c *cobra.Command, args []string) error {
			began = true
			return work(c, args)
		}
	}
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := root.ExecuteContext(ctx)
	switch {
	case err == nil:
		return 0
	case !began:
		say("%v; see `strongroom-verify --help`", err)
		return exitUsage
	}
	say("%v", err)
	switch {
	case export.Refused(err):
		return exitRefused
	case errors.Is(err, export.ErrIncomplete):
		return export.ExitIncomplete
	case errors.Is(err, export.ErrNotChecked):
		return export.ExitNotChecked
	}
	return exitFailure
}

// escapeUnprintable escapes line ends and all that is unprintable. A message can quote an export, whose maker could otherwise have a
// terminal erase the error and show "verified".
func escapeUnprintable(message string) string {
	var b strings.Builder
	for _, r := range message {
		if strconv.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

func newRootCommand(stdout io.Writer, say func(string, ...any)) *cobra.Command {
	root := &cobra.Command{
		Use:   "strongroom-verify",
		Short: "Verify exports of the audit log, and receipts",
		Long: `Verifies exports of Strongroom's audit log, and receipts. It needs no network. The policy file has the keys
that you trust, and how many of them have to sign. Get the keys from the owners of the nodes, and keep the file yourself.

Exit code 3: the export is incomplete. Exit code 4: the export or receipt is wrong. Exit code 1: it can't be read.`,
		Args:              cobra.NoArgs,
		SilenceUsage:      true,
		SilenceErrors:     true,
		Version:           fmt.Sprintf("%s (%s)", version, runtime.Version()),
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		RunE:              func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	output := root.PersistentFlags().String("output", "text", "Format of what verify and receipt print: text or json")
	policy, earlier := new(string), new([]string)
	root.PersistentFlags().Var(export.PolicyFlag{Last: policy, Earlier: earlier}, "policy", export.PolicyHelp+"; required")
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		switch {
		case *output != "text" && *output != "json":
			return errors.New("--output must be text or json")
		case c != root && *policy == "":
			return errors.New("--policy is needed")
		}
		return nil
	}
	v := &export.VerifyCommand{Say: say}
	verify := &cobra.Command{
		Use:   "verify FOLDER|FILE.tar --policy FILE",
		Short: export.VerifySummary,
		Long:  export.VerifyHelp,
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			v.Path, v.Policy, v.JSON = args[0], *policy, *output == "json"
			v.EarlierPolicies = *earlier
			return v.Run(c.Context(), stdout, export.Progress(say))
		},
	}
	v.DefineOptions(verify.Flags().StringVar)
	verify.Flags().Bool("require-complete", false, export.RequireCompleteHelp)
	verify.PreRunE = func(*cobra.Command, []string) error { return v.CheckFlags() }
	receipt := &cobra.Command{
		Use:   "receipt FILE --policy FILE",
		Short: "Verify a receipt, and show its entry",
		Args:  cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			return export.ReceiptCommand{
				Path: args[0], Policy: *policy, EarlierPolicies: *earlier, JSON: *output == "json",
			}.Run(stdout)
		},
	}
	r := &auditreport.Command{Say: say}
	report := &cobra.Command{
		Use: auditreport.Usage, Short: auditreport.Summary, Long: auditreport.Help,
		Example: "  strongroom-verify report q1.tar --policy strongroom.policy --names q1.names --from 2026-01-01 --to 2026-03-31 --out q1.html",
	}
	r.DefineOptions(report.Flags().StringVar)
	report.Flags().Var(r.DescribeNamesFlag())
	report.Args = cobra.MinimumNArgs(1)
	report.PreRunE = func(*cobra.Command, []string) error { return r.CheckFlags() }
	report.RunE = func(c *cobra.Command, args []string) error {
		r.Export, r.MoreExports, r.Policy = args[0], args[1:], *policy
		r.EarlierPolicies = *earlier
		return r.Run(c.Context())
	}
	root.AddCommand(verify, report, receipt)
	return root
}
