//go:build e2e && interop

package faults

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// releaseBeforeRootRotation is the commit of 1.7.0, whose clients don't fetch a new root by themselves.
const releaseBeforeRootRotation = "c002db64"

// TestInteropOldClientIsNamedBeforeTheOldRootEnds has two clients of that release. One is given the file with the new
// root, and the other is cut off.
func TestInteropOldClientIsNamedBeforeTheOldRootEnds(t *testing.T) {
	earlier := filepath.Join(t.TempDir(), oldProgram)
	buildCommit(t, releaseBeforeRootRotation, earlier)
	r := openOwnRack(t, firmwaresim.Config{Nodes: 1})
	node, helped, forgotten := r.Chassis[0], r.Tenant(t), r.Tenant(t)
	run := func(program string, c firmwaresim.Credentials, args ...string) (string, error) {
		said, err := exec.CommandContext(t.Context(), program, append(args, "--nodes", node.APIAddr(), "--credentials", c.Dir)...).CombinedOutput()
		return string(said), err
	}
	expectToWork := func(x *rig.Tenant) {
		t.Helper()
		for _, command := range []string{"client renew", "account list"} {
			if said, err := run(earlier, x.Frontend, strings.Fields(command)...); err != nil {
				t.Fatalf("%s: %v\n%s", command, err, said)
			}
		}
	}
	rig.Check(t, approveRotationOfAll(t, r))
	rig.Check(t, r.Ceremony(t.Context()))
	expectToWork(helped)
	expectToWork(forgotten)

	status, err := run(rig.Binary(t), r.Rack.Operator(), "cluster", "status")
	rig.Check(t, err)
	refusal := r.ApproveCommand(t, "key", "retire", "authority")
	t.Log(status, refusal)
	for _, want := range []string{helped.Name + "/frontend/web hasn't reported", forgotten.Name + "/frontend/web hasn't reported", "authority.pem"} {
		if !strings.Contains(status, want) {
			t.Errorf("the status lacks %q", want)
		}
	}
	if !strings.Contains(fmt.Sprint(refusal), "--cut-off") {
		t.Fatal("the old root can end without --cut-off")
	}

	rig.Write(t, helped.Frontend.AuthorityFile(), readFile(t, node.DataDir()+"/authority.pem"))
	expectToWork(helped)
	rig.Check(t, r.ApproveCommand(t, "key", "retire", "authority", "--cut-off"))
	rig.Check(t, r.Ceremony(t.Context()))
	expectToWork(helped)
	if said, _ := run(earlier, forgotten.Frontend, "account", "list"); !strings.Contains(said, "unknown authority") {
		t.Errorf("a client without the new root: %s", said)
	}
}

func TestInteropTypeScriptClientFollowsTheAuthority(t *testing.T) {
	dir := t.TempDir()
	rig.Shell(t, "../../api", "dir="+dir+`
		mkdir $dir/client; cp openapi.json $dir; cp -r typescript/src typescript/*.json $dir/client
		cd $dir/client; npm ci --silent; npm run --silent build`)
	rig.Write(t, dir+"/renew.mjs", `
		import { renewKey } from "./client/dist/index.js";
		await renewKey({ credentials: process.argv[2], nodes: [process.argv[3]] });`)
	r := openOwnRack(t, firmwaresim.Config{Nodes: 1})
	x, node := r.Tenant(t), r.Chassis[0]
	followAfter := func(approval error) {
		t.Helper()
		rig.Check(t, approval)
		rig.Check(t, r.Ceremony(t.Context()))
		awaitTrouble(t, r, "frontend/web", true)
		rig.Shell(t, dir, "node renew.mjs "+x.Frontend.Dir+" "+node.APIAddr())
		awaitTrouble(t, r, "frontend/web", false)
		if got := readFile(t, x.Frontend.AuthorityFile()); got != readFile(t, node.DataDir()+"/authority.pem") {
			t.Errorf("the client has other roots than the node:\n%s", got)
		}
	}
	followAfter(approveRotationOfAll(t, r))
	followAfter(r.ApproveCommand(t, "key", "retire", "authority"))
}
