// Hard collects the evidence that the promises of the README hold, and writes it to tests/REPORT.md. "make verify-hard"
// runs it. Each part can also run alone, and then replaces its own section of the report.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

// options are the command line's.
type options struct {
	schedules int
	soak      time.Duration
	match     string
}

// part is a section of the report.
type part struct {
	name, title string
	run         func(context.Context, options) (string, error)
}

var parts = []part{
	{"schedules", "Three nodes under virtual time", runSchedules},
	{"network", "One node with a bad network", runNetwork},
	{"processes", "Real processes", runProcesses},
	{"faults", "Faults that were planted", plantFaults},
}

const (
	report = "tests/REPORT.md"
	intro  = `# Evidence that the promises hold

` + "`make verify-hard`" + ` runs what is listed here, and writes this page. If a part finds something wrong, it fails, and its
section stays as it was.
`
)

func main() { os.Exit(mainCode()) }

func mainCode() int {
	var o options
	flag.IntVar(&o.schedules, "schedules", 2000, "schedules of faults under virtual time")
	flag.DurationVar(&o.soak, "soak", 10*time.Minute, "how long real nodes are broken while codes are sent to them")
	flag.StringVar(&o.match, "match", "", "plant only the faults whose description, file or test matches this regular expression; writes no report")
	only := flag.String("only", "", "run only this part: schedules, network, processes or faults")
	flag.Parse()
	if o.match != "" {
		*only = "faults"
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var wrong []error
	for _, p := range parts {
		if *only != "" && *only != p.name || ctx.Err() != nil {
			continue
		}
		text, err := p.run(ctx, o)
		if err == nil && o.match == "" {
			err = p.write(text)
		}
		wrong = append(wrong, err)
	}
	if err := errors.Join(wrong...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// write replaces the part's section of the report.
func (p part) write(text string) error {
	old, err := os.ReadFile(report)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	page := bytes.NewBufferString(intro)
	for _, other := range parts {
		section := text
		if other.name != p.name {
			_, rest, found := strings.Cut(string(old), "\n## "+other.title+"\n")
			if !found {
				continue
			}
			section, _, _ = strings.Cut(rest, "\n## ")
		}
		fmt.Fprintf(page, "\n## %s\n%s\n", other.title, strings.TrimSpace(section))
	}
	return os.WriteFile(report, page.Bytes(), 0o644)
}
