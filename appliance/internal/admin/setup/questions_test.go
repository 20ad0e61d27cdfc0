package setup

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheSafeIsInNoFolderOfAnotherUser(t *testing.T) {
	stick := filepath.Join(t.TempDir(), "stick")
	owner := cmp.Or(os.Geteuid(), 65534) // not root
	if err := errors.Join(os.Mkdir(stick, 0o700), os.Chown(stick, owner, -1)); err != nil {
		t.Fatal(err)
	}
	uid := fmt.Sprint(owner)
	file := filepath.Join(stick, "safe", "safe.toml")
	t.Setenv("SUDO_UID", "")
	if err := checkOwnedByRootOrCaller(file); err == nil || !strings.Contains(err.Error(), stick+" belongs to user "+uid) {
		t.Errorf("the folder of another user: %v", err)
	}
	t.Setenv("SUDO_UID", uid)
	if err := checkOwnedByRootOrCaller(file); err != nil {
		t.Errorf("the folder of the user who called sudo: %v", err)
	}
}

func TestAWrongPeerAddressGetsAdvice(t *testing.T) {
	node, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := node.Addr().String()
	if err := errors.Join(checkPeerAddress(address), checkPeerAddress("https://"+address), node.Close()); err != nil {
		t.Errorf("a node that listens: %v", err)
	}
	for answer, want := range map[string]string{"": "HOST:PORT", "127.0.0.1": "7300", "127.0.0.1:7301": "port for members", address: "firewall"} {
		if err := checkPeerAddress(answer); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", answer, err, want)
		}
	}
}
