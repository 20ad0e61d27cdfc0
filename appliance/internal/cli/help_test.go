package cli

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/appliance/internal/base/term"
)

func TestHelpListsTheRecommendedWayFirst(t *testing.T) {
	for command, want := range map[string][]string{
		"": {
			"Getting started: setup operators cluster connect dev",
			"By hand, and in emergencies: pair init join restore clock",
		},
		"connect": {
			"Getting started: example plan apply explain",
			"Connectors: portal helpdesk directory radius pam agent lemonldap privacyidea siem sms",
		},
	} {
		sections := listHelpSections(readHelp(t, command))
		if len(sections) == 0 {
			t.Fatalf("the help of %q lists no commands", command)
		}

		if diff := cmp.Diff(want, []string{sections[0], sections[len(sections)-1]}); diff != "" {
			t.Errorf("first and last section in the help of %q (-want +got):\n%s", command, diff)
		}
	}
}

func TestHelpOpensWithTasksThatNameCommands(t *testing.T) {
	opening, _, _ := strings.Cut(readHelp(t, ""), "Usage:")
	if !strings.Contains(opening, manualPath) {
		t.Errorf("the help doesn't say where the manual is:\n%s", opening)
	}

	for _, task := range commonTasks {
		command := regexp.MustCompile(`  +(.*)`).FindStringSubmatch(task)[1]
		c, _, err := newRootCommand(&term.Terminal{}, "").Find(strings.Fields(command))
		if err != nil || c.HasSubCommands() || !strings.Contains(opening, task) {
			t.Errorf("%q names no command, or isn't shown: %v", task, err)
		}
	}
}

func TestHelpOfAWayByHandPointsToTheRecommendedOne(t *testing.T) {
	for _, way := range []struct{ command, inSummary, inHelp string }{
		{"setup", "--pair", "setup --pair"},
		{"pair", "prefer 'setup --pair'", "setup --pair"},
		{"init", "prefer 'cluster create'", "cluster create"},
		{"join", "prefer 'setup --pair'", "setup --pair"},
		{"restore", "prefer 'cluster restore'", "cluster restore"},
	} {
		c, _, err := newRootCommand(&term.Terminal{}, "").Find(strings.Fields(way.command))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(c.Short, way.inSummary) {
			t.Errorf("%s: the summary %q lacks %q", way.command, c.Short, way.inSummary)
		}

		opening, _, _ := strings.Cut(readHelp(t, way.command), "\n")
		if !strings.HasPrefix(opening, "Prefer ") || !strings.Contains(opening, "strongroom "+way.inHelp) {
			t.Errorf("%s: the help opens with %q, which doesn't recommend %q", way.command, opening, way.inHelp)
		}
	}
}

// readHelp returns what a command prints for --help.
func readHelp(t *testing.T, command string) string {
	t.Helper()
	var out bytes.Buffer
	if code := run(t.Context(), append(strings.Fields(command), "--help"), nil, &out, &out); code != term.ExitOK {
		t.Fatalf("%s --help: exit code %d:\n%s", command, code, &out)
	}
	return out.String()
}

// listHelpSections returns each list of commands in a help as one line, such as "Title: first second".
func listHelpSections(help string) (sections []string) {
	for _, match := range regexp.MustCompile(`(?m)^(\S.*:)\n((?:  [a-z].*\n)+)`).FindAllStringSubmatch(help, -1) {
		section := match[1]
		if slices.Contains([]string{"Usage:", "Examples:"}, section) {
			continue
		}

		for line := range strings.Lines(match[2]) {
			section += " " + strings.Fields(line)[0]
		}
		sections = append(sections, section)
	}
	return sections
}
