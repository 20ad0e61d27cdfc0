package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/admin/invitation"
	"strongroom.internal/appliance/internal/admin/tokenfile"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/module"
)

const importHelp = `Reads a file that another system exported, and adds each token to its account.
The manual's page import-formats.md describes the formats, with examples; a table can also be an .xlsx workbook.
The import needs the key of a front-end, and the policy has to allow it:
allow_import for tokens, allow_two_step_import for phones.

The import first reads the whole file and asks the cluster about every account. If it can't import a row, it imports
none; --skip-bad imports the others. --dry-run stops there.

Which account a token goes to: --account gives all of them to one account. --accounts names a table with the
columns account, and serial, label or column. --account-from takes the serial number, the label, or the column
with the user's name as the name of the account. With a directory, give --by-login and a --client-config with [ldap]:
then these names are logins, UPNs or DOMAIN\name, and each token goes to the account that its owner signs in to.

To assign key fobs, choose one with --serial, or those of a table with --skip-stock. An account that has a factor
needs --step-up or --invitations. So does one that has lost its last factor, if it is managed, or lost that factor
without a step-up less than removal_days ago. A key fob that was returned goes to its next owner once the former one no
longer has it (strongroom credential remove --propose); an HOTP token then needs --codes.

If the import is interrupted, run the same command again: a journal in ~/.local/state/strongroom records the progress. It
belongs to the content of the file, the tenant and the cluster: don't import one file on two machines.

The report has one line of JSON for each row: row, line, account, serial, outcome (imported, imported-before, ready,
bad, refused, unknown, left), credential, reason, and notes on what was guessed or left out. Without --report, the
rows go to stdout. Neither contains secrets. The token file does: destroy it when you have no more tokens to assign.`

func newAccountImportCommand(o *connection) *cobra.Command {
	i := &bulk.FileImport{Terminal: o.Terminal, Connect: o.connectImporter}
	var policyCredentials, invitations string
	c := &cobra.Command{
		Use:   "import FILE",
		Short: "Import another system's tokens or phones from a file, or from stdin with -",
		Long:  importHelp,
		Example: `  strongroom account import tokens.xml --accounts owners.csv --key-file key --dry-run
  strongroom account import phones.csv --create-accounts --report report.jsonl
  strongroom account import fobs.xml --serial 987654321 --account alice --invitations link.txt`,
		RunE: func(c *cobra.Command, args []string) error {
			i.Path, i.Timeout, i.Country = args[0], o.timeout, strings.ToUpper(i.Country)
			if err := o.validateImportFlags(c, i); err != nil {
				return err
			}
			if err := o.prepareImportOwners(i, invitations); err != nil {
				return err
			}
			if policyCredentials != "" {
				i.ConnectForPolicy = func() (*client.Client, error) {
					other := *o
					other.credentials = policyCredentials
					return other.connectClient()
				}
			}
			// Seeds are about to be in this process in clear.
			if err := module.Harden(); err != nil {
				return err
			}
			return i.Run(c.Context())
		},
	}
	f := c.Flags()
	names := []string{"auto", bulk.PhonesFormat}
	for _, format := range tokenfile.Formats() {
		names = append(names, string(format))
	}
	f.StringVar(&i.FileFormat, "format", "auto", "Format of the file: "+strings.Join(names, ", "))
	f.StringVar(&i.AccountsFile, "accounts", "", "CSV or .xlsx with the account of each token")
	f.StringVar(&i.AccountsSheet, "accounts-sheet", "", "Name of the sheet of --accounts (default: the only one with values)")
	f.StringVar(&i.Country, "country", "", "Country of phone numbers without a country code, such as DE or US")
	f.BoolVar(&i.TwoStep, "two-step", false,
		"Import phone numbers for two-step verification, which works only in a front-end of your own")
	addTableFlags(c, &i.Table)
	f.StringVar(&i.Account, "account", "", "The account of all tokens")
	f.StringVar(&i.AccountFrom, "account-from", "", "Field that holds the name of the account: label, serial or column")
	f.StringVar(&i.Serial, "serial", "", "Import only the token with this serial number")
	f.BoolVar(&i.SkipStock, "skip-stock", false, "Skip the tokens that --accounts assigns to nobody")
	f.StringVar(&invitations, "invitations", "", "File with the links of the accounts' invitations, or with the token of one")
	f.BoolVar(&i.AskCodes, "codes", false, "With --serial: read two consecutive codes from an HOTP token, and begin after them")
	f.BoolVar(&i.SameSerial, "same-serial", false,
		"Assign a token even if another account has a different token with its serial number")
	f.BoolVar(&i.Create, "create-accounts", false, "Create accounts that don't exist")
	f.BoolVar(&i.Beside, "beside-existing", false, "Add tokens to accounts that have one with the same parameters")
	f.BoolVar(&i.SkipBad, "skip-bad", false, "Import the good rows even if there are bad ones")
	f.BoolVar(&i.DryRun, "dry-run", false, "Show what would be done, without changing anything")
	f.BoolVar(&i.Incomplete, "incomplete", false, "Accept a migration from which some QR codes are missing")
	f.StringVar(&i.KeyFile, "key-file", "", "File with the pre-shared key of a PSKC file, in hexadecimal")
	f.StringVar(&i.PasswordFile, "password-file", "", "File with the password of a PSKC file, in its first line")
	f.StringVar(&policyCredentials, "policy-credentials", "",
		"Credentials of an operator or auditor, to check the rows against the policy first")
	f.StringVar(&i.ReportFile, "report", "", "Write a line of JSON for each row to this file")
	f.StringVar(&i.JournalFile, "journal", "", "File that records the import's progress")
	f.IntVar(&i.Concurrency, "concurrency", bulk.DefaultConcurrency, "Number of accounts to work on at a time")
	_ = c.RegisterFlagCompletionFunc("format", cobra.FixedCompletions(names, cobra.ShellCompDirectiveNoFileComp))
	_ = c.RegisterFlagCompletionFunc("account-from",
		cobra.FixedCompletions([]string{"label", "serial", "column"}, cobra.ShellCompDirectiveNoFileComp))
	_ = c.MarkFlagDirname("policy-credentials")
	return c
}

