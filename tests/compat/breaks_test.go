//go:build e2e

package compat

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// unobserved is the surface of a break that only the manual shows, such as a change of behaviour.
const unobserved = "manual"

// deliberateBreak is a line of breaks.txt.
type deliberateBreak struct {
	surface string // a file of the baseline, without ".txt"; or unobserved
	change  string // as TestProgramsKeepWorking reports it
	step    string // words from its upgrade step in the changelog
}

func readDeliberateBreaks(t *testing.T) (all []deliberateBreak) {
	t.Helper()
	for line := range strings.Lines(read(t, "breaks.txt")) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}

		fields := strings.Split(line, separator)
		if len(fields) != 3 {
			t.Fatalf("breaks.txt: a line needs three fields, separated by %q: %s", separator, line)
		}
		all = append(all, deliberateBreak{surface: fields[0], change: fields[1], step: fields[2]})
	}
	return all
}

// compareWithList returns the changes of a surface that the list lacks, and the list's lines that describe no change.
func compareWithList(surface string, changes []string, list []deliberateBreak) (unlisted, stale []string) {
	unlisted = slices.Clone(changes)
	for _, listed := range list {
		if listed.surface != surface {
			continue
		}

		if i := slices.Index(unlisted, listed.change); i >= 0 {
			unlisted = slices.Delete(unlisted, i, i+1)
		} else {
			stale = append(stale, listed.change)
		}
	}
	return unlisted, stale
}

// expectOnlyListedBreaks fails unless breaks.txt lists exactly the changes that were found in a surface.
func expectOnlyListedBreaks(t *testing.T, surface string, changes []string) {
	t.Helper()
	unlisted, stale := compareWithList(surface, changes, readDeliberateBreaks(t))

	for _, change := range unlisted {
		t.Errorf("this breaks programs that follow the last release's manual. Undo it or, if users gain from it, "+
			"write its upgrade step in the changelog, and add this line to breaks.txt:\n%s",
			strings.Join([]string{surface, change, "WORDS OF THE STEP"}, separator))
	}
	for _, change := range stale {
		t.Errorf("breaks.txt lists a change that doesn't exist: %s", change)
	}
}

// findUpgradeSteps returns the section "Upgrading to ..." of the changelog's newest release, in one line.
func findUpgradeSteps(changelog string) string {
	_, newest, _ := strings.Cut(changelog, "\n## ")
	newest, _, _ = strings.Cut(newest, "\n## ")
	_, steps, _ := strings.Cut(newest, "\n### Upgrading to ")
	steps, _, _ = strings.Cut(steps, "\n### ")
	return strings.Join(strings.Fields(steps), " ")
}

func TestEachBreakHasAnUpgradeStep(t *testing.T) {
	steps := findUpgradeSteps(read(t, "../../appliance/docs/CHANGELOG.md"))

	for _, listed := range readDeliberateBreaks(t) {
		isKnownSurface := surfaces[listed.surface] != nil || listed.surface == goSurface || listed.surface == unobserved
		if !isKnownSurface {
			t.Errorf("breaks.txt: %q is not a surface", listed.surface)
		}
		if !strings.Contains(steps, listed.step) {
			t.Errorf("%s: the newest release's upgrade steps in CHANGELOG.md don't say %q", listed.change, listed.step)
		}
	}
}

func TestUpgradeStepsAreThoseOfTheNewestRelease(t *testing.T) {
	const older = "\n## 1.1.0\n### Upgrading to 1.1\n- Old step.\n"
	for changelog, want := range map[string]string{
		"# Log\n## 1.2.0\n### Upgrading to 1.2\n- New\n  step.\n### Fixes\n- A fix." + older: "1.2 - New step.",
		"# Log\n## 1.2.0\n### Fixes\n- A fix." + older:                                       "",
	} {
		if got := findUpgradeSteps(changelog); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestListExcusesOnlyItsOwnChanges(t *testing.T) {
	list := []deliberateBreak{
		{surface: "commands", change: "a: removed"},
		{surface: "commands", change: "b: removed"},
		{surface: "config", change: "c: removed"},
	}

	unlisted, stale := compareWithList("commands", []string{"a: removed", "c: removed"}, list)
	if diff := cmp.Diff([][]string{{"c: removed"}, {"b: removed"}}, [][]string{unlisted, stale}); diff != "" {
		t.Errorf("unlisted and stale (-want +got):\n%s", diff)
	}
}
