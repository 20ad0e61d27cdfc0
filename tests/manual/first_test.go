//go:build e2e

package manual

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// people answers for the people at the terminal: the security officer types the PIN, alice signs, and bob approves.
const people = `
strongroom() {
  case "$1 $2" in
  "operators key") command strongroom "$@" --no-passphrase ;;
  init*) echo 12345678 | command strongroom "$@" ;;
  "policy set" | "client admit" | "client extend")
    said=$(command strongroom "$@" --yes 2>&1) || { echo "$said"; return 1; }
    [[ $said == *"no client needs it"* ]] && return
    $(grep -o -m 1 'strongroom proposal approve [a-z0-9]*' <<<"$said") --yes --credentials ~/.config/strongroom/bob ;;
  "client suspend" | "tenant suspend") command strongroom "$@" --yes ;;
  *) command strongroom "$@" ;;
  esac
}
`

// TestFirstStepsLeadToAnAcceptedCode begins with an empty folder, and uses only the commands and files that the manual prints.
func TestFirstStepsLeadToAnAcceptedCode(t *testing.T) {
	t.Parallel()
	dir, api, cluster := t.TempDir(), rig.FreeAddress(t), rig.FreeAddress(t)
	here := strings.NewReplacer(
		`"n1.strongroom.example:7300", "n2.strongroom.example:7300", "n3.strongroom.example:7300"`, fmt.Sprintf("%q", api),
		"n1.strongroom.example:7300", api, "0.0.0.0:7300", api, "n1.strongroom.example:7301", cluster, "0.0.0.0:7301", cluster,
		"127.0.0.1:7302", rig.FreeAddress(t), "/srv/", dir+"/", "/etc/strongroom/", dir+"/etc/", "/var/lib/strongroom", dir+"/data")
	run := func(commands ...string) string {
		t.Helper()
		environment := fmt.Sprintf("unset SOFTHSM2_CONF XDG_CONFIG_HOME; export HOME=%q PATH=%q:$PATH", dir, filepath.Dir(rig.Binary(t)))
		return rig.Shell(t, dir, environment+people+here.Replace(strings.Join(commands, "")))
	}
	write := func(name, text string) string { return rig.Write(t, filepath.Join(dir, name), here.Replace(text)) }

	run(codeblock.Text(t, "block:softhsm-tokens"))
	for _, name := range []string{"alice", "bob", "carol"} {
		run(strings.ReplaceAll(codeblock.Text(t, "block:operator-key"), "alice", name))
		run("cp ~/.config/strongroom/" + name + "/operator.pub " + name + ".pub")
	}

	run(codeblock.Text(t, "block:by-hand-example"))
	example, err := os.ReadFile(filepath.Join(dir, "n1.toml"))
	rig.Check(t, err)
	config := write("n1.toml", edit(t, string(example), codeblock.Text(t, "block:by-hand-node")))
	write("safe.toml", codeblock.Text(t, "block:by-hand-safe"))
	codeblock.CheckOutput(t, "block:by-hand-init-output", run(codeblock.Text(t, "block:by-hand-init")))
	serve := strings.Replace(codeblock.Text(t, "block:by-hand-serve"), "n1.toml", config, 1)
	rig.Start(t, "strongroom", strings.Fields(serve)[1:]...)
	rig.Eventually(t, healthy(t, config))

	run("for to in . ~/.config/strongroom/{alice,bob}; do cp data/authority.pem $to; done")
	write(".config/strongroom/client.toml", codeblock.Text(t, "block:operator-settings"))
	code := strings.TrimSpace(run("strongroom cluster code; cd ~/.config/strongroom; rm alice/authority.pem; sed -i /^nodes/d client.toml"))
	connect := strings.ReplaceAll(codeblock.Text(t, "block:operator-connect"), "CLUSTER", code)
	run(strings.TrimSpace(connect) + " || test $? = 6") // it ends with the status, and there is no backup yet
	code = strings.TrimSpace(run(codeblock.Text(t, "block:client-code")))
	run(strings.ReplaceAll(codeblock.Text(t, "block:client-key", "block:client-admit"), "CODE", code))
	codeblock.CheckOutput(t, "block:client-renew-output", run(codeblock.Text(t, "block:client-renew")))
	run(codeblock.Text(t, "block:client-extend"))
	run(codeblock.Text(t, "block:policy-set", "block:policy-get"))
	said := run(codeblock.Text(t, "block:authenticator-allow", "block:authenticator-add", "block:authenticator-verify"))
	if !strings.Contains(said, "accepted") {
		t.Errorf("the first code isn't accepted:\n%s", said)
	}
	helpPeople(t, run)
	meetStandards(t, run)
	run(codeblock.Text(t, "block:client-suspend"))
}

// healthy asks the node of a configuration whether it is ready.
func healthy(t *testing.T, config string) func(context.Context) error {
	return func(ctx context.Context) error {
		if said, err := exec.CommandContext(ctx, rig.Binary(t), "health", "--config", config).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, said)
		}
		return nil
	}
}

// edit puts each setting of changes in the place of the line that has it in the same table, commented out or not.
func edit(t *testing.T, config, changes string) string {
	t.Helper()
	table := ""
	for line := range strings.Lines(changes) {
		key, _, isSetting := strings.Cut(line, " = ")
		switch {
		case strings.HasPrefix(line, "["):
			table = regexp.QuoteMeta(line)
		case isSetting:
			at := regexp.MustCompile(`(?m)^` + table + `(?:(?:[^\[\n].*)?\n)*?((?:# )?` + key + ` = .*\n)`).FindStringSubmatchIndex(config)
			if at == nil {
				t.Fatalf("the example has no line for %s", line)
			}
			config = config[:at[2]] + line + config[at[3]:]
		}
	}
	return config
}
