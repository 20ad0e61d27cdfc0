//go:build e2e

package provision_test

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// startAtTerminal runs a command of alice at a terminal. Each answer is for the prompts that contain its key, and is used up
// if it is one of several. The command's stderr also goes to the file stderr.
func (x *team) startAtTerminal(answers map[string][]string, args ...string) *rig.Terminal {
	c := exec.Command("bash", slices.Concat([]string{"-c", `"$@" 2> >(tee -a stderr); code=$?; wait $!; exit $code`, "-", rig.Binary(x.t)}, args)...)
	c.Dir, c.Env = x.alice.home, bareEnv(x.alice.home)

	return rig.StartInTerminal(x.t, c, func(prompt string) (string, bool) {
		for key, list := range answers {
			if strings.Contains(prompt, key) && regexp.MustCompile(`[:?] $`).MatchString(prompt) {
				answers[key] = list[min(1, len(list)-1):]
				return list[0], true
			}
		}
		return "", false
	})
}

func TestSafeGetsNewSecretsWhenTheirHolderLeaves(t *testing.T) {
	t.Parallel()
	x := newTeam(t, softwareSafe)
	x.buyServers("n1")
	x.servers[0].writeConfig(startBucket(t))
	x.pairServers()
	dora := newPerson(t, "dora")
	create := slices.Concat([]string{"cluster", "create", "--safe", "safe", "--trust-domain", "bank.example"},
		x.codes, []string{x.bob.code, x.carol.code, dora.code})
	x.alice.runAsGiven("software\n"+passphrase+"\n", append(create, "--secret-holder", "carol")...).fails("takes two people")

	creation := x.startAtTerminal(map[string][]string{
		"Who holds": {"carol"}, "Kind of safe": {"software"}, "New passphrase": {passphrase}, "The same again": {passphrase},
		"Do you sign": {"yes"}, "Make a second safe": {"yes"}, "New folder": {"second"},
	}, create...)
	x.bob.run("", "cluster", "connect", "--yes", creation.AwaitCode("srcluster1")).succeeds()
	rig.Check(t, creation.Wait())
	wantMatch(t, creation.Shown(), `(?s)carol takes the keyboard.*drill has passed.*drill has passed.*recovery is proved`)
	old := rig.StateKey.FindAllString(creation.Shown(), -1)
	wantMatch(t, x.awaitVoters(1), `(?s)/safe .* alice +carol .*/second .* alice +carol `)

	said := x.alice.run("", "operators", "change", "--remove", "carol", "--yes").succeeds()
	wantMatch(t, said, "carol is a custodian of the safe .*--renew-secrets")
	x.bob.run("", "proposal", "approve", "--yes", regexp.MustCompile(`proposal approve (\w+)`).FindStringSubmatch(said)[1]).succeeds()
	x.alice.run(old[0]+"\n"+passphrase+"\n", "ceremony", "--safe", "safe").succeeds()
	x.awaitStatusText("the former operator carol had the secrets of the safe")

	rig.Shell(t, x.alice.home, "cp -a safe old-copy")
	const next = "green-heron-compass-12"
	renewal := x.startAtTerminal(map[string][]string{
		"State key of the safe": {old[0]}, "Passphrase of the safe": {passphrase}, "Who holds": {"bob"},
		"New passphrase": {next}, "The same again": {next},
	}, "ceremony", "--safe", "safe", "--renew-secrets")
	rig.Check(t, renewal.Wait())
	firstKey := rig.StateKey.FindString(renewal.Shown())
	x.awaitStatusText(`the second safe "\S*second" .* (former operator)`)
	x.alice.runAsGiven(old[1]+"\n"+firstKey+"\n"+passphrase+"\n", "key", "copy", "--safe", "second", "--to", "safe").fails("has newer secrets")

	copying := x.startAtTerminal(map[string][]string{
		"State key of the safe": {firstKey, old[1]}, "Passphrase of the safe": {next},
	}, "key", "copy", "--safe", "safe", "--to", "second")
	rig.Check(t, copying.Wait())
	if status := x.awaitVoters(1); strings.Contains(status, "carol") || strings.Contains(status, "second safe") {
		t.Errorf("after the renewal:\n%s", status)
	}

	x.alice.run(old[0]+"\n"+passphrase+"\n", "backup", "verify", "--safe", "old-copy").fails("is an old copy")
	for i, folder := range []string{"safe", "second"} {
		key := []string{firstKey, rig.StateKey.FindString(copying.Shown())}[i]
		x.alice.run(old[i]+"\n"+next+"\n", "backup", "verify", "--safe", folder).fails("state key doesn't open")
		x.alice.run(key+"\n"+passphrase+"\n", "backup", "verify", "--safe", folder).fails("isn't the passphrase")
		x.alice.run(key+"\n"+next+"\n", "backup", "verify", "--safe", folder).succeeds()
	}
	if stderr := rig.Shell(t, x.alice.home, "cat stderr"); rig.StateKey.MatchString(stderr) {
		t.Errorf("a state key went to stderr:\n%s", stderr)
	}
}

func TestUnattendedInstallShowsNoSecret(t *testing.T) {
	t.Parallel()
	x := newTeam(t, softwareSafe)
	x.buyServers("n1")
	n1 := x.servers[0]
	n1.writeConfig(startBucket(t))
	x.alice = &person{t: t, home: newHome(t, "job")}
	secrets := rig.Secrets{"operator-passphrase": []byte("an operator's own words"), "safe-passphrase": []byte(passphrase)}
	for _, home := range []string{n1.home, x.alice.home} {
		rig.Check(t, os.Mkdir(home+"/secrets", 0o700))
	}
	for name, secret := range secrets {
		rig.Write(t, x.alice.home+"/secrets/"+name, string(secret)+"\n")
	}
	follow := func(line string) *process {
		return start(t, x.alice.home, "", nil, "bash", "-c", "exec "+strings.Replace(line, "strongroom", rig.Binary(t), 1))
	}

	// `setup --pair` needs root and systemd, and passes its flag on to `pair`.
	pairing := n1.startPairing(strings.Fields(codeblock.Commands(t, "block:unattended-pair")[0])[3:])
	go n1.supervise(pairing)
	rig.Eventually(t, func(context.Context) (err error) {
		secrets["the pairing code"], err = os.ReadFile(n1.home + "/secrets/pairing-code")
		return err
	})
	rig.Write(t, x.alice.home+"/codes", string(secrets["the pairing code"])+x.bob.code+"\n"+x.carol.code+"\n")
	creation := follow(codeblock.Commands(t, "block:unattended-create")[0])
	x.finish(creation, x.bob)

	output := pairing.said() + creation.said()
	for _, line := range codeblock.Commands(t, "block:unattended-copy") {
		output += follow(line).succeeds()
	}
	output += follow("strongroom cluster status --secrets-dir secrets").showsStatus()
	wantMatch(t, output, `(?s)recovery is proved.*recovery: proved.*note: alice alone has the safe "\S*/second"`)

	secrets["the node's PIN"], secrets["the bucket's key"] = []byte(userPIN), []byte(bucketSecret)
	if found := secrets.In([]byte(output)); found != nil || rig.StateKey.MatchString(output) {
		t.Errorf("the output has a state key, or %q:\n%s", found, output)
	}
}
