//go:build interop

package interop

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

// linuxHost has Debian's sshd and sudo with their own files. It is a mount namespace with a copy of /etc, and its sshd
// runs on pipes. Its users are ann, ansible and root, who all have rig.Password and the same key.
type linuxHost struct {
	*site
	counters map[string]int

	mu     sync.Mutex
	syslog strings.Builder
}

const hostSeed = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"

// buildHost runs in the host's folder, with the folder of the unpacked sshd as $1, and the password as $2.
const buildHost = `cp -a /etc etc; mkdir -p dev/{pts,shm} home/{ann,ansible,root}/.ssh etc/ssh/sshd_config.d
ln -s pts/ptmx dev/ptmx; ln -s /proc/self/fd dev/fd
cp "$1/sshd_config" etc/ssh/; cp "$1/sshd.pam" etc/pam.d/sshd
ssh-keygen -q -N '' -t ed25519 -f key; ssh-keygen -q -N '' -t ed25519 -f etc/ssh/ssh_host_ed25519_key
if [ -e "$1/sshd-session" ]; then printf 'SshdSessionPath %s/sshd-session\nSshdAuthPath %s/sshd-auth\n' "$1" "$1" >paths; else : >paths; fi
sed -i -e '1r paths' -e "/^Subsystem/c Subsystem sftp internal-sftp" etc/ssh/sshd_config
grep -q ^sshd: etc/passwd || echo sshd:x:4700:65534::/run/sshd:/usr/sbin/nologin >>etc/passwd
printf '%s\n' ann:x:4711:4711::/home/ann:/bin/sh ansible:x:4712:4712::/home/ansible:/bin/sh >>etc/passwd
sed -i /^root:/d etc/shadow; sed -i '/^root:/s,:/root:,:/home/root:,' etc/passwd; sed -i '/^sudo:/s/$/ann/' etc/group
for user in ann ansible root; do
	echo "$user:$(openssl passwd -6 "$2"):20000:0:99999:7:::" >>etc/shadow; cp key.pub home/$user/.ssh/authorized_keys
done
chown -R 4711 home/ann; chown -R 4712 home/ansible; chmod 755 home home/*
cat >enter <<END
#!/bin/bash
exec unshare --mount bash -ec 'cd "$PWD"; for d in null zero urandom random tty; do : >>dev/\$d; mount --bind /dev/\$d dev/\$d; done
mount --bind /dev/pts dev/pts; mount --bind /dev/shm dev/shm; mount --rbind dev /dev; mount --bind etc /etc; mount --bind home /home
mount -t tmpfs none /run; mkdir /run/sshd; PATH=$1:\$PATH exec "\$@"' - "\$@"
END
cat >askpass <<END
#!/bin/sh
case \$1 in *[Pp]assword*) cat $PWD/password ;; *) cat $PWD/code ;; esac
END
cat >ssh_config <<END
ProxyCommand $PWD/enter $1/sshd -i
UserKnownHostsFile $PWD/known_hosts
StrictHostKeyChecking accept-new
IdentityAgent none
IdentitiesOnly yes
IdentityFile $PWD/key
NumberOfPasswordPrompts 1
END
chmod +x enter askpass`

func newLinuxHost(t *testing.T) *linuxHost {
	t.Helper()
	h := &linuxHost{site: newSite(t), counters: map[string]int{}}
	h.installModule()
	bin, err := filepath.Abs("../../bin")
	rig.Check(t, err)
	rig.Shell(t, h.dir, fmt.Sprintf("umask 022; set -- %q %q\n%s", bin, rig.Password, buildHost))

	for _, name := range []string{"ann", "root"} {
		uri := wire.NewSecret("otpauth://hotp/x?counter=0&secret=" + hostSeed)
		h.Named(name).Add(0, wire.NewCredential{Authenticator: &wire.Authenticator{URI: uri}})
	}
	h.receiveSyslog()
	return h
}

func (h *linuxHost) receiveSyslog() {
	conn, err := net.ListenPacket("unixgram", h.dir+"/dev/log")
	rig.Check(h.t, err)
	h.t.Cleanup(func() { _ = conn.Close() })

	go func() {
		buffer := make([]byte, 4096)
		for {
			n, _, err := conn.ReadFrom(buffer)
			if err != nil {
				return
			}
			h.mu.Lock()
			fmt.Fprintf(&h.syslog, "%s\n", buffer[:n])
			h.mu.Unlock()
		}
	}()
}

