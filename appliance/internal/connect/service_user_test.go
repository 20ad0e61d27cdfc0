package connect

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckNamesWhatTheServiceCannotRead(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	const script = `chmod 755 . ..; umask 077; mkdir home state state/desk
touch ldap.password home/ca.pem state/desk/key.pem tls.key; chmod 640 tls.key
cat >desk.toml <<END
company = "ldap.password"
credentials = "state/desk"
tls_key_file = "tls.key"
logo_file = "missing.svg"
[ldap]
bind_password_file = "ldap.password"
ca_file = "home/ca.pem"
END`
	if out, err := exec.Command("bash", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	path := filepath.Join(dir, "desk.toml")
	service := serviceUser{name: "desk", uid: uint32(os.Geteuid())}
	if err := service.checkConfig(path); err != nil {
		t.Errorf("the owner of all files: %v", err)
	}

	service.uid, service.stateDir = service.uid+1, filepath.Join(dir, "state")
	const want = "the service runs as desk, who can't read DIR/desk.toml; run `chown desk DIR/desk.toml`\n" +
		"ldap.bind_password_file: the service runs as desk, who can't read DIR/ldap.password; run `chown desk DIR/ldap.password`\n" +
		"ldap.ca_file: the service runs as desk, who can't open the folder DIR/home; give that user a copy in another folder"
	if err := service.checkConfig(path); err == nil || strings.ReplaceAll(err.Error(), dir, "DIR") != want {
		t.Errorf("another user:\n%v\nwant:\n%s", err, want)
	}
}
