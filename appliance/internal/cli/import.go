package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/bulk"
	"strongroom.internal/appliance/internal/module"
	"strongroom.internal/hsm/otp"
	"strongroom.internal/hsm/otp/tokenfile"
)

// importOptions are the flags of account import.
type importOptions struct {
	*connection
	file              string
	format            string
	accounts, all     string
	from              string
	create, beside    bool
	skipBad, dryRun   bool
	incomplete        bool
	keyFile, password string // files
	policy            string // folder with the credentials of an operator or auditor
	report, journal   string
	concurrency       int
}

// phonesFormat is the one format that isn't of tokens.
const phonesFormat = "phones"

const importHelp = `Reads a file that another system wrote, and adds each token to its account.
The manual's page import-formats.md has the formats, with examples. The import needs the key of a front-end, and the
policy has to allow it: allow_import for tokens, allow_two_step_import for phones.

The import first reads the whole file and asks the cluster about every account. If it can't import a row, it imports
none; --skip-bad imports the others. --dry-run stops there.

Which account a token goes to: --account gives all of them to one account. --accounts names a table with the
columns account, and serial, label or column. --account-from takes the serial number, the label, or the column
with the user's name as the name of the account.

If the import is interrupted, run the same command again: a journal in ~/.local/state/strongroom has what was done. It
belongs to the content of the file, the tenant and the cluster: don't import one file on two machines.

The report has one line of JSON for each row: row, line, account, serial, outcome (imported, imported-before, ready,
bad, refused, unknown, left), credential, reason, and notes on what was guessed or left out. Without --report, the
rows go to stdout. Neither has secrets. The file has: destroy it when everything is imported.`

func newAccountImportCommand(o *connection) *cobra.Command {
	i := &importOptions{connection: o}
	c := &cobra.Command{
		Use:   "import FILE",
		Short: "Import the tokens or phones of another system; - is stdin",
		Long:  importHelp,
		Example: `  strongroom account import tokens.xml --accounts owners.csv --key-file key --dry-run
  strongroom account import phones.csv --create-accounts --report report.jsonl`,
		RunE: func(c *cobra.Command, args []string) error {
			i.file = args[0]
			if err := i.validateFlags(c); err != nil {
				return err
			}
			return i.run(c.Context())
		},
	}
	f := c.Flags()
	names := []string{"auto", phonesFormat}
	for _, format := range tokenfile.Formats() {
		names = append(names, string(format))
	}
	f.StringVar(&i.format, "format", "auto", "Format of the file: "+strings.Join(names, ", "))
	f.StringVar(&i.accounts, "accounts", "", "CSV with the account of each token")
	f.StringVar(&i.all, "account", "", "The account of all tokens")
	f.StringVar(&i.from, "account-from", "", "What has the name of the account: label, serial or column")
	f.BoolVar(&i.create, "create-accounts", false, "Create accounts that don't exist")
	f.BoolVar(&i.beside, "beside-existing", false, "Add tokens to accounts that have one with the same parameters")
	f.BoolVar(&i.skipBad, "skip-bad", false, "Import the good rows even if there are bad ones")
	f.BoolVar(&i.dryRun, "dry-run", false, "Change nothing, and say what would be done")
	f.BoolVar(&i.incomplete, "incomplete", false, "Accept a migration from which some QR codes are missing")
	f.StringVar(&i.keyFile, "key-file", "", "File with the pre-shared key of a PSKC file, in hexadecimal")
	f.StringVar(&i.password, "password-file", "", "File with the password of a PSKC file, in its first line")
	f.StringVar(&i.policy, "policy-credentials", "",
		"Credentials of an operator or auditor, to check the rows against the policy first")
	f.StringVar(&i.report, "report", "", "Write a line of JSON for each row to this file")
	f.StringVar(&i.journal, "journal", "", "File that remembers what was done")
	f.IntVar(&i.concurrency, "concurrency", bulk.DefaultConcurrency, "Number of accounts to work on at a time")
	_ = c.RegisterFlagCompletionFunc("format", cobra.FixedCompletions(names, cobra.ShellCompDirectiveNoFileComp))
	_ = c.RegisterFlagCompletionFunc("account-from",
		cobra.FixedCompletions([]string{"label", "serial", "column"}, cobra.ShellCompDirectiveNoFileComp))
	_ = c.MarkFlagDirname("policy-credentials")
	return c
}