func (h *linuxHost) readSyslog() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.syslog.String()
}

// edit changes one of the host's files. Without old, it adds to its end.
func (h *linuxHost) edit(path, old, next string) {
	h.t.Helper()
	content, _ := os.ReadFile(h.dir + path) // a missing file is empty
	text := string(content) + next
	if old != "" {
		text = strings.Replace(string(content), old, next, 1)
	}
	if text == string(content) {
		h.t.Fatalf("%s lacks %q", path, old)
	}
	rig.Check(h.t, os.WriteFile(h.dir+path, []byte(text), 0o644))
}

func (h *linuxHost) nextCode(user string) string {
	code := rig.Shell(h.t, "", fmt.Sprintf("oathtool -b -c %d %s", h.counters[user], hostSeed))
	h.counters[user]++
	return strings.TrimSpace(code)
}

// knowledge is what somebody has who tries to get in.
type knowledge struct{ key, password, code bool }

// canSSH lets ssh try each method that sshd offers. Somebody without the password types their code in its place.
func (h *linuxHost) canSSH(user string, has knowledge) bool {
	code := "000000"
	if has.code {
		code = h.nextCode(user)
	}
	password := code
	if has.password {
		password = rig.Password
	}
	rig.Write(h.t, h.dir+"/password", password)
	rig.Write(h.t, h.dir+"/code", code)

	said, _ := h.run(nil, "env", "SSH_ASKPASS="+h.dir+"/askpass", "SSH_ASKPASS_REQUIRE=force", "ssh", "-F", h.dir+"/ssh_config",
		"-o", fmt.Sprint("PubkeyAuthentication=", has.key), user+"@host", "echo in as $USER")
	return strings.Contains(said, "in as "+user)
}

func (h *linuxHost) canSudo(has knowledge) bool {
	typed := []string{"wrong", "000000"}
	if has.password {
		typed[0] = rig.Password
	}
	if has.code {
		typed[1] = h.nextCode("ann")
	}

	said, _ := h.run(typed, h.dir+"/enter", "setpriv", "--reuid", "4711", "--regid", "4711", "--init-groups", "sudo", "-k", "-S", "id")
	return strings.Contains(said, "uid=0(root)")
}

func (h *linuxHost) check(flags ...string) (said string, ok bool) {
	command := []string{rig.Binary(h.t), "connect", "pam", "check", "--client-config", h.dir + "/pam.toml"}
	return h.run(nil, h.dir+"/enter", append(command, flags...)...)
}

const (
	passwordLines = "@include common-auth\n"
	ownSSHDFile   = "/etc/ssh/sshd_config.d/00-strongroom.conf"
)

func (h *linuxHost) protectSudo(lines string) {
	for _, path := range []string{"/etc/pam.d/sudo", "/etc/pam.d/sudo-i"} {
		h.edit(path, passwordLines, lines)
	}
}

func (h *linuxHost) followKeyRecipe() {
	h.edit("/etc/pam.d/sshd", passwordLines, h.printed("block:pam-sshd-key"))
	h.edit(ownSSHDFile, "", h.printed("block:pam-sshd"))
}

func (h *linuxHost) followPasswordRecipe() {
	h.edit("/etc/pam.d/sshd", passwordLines, h.printed("block:pam-sshd-password")+passwordLines)
	h.edit(ownSSHDFile, "", h.printed("block:pam-sshd-either"))
}

// addLockout writes common-auth as pam_faillock(8) suggests.
func (h *linuxHost) addLockout() {
	rig.Check(h.t, os.WriteFile(h.dir+"/etc/pam.d/common-auth", []byte("auth requisite pam_faillock.so preauth\n"+
		"auth [success=1 default=bad] pam_unix.so\nauth [default=die] pam_faillock.so authfail\n"+
		"auth sufficient pam_faillock.so authsucc\nauth required pam_deny.so\n"), 0o644))
}

