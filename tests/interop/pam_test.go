//go:build interop

package interop

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// installModule builds pam_strongroom.so, and gives it a key.
func (s *site) installModule() {
	s.t.Helper()
	rig.Shell(s.t, "../..", "gcc -shared -fPIC -O2 -Wall -Werror -idirafter bin/include appliance/pam/pam_strongroom.c -l:libpam.so.0 -o "+
		s.dir+"/pam_strongroom.so")
	key, err := s.Rack.IssueClient(rig.Deadline(s.t, rig.Patience), "verifier", s.Name, "pam")
	rig.Check(s.t, err)
	s.useKey(key)
}

func (s *site) useKey(key firmwaresim.Credentials) {
	s.t.Helper()
	rig.Shell(s.t, s.dir, "cp "+s.Rack.ClientConfig(s.t, key, "")+" pam.toml")
}

// pamtester asks a stack of modules about ann, on a machine where she has a password for pam_unix. Its soft limit of address
// space is Dovecot's.
func (s *site) pamtester(stack string, typed ...string) (string, bool) {
	s.t.Helper()
	rig.Write(s.t, s.dir+"/pam.d/test", stack)
	return s.run(typed, "unshare", s.withPAM("sh", "-ec", `cd "$0"
		echo "ann:$(openssl passwd -6 "$1"):4711:4711::/:/bin/false" | cat /etc/passwd - >passwd
		mount --bind passwd /etc/passwd
		ulimit -S -v 262144
		exec pamtester test ann authenticate`, s.dir, rig.Password)...)
}

func TestPAMTakesPasswordAndCodeInOneField(t *testing.T) {
	s := newSite(t)
	s.installModule()
	s.twoFactors(func(password, code string) (string, bool) {
		return s.pamtester(s.printed("block:pam-one-field"), password+code[:3]+" "+code[3:])
	})
}

func TestPAMOptionsAndMessages(t *testing.T) {
	s := newSite(t)
	s.installModule()
	ann := s.Named("ann")
	password := ann.Add(0, wire.NewCredential{AppPassword: &wire.AppPassword{Service: "test"}}).Issued.Password.Reveal()
	rig.SteadyStep()
	seed := ann.Import()
	code, next := rig.Oathtool(t, seed, "--totp"), rig.TOTP(t, seed, time.Now().Add(30*time.Second))
	check := func(before, options string, typed []string, want string) {
		t.Helper()
		said, _ := s.pamtester(s.here.Replace(before+"auth required pam_strongroom.so "+options+"\n"), typed...)
		if !strings.Contains(said, want) {
			t.Errorf("%s%s: %q, want %q", before, options, said, want)
		}
	}
	const in, out, unix = "pamtester: successfully", "pamtester: Authentication failure", "auth optional pam_unix.so nodelay\n"
	check(unix, "use_first_pass", []string{rig.Password, code}, "Password: "+out)
	check("", "use_first_pass", []string{code}, out)
	check("", "accepts=password_and_code", []string{rig.Password + code}, "Error in service module")
	check("", "split", []string{rig.Password + code}, "pamtester: Permission denied")
	check("", "", []string{code + strings.Repeat(" ", 1024) + "x"}, out)
	check(unix, "try_first_pass debug", []string{rig.Password, code}, "Password: Verification code: ")
	check("", "", []string{code}, out) // it is spent
	check(unix, "try_first_pass no_warn expose_account", []string{next}, in)
	check(unix, "use_first_pass accepts=code,app_password", []string{password}, in)
	check("", "accepts=app_password", []string{password}, in)
	check("", "", []string{password}, out)

	auditor, err := s.Rack.IssueClient(rig.Deadline(t, rig.Patience), "auditor", "", "not-a-verifier")
	rig.Check(t, err)
	s.useKey(auditor)
	check("", "", nil, "Tell its administrator")
	rig.Write(t, s.dir+"/pam.toml", fmt.Sprintf("nodes = [%q]\ncredentials = %q\n", rig.FreeAddress(t), auditor.Dir))
	check("", "", nil, "Try again later")
}

