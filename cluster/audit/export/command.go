package export

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/text"
)

// The commands `audit verify` and `audit receipt`, for both programs that have them.

// VerifyCommand verifies an export.
type VerifyCommand struct {
	Path            string // of the export: a directory or an archive
	Policy          string // path of the policy
	Since           string // path of an earlier export or of a checkpoint; empty: none
	JSON            bool
	SignIns         string   // as in Options
	Follow          string   // as in TrustFiles
	EarlierPolicies []string // as in TrustFiles
	Tokens          string   // path of a text with the ID tokens that applications have kept; empty: none

	// Period is the auditor's own. An open start is the earlier checkpoint or the log's first entry, and an open end is
	// the export's checkpoint.
	Period Asked
	MaxAge string // see ParseMaxAge

	// Say is told how far unpacking has come; it can be nil.
	Say func(format string, args ...any)
}

// The help of the command, for both programs that have it.
const (
	VerifySummary = "Verify that an export is genuine and complete"
	VerifyHelp    = `Verifies an export offline, and prints what it shows: the signers, the first and last entry, and totals
for each operation, day and key.

` + PeriodHelp + `

Exit code 0: the export is genuine, and complete for the period. 3: it is genuine, but incomplete. 4: it or an ID token
is wrong, and the message names the first wrong place. 7: --since or --tokens couldn't be checked. 1: it can't be read.`
	PeriodHelp = `Without --from, the period begins after --since, or with the log's first entry. Without --to, it ends with the
export's checkpoint, which must be from the last 26 hours.`
	SinceHelp  = "Earlier export or checkpoint, to verify that nothing was changed, or left out after it"
	FromHelp   = "First index, day (UTC) or time of the period that has to be complete"
	ToHelp     = "Last index, day (UTC) or time of the period that has to be complete"
	FollowHelp = "New file for the next policy: follow the changes of nodes that the earlier nodes have signed"
	// RequireCompleteHelp describes a flag that the scheduled jobs of release 1.11 have.
	RequireCompleteHelp = "No effect: an incomplete export always gives exit code 3"
)

// The exit codes that only verdicts about the log have. Both programs use them.
const (
	ExitIncomplete = 3 // for ErrIncomplete
	ExitNotChecked = 7 // for ErrNotChecked
)

// DefineOptions tells a program of each option but the policy, the format and --require-complete.
func (v *VerifyCommand) DefineOptions(define func(field *string, name, defaultValue, help string)) {
	define(&v.Since, "since", "", SinceHelp)
	define(&v.Period.From, "from", "", FromHelp)
	define(&v.Period.To, "to", "", ToHelp)
	define(&v.MaxAge, "max-age", "", MaxAgeHelp)
	define(&v.SignIns, "sign-ins", "", "Tenant whose sign-ins to count: those with passkeys, and a list of the others")
	define(&v.Follow, "follow", "", FollowHelp)
	define(&v.Tokens, "tokens", "",
		"File of up to 256 MiB with ID tokens that applications have kept, to check each against the log")
}

// CheckFlags reports the mistakes of a command line.
func (v VerifyCommand) CheckFlags() error {
	_, err := ParseMaxAge(v.MaxAge, v.Period)
	return err
}

// Run writes a report to out: what the export shows, or, as JSON, where it is wrong. It answers an error for which Refused
// is true when the export must not be believed, and otherwise that of Report.Check.
func (v VerifyCommand) Run(ctx context.Context, out io.Writer, progress func(done, total int64)) (err error) {
	out = &escapingWriter{to: out}
	r, err := v.verify(ctx, progress)
	if err != nil {
		return writeRefusalJSON(out, v.JSON, err)
	}
	defer r.Close()

	write := r.WriteText
	if v.JSON {
		write = r.WriteJSON
	}
	return errors.Join(write(out), r.Check())
}

