//go:build e2e

package e2e

import (
	"cmp"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/inputs"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// TestDjangoExamplePassesItsOwnTests also proves that openapi-front-end.json has what the example uses: those tests
// compare each request with it.
func TestDjangoExamplePassesItsOwnTests(t *testing.T) {
	t.Parallel()
	need.Installed(t, need.SoftHSM, need.Django, "oathtool")
	inputs.AddFiles("../../api/examples", "../../api/openapi-front-end.json")
	out := rig.Shell(t, "../../api/examples/django_site",
		"PYTHONDONTWRITEBYTECODE=1 STRONGROOM_BINARY='"+rig.Binary(t)+"' ./manage.py test")
	if t.Log(out); !regexp.MustCompile(`Ran [1-9]\d* tests`).MatchString(out) {
		t.Error("Django has found no tests")
	}
}

// guidePolicies returns, for each way of making a tenant, the flags with which the test server has its policy.
func guidePolicies(t *testing.T) map[string][]string {
	t.Helper()
	dir := startServerOfAPIGuide(t)
	rig.Shell(t, dir, `operator() { '`+rig.Binary(t)+`' --client-config "$(jq -r .operator_config dev.json)" "$@"; }
		operator policy set acme allow_reveal=true --new-tenant --yes
		operator policy get acme --output json >policy-set.json`)

	const example = "../../appliance/internal/admin/company/company.example.toml"
	inputs.AddFiles(example)
	company, err := os.ReadFile(example)
	rig.Check(t, err)
	_, settings, _ := strings.Cut(string(company), "[policy]\n")
	settings, _, _ = strings.Cut(settings, "\n[")
	const addedByApply = "managed = true\nfold_names = true\nsecond_factor = 'required'\n"
	rig.Write(t, dir+"/company.toml", addedByApply+settings)

	return map[string][]string{
		"dev":          nil,
		"policy set":   {"--policy-file", dir + "/policy-set.json"},
		"company.toml": {"--policy-file", dir + "/company.toml"},
	}
}

// promisedWords returns what the comments of the guide's blocks say that they print.
func promisedWords(script string, isFactorRequired bool) (words []string) {
	for _, comment := range regexp.MustCompile(`(?m)  # ([\w-]+)(?:, or ([\w-]+))?$`).FindAllStringSubmatch(script, -1) {
		word := comment[1]
		if isFactorRequired {
			word = cmp.Or(comment[2], word)
		}
		words = append(words, word)
	}
	return words
}

func TestAPIGuideLeadsThroughAnAccountsLife(t *testing.T) {
	t.Parallel()
	script := codeblock.Text(t, "block:api-sign-in", "block:api-enrol", "block:api-remember", "block:api-new-phone",
		"block:api-sms", "block:api-password", "block:api-reset", "block:api-suspend", "block:api-lost", "block:api-delete")

	for name, flags := range guidePolicies(t) {
		t.Run(name, func(t *testing.T) {
			got := strings.Fields(rig.Shell(t, startServerOfAPIGuide(t, flags...), script))
			if want := promisedWords(script, name == "company.toml"); !slices.Equal(got, want) {
				t.Errorf("the guide promises\n%q, and gets\n%q", want, got)
			}
		})
	}
}

func TestAPIGuideProgramsSignIn(t *testing.T) {
	t.Parallel()
	need.Installed(t, "python3", "node", "javac")
	const name = "zoë-1042" // has to be escaped in a URL
	dir := startServerOfAPIGuide(t, "--account", name)
	variables, _, _ := strings.Cut(codeblock.Text(t, "block:api-sign-in"), "\n")

	for line := range strings.Lines(codeblock.Text(t, "block:api-programs")) {
		app, program, _ := strings.Cut(strings.Replace(line, "u-1042", name, 1), "|")
		script := variables + "; export LC_ALL=C.UTF-8; right=$(" + app + ")\n" +
			"for code in $right $right 12345; do echo $code |" + strings.TrimSpace(program) + " || echo failed; done"
		if out := rig.Shell(t, dir, script); out != "Code: Welcome.\n"+strings.Repeat("Code: Refused: wrong\nfailed\n", 2) {
			t.Errorf("%s with the same code twice and a typo: %s", program, out)
		}
		rig.Check(t, os.Remove(filepath.Join(dir, "mark-"+url.PathEscape(name)))) // each program has to store it
	}
}

func TestAPIGuideProgramsLetInOnlyWithAPermit(t *testing.T) {
	t.Parallel()
	need.Installed(t, "python3", "node", "javac")
	dir := startServerOfAPIGuide(t)
	firstSignIn := codeblock.Text(t, "block:api-sign-in")
	rig.Shell(t, dir, firstSignIn+`echo -n $mark >mark-lost
		user=suspended permit=; ask PUT /suspension '{"suspended": true}'`)
	variables, _, _ := strings.Cut(firstSignIn, "\n")
	answers := map[string]string{
		"unknown":   `^Welcome.\n$`,
		"suspended": `^Refused: .* is suspended\nfailed\n$`,
		"lost":      `^Refused: .* is missing from this cluster.*\nfailed\n$`,
	}

	for line := range strings.Lines(codeblock.Text(t, "block:api-programs")) {
		_, program, _ := strings.Cut(strings.TrimSpace(line), "|")
		for account, want := range answers {
			script := variables + ";" + strings.Replace(program, "u-1042", account, 1) + " </dev/null || echo failed"
			if got := rig.Shell(t, dir, script); !regexp.MustCompile(want).MatchString(got) {
				t.Errorf("%s says to the user %q: %s", program, account, got)
			}
		}
	}
}

// startServerOfAPIGuide runs the first command of the API guide, with more flags.
// It returns the folder in which the other commands work.
func startServerOfAPIGuide(t *testing.T, flags ...string) (dir string) {
	t.Helper()
	need.Installed(t, need.SoftHSM, "curl", "jq", "oathtool")
	command, file, _ := strings.Cut(codeblock.Text(t, "block:api-server"), "| tee ")
	words := append(strings.Fields(command), flags...)
	addresses := rig.Start(t, words[0], words[1:]...).Await(`\{.*"socket".*\}\n`)

	dir = t.TempDir()
	rig.Write(t, filepath.Join(dir, strings.TrimSpace(file)), addresses)
	inputs.AddFiles("../../api/examples")
	api, err := filepath.Abs("../../api")
	rig.Check(t, err)
	rig.Check(t, os.Symlink(api, filepath.Join(dir, "api")))
	return dir
}