// The settings for users and their mailboxes, whose syntax has changed with Dovecot 2.4.
const (
	dovecot23Mailboxes = `mail_location = maildir:%s/mail/%%u
passdb {
  driver = pam
}
userdb {
  driver = static
  args = uid=mail gid=mail allow_all_users=yes
}
`
	dovecot24Mailboxes = `dovecot_config_version = 2.4.0
dovecot_storage_version = 2.4.0
mail_driver = maildir
mail_path = %s/mail/%%{user}
passdb pam {
}
userdb static {
  allow_all_users = yes
  fields {
    uid = mail
    gid = mail
  }
}
`
)

// dovecotMailboxes are those settings for the installed version.
func (s *site) dovecotMailboxes() string {
	s.t.Helper()
	if strings.HasPrefix(rig.Shell(s.t, "", "dovecot --version"), "2.3.") {
		return fmt.Sprintf(dovecot23Mailboxes, s.dir)
	}
	return fmt.Sprintf(dovecot24Mailboxes, s.dir)
}

// dovecot starts an IMAP server with Debian's defaults for PAM, and returns how to log in there as ann.
func (s *site) dovecot(pamBlock, more string) (login func(password string) (said string, in bool)) {
	s.t.Helper()
	s.write("pam.d/dovecot", pamBlock, "account required pam_permit.so\n")
	address := rig.FreeAddress(s.t)
	rig.Check(s.t, os.MkdirAll(s.dir+"/mail", 0o700))
	rig.Shell(s.t, s.dir, "chown mail: mail")
	config := rig.Write(s.t, s.dir+"/dovecot.conf", s.dovecotMailboxes()+fmt.Sprintf(`base_dir = %s/run
state_dir = %[1]s/state
log_path = /dev/stderr
listen = 127.0.0.1
protocols = imap
ssl = no
auth_failure_delay = 0
first_valid_uid = 1
service anvil {
  unix_listener anvil-auth-penalty {
    mode = 0
  }
}
service imap-login {
  inet_listener imap {
    port = %s
  }
}
`, s.dir, strings.TrimPrefix(address, "127.0.0.1:"))+more)
	rig.Start(s.t, "unshare", s.withPAM("dovecot", "-F", "-c", config)...)
	rig.AwaitPort(s.t, address)
	return func(password string) (string, bool) {
		return s.run(nil, "curl", "-sS", "--noproxy", "*", "--user", "ann:"+password, "imap://"+address)
	}
}

// appPasswords work again and again, until they are removed.
func (s *site) appPasswords(ann rig.Person, login func(string) (string, bool)) {
	s.t.Helper()
	issued := ann.Add(0, wire.NewCredential{AppPassword: &wire.AppPassword{Service: "dovecot"}}).Issued
	for i, want := range []bool{true, true, false} {
		if !want {
			ann.Remove(0, issued.Credential)
		}
		if said, in := login(issued.Password.Reveal()); in != want {
			s.t.Fatalf("login %d with an app password: in is %t, want %t: %s", i+1, in, want, said)
		}
	}
}

func TestDovecotWithRadius(t *testing.T) {
	s := newSite(t)
	s.connect("block:dovecot-gateway")
	s.write("pam_radius_auth.conf", "block:pam-radius-servers", "")
	login := s.dovecot("block:dovecot-radius", "")
	s.appPasswords(s.Named("ann"), login)
	s.twoFactors(func(password, code string) (string, bool) { return login(password + code) })
}

func TestDovecotWithThePAMModule(t *testing.T) {
	s := newSite(t)
	s.installModule()
	more := ""
	if _, raises := s.run(nil, "sh", "-c", "ulimit -v 262144 && ulimit -v unlimited"); !raises {
		t.Log("root can't raise a hard limit here, so Dovecot gets the manual's setting for containers")
		more = s.printed("block:dovecot-worker")
	}
	s.appPasswords(s.Named("ann"), s.dovecot("block:dovecot-pam", more))
}
