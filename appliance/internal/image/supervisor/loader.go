package supervisor

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/text"
)

// loaderUpdater replaces the boot loader with the running image's. The new one must first boot this machine once,
// started by the installed one. See "The boot loader" in the image's DESIGN.md.
type loaderUpdater struct {
	partition string // where the boot partition is mounted
	shipped   string // the content of the image's loader
	booted    string // the version of the loader that has started this kernel
	sync      func() // writes the boot partition to the disk

	// wantsRestart is only in memory. Otherwise, a loader that ignores the trial would cause restarts for ever.
	wantsRestart bool
}

const (
	shippedLoader  = "/usr/lib/strongroom/loader.efi"
	loaderVariable = "/sys/firmware/efi/efivars/LoaderInfo-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"
)

// Paths on the boot partition. The two loaders have short names in one folder, so their entries share a sector.
const (
	installedLoader = "/EFI/BOOT/BOOTX64.EFI"
	trialLoader     = "/EFI/BOOT/TRIAL.EFI"
	entryPrefix     = "/loader/entries/trial_"
)

// trialEntry sorts before the kernel images until it has been tried. It has no options, which would change PCR 12.
const trialEntry = "title New boot loader\nsort-key loader\nefi " + trialLoader + "\n"

var loaderMark = text.NewPattern(`#### LoaderInfo: ([ -~]+?) ####`)

// findLoaderVersion returns the name and version in systemd-boot's file. It is empty for any other content.
func findLoaderVersion(content string) string {
	if found := loaderMark.FindStringSubmatch(content); found != nil {
		return found[1]
	}
	return ""
}

// decodeTextVariable returns the text of an EFI variable that has only ASCII characters, stored as UTF-16.
func decodeTextVariable(content string) string {
	const attributesSize = 4
	return strings.ReplaceAll(content[min(attributesSize, len(content)):], "\x00", "")
}

func (l *loaderUpdater) readVersion(path string) string {
	return findLoaderVersion(readOrEmpty(l.partition + path))
}

func (l *loaderUpdater) entryPath(approvedAt account.Time, count bootCount) string {
	return fmt.Sprintf("%s%s%d%s.conf", l.partition, entryPrefix, approvedAt, count)
}

// isOnTrial reports whether the new loader has started this kernel, so that a restart uses only the installed one.
func (l *loaderUpdater) isOnTrial() bool {
	return l.booted != "" && l.booted == l.readVersion(trialLoader) && l.booted != l.readVersion(installedLoader)
}

// advance takes the next step while the node is ready. Each approval of the running image allows one trial.
func (l *loaderUpdater) advance(approvedAt account.Time) error {
	version, installed := findLoaderVersion(l.shipped), l.readVersion(installedLoader)
	if version == installed || version == "" || installed == "" {
		return l.dropTrial()
	}

	isStaged := readOrEmpty(l.partition+trialLoader) == l.shipped
	switch {
	case isStaged && l.isOnTrial():
		return l.keepTrial()
	case isStaged && exists(l.entryPath(approvedAt, tried)):
		return fmt.Errorf("this node didn't become ready with %s, and keeps %s. "+
			"Operators can approve the image again, or run `strongroom node cancel-update`", version, installed)
	case isStaged && exists(l.entryPath(approvedAt, untried)):
		return nil
	}
	return l.stageTrial(approvedAt)
}

// stageTrial writes the new loader, and then the entry that starts it once.
func (l *loaderUpdater) stageTrial(approvedAt account.Time) error {
	if err := l.dropTrial(); err != nil {
		return err
	}

	// A temporary name would move the file's entry away from the installed loader's.
	if err := os.WriteFile(l.partition+trialLoader, []byte(l.shipped), 0o644); err != nil {
		return err
	}
	l.sync()

	entry := l.entryPath(approvedAt, untried)
	if err := os.MkdirAll(filepath.Dir(entry), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(entry, []byte(trialEntry), 0o644); err != nil {
		return errors.Join(err, l.dropTrial())
	}
	l.sync()

	l.wantsRestart = true
	return nil
}

// keepTrial makes the file that has booted this machine the installed loader.
func (l *loaderUpdater) keepTrial() error {
	// FAT has no journal. While the old file is open, its clusters can't be freed ahead of the change to its entry.
	old, err := os.Open(l.partition + installedLoader)
	if err != nil {
		return err
	}
	defer old.Close()

	err = durable.Rename(l.partition+trialLoader, l.partition+installedLoader)
	l.sync()
	if err != nil {
		return err
	}

	log.Print("installed the boot loader ", l.booted)
	return l.dropTrial()
}

// dropTrial removes the files of a trial, if there are any.
func (l *loaderUpdater) dropTrial() error {
	l.wantsRestart = false
	entries, err := filepath.Glob(l.partition + entryPrefix + "*")
	if err != nil {
		return err
	}

	for _, path := range append(entries, l.partition+trialLoader) {
		if !exists(path) {
			continue
		}
		if err := os.Remove(path); err != nil {
			return err
		}
		l.sync()
	}
	return nil
}
