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

	run(blocks(t, "hardware.md#SoftHSM", "sh")...)
	for _, name := range []string{"alice", "bob", "carol"} {
		run(strings.ReplaceAll(blocks(t, "operators.md#Make your key", "sh")[0], "alice", name))
		run("cp ~/.config/strongroom/" + name + "/operator.pub " + name + ".pub")
	}

	const byHand = "install.md#Create a cluster by hand"
	steps, files := blocks(t, byHand, "sh"), blocks(t, byHand, "toml")
	run(steps[0])
	example, err := os.ReadFile(filepath.Join(dir, "n1.toml"))
	rig.Check(t, err)
	config := write("n1.toml", edit(t, string(example), files[0]))
	write("safe.toml", files[1])
	run(steps[1])
	rig.Start(t, "strongroom", strings.Fields(strings.Replace(steps[2], "n1.toml", config, 1))[1:]...)
	rig.Eventually(t, healthy(t, config))

	run("for to in . ~/.config/strongroom/{alice,bob}; do cp data/authority.pem $to; done")
	write(".config/strongroom/client.toml", blocks(t, "operators.md#Connect to the cluster", "toml")[0])
	code := strings.TrimSpace(run("strongroom cluster code; cd ~/.config/strongroom; rm alice/authority.pem; sed -i /^nodes/d client.toml"))
	run(strings.ReplaceAll(blocks(t, "operators.md#Connect to the cluster", "sh")[0], "CLUSTER", code))
	run(blocks(t, "clients.md#Admit a client", "sh")...)
	write("web-1.toml", blocks(t, "clients.md#Admit a client", "toml")[0])
	run(blocks(t, "clients.md#Renew a key", "sh")...)
	run(blocks(t, "clients.md#Extend an admission", "sh")...)
	run(blocks(t, "tenants.md#Set a policy", "sh")...)
	if said := run(blocks(t, "tenants.md#Add a first authenticator", "sh")...); !strings.Contains(said, "accepted") {
		t.Errorf("the first code isn't accepted:\n%s", said)
	}
	helpPeople(t, run)
	meetStandards(t, run)
	run(blocks(t, "clients.md#Suspend a client", "sh")...)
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

// blocks returns the code blocks in one language of a section, which is named as PAGE#HEADING and has a heading of level 2.
func blocks(t *testing.T, section, language string) (all []string) {
	t.Helper()
	page, heading, _ := strings.Cut(section, "#")
	text := rig.Page(t, page)
	_, body, _ := strings.Cut(text, "## "+heading+"\n") // of the second level or below
	body, _, _ = strings.Cut(body, "\n## ")
	for _, block := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```").FindAllStringSubmatch(body, -1) {
		all = append(all, block[1])
	}
	if all == nil {
		t.Fatalf("%s has no block of %s", section, language)
	}
	return all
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