func (o *connection) validateImportFlags(c *cobra.Command, i *bulk.FileImport) error {
	wrong := func(format string, args ...any) error { return usageError(c, fmt.Errorf(format, args...)) }
	given := 0
	for _, s := range []string{i.AccountsFile, i.Account, i.AccountFrom} {
		if s != "" {
			given++
		}
	}
	switch {
	case i.FileFormat != "auto" && i.FileFormat != bulk.PhonesFormat &&
		!slices.Contains(tokenfile.Formats(), tokenfile.Format(i.FileFormat)):
		return wrong("--format %s: there is no such format", i.FileFormat)
	case given > 1:
		return wrong("give one of --accounts, --account and --account-from")
	case i.AccountFrom != "" && !slices.Contains([]string{"label", "serial", "column"}, i.AccountFrom):
		return wrong("--account-from must be label, serial or column")
	case i.AccountsSheet != "" && i.AccountsFile == "":
		return wrong("--accounts-sheet needs --accounts")
	case i.SkipStock && i.AccountsFile == "":
		return wrong("--skip-stock needs --accounts")
	case i.AskCodes && (i.Serial == "" || i.Path == "-"):
		return wrong("--codes needs --serial, and the tokens in a file: the codes come from stdin")
	case c.Flags().Changed("serial") && strings.TrimSpace(i.Serial) == "":
		return wrong("--serial is empty; without it, all tokens of the file are imported")
	case i.Country != "" && !bulk.IsCountry(i.Country):
		return wrong("--country %s: give the two letters of ISO 3166, such as DE, GB or US", i.Country)
	case i.Concurrency < 1 || i.Concurrency > bulk.MaxConcurrency:
		return wrong("--concurrency must be 1 to %d", bulk.MaxConcurrency)
	case o.idempotencyKey != "":
		return wrong("an import makes its own idempotency keys")
	}
	return nil
}

// prepareImportOwners gives an import the proofs of its accounts' owners, and the way from a login to an account.
func (o *connection) prepareImportOwners(i *bulk.FileImport, invitationsFile string) (err error) {
	i.Proofs.StepUp = o.stepUp
	if invitationsFile != "" {
		if i.Proofs.Invitations, err = invitation.ReadTokens(invitationsFile); err != nil {
			return term.WithExit(term.ExitUsage, fmt.Errorf("--invitations: %w", err))
		}
	}
	if !o.byLogin {
		return nil
	}
	people, err := o.readClientDirectory()
	i.FindOwner = func(ctx context.Context, cluster *client.Client, login string) (bulk.Owner, error) {
		return o.findOwnerByLogin(ctx, cluster, people, login)
	}
	return err
}

func (o *connection) connectImporter() (bulk.Connection, error) {
	cluster, config, err := o.connect()
	return bulk.Connection{Cluster: cluster, TLS: config.TLS, Credentials: client.Folder(o.credentials)}, err
}