func (i *importOptions) validateFlags(c *cobra.Command) error {
	wrong := func(format string, args ...any) error { return usageError(c, fmt.Errorf(format, args...)) }
	given := 0
	for _, s := range []string{i.accounts, i.all, i.from} {
		if s != "" {
			given++
		}
	}
	switch {
	case i.format != "auto" && i.format != phonesFormat &&
		!slices.Contains(tokenfile.Formats(), tokenfile.Format(i.format)):
		return wrong("--format %s: there is no such format", i.format)
	case given > 1:
		return wrong("give one of --accounts, --account and --account-from")
	case i.from != "" && !slices.Contains([]string{"label", "serial", "column"}, i.from):
		return wrong("--account-from must be label, serial or column")
	case i.concurrency < 1 || i.concurrency > bulk.MaxConcurrency:
		return wrong("--concurrency must be 1 to %d", bulk.MaxConcurrency)
	case i.idempotencyKey != "":
		return wrong("an import makes its own idempotency keys")
	}
	return nil
}

// run reads, plans, checks, imports and reports.
func (i *importOptions) run(ctx context.Context) error {
	// Seeds are about to be in this process in clear.
	if err := module.Harden(); err != nil {
		return err
	}
	if i.report != "" { // at the end it would be too late
		if _, err := os.Stat(filepath.Dir(i.report)); err != nil {
			return fmt.Errorf("the report has no place: %w", err)
		}
	}
	content, err := i.readInput()
	if err != nil {
		return err
	}
	defer clear(content)
	cluster, config, err := i.connect()
	if err != nil {
		return err
	}
	defer cluster.Close()
	authority, err := client.Folder(i.credentials).Authority()
	if err != nil {
		return err
	}
	who, err := i.identifyImporter(ctx, cluster, config.TLS, authority)
	if err != nil {
		return err
	}
	im := &bulk.Import{
		Cluster: cluster, Timeout: i.timeout, File: bulk.FileID(content), Target: who.target, Create: i.create,
		Beside: i.beside, Concurrency: i.concurrency,
	}
	if err := i.detectFormat(content); err != nil {
		return err
	}
	var rows []*bulk.Row
	if i.format == phonesFormat {
		rows, err = bulk.ReadPhones(bytes.NewReader(content))
	} else {
		closeJournal, wrong := i.openJournal(im, who.identity)
		if wrong != nil {
			return wrong
		}
		defer closeJournal()
		rows, err = i.planTokenRows(im, content)
	}
	if err != nil {
		return fmt.Errorf("%w; nothing was imported", err)
	}
	outcome := i.checkAndImport(ctx, im, rows, who.tenant)
	i.printNotes(rows)
	return errors.Join(outcome, i.writeReport(rows))
}

// planTokenRows reads the tokens of the file, and finds their accounts and what earlier runs did.
func (i *importOptions) planTokenRows(im *bulk.Import, content []byte) ([]*bulk.Row, error) {
	format := tokenfile.Format(i.format)
	records, err := i.readTokens(format, content)
	if err != nil {
		return nil, err
	}
	mapping, err := i.loadMapping(format)
	if err != nil {
		wipeRecords(records)
		return nil, err
	}
	rows, err := bulk.Plan(records, mapping, im.Journal, time.Now())
	if n := mapping.Unused(); n > 0 {
		i.Say("%d lines of %s have no token in the file", n, i.accounts)
	}
	return rows, err
}

func wipeRecords(records []otp.Record) {
	for n := range records {
		records[n].Destroy()
	}
}

