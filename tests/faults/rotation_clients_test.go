//go:build e2e && interop

package faults

import (
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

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
