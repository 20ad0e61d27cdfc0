package export

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"strongroom.internal/cluster/audit"
)

// Report is what an export shows, now that it is verified. It has to be closed.
type Report struct {
	Verdict
	TrustDomain string        `json:"trust_domain"`
	Asked       Asked         `json:"asked"`
	From        int64         `json:"from"` // index of the first entry of the range
	To          int64         `json:"to"`   // index after that of the last
	Entries     int64         `json:"entries"`
	MACs        int64         `json:"macs"`       // computed for them
	Coalesced   int64         `json:"coalesced"`  // refused attempts and requests that have no entries of their own
	FirstTime   string        `json:"first_time"` // RFC 3339 with milliseconds; empty when there is no entry
	LastTime    string        `json:"last_time"`
	LogEnds     bool          `json:"log_ends_in_range"` // the checkpoint may be older than the end of the range
	Trees       []TreeReport  `json:"trees"`
	Since       *SinceReport  `json:"consistent_with"`
	Verified    int64         `json:"verified"` // entries in the export, those beside the range included
	Seconds     float64       `json:"seconds"`
	Keys        int64         `json:"distinct_keys"`
	SignIns     *SignInReport `json:"sign_ins,omitempty"`  // if Options.SignIns names a tenant
	Followed    *FollowReport `json:"followed,omitempty"`  // if TrustFiles.Follow names a file
	Tokens      *TokenReport  `json:"id_tokens,omitempty"` // if they were followed, and there are any
	// AfterSince counts the entries between the earlier checkpoint and the first entry of the range.
	AfterSince int64 `json:"-"`
	// ReachesTo is the time of the log's last entry, if the log ends in the range.
	ReachesTo string `json:"-"`
	// Notes say where the export was found, and which hidden files were ignored.
	Notes []string `json:"notes,omitempty"`

	coverage     Coverage
	mostUsedKeys []Total // of the keys, the most used first
	keys         *tally
	operations   *tally // by operation, NUL, outcome
	days         *tally
	day          string // of today
	today        int64  // days since 1970
	first        int64  // Unix milliseconds
	last         int64
}

// TreeReport is what an export shows of a tree.
type TreeReport struct {
	Name   string   `json:"name"`
	Origin string   `json:"origin"`
	First  int64    `json:"first"`
	Size   int64    `json:"size"`
	Root   string   `json:"root"`       // in hex
	From   int64    `json:"from"`       // positions of the range
	To     int64    `json:"to"`         // in this tree
	Signed []string `json:"signed"`     // the policy's names of those whose cosignatures are on its checkpoint
	Chain  string   `json:"chained_by"` // the tree that begins with this one's last checkpoint; empty for the newest
	// Lost is how many entries came after this tree's end and are known to be lost: the cluster went on from a backup.
	Lost int64 `json:"lost,omitempty"`
}

// SinceReport is an earlier checkpoint that the log was proven to be consistent with.
type SinceReport struct {
	Origin string `json:"origin"`
	Size   int64  `json:"size"`
	Root   string `json:"root"`
	// Lost is how many of its entries a restore has lost. Then the log admits that loss, and no root could be compared.
	Lost int64 `json:"lost,omitempty"`
}

const defaultDistinct = 1 << 16

// maxKeysInText is how many of the most used keys the text lists.
const maxKeysInText = 20

func newReport(m *Manifest, most int) *Report {
	if most <= 0 {
		most = defaultDistinct
	}
	return &Report{
		TrustDomain: m.TrustDomain, today: math.MinInt64,
		keys: newTally(most), operations: newTally(most), days: newTally(most),
	}
}

func (r *Report) countEntry(e *audit.Entry) error {
	const dayMillis = 24 * 60 * 60 * 1000
	if r.Entries == 0 {
		r.first = e.Time
	}
	r.last = e.Time
	if today := e.Time / dayMillis; today != r.today {
		r.today, r.day = today, time.UnixMilli(e.Time).UTC().Format(time.DateOnly)
	}
	r.Entries++
	if r.SignIns != nil {
		r.SignIns.countEntry(e)
	}
	if r.Followed != nil {
		if err := r.Followed.checkRemovalIsFollowed(e); err != nil {
			return err
		}
	}
	r.MACs += int64(e.MACs)
	r.Coalesced += int64(e.Coalesced)
	if err := r.days.add(r.day, int64(e.MACs)); err != nil {
		return err
	}
	if err := r.operations.add(e.Operation+"\x00"+e.Outcome, int64(e.MACs)); err != nil {
		return err
	}
	if e.Key == "" {
		return nil
	}
	return r.keys.add(e.Key, int64(e.MACs))
}

