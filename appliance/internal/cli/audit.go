package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/auditreport"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
)

func newAuditCommand(o *connection) *cobra.Command {
	c := newCommandGroup("audit", "Export, verify and archive the audit log", `
export, policy, archive, keep and compare query the cluster with an auditor's certificate. verify, report and receipt
need no network; the small program strongroom-verify has them too.`,
		newAuditPolicyCommand(o), newAuditExportCommand(o), newAuditVerifyCommand(o), newAuditReportCommand(o),
		newAuditReceiptCommand(o), newAuditArchiveCommand(o), newAuditCompareCommand(o),
		newAuditKeepCommand(o), newAuditKeeperKeyCommand(o))
	c.Example = `  strongroom audit policy >strongroom.policy
  strongroom audit export --from 2026-01-01 --to 2026-03-31 --out q1.tar
  strongroom audit verify q1.tar --policy strongroom.policy --from 2026-01-01 --to 2026-03-31`
	return c
}

// addRepeatablePolicyFlag is addPolicyFlag for a command that also reads what was signed before a restore.
func addRepeatablePolicyFlag(c *cobra.Command, files export.PolicyFlag) {
	c.Flags().Var(files, "policy", export.PolicyHelp)
	_ = c.MarkFlagRequired("policy")
	_ = c.MarkFlagFilename("policy")
}

// addPolicyFlag adds the flag for the keys that an auditor trusts.
func addPolicyFlag(c *cobra.Command, path *string) {
	c.Flags().StringVar(path, "policy", "",
		"File with the keys that you trust, and how many of them have to sign (C2SP tlog-policy)")
	_ = c.MarkFlagRequired("policy")
	_ = c.MarkFlagFilename("policy")
}

func newAuditPolicyCommand(o *connection) *cobra.Command {
	return o.addConnectionFlags(&cobra.Command{
		Use:   "policy",
		Short: "Print the keys that sign the log",
		Long: `Prints the policy that the cluster proposes (C2SP tlog-policy): a majority of its nodes has to sign.
Confirm each key with the node's owner, out of band. Then store the file where nobody else can
write.`,
		Example: "  strongroom audit policy >strongroom.policy",
		RunE: o.runRequest(func(q request) (any, error) {
			b, err := clusterLog{cluster: q.Client}.Policy(q.ctx)
			if err != nil {
				return nil, err
			}
			if _, err := audit.ParsePolicy(b); err != nil {
				return nil, fmt.Errorf("reading the policy that the cluster proposes: %w", err)
			}
			return fileAnswer{text: b}, nil
		}),
	})
}

func newAuditVerifyCommand(o *connection) *cobra.Command {
	v := export.VerifyCommand{}
	c := &cobra.Command{
		Use:     "verify FOLDER|FILE.tar --policy FILE",
		Short:   export.VerifySummary,
		Long:    export.VerifyHelp,
		Example: "  strongroom audit verify q1.tar --policy strongroom.policy --from 2026-01-01 --to 2026-03-31",
		RunE: func(c *cobra.Command, args []string) error {
			if err := v.CheckFlags(); err != nil {
				return usageError(c, err)
			}

			v.Path, v.JSON, v.Say = args[0], o.Format == "json", o.Say
			return withVerdictExit(v.Run(c.Context(), o.Out, export.Progress(o.Say)))
		},
	}
	addRepeatablePolicyFlag(c, export.PolicyFlag{Last: &v.Policy, Earlier: &v.EarlierPolicies})
	v.DefineOptions(c.Flags().StringVar)
	c.Flags().Bool("require-complete", false, export.RequireCompleteHelp)
	return c
}

// withVerdictExit gives a verdict about a copy of the log its exit code.
func withVerdictExit(err error) error {
	switch {
	case errors.Is(err, export.ErrIncomplete):
		return term.WithExit(export.ExitIncomplete, err)
	case errors.Is(err, export.ErrNotChecked):
		return term.WithExit(term.ExitNotChecked, err)
	}
	return withRefusedExit(err)
}

func newAuditReportCommand(o *connection) *cobra.Command {
	r := &auditreport.Command{}
	c := &cobra.Command{
		Use: auditreport.Usage, Short: auditreport.Summary, Long: auditreport.Help,
		Example: "  strongroom audit report q1.tar --policy strongroom.policy --names q1.names --from 2026-01-01 --to 2026-03-31 --out q1.html",
	}
	r.DefineOptions(c.Flags().StringVar)
	c.Flags().Var(r.DescribeNamesFlag())
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := r.CheckFlags(); err != nil {
			return usageError(c, err)
		}
		r.Export, r.MoreExports, r.Say = args[0], args[1:], o.Say
		return withVerdictExit(r.Run(c.Context()))
	}
	addRepeatablePolicyFlag(c, export.PolicyFlag{Last: &r.Policy, Earlier: &r.EarlierPolicies})
	return c
}

func newAuditReceiptCommand(o *connection) *cobra.Command {
	v := export.ReceiptCommand{}
	c := &cobra.Command{
		Use:     "receipt FILE --policy FILE",
		Short:   "Verify a receipt, and show its entry",
		Long:    "Verifies a C2SP tlog-proof offline. Exit code 4: the receipt is invalid.",
		Example: "  strongroom audit receipt receipt --policy strongroom.policy",
		RunE: func(_ *cobra.Command, args []string) error {
			v.Path, v.JSON = args[0], o.Format == "json"
			return withRefusedExit(v.Run(o.Out))
		},
	}
	addRepeatablePolicyFlag(c, export.PolicyFlag{Last: &v.Policy, Earlier: &v.EarlierPolicies})
	return c
}

// withRefusedExit gives the error of an invalid export or receipt the exit code for refusals.
func withRefusedExit(err error) error {
	if err != nil && export.Refused(err) {
		return term.WithExit(term.ExitRefused, err)
	}
	return err
}
