package pamcheck

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	usualPassword = "auth [success=1 default=ignore] pam_unix.so nullok\nauth requisite pam_deny.so\nauth required pam_permit.so\n"
	withLockout   = "auth required pam_faillock.so preauth\nauth [success=1 default=bad] pam_unix.so\n" +
		"auth [default=die] pam_faillock.so authfail\nauth sufficient pam_faillock.so authsucc\nauth required pam_deny.so\n"
	withDirectory = "auth [success=2 default=ignore] pam_unix.so\nauth [success=1 default=ignore] pam_sss.so use_first_pass\n" +
		"auth requisite pam_deny.so\nauth required pam_permit.so\nauth optional pam_cap.so\n"

	code       = "auth required pam_strongroom.so\n"
	included   = "@include common-auth\n"
	inSubstack = "auth substack common-auth\n"
	secondStep = "auth [success=done cred_insufficient=ignore default=die] pam_strongroom.so\n"
)

func newMachine(t *testing.T, files map[string]string) Machine {
	t.Helper()
	m := Machine{Root: t.TempDir(), Config: "/etc/strongroom/pam.toml"}
	installed := strings.Fields("strongroom unix sss deny permit faillock cap succeed_if other")
	for _, name := range installed {
		files["/usr/lib/security/pam_"+name+".so"] = ""
	}
	for name, text := range files {
		path := filepath.Join(m.Root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

// expectFinding takes "" for no finding, or the text of a fault, or that of a doubt after a question mark.
func expectFinding(t *testing.T, report *Report, want string) {
	t.Helper()
	found := fmt.Sprint(report.Faults)
	if doubt, isDoubt := strings.CutPrefix(want, "?"); isDoubt && len(report.Faults) == 0 {
		found, want = fmt.Sprint(report.Unjudged), doubt
	}
	if !strings.Contains(found, want) || (want == "" && len(report.Faults)+len(report.Unjudged) > 0) {
		t.Errorf("faults %q and doubts %q, want %q", report.Faults, report.Unjudged, want)
	}
}

func TestStackNeedsBothFactorsOnEveryPath(t *testing.T) {
	const without, alone = "without a code, because of ", "with a code alone"
	for name, c := range map[string]struct{ common, sudo, want string }{
		"the recipe":                {usualPassword, inSubstack + code, ""},
		"the recipe with lockout":   {withLockout, inSubstack + code, ""},
		"the recipe with SSSD":      {withDirectory, inSubstack + code, ""},
		"an include":                {usualPassword, included + code, ""},
		"an include with lockout":   {withLockout, included + code, without + "/etc/pam.d/common-auth:4"},
		"the keyword include":       {withLockout, "auth include common-auth\n" + code, without + "/etc/pam.d/common-auth:4"},
		"the code first":            {withLockout, code + included, ""},
		"no module":                 {usualPassword, included + "#" + code, "no auth line has"},
		"the module in a session":   {usualPassword, included + "session required pam_strongroom.so\n", "no auth line has"},
		"an optional module":        {usualPassword, included + "auth optional pam_strongroom.so\n", without + "/etc/pam.d/sudo:2"},
		"a sufficient module":       {usualPassword, "auth sufficient pam_strongroom.so\n" + included, alone},
		"failing open":              {usualPassword, included + "auth [success=ok authinfo_unavail=ignore default=bad] pam_strongroom.so\n", without + "/etc/pam.d/sudo:2"},
		"a jump over the module":    {usualPassword, included + "auth [success=1 default=ignore] pam_succeed_if.so user ingroup ops\n" + code, without + "/etc/pam.d/sudo:2"},
		"a jump out of an include":  {"auth required pam_permit.so\nauth [success=1 default=bad] pam_unix.so\n", included + code, without + "/etc/pam.d/common-auth:2"},
		"no password":               {"", code, alone},
		"an optional password":      {"", "auth optional pam_unix.so\n" + code, alone},
		"a code alone on purpose":   {"", "auth required pam_strongroom.so code_alone\n", ""},
		"app passwords":             {"", "auth required pam_strongroom.so accepts=app_password\n", ""},
		"one field":                 {"", "auth requisite pam_strongroom.so split\nauth requisite pam_unix.so use_first_pass\nauth required pam_strongroom.so accepts=password_and_code\n", ""},
		"one field without a split": {usualPassword, included + "auth required pam_strongroom.so accepts=password_and_code\n", "nobody can sign in"},
		"an unknown first module":   {"", "auth required pam_other.so\n" + code, "?/etc/pam.d/sudo:1 is unknown"},
		"another configuration":     {usualPassword, included + "auth required pam_strongroom.so config=/etc/other.toml\n", "?/etc/other.toml"},
		"a misspelt option":         {usualPassword, included + "auth required pam_strongroom.so degub\n", `sudo:2: the module has no option "degub"`},
		"a misspelt control":        {usualPassword, included + "auth requried pam_strongroom.so\n", "sudo:2 has the unknown control"},
		"a module elsewhere":        {usualPassword, included + "auth required /opt/pam_strongroom.so\n", "isn't installed"},
		"a removed module":          {"auth required pam_tally2.so\n" + usualPassword, inSubstack + code, "common-auth:1: pam_tally2.so isn't installed"},
		"a removed optional module": {usualPassword + "-auth optional pam_mount.so\n", inSubstack + code, ""},
		"a jump that is too short":  {strings.Replace(withDirectory, "success=2", "success=1", 1), inSubstack + code, "common-auth:1: nobody whom pam_unix.so"},
		"a missing include":         {usualPassword, "@include other\n" + code, `includes "other"`},
		"a loop of includes":        {included, included + code, "includes deep"},
		"Windows line endings":      {usualPassword, included + "auth required pam_strongroom.so\r\n", "carriage return"},
		"a continued line":          {usualPassword, included + "AUTH\tRequired \\\n  pam_strongroom.so # the code", ""},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t, map[string]string{"/etc/pam.d/common-auth": c.common, "/etc/pam.d/sudo": c.sudo})
			expectFinding(t, m.Inspect(t.Context()), c.want)
		})
	}
}

