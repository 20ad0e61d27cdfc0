//go:build packaged

package dev

import (
	"fmt"
	"os"
	"testing"

	"strongroom.internal/tests/rig"
)

func TestPackagedDevServersRunSideBySideWithoutRoot(t *testing.T) {
	deb := os.Getenv("STRONGROOM_PACKAGE")
	if deb == "" {
		t.Fatal("STRONGROOM_PACKAGE has to name the package's file; `make smoke` builds it and runs this test")
	}
	root, home := newScratchFolder(t), newScratchFolder(t)
	rig.Shell(t, root, fmt.Sprintf("dpkg-deb --extract %q .", deb))

	command := []string{root + "/usr/bin/strongroom", "dev"}
	if os.Geteuid() == 0 {
		command = append([]string{"setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"}, command...)
	}
	command = inFolder(home, command...)
	servers := []*rig.Program{rig.Start(t, "env", command...), rig.Start(t, "env", command...)}

	for _, server := range servers {
		expectPrintedSignInToWorkOnce(t, server)
	}
	for _, server := range servers {
		peak := readPeakMegabytes(t, server.PID())
		t.Logf("the server has used %.0f MB", peak)
		if code := server.Stop(); code != 0 || peak >= 150 {
			t.Errorf("got exit code %d and %.0f MB, want 0 and less than 150", code, peak)
		}
	}
	expectEntries(t, home, 0)
}
