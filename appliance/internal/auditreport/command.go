package auditreport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
	"strongroom.internal/cluster/durable"
)

// Command makes one report.
type Command struct {
	Export, Policy, Out    string   // paths
	Names, Since, Follow   string   // paths; empty: none
	MoreExports, MoreNames []string // further paths like Export and Names
	EarlierPolicies        []string // see export.TrustFiles
	Filter                 Filter
	MaxAge                 string                           // see export.ParseMaxAge
	Say                    func(format string, args ...any) // gets the progress and the verdict
}

// The help of the command, for both programs that have it.
const (
	Usage   = "report EXPORT... --policy FILE --out FILE"
	Summary = "Verify exports, and make a report that people can read"
	Help    = `Verifies exports offline, and writes one file. FILE.html answers an auditor's usual questions. FILE.csv has each event
for a spreadsheet. FILE.jsonl has the exact entries. On the page, filters narrow only the sign-ins and the lists of events.

Name several exports, or a folder of them, to read them as one log. They may overlap.
--from and --to are no filters: they choose the period of the verdict and of all answers.
` + export.PeriodHelp + `

Exit code 3: the report is written, but entries of its period may be missing. 4: an export or the names are wrong, and
there is no report, or the report lists a wrong ID token. 7: --since couldn't be checked. 1: a file can't be read or written.`
)

// PathList is a flag that can be repeated.
type PathList []string

func (l *PathList) String() string { return strings.Join(*l, ", ") }
func (l *PathList) Type() string   { return "string" }

func (l *PathList) Set(path string) error {
	*l = append(*l, path)
	return nil
}

// DescribeNamesFlag returns the value, the name and the help of --names.
func (c *Command) DescribeNamesFlag() (value *PathList, name, help string) {
	help = "File with the names that came with an export, or a folder of *.names files; can be repeated"
	return (*PathList)(&c.MoreNames), "names", help
}

// DefineOptions tells a program of each option but the policy and the names.
func (c *Command) DefineOptions(define func(field *string, name, defaultValue, help string)) {
	define(&c.Out, "out", "", "New file for the report: .html, .csv or .jsonl")
	define(&c.Since, "since", "", export.SinceHelp)
	define(&c.Follow, "follow", "", export.FollowHelp)
	define(&c.Filter.Person, "person", "", "Only the events about this account name, login or pseudonym, and what they did at a help desk")
	define(&c.Filter.Range.From, "from", "", export.FromHelp)
	define(&c.Filter.Range.To, "to", "", export.ToHelp)
	define(&c.MaxAge, "max-age", "", export.MaxAgeHelp)
	define(&c.Filter.Kind, "kind", "", "Only this kind of event, such as sign-in, reset, seed, policy or read")
	define(&c.Filter.Outcome, "outcome", "", "Only this outcome, such as accepted or wrong; refused: all refusals")
	define(&c.Filter.Client, "client", "", "Only the client with this name or SPIFFE ID")
}

// CheckFlags reports the mistakes of a command line.
func (c *Command) CheckFlags() error {
	if !slices.Contains([]string{".html", ".csv", ".jsonl"}, c.format()) {
		return errors.New("--out must name a file that ends in .html, .csv or .jsonl")
	}
	if err := c.Filter.check(); err != nil {
		return err
	}

	_, err := export.ParseMaxAge(c.MaxAge, c.Filter.Range)
	return err
}

func (c *Command) listExports() []string { return append([]string{c.Export}, c.MoreExports...) }

func (c *Command) format() string { return strings.ToLower(filepath.Ext(c.Out)) }

// softMemoryLimit has the garbage collector work harder before a long list of names doubles the memory.
const softMemoryLimit = 220 << 20