func TestServiceThatIsNamedMustExist(t *testing.T) {
	m := newMachine(t, map[string]string{})
	expectFinding(t, m.Inspect(t.Context()), "none of the PAM services")

	m.Services = []string{"ssh"}
	expectFinding(t, m.Inspect(t.Context()), `no PAM service "ssh"`)
}

func TestEachListOfMethodsNeedsBothFactors(t *testing.T) {
	const key, password = "publickey,keyboard-interactive", "password,keyboard-interactive"
	for _, c := range []struct{ stack, methods, want string }{
		{code, key, ""},
		{code, key + ":pam password", ""},
		{code, "any", `with "publickey", sshd lets users in without a code`},
		{code, "password", "nobody can sign in"},
		{code, password, "nobody can sign in"},
		{code, "keyboard-interactive,publickey", "nobody can sign in"},
		{code, "hostbased,keyboard-interactive", "nobody can sign in"},
		{secondStep + included, key + " " + password, ""},
		{secondStep + included, "password", "without a code"},
		{secondStep + included, "publickey,password", "without a code"},
		{included + code, "keyboard-interactive", ""},
		{included + code, "password", "nobody can sign in"},
		{included + "auth required pam_strongroom.so use_first_pass\n", "keyboard-interactive", "nobody can sign in"},
		{"auth optional pam_unix.so\n" + code, "keyboard-interactive", "with a code alone"},
	} {
		t.Run(c.methods, func(t *testing.T) {
			m := newMachine(t, map[string]string{"/etc/pam.d/common-auth": usualPassword, "/etc/pam.d/sshd": c.stack})
			auth, err := m.readStack("/etc/pam.d/sshd", 0)
			if err != nil {
				t.Fatal(err)
			}

			report := &Report{}
			judgeSSHD(sshdSettings{
				methodsKeyword:         c.methods,
				"pubkeyauthentication": "yes", "passwordauthentication": "yes", "kbdinteractiveauthentication": "yes",
			}, auth, "here", report)
			expectFinding(t, report, c.want)
		})
	}
}

func TestMatchBlocksAreFoundInIncludedFiles(t *testing.T) {
	m := newMachine(t, map[string]string{
		sshdConfig:                        "Include sshd_config.d/*.conf\nUsePAM=yes # still for all\nmatch Group ops Address 10.0.0.0/8\n",
		"/etc/ssh/sshd_config.d/one.conf": "Match User backup,ansible\n\tChallengeResponseAuthentication No\n",
	})
	blocks, err := m.readSSHDBlocks()
	if err != nil || len(blocks) != 3 {
		t.Fatalf("%d blocks, %v", len(blocks), err)
	}

	if blocks[0].places["usepam"] != sshdConfig+":2" || blocks[1].settings["kbdinteractiveauthentication"] != "no" {
		t.Errorf("the blocks are %+v and %+v", blocks[0], blocks[1])
	}
	for names, want := range map[string][2]bool{
		"backup": {false, false}, "backup,ansible": {true, false}, "ops": {false, false}, "%ops": {false, true},
	} {
		exempt := strings.Split(names, ",")
		if got := [2]bool{blocks[1].isOnlyFor(exempt), blocks[2].isOnlyFor(exempt)}; got != want {
			t.Errorf("--exempt %s covers the blocks: %v", names, got)
		}
	}
}

func TestEmptyPasswordIsNoFirstFactor(t *testing.T) {
	for shadow, want := range map[string]string{"root::1:::::\nann:*:1:::::\n": "", "ann::1:::::\n": `nullok lets "ann"`} {
		m := newMachine(t, map[string]string{
			"/etc/pam.d/common-auth": usualPassword, "/etc/pam.d/sudo": inSubstack + code, "/etc/shadow": shadow,
		})
		expectFinding(t, m.Inspect(t.Context()), want)
	}
}
