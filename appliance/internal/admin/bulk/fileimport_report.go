package bulk

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/durable"
)

// writeReport writes the outcome of each row.
func (i *FileImport) writeReport(rows []*Row) error {
	if i.ReportFile == "" {
		return i.Print(rows)
	}
	var b bytes.Buffer
	for _, r := range rows {
		line, err := wire.Marshal(r)
		if err != nil {
			return fmt.Errorf("writing the report: %w", err)
		}
		b.Write(append(line, '\n'))
	}
	if err := durable.WriteFile(i.ReportFile, b.Bytes(), 0o600); err != nil {
		return fmt.Errorf("writing the report: %w", err)
	}
	return nil
}

// printNotes repeats the first notes of the report, each once, so that nobody has to search it for them.
func (i *FileImport) printNotes(rows []*Row) {
	const most = 12
	var first []string
	count, line := map[string]int{}, map[string]int{}
	for _, r := range rows {
		for _, note := range r.Notes {
			if count[note]++; count[note] == 1 {
				first, line[note] = append(first, note), r.Line
			}
		}
	}
	for _, note := range first[:min(len(first), most)] {
		switch n := count[note]; {
		case n > 1:
			i.Say("note on %d rows, from line %d on: %s", n, line[note], note)
		case strings.HasPrefix(note, "it ") || strings.HasPrefix(note, "its "):
			i.Say("note on line %d: %s", line[note], note)
		default:
			i.Say("note: %s", note)
		}
	}
	if len(first) > most {
		i.Say("the report has %d more notes", len(first)-most)
	}
}

// runWithProgress runs work, and prints its progress: often and in one line to a terminal, seldom to a file.
func runWithProgress(t *term.Terminal, im *Import, verb string, rows []*Row, work func() error) error {
	total := 0
	for _, r := range rows {
		if r.Outcome == "" {
			total++
		}
	}
	every, end := 10*time.Second, "\n"
	if f, ok := t.Err.(*os.File); ok && term.IsTerminal(f) {
		every, end = 200*time.Millisecond, "\r"
	}
	tick := time.NewTicker(every)
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		defer tick.Stop()
		shown := false
		for {
			select {
			case <-tick.C:
				note := ""
				if im.IsWaiting() {
					note = busyNote
				} else if end == "\r" {
					note = strings.Repeat(" ", len(busyNote)) // overwrites it
				}
				fmt.Fprintf(t.Err, "strongroom: %d of %d %s%s%s", im.Handled(), total, verb, note, end)
				shown = true
			case <-stop:
				if shown && end == "\r" {
					fmt.Fprintln(t.Err)
				}
				return
			}
		}
	}()
	err := work()
	close(stop)
	<-stopped
	return err
}

const busyNote = "; the TPMs are busy, and sign-ins go first"

// reportDryRun says what a run would do.
func (i *FileImport) reportDryRun(rows []*Row) error {
	Settle(rows, Ready, "")
	n := Counts(rows)
	i.Say("%d ready, %d imported before, of %d; nothing was changed", n[Ready], n[Before], len(rows))
	if i.ConnectForPolicy == nil {
		i.Say("the policy was not checked: that needs --policy-credentials")
	}
	if n[Ready]+n[Before] < len(rows) {
		return fmt.Errorf("not all rows would be imported: %s", describeFailedRows(rows))
	}
	return nil
}

// describeFailedRows names the first rows that can't be imported, and counts the others.
func describeFailedRows(rows []*Row) string {
	const most = 5
	var parts []string
	n := 0
	for _, r := range rows {
		if r.Outcome == Imported || r.Outcome == Before || r.Outcome == Ready || r.Outcome == Left {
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

// earlyEndError wraps only a node's decision. Other causes are dropped, because their advice is for single requests.
func earlyEndError(err error) error {
	if _, decided := errors.AsType[*client.Problem](err); decided && !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrUnknownOutcome) {
		return fmt.Errorf("the import ended early: %w", err)
	}
	return fmt.Errorf("the import ended early: %v; run the same command again to continue", err)
}
