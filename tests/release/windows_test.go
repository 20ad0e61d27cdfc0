//go:build release

package release

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// laptop is Wine in a root of its own, with both programs in the working folder.
type laptop struct {
	t      *testing.T
	home   string // the working folder, as the test sees it
	prefix string // of each command line
}

func newLaptop(t *testing.T) laptop {
	t.Helper()
	root := t.TempDir()
	for _, folder := range []string{"usr", "etc"} {
		mount(t, fmt.Sprintf("--bind -o ro %q", inBin(t, "release-roots/wine/"+folder)), root+"/"+folder)
	}
	mount(t, "-t proc proc", root+"/proc")
	rig.Shell(t, root, fmt.Sprintf(`ln -s usr/{bin,lib,lib64} .; mkdir dev home tmp; mknod dev/null c 1 3; mknod dev/urandom c 1 9
		cp %q home/strongroom.exe; cp %q home/strongroom-verify.exe`,
		findFile(t, "strongroom_*_windows_amd64.exe"), findFile(t, "strongroom-verify_*_windows_amd64.exe")))
	// Without mscoree and mshtml, Wine doesn't offer to download Mono and Gecko.
	enter := fmt.Sprintf("env -i HOME=/home USER=ann WINEDEBUG=-all WINEDLLOVERRIDES=mscoree,mshtml= WINESERVER=/usr/lib/wine/wineserver64 "+
		"/usr/bin/unshare --root %q --wd /home /usr/lib/wine/", root)
	t.Cleanup(func() {
		rig.Check(t, exec.Command("sh", "-c", enter+"wineserver64 -k; "+enter+"wineserver64 -w").Run())
	})
	// Wine's services would keep a pipe open.
	rig.Shell(t, root, fmt.Sprintf("mkdir home/.wine; { %swineserver64 -p && %[1]swine64 wineboot --init; } >log 2>&1 || { cat log; false; }", enter))
	return laptop{t, root + "/home", enter + "wine64 "}
}

func (l laptop) run(line string, e expectation) {
	l.t.Helper()
	e.check(l.t, l.home, l.prefix+line)
}

func (l laptop) output(line string) string {
	l.t.Helper()
	return strings.TrimSpace(rig.Shell(l.t, l.home, l.prefix+line+" 2>said || { cat said; false; }"))
}

func testWindows(t *testing.T, r *rig.Rack) {
	l := newLaptop(t)
	l.run("strongroom.exe serve", expectation{exit: 2, says: "`strongroom serve` runs only on Linux"})
	l.run("strongroom.exe ceremony", expectation{exit: 2, says: "it opens the safe"})

	// Wine keeps an access control list as a mode, in which it counts the group as the user. The folder is open to all, and the key must not be.
	l.run("strongroom.exe operators key dora --no-passphrase --credentials dora --client-config dora.toml",
		expectation{says: "dora has a new key"})
	expectation{says: "---\n"}.check(t, l.home, "stat -c %A dora/operator")

	// Bob has copied his key from Linux, and pairs with the code that Alice gives him.
	alice, bob := r.OperatorNamed(firmwaresim.Operators[0]), r.OperatorNamed(firmwaresim.Operators[1])
	rig.Shell(t, l.home, fmt.Sprintf("cp -rL %q alice; mkdir bob; install -m 644 %q bob", alice.Dir, bob.Dir+"/operator"))
	asAlice := " --credentials alice --nodes " + r.Chassis[0].APIAddr()
	connect := fmt.Sprintf("strongroom.exe cluster connect '%s' --credentials bob", l.output("strongroom.exe cluster code"+asAlice))
	l.run(connect, expectation{exit: 1, says: "can be read by users other than its owner"})
	rig.Shell(t, l.home, "chmod 600 bob/operator")
	l.run(connect, expectation{})
	rig.Shell(t, l.home, "test -f .wine/drive_c/users/*/.config/strongroom/client.toml")
	l.run("strongroom.exe cluster status", expectation{exit: 6, says: r.Chassis[0].ID()}) // the rack has no backup

	proposal, err := r.Operator.PutPolicy(t.Context(), "laptops", wire.Policy{AllowImport: true})
	rig.Check(t, err)
	l.run("strongroom.exe proposal approve --yes "+proposal.ID+asAlice, expectation{})
	l.run("strongroom.exe proposal approve --yes "+proposal.ID, expectation{})
	proposal, err = r.Operator.GetProposal(t.Context(), proposal.ID)
	if err != nil || proposal.State != "done" {
		t.Fatalf("after two approvals, the proposal is %+v: %v", proposal, err)
	}

	r.Signed(t, 0, r.Head(t))
	rig.Write(t, l.home+"/policy", l.output("strongroom.exe audit policy")+"\n")
	for _, export := range []string{"export", "export.tar"} {
		l.run("strongroom.exe audit export --out "+export, expectation{})
		l.run("strongroom-verify.exe verify --policy policy "+export, expectation{})
	}
	for _, program := range []string{"strongroom.exe audit", "strongroom-verify.exe"} {
		l.run(program+" report export.tar --policy policy --out report.html", expectation{})
		rig.Shell(t, l.home, "grep -q '<html' report.html; rm report.html")
	}
	rig.Shell(t, l.home, `entries=$(find export -type f -path '*entries*' | sed -n 1p)
		printf changed | dd of="$entries" bs=1 seek=20 conv=notrunc status=none`)
	l.run("strongroom-verify.exe verify --policy policy export", expectation{exit: 4})
}