func (v VerifyCommand) verify(ctx context.Context, progress func(done, total int64)) (*Report, error) {
	maxAge, err := ParseMaxAge(v.MaxAge, v.Period)
	if err != nil {
		return nil, err
	}
	if _, err := ReadPolicy(v.Policy); err != nil { // before the export is unpacked, which can take long
		return nil, err
	}
	tokens, err := newTokenReport(v.Tokens)
	if err != nil {
		return nil, err
	}
	e, err := OpenContext(ctx, v.Path, v.Say)
	if err != nil {
		return nil, err
	}
	defer e.Close()
	trust, err := e.ReadTrust(TrustFiles{Policy: v.Policy, Since: v.Since, Follow: v.Follow, EarlierPolicies: v.EarlierPolicies})
	if err != nil {
		return nil, err
	}
	trust.Progress, trust.SignIns, trust.tokens = progress, v.SignIns, tokens
	trust.demand = &demand{v.Period, maxAge}
	r, err := Verify(ctx, e, trust.Options)
	if err != nil {
		return nil, err
	}
	if err := trust.SaveNextPolicy(); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// ReceiptCommand verifies a receipt.
type ReceiptCommand struct {
	Path   string
	Policy string // path of the policy
	JSON   bool

	EarlierPolicies []string // as in TrustFiles
}

// Run writes to out what the receipt proves. Errors are those of VerifyCommand.Run.
func (v ReceiptCommand) Run(out io.Writer) (err error) {
	out = &escapingWriter{to: out}
	defer func() { err = writeRefusalJSON(out, v.JSON, err) }()
	p, err := ReadPolicy(v.Policy)
	if err != nil {
		return err
	}
	if p, _, err = addEarlierPolicies(p, v.EarlierPolicies); err != nil {
		return err
	}
	b, err := readBounded(v.Path, maxReceipt)
	if err != nil {
		return err
	}
	if b, err = text.Decode(b); err != nil {
		return fmt.Errorf("%s: %w", v.Path, err)
	}
	r, err := audit.VerifyReceipt(p, b)
	if err != nil {
		return fmt.Errorf("%s: %w", v.Path, err)
	}
	if v.JSON {
		return writeJSON(out, struct {
			OK       bool            `json:"ok"`
			Entry    json.RawMessage `json:"entry"`
			Position int64           `json:"position"`
			Origin   string          `json:"origin"`
			Size     int64           `json:"size"`
			Root     string          `json:"root"`
			Signed   []string        `json:"signed"`
		}{true, r.Entry.AppendJSON(nil), r.Position, r.Head.Origin, r.Head.Size, fmt.Sprintf("%x", r.Head.Root), r.Head.Signed})
	}
	return writeReceipt(out, r)
}

// maxReceipt bounds a receipt file in bytes; the package audit has a bound of its own below it.
const maxReceipt = 1 << 20

func writeReceipt(out io.Writer, r *audit.Receipt) error {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	e := r.Entry
	fmt.Fprintf(w, "verified\tthe entry is in the signed log\n")
	fmt.Fprintf(w, "log\t%s, size %d, root %x\n", r.Head.Origin, r.Head.Size, r.Head.Root)
	fmt.Fprintf(w, "signed by\t%s\n", quoteForTerminal(strings.Join(r.Head.Signed, " ")))
	fmt.Fprintf(w, "entry\t%d, position %d\n", e.Index, r.Position)
	fmt.Fprintf(w, "time\t%s\n", formatTime(e.Time))
	for _, f := range []struct{ name, value string }{
		{"operation", e.Operation},
		{"outcome", e.Outcome},
		{"tenant", e.Tenant},
		{"account", e.Account},
		{"actor", e.Actor},
		{"request", e.Request},
		{"key", e.Key},
		{"subject", e.Subject},
		{"node", e.Node},
		{"module", e.Module},
		{"detail", e.Detail},
	} {
		if f.value != "" {
			fmt.Fprintf(w, "%s\t%s\n", f.name, quoteForTerminal(f.value))
		}
	}
	fmt.Fprintf(w, "key version\t%d\nMACs\t%d\ncoalesced\t%d\n", e.KeyVersion, e.MACs, e.Coalesced)
	return w.Flush()
}

// Refused says whether an error is about what was verified, and not about reading it.
func Refused(err error) bool {
	var f *Fault
	return errors.As(err, &f) || errors.Is(err, audit.ErrCheckpoint) || errors.Is(err, audit.ErrReceipt) || errors.Is(err, audit.ErrEntry)
}

// writeRefusalJSON writes as JSON why something is refused.
func writeRefusalJSON(out io.Writer, asJSON bool, err error) error {
	if !asJSON || !Refused(err) {
		return err
	}
	answer := struct {
		OK    bool   `json:"ok"`
		Why   string `json:"why"`
		Fault *Fault `json:"fault,omitempty"`
	}{Why: err.Error()}
	errors.As(err, &answer.Fault)
	return errors.Join(err, writeJSON(out, answer))
}

func writeJSON(out io.Writer, v any) error {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// ReadPolicy reads a policy file.
func ReadPolicy(path string) (*audit.Policy, error) {
	p, _, err := ReadPolicyWithText(path)
	return p, err
}

// ReadPolicyWithText also returns the file as UTF-8.
func ReadPolicyWithText(path string) (*audit.Policy, string, error) {
	b, err := readBounded(path, maxPolicy)
	if err != nil {
		return nil, "", err
	}
	if b, err = text.Decode(b); err != nil {
		return nil, "", fmt.Errorf("%s: %w", path, err)
	}
	p, err := audit.ParsePolicy(b)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", path, err)
	}
	return p, string(b), nil
}

// progressInterval is the time between two reports of progress.
const progressInterval = 2 * time.Second

// Progress returns a function that reports through say how many entries are done, of how many, and how fast.
func Progress(say func(format string, args ...any)) func(done, total int64) {
	began := time.Now()
	next := began.Add(progressInterval)
	return func(done, total int64) {
		now := time.Now()
		if now.Before(next) {
			return
		}
		next = now.Add(progressInterval)
		say("%d of %d entries, %.0f/s", done, total, float64(done)/now.Sub(began).Seconds())
	}
}