func (r *Report) finish(c *checker, took time.Duration) error {
	m := c.manifest
	r.Seconds = took.Seconds()
	if r.Entries > 0 {
		r.FirstTime, r.LastTime = formatTime(r.first), formatTime(r.last)
	}
	r.finishTokens()
	for k, t := range m.Trees {
		tr := TreeReport{
			Name: t.Name, Origin: t.Origin, First: t.First, Size: t.Size, Root: fmt.Sprintf("%x", c.heads[k].root), From: t.From, To: t.To,
			Signed: slices.Clone(c.heads[k].signed), Lost: c.lost[t.Name],
		}
		if k+1 < len(m.Trees) {
			tr.Chain = m.Trees[k+1].Name
		}
		r.Trees = append(r.Trees, tr)
	}
	for total, err := range r.keys.mergedTotals() {
		if err != nil {
			return err
		}
		r.Keys++
		at, _ := slices.BinarySearchFunc(r.mostUsedKeys, total, func(a, b Total) int {
			return cmp.Or(cmp.Compare(b.Entries, a.Entries), strings.Compare(a.Name, b.Name))
		})
		if at < maxKeysInText {
			r.mostUsedKeys = slices.Insert(r.mostUsedKeys, at, total)
			r.mostUsedKeys = r.mostUsedKeys[:min(len(r.mostUsedKeys), maxKeysInText)]
		}
	}
	return nil
}

// ByKey gives the totals of the range for each key, by its id. They may be in files: an error says that they could not be
// read. So for the others.
func (r *Report) ByKey() iter.Seq2[Total, error] { return r.keys.mergedTotals() }

// ByDay gives the totals for each day (UTC), such as 2026-03-31.
func (r *Report) ByDay() iter.Seq2[Total, error] { return r.days.mergedTotals() }

// ByOperation gives the totals for each operation and outcome, which are divided by a NUL in the name.
func (r *Report) ByOperation() iter.Seq2[Total, error] { return r.operations.mergedTotals() }

// Close frees what the totals take.
func (r *Report) Close() {
	for _, t := range []*tally{r.keys, r.operations, r.days} {
		t.removeRunFiles()
	}
}

func formatTime(milli int64) string {
	return time.UnixMilli(milli).UTC().Format("2006-01-02T15:04:05.000Z07:00")
}

// maxRowsInText bounds the rows of a table in text; JSON has all.
const maxRowsInText = 400

// WriteText writes the report for people.
func (r *Report) WriteText(to io.Writer) error {
	w := tabwriter.NewWriter(to, 0, 8, 2, ' ', 0)
	for _, gap := range r.Gaps {
		fmt.Fprintf(w, "incomplete\t%s\n", gap.Text)
	}
	fmt.Fprintf(w, "verified\tevery entry and tile of the export, up to the signed root\n")
	fmt.Fprintf(w, "log of\t%s\n", r.TrustDomain)
	fmt.Fprintf(w, "range\t%s\n", r.describeRange())
	if r.Entries > 0 {
		fmt.Fprintf(w, "first entry\t%d\t%s\nlast entry\t%d\t%s\n", r.From, r.FirstTime, r.To-1, r.LastTime)
	}
	fmt.Fprintf(w, "entries\t%d\n", r.Entries)
	fmt.Fprintf(w, "MACs\t%d\n", r.MACs)
	if r.Coalesced > 0 {
		fmt.Fprintf(w, "without entries\t%d refusals: of locked accounts, of the same wrong text again, or of a client's requests\n", r.Coalesced)
	}
	if r.Since != nil && r.Since.Lost > 0 {
		fmt.Fprintf(w, "not compared\t%s at size %d: a restore has lost its last %d entries, and the log admits that\n",
			r.Since.Origin, r.Since.Size, r.Since.Lost)
	} else if r.Since != nil {
		fmt.Fprintf(w, "consistent with\t%s at size %d, root %s\n", r.Since.Origin, r.Since.Size, r.Since.Root)
	}
	for _, t := range r.Trees {
		if t.Lost > 0 {
			fmt.Fprintf(w, "lost\t%d entries or more after the end of tree %s: the cluster went on from a backup\n", t.Lost, t.Name)
		}
	}
	for _, note := range r.Notes {
		fmt.Fprintf(w, "note\t%s\n", quoteForTerminal(note))
	}
	fmt.Fprintf(w, "speed\t%d entries in %.1f s, %.0f/s\n", r.Verified, r.Seconds, r.entriesPerSecond())
	if r.SignIns != nil {
		r.SignIns.writeText(w)
	}
	if r.Followed != nil {
		r.Followed.writeText(w)
	}
	if r.Tokens != nil {
		r.Tokens.writeText(w)
	}
	fmt.Fprintf(w, "\nTREE\tFROM INDEX\tSIZE\tSIGNED BY\tROOT\n")
	for _, t := range r.Trees {
		fmt.Fprintf(w, "%s\t%d\t%d\t%s\t%s\n", t.Name, t.First, t.Size, t.describeSigners(), t.Root)
	}
	fmt.Fprintf(w, "\nOPERATION\tOUTCOME\tENTRIES\tMACS\n")
	err := writeLimitedRows(w, r.ByOperation(), func(t Total) {
		operation, outcome, _ := strings.Cut(t.Name, "\x00")
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\n", quoteForTerminal(operation), quoteForTerminal(outcome), t.Entries, t.MACs)
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "\nDAY (UTC)\tENTRIES\tMACS\n")
	err = writeLimitedRows(w, r.ByDay(), func(t Total) { fmt.Fprintf(w, "%s\t%d\t%d\n", t.Name, t.Entries, t.MACs) })
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "\nKEY\tENTRIES\tMACS\n")
	for _, t := range r.mostUsedKeys {
		fmt.Fprintf(w, "%s\t%d\t%d\n", quoteForTerminal(t.Name), t.Entries, t.MACs)
	}
	if more := r.Keys - int64(len(r.mostUsedKeys)); more > 0 {
		fmt.Fprintf(w, "(these are the most used; %d more with --output json)\n", more)
	}
	fmt.Fprintln(w, "\nENTRIES of a key are all that name it, also refusals and removals. `report` counts its uses.")
	fmt.Fprintln(w, "MACS are the codes and hashes that the security module has computed.")
	return w.Flush()
}