// checkAndImport asks the cluster about the rows, and then imports them. Its error describes the import as a whole.
func (i *importOptions) checkAndImport(ctx context.Context, im *bulk.Import, rows []*bulk.Row, tenant string) error {
	goOn := func() bool {
		return i.skipBad || bulk.Counts(rows)[bulk.Bad] == 0 && bulk.Counts(rows)[bulk.Refused] == 0
	}
	nothing := func() error {
		bulk.Settle(rows, bulk.Left, "another row can't be imported, so none was")
		return fmt.Errorf("nothing was imported: %s; --skip-bad imports the others", describeFailedRows(rows))
	}
	if !goOn() && !i.dryRun {
		return nothing()
	}
	var policy *wire.Policy
	if i.policy != "" {
		var err error
		if policy, err = i.fetchPolicyIfImportAllowed(ctx, tenant); err != nil {
			bulk.Settle(rows, bulk.Left, "nothing was checked")
			return err
		}
	}
	if err := runWithProgress(i.Terminal, im, "checked", rows, func() error { return im.Check(ctx, rows, policy) }); err != nil {
		bulk.Settle(rows, bulk.Left, "it was not checked")
		return fmt.Errorf("nothing was imported: asking about the accounts: %w", err)
	}
	if i.dryRun {
		return i.reportDryRun(rows)
	}
	if !goOn() {
		return nothing()
	}
	err := runWithProgress(i.Terminal, im, "done", rows, func() error { return im.Run(ctx, rows) })
	bulk.Settle(rows, bulk.Left, "the import ended before it")
	n := bulk.Counts(rows)
	i.Say("%d imported, %d imported before, of %d", n[bulk.Imported], n[bulk.Before], len(rows))
	switch {
	case errors.Is(err, context.Canceled):
		return errors.New("it was interrupted; run the same command again to continue")
	case err != nil:
		return earlyEndError(err)
	case n[bulk.Imported]+n[bulk.Before] < len(rows):
		return fmt.Errorf("not all was imported: %s", describeFailedRows(rows))
	}
	switch {
	case i.file == "-":
	case slices.ContainsFunc(rows, func(r *bulk.Row) bool { return len(r.Notes) > 0 }):
		i.Say("%s still has the secrets: destroy it after you have read the report's notes and tried a code", i.file)
	default:
		i.Say("%s still has the secrets: destroy it", i.file)
	}
	return nil
}

// earlyEndError wraps only a node's decision. Other causes are dropped, because their advice is for single requests.
func earlyEndError(err error) error {
	if _, decided := errors.AsType[*client.Problem](err); decided && !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrUnknownOutcome) {
		return fmt.Errorf("the import ended early: %w", err)
	}
	return fmt.Errorf("the import ended early: %v; run the same command again to continue", err)
}

// reportDryRun says what a run would do.
func (i *importOptions) reportDryRun(rows []*bulk.Row) error {
	bulk.Settle(rows, bulk.Ready, "")
	n := bulk.Counts(rows)
	i.Say("%d ready, %d imported before, of %d; nothing was changed", n[bulk.Ready], n[bulk.Before], len(rows))
	if i.policy == "" {
		i.Say("the policy was not checked: that needs --policy-credentials")
	}
	if n[bulk.Ready]+n[bulk.Before] < len(rows) {
		return fmt.Errorf("not all would be imported: %s", describeFailedRows(rows))
	}
	return nil
}

// describeFailedRows names the first rows that can't be imported, and counts the others.
func describeFailedRows(rows []*bulk.Row) string {
	const most = 5
	var parts []string
	n := 0
	for _, r := range rows {
		if r.Outcome == bulk.Imported || r.Outcome == bulk.Before || r.Outcome == bulk.Ready || r.Outcome == bulk.Left {
			continue
		}
		if n++; n <= most {
			parts = append(parts, fmt.Sprintf("row %d (line %d): %s", r.Row, r.Line, r.Reason))
		}
	}
	if n > most {
		parts = append(parts, fmt.Sprintf("and %d more", n-most))
	}
	return strings.Join(parts, "; ")
}

func (i *importOptions) fetchPolicyIfImportAllowed(ctx context.Context, tenant string) (*wire.Policy, error) {
	o := *i.connection
	o.credentials = i.policy
	cluster, _, err := o.connect()
	if err != nil {
		return nil, err
	}
	defer cluster.Close()
	ctx, cancel := context.WithTimeout(ctx, i.timeout)
	defer cancel()
	t, err := cluster.GetTenant(ctx, tenant)
	if err != nil {
		return nil, fmt.Errorf("reading the policy of %s: %w", tenant, err)
	}
	setting, allowed := "allow_import", t.Policy.AllowImport
	if i.format == phonesFormat {
		setting, allowed = "allow_two_step_import", t.Policy.AllowTwoStepImport
	}
	if !allowed {
		return nil, fmt.Errorf("the policy of %s forbids it; `strongroom policy set %[1]s %s=true` allows it", tenant, setting)
	}
	return &t.Policy, nil
}