// Run writes the report. If export.Refused is true of its error, the export or the names must not be believed. Once
// the report is written, the error is that of export.Report.Check.
func (c *Command) Run(ctx context.Context) error {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(softMemoryLimit))
	if _, err := os.Lstat(c.Out); err == nil {
		return fmt.Errorf("%s exists already: remove it, or give --out another name", c.Out)
	}
	if _, err := os.Stat(filepath.Join(filepath.Dir(c.Out), "export.json")); err == nil {
		return fmt.Errorf("%s would be inside an export, which then wouldn't verify: give --out another folder", c.Out)
	}
	file, err := os.CreateTemp(filepath.Dir(c.Out), ".unverified-report-*")
	if err != nil {
		return fmt.Errorf("writing %s: %w", c.Out, err)
	}
	defer os.Remove(file.Name())
	buffered := bufio.NewWriterSize(file, 1<<20)
	v, err := c.verifyAndWrite(ctx, buffered)
	if err == nil {
		err = errors.Join(buffered.Flush(), file.Sync())
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	if err := durable.Rename(file.Name(), c.Out); err != nil {
		return err
	}
	return c.sayVerdict(v)
}

func (c *Command) sayVerdict(v *verdict) error {
	for _, note := range v.Notes {
		c.Say("%s", strings.Trim(strconv.Quote(note), `"`))
	}
	c.Say("verified %d entries, and wrote %s", v.Entries, c.Out)
	if c.Filter.String() != "" {
		c.Say("%d of them pass the filters", v.Selected)
	}
	if v.HasCutLists {
		c.Say("long lists on the page are cut, and say so; a report as .csv has all events")
	}
	for _, warning := range listTokenWarnings(v.Tokens) {
		c.Say("%s", warning)
	}
	return v.Check()
}

// writer is a format of reports.
type writer interface {
	// add gets each event of the range in order. It must not keep the event.
	add(e *event, isSelected bool) error
	// finish is called only if the export is verified.
	finish(v *verdict) error
}

func (c *Command) newWriter(out io.Writer, names *people) (writer, error) {
	switch c.format() {
	case ".csv":
		return newCSVWriter(out)
	case ".jsonl":
		return &entryWriter{out: out}, nil
	}
	return newPage(out, names), nil
}

// readInputs reads all files but the exports.
func (c *Command) readInputs(ctx context.Context, opened *export.Series) (*export.Trust, *people, error) {
	trust, err := opened.ReadTrust(export.TrustFiles{
		Policy: c.Policy, Since: c.Since, Follow: c.Follow, EarlierPolicies: c.EarlierPolicies,
	})
	if err != nil {
		return nil, nil, err
	}
	names, err := c.readNames(ctx, opened)
	return trust, names, err
}

func (c *Command) verifyAndWrite(ctx context.Context, out io.Writer) (*verdict, error) {
	opened, err := export.OpenSeries(ctx, c.listExports(), c.Say)
	if err != nil {
		return nil, err
	}
	defer opened.Close()
	trust, names, err := c.readInputs(ctx, opened)
	if err != nil {
		return nil, err
	}
	v, options := &verdict{Command: c, policyText: trust.EarlierText + trust.PolicyText}, trust.Options
	isSelected, err := c.Filter.newMatcher(names)
	if err != nil {
		return nil, err
	}
	w, err := c.newWriter(out, names)
	if err != nil {
		return nil, err
	}

	isSinceStart, err := export.Asked{From: opened.ResolvePeriod(c.Filter.Range).From}.Matcher()
	if err != nil {
		return nil, err
	}
	isInPeriod, err := opened.ResolvePeriod(c.Filter.Range).Matcher()
	if err != nil {
		return nil, err
	}

	events := newInterpreter(names, func(e *event) error {
		if p, isPage := w.(*page); isPage && !isSinceStart(e.signed) {
			p.addEarlier(e)
		}
		if !isInPeriod(e.signed) {
			return nil
		}
		selected := isSelected(e)
		if selected {
			v.Selected++
		}
		return w.add(e, selected)
	})
	if options.MaxAge, err = export.ParseMaxAge(c.MaxAge, c.Filter.Range); err != nil {
		return nil, err
	}
	options.Progress = export.Progress(c.Say)
	options.Each = func(_ string, e *audit.Entry) error { return events.add(e) }
	options.Around, options.FollowTokens = options.Each, true
	_, options.ReadEarlier = w.(*page)
	if v.Report, err = opened.Verify(ctx, c.Filter.Range, options); err != nil {
		return nil, err
	}
	defer v.Close()
	if err := events.flush(); err != nil {
		return nil, err
	}
	return v, errors.Join(w.finish(v), trust.SaveNextPolicy())
}
