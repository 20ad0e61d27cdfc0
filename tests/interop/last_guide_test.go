//go:build interop

package interop

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// These tests run the API guide and the examples of the last release, unchanged, against today's test server.

const guidePage = "appliance/docs/develop/api.md"

// unpackLastGuide returns a folder with the last release's guide and examples. It needs a clone with its history.
func unpackLastGuide(t *testing.T) (dir string) {
	t.Helper()
	need.Installed(t, need.SoftHSM, "curl", "jq", "oathtool", "openssl")
	_, commit := rig.LastRelease(t)
	dir = t.TempDir()
	rig.Shell(t, "../..", "git archive "+commit+" "+guidePage+" api/examples api/openapi-front-end.json | tar -x -C "+dir)
	return dir
}

func TestGuideOfLastReleaseStillWorks(t *testing.T) {
	need.Installed(t, "python3", "node", "javac")
	dir := unpackLastGuide(t)
	page, err := os.ReadFile(filepath.Join(dir, guidePage))
	rig.Check(t, err)
	blocks := slices.DeleteFunc(codeblock.Parse(guidePage, string(page)), func(block codeblock.Block) bool {
		return !codeblock.IsName(block.Label)
	})
	server, life, programs := blocks[0], blocks[1:len(blocks)-1], blocks[len(blocks)-1]

	command, file, _ := strings.Cut(server.Text, "| tee ")
	words := strings.Fields(command)
	addresses := rig.Start(t, words[0], words[1:]...).Await(`\{.*"socket".*\}\n`)
	rig.Write(t, filepath.Join(dir, strings.TrimSpace(file)), addresses)

	var script string
	for _, block := range life {
		script += block.Text
	}
	expectPromisedAnswers(t, dir, script)

	variables, _, _ := strings.Cut(script, "\n")
	if out := rig.Shell(t, dir, variables+"\n"+programs.Text); out != strings.Repeat("Code: Welcome.\n", 3) {
		t.Errorf("the three programs print: %s", out)
	}
}

// expectPromisedAnswers runs a script whose comments give the outcome or the state of each answer.
func expectPromisedAnswers(t *testing.T, dir, script string) {
	t.Helper()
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

	if len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("the guide promises %q, and gets %q:\n%s", want, got, out)
	}
}

func TestDjangoExampleOfLastReleaseStillPassesItsTests(t *testing.T) {
	need.Installed(t, need.Django)
	site := filepath.Join(unpackLastGuide(t), "api/examples/django_site")
	out := rig.Shell(t, site, "STRONGROOM_BINARY='"+rig.Binary(t)+"' ./manage.py test")
	if t.Log(out); !regexp.MustCompile(`Ran [1-9]\d* tests`).MatchString(out) {
		t.Error("Django has found no tests")
	}
}
