package supervisor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	oldLoader = "MZ\xff#### LoaderInfo: systemd-boot 257.9-1~deb13u1 ####\x00old code"
	newLoader = "MZ\xff#### LoaderInfo: systemd-boot 257.13-1~deb13u1 ####\x00new code"
)

// bootPartition is a folder with the files of one.
type bootPartition struct {
	*testing.T
	dir string
}

func newBootPartition(t *testing.T, loader string) bootPartition {
	p := bootPartition{t, t.TempDir()}
	_, err := writeIfChanged(p.dir+installedLoader, loader)
	p.check(err)
	return p
}

func (p bootPartition) check(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

// boot starts an untried entry once, as systemd-boot does, and returns the updater of that boot.
func (p bootPartition) boot() *loaderUpdater {
	loader := readOrEmpty(p.dir + installedLoader)
	entries, _ := filepath.Glob(p.dir + "/loader/entries/*+1-0.conf")
	for _, entry := range entries {
		_, path, _ := strings.Cut(readOrEmpty(entry), "\nefi ")
		if loader = readOrEmpty(p.dir + strings.TrimSpace(path)); loader != newLoader {
			p.Fatalf("%s starts %q", entry, loader)
		}
		p.check(os.Rename(entry, strings.Replace(entry, "+1-0", "+0-1", 1)))
	}

	variable := "\x06\x00\x00\x00" + strings.Join(strings.Split(findLoaderVersion(loader), ""), "\x00") + "\x00\x00\x00"
	return &loaderUpdater{partition: p.dir, shipped: newLoader, booted: decodeTextVariable(variable), sync: func() {}}
}

// expectOnly expects one installed loader, and nothing of a trial.
func (p bootPartition) expectOnly(loader string) {
	p.Helper()
	files, _ := filepath.Glob(p.dir + "/*/*/*")
	if got := readOrEmpty(p.dir + installedLoader); got != loader || len(files) != 1 {
		p.Errorf("the loader is %q, and the files are %q", got, files)
	}
}

func TestLoaderIsReplacedAfterItsTrialDespitePowerCuts(t *testing.T) {
	p := newBootPartition(t, oldLoader)
	var cuts []bootPartition
	copyPartition := func() {
		cut := bootPartition{t, t.TempDir()}
		p.check(os.CopyFS(cut.dir, os.DirFS(p.dir)))
		cuts = append(cuts, cut)
	}

	for _, want := range []string{oldLoader, newLoader} {
		l := p.boot()
		l.sync = copyPartition
		p.check(errors.Join(l.advance(1), l.advance(1)))
		if got := readOrEmpty(p.dir + installedLoader); got != want || l.wantsRestart != (want == oldLoader) {
			t.Fatalf("the loader is %q, want %q; a restart follows: %t", got, want, l.wantsRestart)
		}
	}
	p.expectOnly(newLoader)

	torn := newBootPartition(t, oldLoader)
	p.check(os.WriteFile(torn.dir+trialLoader, []byte(newLoader[:len(newLoader)-1]), 0o644))
	for _, cut := range append(cuts, torn) {
		cut.check(errors.Join(cut.boot().advance(1), cut.boot().advance(1)))
		cut.expectOnly(newLoader)
	}
}

func TestBadLoaderIsTriedOnceForEachApproval(t *testing.T) {
	p := newBootPartition(t, oldLoader)
	p.check(p.boot().advance(1))
	if !p.boot().isOnTrial() { // the node doesn't become ready in this boot
		t.Fatal("the new loader wasn't tried")
	}

	l := p.boot()
	expectParts(t, fmt.Sprint(l.advance(1)), "keeps systemd-boot 257.9-1~deb13u1.")
	if l.wantsRestart || l.isOnTrial() {
		t.Error("the machine restarts again")
	}

	if p.check(l.advance(2)); !l.wantsRestart {
		t.Error("a new approval brings no new trial")
	}
	if p.check(l.dropTrial()); l.wantsRestart {
		t.Error("the machine restarts for a cancelled trial")
	}
	p.expectOnly(oldLoader)
}

func TestIgnoredLoaderTrialCausesNoSecondRestart(t *testing.T) {
	p := newBootPartition(t, oldLoader)
	first, second := p.boot(), p.boot()

	if p.check(errors.Join(first.advance(1), second.advance(1))); second.wantsRestart {
		t.Error("the machine restarts again")
	}
}

func TestLoaderOfTheSameVersionOrAnotherMakerStays(t *testing.T) {
	for _, loader := range []string{newLoader + " with another signature", "MZ another program"} {
		p := newBootPartition(t, loader)
		p.check(p.boot().advance(1))
		p.expectOnly(loader)
	}
}