func (r *Report) entriesPerSecond() float64 {
	if r.Seconds == 0 {
		return 0
	}
	return float64(r.Verified) / r.Seconds
}

func (r *Report) describeRange() string {
	text := "everything"
	switch a := r.Asked; {
	case a.From != "" && a.To != "":
		text = "from " + a.From + " to " + a.To
	case a.From != "":
		text = "from " + a.From + " on"
	case a.To != "":
		text = "up to " + a.To
	}
	switch {
	case !r.Complete:
		return text + ": not proved to be complete"
	case r.Entries == 0:
		return text + ": no entry is in it"
	}
	return text + ": all of it is here"
}

// describeSigners says who vouches for a tree.
func (t TreeReport) describeSigners() string {
	text := strings.Join(t.Signed, " ")
	if t.Chain != "" {
		text = strings.TrimPrefix(text+", tree "+t.Chain, ", ")
	}
	if text == "" {
		text = "a key of the log; the policy wants no cosigners"
	}
	return text
}

func writeLimitedRows(w io.Writer, all iter.Seq2[Total, error], row func(Total)) error {
	n := 0
	for t, err := range all {
		if err != nil {
			return err
		}
		if n++; n <= maxRowsInText {
			row(t)
		}
	}
	if n > maxRowsInText {
		fmt.Fprintf(w, "(%d more with --output json)\n", n-maxRowsInText)
	}
	return nil
}

// quoteForTerminal quotes a text of the log if it has unprintable characters, which a terminal might obey.
func quoteForTerminal(s string) string {
	if s == "" {
		return "-"
	}
	if strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.QuoteToGraphic(s)
	}
	return s
}

// WriteJSON writes the report with all totals, however many there are, as one JSON object.
func (r *Report) WriteJSON(to io.Writer) error {
	head, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	w := bufio.NewWriter(to)
	isOK := r.Check() == nil
	fmt.Fprintf(w, "{\n  \"ok\": %t,%s", isOK, strings.TrimSuffix(strings.TrimPrefix(string(head), "{"), "\n}"))
	type total struct {
		Operation *string `json:"operation,omitempty"`
		Outcome   *string `json:"outcome,omitempty"`
		Day       *string `json:"day,omitempty"`
		Key       *string `json:"key,omitempty"`
		Entries   int64   `json:"entries"`
		MACs      int64   `json:"macs"`
	}
	list := func(name string, all iter.Seq2[Total, error], fill func(*total, string)) error {
		fmt.Fprintf(w, ",\n  %q: [", name)
		between := "\n    "
		for t, err := range all {
			if err != nil {
				return err
			}
			row := total{Entries: t.Entries, MACs: t.MACs}
			fill(&row, t.Name)
			b, err := json.Marshal(row)
			if err != nil {
				return err
			}
			fmt.Fprintf(w, "%s%s", between, b)
			between = ",\n    "
		}
		fmt.Fprintf(w, "\n  ]")
		return nil
	}
	if err := list("operations", r.ByOperation(), func(t *total, name string) {
		operation, outcome, _ := strings.Cut(name, "\x00")
		t.Operation, t.Outcome = &operation, &outcome
	}); err != nil {
		return err
	}
	if err := list("days", r.ByDay(), func(t *total, name string) { t.Day = &name }); err != nil {
		return err
	}
	if err := list("keys", r.ByKey(), func(t *total, name string) { t.Key = &name }); err != nil {
		return err
	}
	fmt.Fprintf(w, "\n}\n")
	return w.Flush()
}