func TestSudoNeedsBothFactorsOrTheCheckNamesTheLine(t *testing.T) {
	const earlierRecipe = passwordLines + "auth required pam_strongroom.so\n"
	recipe := codeblock.Text(t, "block:pam-sudo")
	for name, row := range map[string]struct {
		lines      string
		hasLockout bool
		fault      string // that the check names; empty: both factors are needed
	}{
		"the recipe":                      {lines: recipe},
		"the recipe with lockout":         {lines: recipe, hasLockout: true},
		"the recipe of 1.11":              {lines: earlierRecipe},
		"the recipe of 1.11 with lockout": {lines: earlierRecipe, hasLockout: true, fault: "/etc/pam.d/common-auth:4"},
		"no module":                       {lines: "\n" + passwordLines, fault: "/etc/pam.d/sudo-i: no auth line"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newLinuxHost(t)
			h.protectSudo(h.here.Replace(row.lines))
			if row.hasLockout {
				h.addLockout()
			}

			said, ok := h.check("--service", "sudo,sudo-i")
			if ok != (row.fault == "") || !strings.Contains(said, row.fault) {
				t.Errorf("the check says:\n%s", said)
			}
			if !h.canSudo(knowledge{password: true, code: true}) {
				t.Errorf("an honest user is refused:\n%s", h.readSyslog())
			}
			if h.canSudo(knowledge{code: true}) || h.canSudo(knowledge{password: true}) == ok {
				t.Errorf("one factor doesn't do what the check says:\n%s", said)
			}
		})
	}
}

func TestCheckNamesWhatLetsSudoSkipTheCode(t *testing.T) {
	for line, fault := range map[string]string{
		"Defaults:%sudo !authenticate":   "%sudo !authenticate",
		"Defaults exempt_group=sudo":     "exempt_group=sudo",
		"Defaults pam_service=login":     "/etc/pam.d/login: no auth line",
		"Defaults pam_service=nothing":   `falls back to "other"`,
		"Defaults:ansible !authenticate": "",
	} {
		t.Run(line, func(t *testing.T) {
			h := newLinuxHost(t)
			h.protectSudo(h.printed("block:pam-sudo"))
			h.edit("/etc/sudoers", "", line+"\n")

			said, ok := h.check("--service", "sudo", "--exempt", "ansible")
			if ok != (fault == "") || !strings.Contains(said, fault) || h.canSudo(passwordAlone) == ok {
				t.Errorf("the check says:\n%s", said)
			}
		})
	}
}

var (
	keyAndCode      = knowledge{key: true, code: true}
	passwordAndCode = knowledge{password: true, code: true}
	keyAlone        = knowledge{key: true}
	passwordAlone   = knowledge{password: true}
	codeAlone       = knowledge{code: true}
)

