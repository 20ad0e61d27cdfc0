//go:build e2e

package faults

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// A client renews its key three times after a backup. After the restore it catches up without operators, and nobody else does.
func TestAClientCatchesUpAfterARestore(t *testing.T) {
	t.Parallel() // it has a rack of its own
	r := rig.OpenCopy(t)
	ctx, node, backup := rig.Deadline(t, 3*rig.Patience), r.Chassis[0], filepath.Join(t.TempDir(), "backup")
	own, err := r.IssueClient(ctx, "auditor", "", "renewing")
	rig.Check(t, err)
	copied := func(from firmwaresim.Credentials) firmwaresim.Credentials {
		to := from
		to.Dir = t.TempDir()
		rig.Shell(t, "", "cp -a "+from.Dir+"/. "+to.Dir)
		return to
	}
	list := func(c firmwaresim.Credentials) error {
		_, err := r.RunAs(ctx, c, "", "client", "list")
		return err
	}
	_, err = r.RunAs(ctx, r.Rack.Operator(), "", "backup", "make", backup)
	rig.Check(t, err)
	var stolen firmwaresim.Credentials
	for range 3 {
		stolen = copied(own)
		_, err := r.RunAs(ctx, own, "", "client", "renew")
		rig.Check(t, err)
	}
	rig.Check(t, node.Kill())
	rig.Check(t, r.Renew(ctx, node))
	rig.Check(t, r.Restore(ctx, node, backup))
	rig.Check(t, node.PowerOn(ctx))
	rig.Check(t, node.AwaitReady(ctx))

	// A stranger has the signatures, which are no secret, and a key of their own.
	stranger := copied(own)
	rig.Shell(t, stranger.Dir, "rm key.pem cert.pem")
	_, err = client.Folder(stranger.Dir).NewKey()
	rig.Check(t, err)
	rig.Shell(t, "", "cp "+own.Dir+"/cert.pem "+stranger.Dir)
	without := copied(own)
	rig.Check(t, os.Remove(filepath.Join(without.Dir, client.RenewalsFile)))
	for _, c := range []firmwaresim.Credentials{stranger, without, without} {
		if err := list(c); err == nil || !strings.Contains(err.Error(), "restored from a backup") || !strings.Contains(err.Error(), "public-key") {
			t.Errorf("a key that no signatures lead to: %v", err)
		}
	}
	rig.Check(t, list(own))
	if list(stolen) == nil {
		t.Error("an earlier key works after the client has caught up")
	}
	said, err := os.ReadFile(node.LogFile())
	rig.Check(t, err)
	if n := strings.Count(string(said), "a client is refused"); n == 0 || n > 2 {
		t.Errorf("the node's log tells %d times of a refused client", n)
	}
}
