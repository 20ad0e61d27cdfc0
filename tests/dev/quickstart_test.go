//go:build e2e

package dev

import (
	"strings"
	"testing"

	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

func TestQuickstartCodeWorksOnce(t *testing.T) {
	dir := newScratchFolder(t)
	here := strings.NewReplacer("bin/strongroom", rig.Binary(t), "127.0.0.1:7303", rig.FreeAddress(t))
	server := strings.Fields(here.Replace(codeblock.Text(t, "block:quickstart-server")))
	rig.Start(t, "env", inFolder(dir, server...)...).Await("is ready")

	signIn := here.Replace(codeblock.Text(t, "block:quickstart-sign-in"))
	codeblock.CheckOutput(t, "block:quickstart-sign-in-output", rig.Shell(t, dir, signIn))

	if got := rig.Shell(t, dir, signIn); !strings.Contains(got, `"outcome": "wrong"`) {
		t.Errorf("the second sign-in gives %s, want the outcome wrong", got)
	}
}