func TestSSHNeedsBothFactorsOrTheCheckNamesTheLine(t *testing.T) {
	const sftpUser = "Match User ann\n    AuthenticationMethods password\n"
	type host = *linuxHost
	for name, row := range map[string]struct {
		prepare func(host)
		user    string      // default: ann
		opens   []knowledge // the honest ways in, and each single factor that is enough
		fault   string      // that the check names
		log     string
	}{
		"the key recipe":      {prepare: host.followKeyRecipe, opens: []knowledge{keyAndCode}},
		"the password recipe": {prepare: host.followPasswordRecipe, opens: []knowledge{keyAndCode, passwordAndCode}},
		"the password recipe with lockout": {
			prepare: func(h host) { h.followPasswordRecipe(); h.addLockout() },
			opens:   []knowledge{keyAndCode, passwordAndCode},
		},
		"a Match block for passwords": {
			prepare: func(h host) { h.followKeyRecipe(); h.edit("/etc/ssh/sshd_config", "", sftpUser) },
			fault:   "for `Match User ann`, /etc/ssh/sshd_config:", log: "neither a key nor a password",
		},
		"that block with the password recipe": {
			prepare: func(h host) { h.followPasswordRecipe(); h.edit(ownSSHDFile, "", sftpUser) },
			opens:   []knowledge{passwordAlone}, fault: ownSSHDFile + `:5: with "password"`,
		},
		"no Include line": {
			prepare: func(h host) { h.followKeyRecipe(); h.edit("/etc/ssh/sshd_config", "\nInclude ", "\n#") },
			opens:   []knowledge{keyAlone}, fault: "neither it nor a file that it includes sets AuthenticationMethods",
		},
		"a password method with the key recipe": {
			prepare: func(h host) { h.followKeyRecipe(); h.edit(ownSSHDFile, "publickey,", "password,") },
			fault:   ownSSHDFile + ":3: nobody can sign in",
		},
		"a key, and the code as a password": {
			prepare: func(h host) { h.followKeyRecipe(); h.edit(ownSSHDFile, ",keyboard-interactive", ",password") },
			fault:   ownSSHDFile + ":3: nobody can sign in",
		},
		"a misspelt module": {
			prepare: func(h host) { h.followKeyRecipe(); h.edit("/etc/pam.d/sshd", "", "auth required pam_faillok.so\n") },
			fault:   "pam_faillok.so isn't installed",
		},
		"a late Include": {
			prepare: func(h host) {
				h.followKeyRecipe()
				h.edit("/etc/ssh/sshd_config", "\nInclude ", "\nKbdInteractiveAuthentication no\nInclude ")
			},
			fault: "sshd won't start",
		},
		"root with Debian's default": {
			prepare: host.followKeyRecipe, user: "root", fault: "root can no longer sign in", log: "PermitRootLogin",
		},
		"root with its recipe": {
			prepare: func(h host) { h.followPasswordRecipe(); h.edit(ownSSHDFile, "", h.printed("block:pam-sshd-root")) },
			user:    "root", opens: []knowledge{keyAndCode},
		},
	} {
		t.Run(name, func(t *testing.T) {
			h, user := newLinuxHost(t), cmp.Or(row.user, "ann")
			if user != "root" {
				rig.Check(t, os.Remove(h.dir+"/home/root/.ssh/authorized_keys"))
			}
			row.prepare(h)

			if said, ok := h.check("--service", "sshd"); ok != (row.fault == "") || !strings.Contains(said, row.fault) {
				t.Errorf("the check says:\n%s", said)
			}
			for _, has := range []knowledge{keyAndCode, passwordAndCode, keyAlone, passwordAlone, codeAlone} {
				if got := h.canSSH(user, has); got != has.coversAny(row.opens) {
					t.Errorf("with %+v, in is %t:\n%s", has, got, h.readSyslog())
				}
			}
			rig.Eventually(t, func(context.Context) error {
				if log := h.readSyslog(); !strings.Contains(log, row.log) {
					return fmt.Errorf("the log lacks %q:\n%s", row.log, log)
				}
				return nil
			})
		})
	}
}

func (k knowledge) coversAny(needs []knowledge) bool {
	for _, need := range needs {
		if (k.key || !need.key) && (k.password || !need.password) && (k.code || !need.code) {
			return true
		}
	}
	return false
}

func TestAnsibleBecomesRootWithAnExemptAccount(t *testing.T) {
	h := newLinuxHost(t)
	rig.Check(t, os.Remove(h.dir+"/home/root/.ssh/authorized_keys"))
	h.protectSudo(h.printed("block:pam-sudo"))
	h.followKeyRecipe()
	h.edit(ownSSHDFile, "", h.printed("block:pam-sshd-exempt"))
	h.edit("/etc/sudoers", "", h.printed("block:pam-sudoers"))

	if said, ok := h.check(); ok || !strings.Contains(said, "--exempt") {
		t.Errorf("without the flag, the check says:\n%s", said)
	}
	if said, ok := h.check("--exempt", "ansible"); !ok {
		t.Errorf("with the flag, the check says:\n%s", said)
	}

	said := rig.Shell(t, h.dir, `ANSIBLE_HOME=$PWD/ansible LC_ALL=C.UTF-8 ANSIBLE_SSH_ARGS="-F $PWD/ssh_config" \
		ansible all -i host, -u ansible --become -a id </dev/null 2>&1 | cat`)
	if !strings.Contains(said, "uid=0(root)") || h.canSSH("ann", keyAlone) {
		t.Errorf("Ansible says:\n%s\n%s", said, h.readSyslog())
	}

	h.edit(ownSSHDFile, "Match User", "Match User *,!backup\n    AuthenticationMethods publickey,keyboard-interactive\nMatch User")
	if said, ok := h.check("--exempt", "ansible"); ok || !strings.Contains(said, "has no effect") || h.canSSH("ansible", keyAlone) {
		t.Errorf("after an earlier block, the check says:\n%s", said)
	}
}
