//go:build interop

package interop

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/tests/rig"
)

// TestLitewitnessCosigns: the witness checks that each checkpoint follows the one before, and cosigns it. It does so
// also after the leader was killed, which knew what the witness had seen.
func TestLitewitnessCosigns(t *testing.T) {
	r := power(t)
	tree := r.signed(t)
	vkey, url := r.startWitnessOf(t, tree)
	witnesses := wire.LogWitnesses{Witnesses: []wire.LogWitness{{Key: vkey, URL: url}}}
	if err := r.Approved(t.Context())(r.Operator.PutLogWitnesses(t.Context(), witnesses)); err != nil {
		t.Fatal(err)
	}
	// The policy of an auditor who wants the witness as well as a majority of the nodes.
	log, err := r.Operator.GetLog(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	strict := strings.Replace(log.Policy, "quorum nodes", "group both all nodes external-1\nquorum both", 1)
	policy, err := audit.ParsePolicy([]byte(strict))
	if err != nil {
		t.Fatalf("%v\n%s", err, strict)
	}
	cosigned := func(when string, least int64) (size int64) {
		t.Helper()
		rig.Eventually(t, func(context.Context) error {
			served, err := http.Get(r.Chassis[0].LogURL() + "/" + tree.Name + "/checkpoint")
			if err != nil {
				return err
			}
			defer served.Body.Close()
			note, err := io.ReadAll(served.Body)
			if err != nil {
				return err
			}
			head, err := policy.Open(note)
			if err == nil && head.Size < least {
				err = fmt.Errorf("size %d, want %d", head.Size, least)
			}
			size = head.Size
			return err
		})
		return size
	}
	first := cosigned("at first", tree.Size)
	r.load(t, 300, func(int) {})
	second := cosigned("after more entries", first+300)
	leader, err := r.Rack.Rack.Leader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(leader.Kill(), leader.PowerOn(t.Context())); err != nil {
		t.Fatal(err)
	}
	r.load(t, 300, func(int) {})
	cosigned("by a leader that never asked before", second+300)
	none := wire.LogWitnesses{Witnesses: []wire.LogWitness{}}
	if err := r.Approved(t.Context())(r.Operator.PutLogWitnesses(t.Context(), none)); err != nil {
		t.Fatal(err)
	}
}

// startWitnessOf starts a witness that knows a tree of the rack's log.
func (r *judges) startWitnessOf(t *testing.T, tree wire.LogTree) (vkey, url string) {
	t.Helper()
	seen, err := r.Operator.GetCluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var keys []string
	for _, m := range seen.Nodes {
		key, err := audit.LogVerifierKey(tree.Origin, mustKey(t, m.LogKey))
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, key)
	}
	return startWitness(t, map[string][]string{tree.Origin: keys})
}

// startWitness starts litewitness with its key in an ssh-agent. The witness only cosigns logs that it knows: their keys, by their
// origins.
func startWitness(t *testing.T, logs map[string][]string) (vkey, url string) {
	t.Helper()
	const name = "witness.example/lite"
	dir := t.TempDir()
	socket := filepath.Join(dir, "agent")
	agent := start(t, exec.Command("ssh-agent", "-D", "-a", socket))
	rig.Eventually(t, func(context.Context) error { _, err := os.Stat(socket); return err })
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	block, err := ssh.MarshalPrivateKey(private, "")
	if err != nil {
		t.Fatal(err)
	}
	add := exec.Command("ssh-add", "-q", "-")
	add.Stdin, add.Env = bytes.NewReader(pem.EncodeToMemory(block)), append(os.Environ(), "SSH_AUTH_SOCK="+socket)
	if out, err := add.CombinedOutput(); err != nil {
		t.Fatalf("ssh-add (apt-get install openssh-client): %v\n%s\n%s", err, out, agent)
	}
	sshKey, err := ssh.NewPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	if vkey, err = audit.CosignerVerifierKey(name, public); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	l.Close()
	db := filepath.Join(dir, "witness.db")
	programs, err := programs()
	rig.Check(t, err)
	said := start(t, exec.Command(filepath.Join(programs, "litewitness"), "-db", db, "-name", name, "-ssh-agent", socket, "-listen", address,
		"-key", ssh.FingerprintSHA256(sshKey)))
	rig.Eventually(t, func(context.Context) error {
		c, err := net.Dial("tcp", address)
		if err != nil {
			return fmt.Errorf("%w: %s", err, said)
		}
		return c.Close()
	})
	empty := "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=" // SHA-256 of nothing
	sql := ""
	for origin, keys := range logs {
		sql += fmt.Sprintf("INSERT INTO log VALUES ('%s', 0, '%s');", origin, empty)
		for _, key := range keys {
			sql += fmt.Sprintf("INSERT INTO key VALUES ('%s', '%s');", origin, key)
		}
	}
	if out, err := exec.Command("sqlite3", "-cmd", ".timeout 5000", db, sql).CombinedOutput(); err != nil {
		t.Fatalf("sqlite3 (apt-get install sqlite3): %v\n%s", err, out)
	}
	return vkey, "http://" + address
}

// start starts a program that ends with the test, and returns its output.
func start(t *testing.T, c *exec.Cmd) *output {
	t.Helper()
	said := &output{}
	c.Stdout, c.Stderr = said, said
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.Process.Signal(syscall.SIGTERM)
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		ended := make(chan struct{})
		go func() { _ = c.Wait(); close(ended) }()
		select {
		case <-ended:
		case <-ctx.Done():
			_ = c.Process.Kill()
			<-ended
		}
		if t.Failed() {
			t.Logf("%s said:\n%s", filepath.Base(c.Path), said)
		}
	})
	return said
}
