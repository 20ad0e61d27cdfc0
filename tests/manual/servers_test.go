//go:build e2e

package manual

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// servers are the machines of the tutorial, each a folder. The script "enter HOST COMMAND..." runs a command on one.
//
// With isReal set, each has mounts and a host name of its own, with the package's users and folders, and Debian's sshd answers on the
// pipes of ssh. That needs the right to mount, so only `make interop` does it. Otherwise ssh is a script that changes the directory,
// and setup gets --folder.
type servers struct {
	dir    string // has the scripts too
	isReal bool
	tpms   map[string]string // the sockets of the portals' TPMs; real servers have them as /dev/tpmrm0
}

const p1, p2, inner = "p1.acme.example", "p2.acme.example", "inner.acme.example"

var serverNames = []string{p1, p2, inner}

const (
	enterFolder = `cd "${0%%/*}/$1"; shift; PATH=$PWD/bin:%q:$PATH exec "$@"`
	sshToFolder = `while [[ $1 == -* ]]; do shift; done; host=${1#*@}; shift; exec "${0%/*}/enter" "$host" bash -c "$*"`

	enterMachine = `server=${0%%/*}/$1; shift
exec unshare --mount --uts bash -ec 'hostname "${0##*/}"
	mount -t tmpfs -o mode=755 none /run; mkdir -m 755 /run/sshd /run/bin; touch /run/bin/strongroom; mount --bind %q /run/bin/strongroom
	cp "$0/bin/systemctl" /run/bin; mount --bind "$0/lib" /var/lib; mount --bind "$0/etc" /etc
	mkdir -m 755 /run/dev /run/dev/shm; mount --bind /dev/shm /run/dev/shm
	for device in /dev/null /dev/urandom "$0/tpmrm0"; do [ ! -e $device ] || { touch /run/dev/${device##*/}; mount --bind $device $_; }; done
	mount --rbind /run/dev /dev; cd /; PATH=/run/bin:/usr/sbin:/usr/bin exec "$@"' "$server" "$@"`
	sshToMachine = `exec /usr/bin/ssh -F "${0%/*}/ssh_config" "$@"`

	// sshWithFaults fails for the host $DOWN. It kills its caller when the servers have done the step $KILL_AFTER for $KILL_AT times.
	sshWithFaults = `if [[ $DOWN && $* == *@$DOWN* ]]; then echo "ssh: connect to host $DOWN: No route to host" >&2; exit 255; fi
[[ $KILL_AFTER ]] || exec "$0-plain" "$@"
request=$(cat); "$0-plain" "$@" <<<"$request"
if [[ $request == *'"Step":"'$KILL_AFTER* ]] && echo >>"${0%/*}/steps" && (($(wc -l <"${0%/*}/steps") == KILL_AT)); then kill -9 $PPID; fi`

	// buildMachine runs in a server's folder. $1 is the package's list of users.
	buildMachine = `umask 022; mkdir -p etc/{strongroom,pam.d} lib/strongroom-connect
printf 'root:*:0:0::/:/bin/bash\nsshd:*:100:100::/:/bin/false\n' >etc/passwd; echo root:*:0: >etc/group
awk '$1 == "u" { print $2 ":*:" 900+NR ":" 900+NR "::/:/bin/false" >>"etc/passwd"; print $2 ":*:" 900+NR ":" >>"etc/group" }' "$1"
printf 'auth sufficient pam_rootok.so\nsession required pam_permit.so\n' >etc/pam.d/runuser
echo 127.0.0.1 localhost >etc/hosts`
)

func newServers(t *testing.T, isReal bool) servers {
	t.Helper()
	s := servers{t.TempDir(), isReal, map[string]string{p1: swtpm.New(t).Path, p2: swtpm.New(t).Path}}
	script := func(name, text string) { s.writeScript(t, name, text) }
	rig.Shell(t, s.dir, "mkdir -p {"+strings.Join(serverNames, ",")+"}/bin")
	script("ssh", sshWithFaults)
	if !isReal {
		script("enter", fmt.Sprintf(enterFolder, filepath.Dir(rig.Binary(t))))
		script("ssh-plain", sshToFolder)
		return s
	}

	need.Root(t)
	script("enter", fmt.Sprintf(enterMachine, rig.Binary(t)))
	script("ssh-plain", sshToMachine)
	checkout, err := filepath.Abs("../..")
	rig.Check(t, err)
	for _, name := range serverNames {
		rig.Shell(t, filepath.Join(s.dir, name), "set -- "+checkout+"/appliance/package/systemd/sysusers.conf\n"+buildMachine)
	}
	for host, socket := range s.tpms {
		rig.Check(t, errors.Join(os.Chmod(socket, 0o666), os.Symlink(socket, filepath.Join(s.dir, host, "tpmrm0"))))
	}
	rig.Shell(t, s.dir, `for key in host user; do ssh-keygen -q -N '' -t ed25519 -f $key; done; echo "* $(cat host.pub)" >known_hosts`)
	rig.Write(t, s.dir+"/sshd_config", fmt.Sprintf("HostKey %s/host\nAuthorizedKeysFile %[1]s/user.pub\nStrictModes no\nLogLevel ERROR\n"+
		"SetEnv PATH=/run/bin:/usr/sbin:/usr/bin\n", s.dir)+sshdPartSettings(checkout+"/bin"))
	rig.Write(t, s.dir+"/ssh_config", fmt.Sprintf("ProxyCommand %s/enter %%h %s/bin/sshd -i -E %[1]s/sshd.log -f %[1]s/sshd_config\n"+
		"IdentityFile %[1]s/user\nIdentitiesOnly yes\nIdentityAgent none\nUserKnownHostsFile %[1]s/known_hosts\nBatchMode yes\n", s.dir, checkout))
	return s
}

func (s servers) writeScript(t *testing.T, name, text string) {
	t.Helper()
	rig.Check(t, os.WriteFile(filepath.Join(s.dir, name), []byte("#!/bin/bash -e\n"+text+"\n"), 0o700))
}

// sshdPartSettings name the programs into which newer versions of sshd are split. .ci/install-debian unpacks all into one folder.
func sshdPartSettings(bin string) (settings string) {
	for key, program := range map[string]string{"SshdSessionPath": bin + "/sshd-session", "SshdAuthPath": bin + "/sshd-auth"} {
		if _, err := os.Stat(program); err == nil {
			settings += key + " " + program + "\n"
		}
	}
	return settings
}

// file is the path here of a file in a server's /etc/strongroom.
func (s servers) file(host, name string) string {
	return filepath.Join(s.dir, host, "etc", "strongroom", name)
}

// exportFlags are for `connect plan --from`.
func (s servers) exportFlags() string {
	if s.isReal {
		return ""
	}
	return " --folder etc/strongroom"
}

// adapt changes a line with ssh so that it doesn't need the package's folders, unless the servers have them.
func (s servers) adapt(line string) string {
	if s.isReal {
		return line
	}
	return strings.ReplaceAll(line, "/etc/", "etc/")
}

// startService does what the package's unit does, until the test ends.
func (s servers) startService(t *testing.T, host, connector string) *rig.Program {
	t.Helper()
	if !s.isReal {
		return rig.Start(t, s.dir+"/enter", host, "strongroom", "connect", connector, "--config", "etc/strongroom/"+connector+".toml")
	}
	user := "strongroom-" + connector
	return rig.Start(t, s.dir+"/enter", host, "setpriv", "--reuid", user, "--regid", user, "--clear-groups", "strongroom", "connect", connector)
}
