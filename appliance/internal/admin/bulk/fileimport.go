package bulk

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/tokenfile"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/appliance/internal/base/term"
)

// FileImport is one run of `strongroom account import`: it reads a file, runs an [Import], and reports. Its options are the
// flags of that command, which its messages name.
type FileImport struct {
	*term.Terminal
	Path       string // "-" is stdin
	FileFormat string // "auto", PhonesFormat or a tokenfile.Format

	// At most one of these says which account a token goes to.
	AccountsFile string // see ReadMapping
	Account      string // the account of all tokens
	AccountFrom  string // a Field

	FindOwner FindOwner // nil: the names are those of accounts, and no logins

	Table         TableOptions // for Path. With AccountsFile, AccountColumn is for that file
	AccountsSheet string       // the sheet of AccountsFile
	Country       string       // see PhoneOptions

	KeyFile, PasswordFile string // for an encrypted PSKC file
	ReportFile            string // empty: stdout
	JournalFile           string // empty: a file in the user's state directory

	SkipBad    bool // import the good rows even if there are bad ones
	DryRun     bool
	Incomplete bool // accept a migration from which some QR codes are missing

	// These give out key fobs.
	Serial     string // take only the token with this serial number
	SkipStock  bool   // pass over the tokens that AccountsFile gives to nobody
	AskCodes   bool   // read two codes of an HOTP token, to find its counter
	SameSerial bool   // another account may have a token with the same serial number

	// These are passed on to the Import.
	Proofs         Proofs
	Create, Beside bool
	TwoStep        bool
	Concurrency    int
	Timeout        time.Duration

	// Connect is called after the file was read. FileImport closes the client.
	Connect func() (Connection, error)
	// ConnectForPolicy returns the client of an operator or auditor, which FileImport closes. If it is nil, the policy isn't checked.
	ConnectForPolicy func() (*client.Client, error)
}

// Connection is a client of the cluster, with the credentials that it uses.
type Connection struct {
	Cluster     *client.Client
	TLS         *tls.Config
	Credentials client.Folder
}

// PhonesFormat is the one format that isn't of tokens.
const PhonesFormat = "phones"

// Run reads, plans, checks, imports and reports.
func (i *FileImport) Run(ctx context.Context) error {
	if i.ReportFile != "" { // at the end it would be too late
		if _, err := os.Stat(filepath.Dir(i.ReportFile)); err != nil {
			return fmt.Errorf("checking the folder for --report: %w", err)
		}
	}
	content, err := i.readInput()
	if err != nil {
		return err
	}
	content, notes, err := convertWorkbook(content, i.Table.Workbook)
	if err != nil {
		return term.WithExit(term.ExitUsage, fmt.Errorf("%s: %w; nothing was imported", i.Path, err))
	}
	defer clear(content)
	for _, note := range notes {
		i.Say("note: %s", note)
	}
	conn, err := i.Connect()
	if err != nil {
		return err
	}
	defer conn.Cluster.Close()
	who, err := i.identifyImporter(ctx, conn)
	if err != nil {
		return err
	}
	im := &Import{
		Cluster: conn.Cluster, Timeout: i.Timeout, File: FileID(content), Target: who.target, Create: i.Create,
		Beside: i.Beside, Concurrency: i.Concurrency, Proofs: i.Proofs, NamesAsWritten: i.Table.NamesAsWritten,
		TwoStep: i.TwoStep,
	}
	mapping, err := i.loadMapping()
	if err != nil {
		return fmt.Errorf("%w; nothing was imported", err)
	}
	i.sayWhoMustEnrolAgain(content, mapping)
	if err := i.detectFormat(content); err != nil {
		return err
	}
	if i.TwoStep && i.FileFormat != PhonesFormat {
		return term.WithExit(term.ExitUsage, errors.New("--two-step is for phone numbers, and the file has tokens; leave it out"))
	}

	var rows []*Row
	logins := i.prepareLogins(ctx, conn.Cluster)
	if i.FileFormat == PhonesFormat {
		if i.Serial != "" || i.SkipStock || len(i.Proofs.Invitations) > 0 {
			return term.WithExit(term.ExitUsage, errors.New("the file has phone numbers, but --serial, "+
				"--skip-stock and --invitations are for tokens; leave them out"))
		}
		if mapping != nil && Field(i.AccountFrom) != ByColumn {
			return term.WithExit(term.ExitUsage, errors.New("the file has phone numbers, but --account, --accounts "+
				"and --account-from are for tokens; leave them out, and name each number's account in the file"))
		}
		options := PhoneOptions{
			Account: i.Table.accountChoice(i.Terminal), State: i.Table.State, Country: i.Country, logins: logins,
		}
		i.sayWherePhonesWork()
		rows, err = ReadPhones(bytes.NewReader(content), options)
	} else {
		closeJournal, wrong := i.openJournal(im, who.identity)
		if wrong != nil {
			return wrong
		}
		defer closeJournal()
		rows, err = i.planTokenRows(im, content, mapping, logins)
	}
	if logins != nil && err == nil {
		im.owners, err = logins.owners, logins.failure
	}
	if err == nil {
		err = i.Table.State.CheckColumnsExist()
	}
	if err != nil {
		Settle(rows, Left, "")
		return fmt.Errorf("%w; nothing was imported from %s", err, i.describeInput())
	}
	outcome := i.checkAndImport(ctx, im, rows, who.tenant)
	i.printNotes(rows)
	return errors.Join(outcome, i.writeReport(rows))
}

func (i *FileImport) sayWherePhonesWork() {
	if i.TwoStep {
		i.Say("warning: with --two-step, these users can sign in only at a front-end of your own, " +
			"and not at the portal, RADIUS or PAM")
		return
	}
	i.Say("note: these users get their codes by SMS. That needs the SMS connector and, at a RADIUS gateway, the mode challenge")
}

