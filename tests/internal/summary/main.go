// Summary reads the output of "go test -json". It prints a line for each package and the output of failed tests, as
// plain "go test" does, and then lists the slowest tests, and the skipped ones by reason.
// Whether tests failed is in the exit code of "go test".
package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"slices"
	"strings"

	"strongroom.internal/tests/need"
)

// maxNames is the most tests that are named for one reason. With -short, hundreds have the same.
const maxNames = 25

// maxSlowest is how many of the slowest tests are listed.
const maxSlowest = 10

// event is a line of the input: see "go doc test2json".
type event struct {
	Action, Package, Test, Output string

	Elapsed float64 // seconds
}

func (e event) testName() string {
	return strings.TrimPrefix(e.Package, "strongroom.internal/") + " " + e.Test
}

// summary collects the events of a run.
type summary struct {
	out     io.Writer
	running map[string]map[string][]byte // the output so far, by package and test; the package's own has no test
	skipped map[string][]string          // tests, by reason
	seconds map[string]float64           // by top-level test
}

func main() {
	if err := summarize(os.Stdin, os.Stdout); err != nil {
		log.Fatalf("reading the output of go test: %v", err)
	}
}

func summarize(in io.Reader, out io.Writer) error {
	s := summary{
		out:     out,
		running: map[string]map[string][]byte{},
		skipped: map[string][]string{},
		seconds: map[string]float64{},
	}

	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Fprintln(out, lines.Text())
			continue
		}
		s.addEvent(e)
	}

	s.printSlowest()
	s.printSkips()
	return lines.Err()
}

func (s summary) addEvent(e event) {
	if s.running[e.Package] == nil {
		s.running[e.Package] = map[string][]byte{}
	}

	switch e.Action {
	case "build-output":
		fmt.Fprint(s.out, e.Output)
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") && e.Output != "PASS\n" {
			s.running[e.Package][e.Test] = append(s.running[e.Package][e.Test], e.Output...)
		}
	case "pass", "fail", "skip":
		if e.Test == "" {
			s.endPackage(e)
		} else {
			s.endTest(e)
		}
	}
}

func (s summary) endTest(e event) {
	output := string(s.running[e.Package][e.Test])
	delete(s.running[e.Package], e.Test)
	s.recordDuration(e)

	switch e.Action {
	case "fail":
		fmt.Fprint(s.out, output)
	case "skip":
		reason := need.FindReason(output)
		s.skipped[reason] = append(s.skipped[reason], e.testName())
	}
}

// endPackage prints the package's result, after the output of tests that never ended, such as those that timed out.
func (s summary) endPackage(e event) {
	if e.Action == "skip" { // it has no tests
		return
	}

	outputs := s.running[e.Package]
	for _, test := range slices.Backward(slices.Sorted(maps.Keys(outputs))) {
		fmt.Fprintf(s.out, "%s", outputs[test])
	}
}

// recordDuration gives a top-level test its own time or the sum of its subtests, whichever is more. Its own time lacks
// that of parallel subtests. Subtests end first.
func (s summary) recordDuration(e event) {
	levels := strings.Split(e.Test, "/")
	e.Test = levels[0]

	switch name := e.testName(); len(levels) {
	case 1:
		s.seconds[name] = max(s.seconds[name], e.Elapsed)
	case 2:
		s.seconds[name] += e.Elapsed
	}
}

func (s summary) printSlowest() {
	maps.DeleteFunc(s.seconds, func(_ string, seconds float64) bool { return seconds < 1 })
	if len(s.seconds) == 0 {
		return
	}

	names := slices.SortedFunc(maps.Keys(s.seconds), func(a, b string) int {
		return cmp.Or(cmp.Compare(s.seconds[b], s.seconds[a]), cmp.Compare(a, b))
	})
	fmt.Fprintln(s.out, "\nThe slowest tests:")
	for _, name := range names[:min(len(names), maxSlowest)] {
		fmt.Fprintf(s.out, "%6.0f s  %s\n", s.seconds[name], name)
	}
}

func (s summary) printSkips() {
	if len(s.skipped) == 0 {
		fmt.Fprintln(s.out, "\nNo test was skipped.")
	}

	for _, reason := range slices.Sorted(maps.Keys(s.skipped)) {
		tests := s.skipped[reason]
		fmt.Fprintf(s.out, "\n%d skipped: %s\n", len(tests), reason)
		if len(tests) > maxNames {
			fmt.Fprintln(s.out, "    TESTFLAGS=-v shows their names")
			continue
		}

		slices.Sort(tests)
		fmt.Fprintln(s.out, "    "+strings.Join(tests, "\n    "))
	}
}
