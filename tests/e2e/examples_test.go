//go:build e2e

package e2e

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/tests/inputs"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// TestDjangoExamplePassesItsOwnTests also proves that openapi-front-end.json has what the example uses: those tests
// compare each request with it.
func TestDjangoExamplePassesItsOwnTests(t *testing.T) {
	need.Installed(t, need.SoftHSM, need.Django, "oathtool")
	inputs.AddFiles("../../api/examples", "../../api/openapi-front-end.json")
	out := rig.Shell(t, "../../api/examples/django_site",
		"PYTHONDONTWRITEBYTECODE=1 STRONGROOM_BINARY='"+rig.Binary(t)+"' ./manage.py test")
	if t.Log(out); !regexp.MustCompile(`Ran [1-9]\d* tests`).MatchString(out) {
		t.Error("Django has found no tests")
	}
}

func TestREADMELeadsThroughAnAccountsLife(t *testing.T) {
	dir, script := startServerOfREADME(t), readShellBlocks(t, "ask u-")
	var want, got []string
	for _, comment := range regexp.MustCompile(`(?m)  # (\w+)$`).FindAllStringSubmatch(script, -1) {
		want = append(want, comment[1])
	}

	out := rig.Shell(t, dir, script)
	for answers := json.NewDecoder(strings.NewReader(out)); answers.More(); {
		var answer struct{ Outcome, State string }
		rig.Check(t, answers.Decode(&answer))
		got = append(got, cmp.Or(answer.Outcome, answer.State))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the README promises %q, and gets %q:\n%s", want, got, out)
	}
}

func TestREADMEProgramsSignIn(t *testing.T) {
	need.Installed(t, "python3", "node", "javac")
	const name = "zoë-1042" // has to be escaped in a URL
	dir := startServerOfREADME(t, "u-1042", name)
	variables, _, _ := strings.Cut(readShellBlocks(t, "ask()"), "\n")

	for line := range strings.Lines(readShellBlocks(t, "SignIn.java")) {
		app, program, _ := strings.Cut(strings.Replace(line, "u-1042", name, 1), "|")
		script := variables + "; export LC_ALL=C.UTF-8; right=$(" + app + ")\n" +
			"for code in $right $right 12345; do echo $code |" + strings.TrimSpace(program) + " || echo failed; done"
		if out := rig.Shell(t, dir, script); out != "Code: Welcome.\n"+strings.Repeat("Code: Refused.\nfailed\n", 2) {
			t.Errorf("%s with the same code twice and a typo: %s", program, out)
		}
	}
}

// startServerOfREADME runs the first command of api/README.md, with pairs of old and new words. It returns the folder in
// which the other commands work.
func startServerOfREADME(t *testing.T, replacements ...string) (dir string) {
	t.Helper()
	need.Installed(t, need.SoftHSM, "curl", "jq", "oathtool", "openssl")
	command, file, _ := strings.Cut(readShellBlocks(t, "strongroom dev"), "| tee ")
	words := strings.Fields(strings.NewReplacer(replacements...).Replace(command))
	addresses := rig.Start(t, words[0], words[1:]...).Await(`\{.*"socket".*\}\n`)

	dir = t.TempDir()
	rig.Write(t, filepath.Join(dir, strings.TrimSpace(file)), addresses)
	inputs.AddFiles("../../api/examples")
	api, err := filepath.Abs("../../api")
	rig.Check(t, err)
	rig.Check(t, os.Symlink(api, filepath.Join(dir, "api")))
	return dir
}

// readShellBlocks joins those shell blocks of api/README.md that contain a text.
func readShellBlocks(t *testing.T, text string) (script string) {
	t.Helper()
	page, err := os.ReadFile("../../api/README.md")
	rig.Check(t, err)

	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		if strings.Contains(block[1], text) {
			script += block[1]
		}
	}
	if script == "" {
		t.Fatalf("no command of the README has %q", text)
	}
	return script
}