// planTokenRows reads the tokens of the file, and finds their accounts and what earlier runs did. mapping may be nil.
func (i *FileImport) planTokenRows(im *Import, content []byte, mapping *Mapping, logins *logins) ([]*Row, error) {
	format := tokenfile.Format(i.FileFormat)
	records, err := i.readTokens(format, content)
	if err != nil {
		return nil, err
	}
	if mapping == nil {
		mapping, err = defaultMapping(format)
	}
	if err != nil {
		wipeRecords(records)
		return nil, err
	}
	if records, err = i.chooseRecords(records, mapping); err != nil {
		return nil, err
	}
	mapping.logins = logins
	mapping.again = i.Serial != "" // never for a list: running it again would bring back a token that was lost
	rows, err := Plan(records, mapping, im.Journal, time.Now())
	if n := mapping.Unused(); n > 0 && i.Serial == "" {
		i.Say("%d lines of %s have no token in the file", n, i.AccountsFile)
	}
	if err == nil && i.isHandingOut() {
		if err = i.prepareHandout(rows); err != nil {
			Settle(rows, Left, "")
		}
	}
	return rows, err
}

func wipeRecords(records []tokenrecord.Record) {
	for n := range records {
		records[n].Destroy()
	}
}

// checkAndImport asks the cluster about the rows, and then imports them. Its error describes the import as a whole.
func (i *FileImport) checkAndImport(ctx context.Context, im *Import, rows []*Row, tenant string) error {
	goOn := func() bool {
		return i.SkipBad || Counts(rows)[Bad] == 0 && Counts(rows)[Refused] == 0
	}
	nothing := func() error {
		Settle(rows, Left, "another row can't be imported, so none was")
		return fmt.Errorf("nothing was imported: %s; --skip-bad imports the others from %s",
			describeFailedRows(rows), i.describeInput())
	}
	if !goOn() && !i.DryRun {
		return nothing()
	}
	var policy *wire.Policy
	if i.ConnectForPolicy != nil {
		var err error
		if policy, err = i.fetchPolicyIfImportAllowed(ctx, tenant); err != nil {
			Settle(rows, Left, "nothing was checked")
			return err
		}
	}
	err := runWithProgress(i.Terminal, im, "checked", rows, func() error { return im.Check(ctx, rows, policy) })
	if err == nil {
		err = i.checkOtherOwners(ctx, im, rows)
	}
	if err != nil {
		Settle(rows, Left, "it was not checked")
		return fmt.Errorf("nothing was imported: asking about the accounts: %w", err)
	}
	i.warnOfLoginsAsAccounts(rows)
	if i.DryRun {
		return i.reportDryRun(rows)
	}
	if !goOn() {
		return nothing()
	}
	err = runWithProgress(i.Terminal, im, "done", rows, func() error { return im.Run(ctx, rows) })
	Settle(rows, Left, "the import stopped before it reached this row")
	n := Counts(rows)
	i.Say("%d imported, %d imported before, of %d", n[Imported], n[Before], len(rows))
	switch {
	case errors.Is(err, context.Canceled):
		return errors.New("it was interrupted; run the same command again to continue")
	case err != nil:
		return earlyEndError(err)
	case n[Imported]+n[Before] < len(rows):
		return fmt.Errorf("not all rows were imported: %s", describeFailedRows(rows))
	}
	i.sayWhatToDoWithFile(rows)
	return nil
}

func (i *FileImport) fetchPolicyIfImportAllowed(ctx context.Context, tenant string) (*wire.Policy, error) {
	cluster, err := i.ConnectForPolicy()
	if err != nil {
		return nil, err
	}
	defer cluster.Close()
	ctx, cancel := context.WithTimeout(ctx, i.Timeout)
	defer cancel()
	t, err := cluster.GetTenant(ctx, tenant)
	if err != nil {
		return nil, fmt.Errorf("reading the policy of %s: %w", tenant, err)
	}
	setting, allowed := "allow_import", t.Policy.AllowImport
	if i.FileFormat == PhonesFormat {
		setting, allowed = "allow_two_step_import", t.Policy.AllowTwoStepImport
	}
	if !allowed {
		return nil, fmt.Errorf("the import is refused: the policy of %s forbids it; "+
			"`strongroom policy set %[1]s %s=true` allows it", tenant, setting)
	}
	if t.Policy.PasskeyRequired {
		i.Say("warning: %s has passkey_required, so nothing that is imported signs a user in", tenant)
	}
	return &t.Policy, nil
}

// openJournal opens the journal, or reads it for a dry run.
func (i *FileImport) openJournal(im *Import, identity string) (end func(), err error) {
	path := i.JournalFile
	if path == "" {
		dir := os.Getenv("XDG_STATE_HOME")
		if !filepath.IsAbs(dir) {
			home, err := os.UserHomeDir()
			if err != nil {
				return nil, term.WithExit(term.ExitUsage, fmt.Errorf("%w; give --journal", err))
			}
			dir = filepath.Join(home, ".local", "state")
		}
		path = filepath.Join(dir, "strongroom", "import-"+im.File[:12]+"-"+im.Target[:12]+".journal")
	}
	if i.DryRun {
		im.Journal, err = ReadJournal(path, im.File, im.Target)
		return func() {}, err
	}
	if i.JournalFile == "" {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return nil, fmt.Errorf("making the journal's directory: %w", err)
		}
	}
	im.Journal, err = OpenJournal(path, im.File, im.Target, identity, time.Now())
	if err != nil {
		return nil, err
	}
	return func() { _ = im.Journal.Close() }, nil
}
