package cli

import (
	"bytes"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api"
	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/tests/need"
)

func runShell(t *testing.T, script string) string {
	t.Helper()
	var messages strings.Builder
	shell := exec.Command("bash", "-ec", script)
	shell.Stderr = &messages

	out, err := shell.Output()
	if err != nil {
		need.SkipIfNotFound(t, messages.String())
		t.Fatalf("%s: %v: %s", script, err, &messages)
	}
	return string(out)
}

func runProgram(t *testing.T, args ...string) (said string, code int) {
	var out bytes.Buffer
	code = Program{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out}.Run(t.Context(), args)
	return out.String(), code
}

func TestPrivateKeyIsNeitherPrintedNorCopied(t *testing.T) {
	t.Chdir(t.TempDir())
	key := runShell(t, "ssh-keygen -q -t ed25519 -N '' -f key; cat key")
	for _, args := range [][]string{
		{"policy", "set", "acme", "officers=olga " + key},
		append([]string{"account", "get"}, strings.Fields(key)...),
		{"--output", key},
		{"config", "check", "--config", "key"},
		{"client", "key", "web", "--authority", "key"},
	} {
		said, code := runProgram(t, args...)
		if code == term.ExitOK || !strings.Contains(said, "private key") || strings.Contains(said, strings.Split(key, "\n")[1]) {
			t.Errorf("%v: exit code %d: %s", args[:2], code, said)
		}
	}
	if _, err := os.Stat("web"); err == nil {
		t.Error("the key was taken as an authority")
	}
}

func TestOfficersKeyIsReadAsItWasSaved(t *testing.T) {
	t.Chdir(t.TempDir())
	key := strings.Fields(runShell(t, "ssh-keygen -q -t ed25519 -N '' -f key; cat key.pub"))
	want := []string{"olga " + key[0] + " " + key[1]}
	putty := `ssh-keygen -e -f key.pub | sed 's/$/\r/'` // its comment has a comma
	for _, save := range []string{putty, `sed 's/$/ J\xfcrgen/' key.pub`} {
		p := wire.Policy{OfficerApprovals: 1}
		if err := applyPolicySettings(&p, []string{"officers=olga " + runShell(t, save)}); err != nil {
			t.Fatal(err)
		}
		if got, err := api.Policy(&p); err != nil || !slices.Equal(got.Officers, want) {
			t.Errorf("%s: %q, %v", save, p.Officers, err)
		}
		if _, err := wire.Marshal(p); err != nil {
			t.Errorf("%s can't be sent: %v", save, err)
		}
	}
	p, err := policyfile.Parse([]byte("officers = ['''olga "+runShell(t, putty)+"''']"), wire.Policy{})
	if err != nil || len(p.Officers) != 1 || strings.TrimSpace(p.Officers[0]) != want[0] {
		t.Errorf("in a file: %q, %v", p.Officers, err)
	}
}

func TestOfficersEntryInAnotherEncodingIsRefused(t *testing.T) {
	for _, entry := range []string{"olga \xff\xfessh-ed25519 AAAA", "olga account=j\xfcrgen ssh-ed25519 AAAA"} {
		err := applyPolicySettings(&wire.Policy{}, []string{"officers=" + entry})
		if err == nil || !strings.Contains(err.Error(), "entry 1 is not valid UTF-8") {
			t.Errorf("%q: %v", entry, err)
		}
	}
}

func TestOfficersMistakeQuotesNothing(t *testing.T) {
	for officer, want := range map[string]string{"hunter2": "must be a name, a space", "olga ssh-ed25519\u00a0hunter2": "no-break space"} {
		if err := findOfficerMistake([]string{officer}); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", officer, err)
		}
	}
}

func TestCredentialsSurviveWindows(t *testing.T) {
	t.Chdir(t.TempDir())
	runShell(t, "openssl req -x509 -newkey ed25519 -nodes -subj /CN=ca -keyout ca.key -outform der -out ca.cer")
	if said, code := runProgram(t, "client", "key", "web", "--authority", "ca.cer"); code != term.ExitOK {
		t.Fatal(said)
	}
	runShell(t, `for f in web/*.pem; do sed 's/$/\r/' $f | iconv -t UTF-16 >saved; cat saved >$f; done`)
	if config, err := client.Folder("web").TLS(); err != nil || config.Certificates[0].Leaf.Subject.CommonName != "web" {
		t.Errorf("the folder isn't read: %v", err)
	}
}

func TestModuleCheckSaysHowToGetANodesConfiguration(t *testing.T) {
	said, code := runProgram(t, "module", "check", "--config", t.TempDir()+"/missing.toml")
	if code != 1 || !strings.Contains(said, "strongroom config example") {
		t.Errorf("exit code %d: %s", code, said)
	}
}
