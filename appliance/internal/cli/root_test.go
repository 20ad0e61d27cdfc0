package cli

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/tests/codeblock"
)

// TestHelp goes through all commands: each begins with a verb and has an example that its flags and arguments allow.
func TestHelp(t *testing.T) {
	var check func(c *cobra.Command)
	check = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			check(sub)
		}
		if c.HasSubCommands() || c.Hidden {
			return
		}
		if !regexp.MustCompile(`^[A-Z][a-z]+ .*[^.]$`).MatchString(c.Short) {
			t.Errorf("%s: %q doesn't begin with a verb", c.CommandPath(), c.Short)
		}
		if !strings.Contains(c.Example, c.CommandPath()) {
			t.Errorf("%s has no example", c.CommandPath())
		}
	}
	check(newRootCommand(&term.Terminal{}, ""))
	for _, line := range strings.Split(allExamples(newRootCommand(&term.Terminal{}, "")), "\n") {
		checkCommands(t, line)
	}
}

// removedCommands may be named in the changelog, which says what to use instead.
var removedCommands = []string{"connect setup", "radius"}

// TestDocumentedCommands checks that the commands in the documents exist, with their flags and arguments.
func TestDocumentedCommands(t *testing.T) {
	var documents []string
	err := filepath.WalkDir("../../docs", func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, ".md") {
			documents = append(documents, name)
		}
		return err
	})
	if err != nil || len(documents) == 0 {
		t.Fatalf("finding the documents: %d, %v", len(documents), err)
	}
	for _, name := range append(documents, "../../../README.md", "../../../api/README.md") {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, block := range codeblock.Parse(name, string(text)) {
			if block.Language == "sh" || block.Language == "console" {
				for _, line := range block.Commands() {
					checkCommands(t, line)
				}
			}
		}
		for _, inline := range regexp.MustCompile("`strongroom ([^`]*)`").FindAllStringSubmatch(string(text), -1) {
			if filepath.Base(name) == "CHANGELOG.md" && slices.Contains(removedCommands, inline[1]) {
				continue
			}

			c, args, err := newRootCommand(&term.Terminal{}, "").Find(words(inline[1]))
			if err == nil {
				err = c.ParseFlags(args)
			}
			if err == nil && c.HasSubCommands() && c.Flags().NArg() > 0 {
				err = c.Args(c, c.Flags().Args())
			}
			if err != nil && !errors.Is(err, pflag.ErrHelp) {
				t.Errorf("%s: %s: %v", name, inline[0], err)
			}
		}
	}
}

// checkCommands checks the commands of a line as far as that goes without running them.
func checkCommands(t *testing.T, line string) {
	t.Helper()
	for _, text := range regexp.MustCompile(`(?:^|[ (])strongroom [^|>)]*`).FindAllString(line, -1) {
		root := newRootCommand(&term.Terminal{}, "")
		c, args, err := root.Find(words(strings.Trim(text, "( "))[1:])
		if err == nil {
			err = c.ParseFlags(args)
		}
		if err == nil {
			err = c.Args(c, c.Flags().Args())
		}
		if err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func allExamples(c *cobra.Command) string {
	all := c.Example
	for _, sub := range c.Commands() {
		all += "\n" + allExamples(sub)
	}
	return all
}

// words splits a line as a shell does, but for escapes.
func words(line string) (list []string) {
	for _, w := range regexp.MustCompile(`(?:[^\s"']|"[^"]*"|'[^']*')+`).FindAllString(line, -1) {
		list = append(list, strings.NewReplacer(`"`, "", `'`, "").Replace(w))
	}
	return list
}

func TestHelpHasTheDocumentationOfTheAPI(t *testing.T) {
	for command, want := range map[string]string{
		"policy set":     "browser_days int            How long a browser is trusted. Default: 30.",
		"sign-in begin":  "--address string          The IP address of the user.",
		"account create": "--class string",
	} {
		var out bytes.Buffer
		if code := run(context.Background(), append(strings.Fields(command), "--help"), nil, &out, &out); code != 0 ||
			!strings.Contains(out.String(), want) {
			t.Errorf("%s --help: %d, without %q:\n%s", command, code, want, &out)
		}
	}
}

// run runs the program in this process.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return Program{Version: "dev", Stdin: stdin, Stdout: stdout, Stderr: stderr}.Run(ctx, args)
}

func TestMessagesAndDataNeverMix(t *testing.T) {
	var out, errs bytes.Buffer
	if code := run(context.Background(), []string{"version", "--output", "json"}, nil, &out, &errs); code != term.ExitOK ||
		errs.Len() > 0 {
		t.Errorf("version: %d, stderr %q", code, errs.String())
	}
	out.Reset()
	code := run(context.Background(), []string{"config", "check", "--config", "/nowhere"}, nil, &out, &errs)
	if code != term.ExitFailure || out.Len() > 0 || !strings.HasPrefix(errs.String(), "strongroom: ") {
		t.Errorf("a failure: %d, stdout %q, stderr %q", code, out.String(), errs.String())
	}
}
