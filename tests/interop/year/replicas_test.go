//go:build interop

package year

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// replicas are three agents, each with a user of its own, that read one folder of root's through their group.
type replicas struct {
	*site
	mount   string
	sockets []rig.AgentSocket
}

func newReplicas(t *testing.T) *replicas {
	r := &replicas{site: newSite(t), mount: t.TempDir()}
	rig.Check(t, os.Chmod(filepath.Dir(r.mount), 0o755)) // it has the program and the clock too
	r.publish(r.admit("verifier", "replicas").Dir)
	for i := range 3 {
		socket := rig.NewAgentSocket(t)
		config := r.rack.ClientConfig(t, firmwaresim.Credentials{Dir: r.mount}, fmt.Sprintf("renew = false\nsocket = %q", socket))
		rig.Check(t, os.Chmod(config, 0o644))
		rig.Start(t, "setpriv", fmt.Sprint("--reuid=", 7301+i), "--regid=7300", "--clear-groups",
			rig.Binary(t), "connect", "agent", "--config", config).Await("listening")
		r.sockets = append(r.sockets, socket)
	}
	return r
}

// publish swaps one link, as Kubernetes does for a Secret.
func (r *replicas) publish(folder string) {
	rig.Shell(r.t, r.mount, `new=$(mktemp -d ..XXXXXX); cp `+folder+`/* $new
		chown -R 0:7300 $new; chmod 440 $new/*; chmod 550 $new
		ln -s $new ..next; mv -T ..next ..data; ln -sf ..data/* .; find . -xtype l -delete`)
}

func (r *replicas) copyPublished() string {
	folder := r.t.TempDir()
	rig.Shell(r.t, r.mount, "cp * "+folder)
	return folder
}

// renew runs the renewer. With a file's name, strace kills it just before it replaces that file.
func (r *replicas) renew(folder, fatalFile string) (said string, err error) {
	command := []string{rig.Binary(r.t), "client", "renew", "--shared", "--client-config", r.rack.ClientConfig(r.t, firmwaresim.Credentials{Dir: folder}, "")}
	if fatalFile != "" {
		command = append([]string{"strace", "-f", "-o", os.DevNull, "-P", folder + "/" + fatalFile, "-e", "inject=/^rename:signal=KILL"}, command...)
	}
	out, err := exec.CommandContext(r.t.Context(), command[0], command[1:]...).CombinedOutput()
	return string(out), err
}

func (r *replicas) mustRenew(folder string) {
	said, err := r.renew(folder, "")
	r.must("renewing: "+said, err)
}

func (r *replicas) killRenewer(folder, fatalFile string) {
	if said, err := r.renew(folder, fatalFile); err == nil || err.Error() != "signal: killed" {
		r.t.Fatalf("day %d: the renewer wasn't killed at %s: %v: %s", r.day(), fatalFile, err, said)
	}
}

// pass lets time pass. On odd days the agents' timers stand still, so that only a refusal tells them of a renewal.
func (r *replicas) pass(d time.Duration) {
	r.jumpBy(d)
	r.awaitNodes()
	if r.day()%2 == 0 {
		r.wake()
	}
}

func (r *replicas) signInAtEachAgent() {
	for _, socket := range r.sockets {
		account, code := r.nextCode()
		if answer, err := socket.Verify(rig.Attempt{Account: account, Code: code}); err != nil || answer.Outcome != wire.Accepted {
			r.t.Fatalf("day %d: a right code gets %q, %v", r.day(), answer.Outcome, err)
		}
	}
}

func TestReplicasServeForSixtyDays(t *testing.T) {
	r := newReplicas(t)
	folder := r.copyPublished()
	r.killRenewer(folder, client.NextKeyFile)
	r.mustRenew(folder)
	r.publish(folder)
	fatalFiles, kills := []string{"", client.RenewalsFile, client.KeyFile, client.AuthorityFile, client.CertFile, client.SharedFile}, 1
	for round := 0; r.day() < 60; round++ {
		r.pass(23*time.Hour + time.Minute)
		folder = r.copyPublished()
		if fatal := fatalFiles[round%len(fatalFiles)]; fatal == "" {
			r.mustRenew(folder)
		} else {
			r.killRenewer(folder, fatal)
			kills++
		}
		if round%5 < 2 { // otherwise the agents are idle while the old key still works
			r.signInAtEachAgent()
		}
		r.pass(time.Hour)
		r.signInAtEachAgent()
		if round/len(fatalFiles)%2 == 0 { // what the run has left arrives now; otherwise it is lost
			r.publish(folder)
			r.signInAtEachAgent()
		}
		folder = r.copyPublished()
		r.mustRenew(folder)
		r.publish(folder)
	}
	r.logf("all %d right codes were accepted; the renewer was killed %d times", r.signIns, kills)

	stolen := r.copyPublished()
	rig.Shell(t, stolen, "rm shared.json key.next.pem")
	r.run("", "client", "renew", "--client-config", r.rack.ClientConfig(t, firmwaresim.Credentials{Dir: stolen}, ""))
	r.pass(time.Hour)
	said, err := r.renew(r.copyPublished(), "")
	if r.logf("after a theft: %v: %s", err, said); err == nil || !strings.Contains(said, "stolen") {
		t.Error("the renewer doesn't notice the theft")
	}
}
