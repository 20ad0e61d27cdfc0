package rig

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/inputs"
)

// folderPlaceholder stands for a rack's folder in the settings of an archive.
const folderPlaceholder = "@RACK@"

// Pack powers the rack off, and writes it to a new archive for Unpack. The rack can be started again.
func (r *Rack) Pack(t testing.TB, archive string) {
	t.Helper()
	Check(t, r.Close())
	PackFolder(t, r.Dir(), archive)
}

// PackFolder is Pack for the folder of a rack that is off.
func PackFolder(t testing.TB, dir, archive string) {
	t.Helper()
	ReplaceInSettings(t, dir, dir, folderPlaceholder)
	Check(t, writeArchive(dir, archive))
	ReplaceInSettings(t, dir, folderPlaceholder, dir)
}

// writeArchive never overwrites a file. It leaves out the nodes' own logs, which have paths of this machine, and the keys
// of clients, which expire.
func writeArchive(dir, archive string) error {
	f, err := os.OpenFile(archive, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}

	tar := exec.Command("tar", "-cz", "--owner=0", "--group=0", "--numeric-owner", "--exclude=./n[1-9]/log",
		"--exclude=./credentials/frontend", "--exclude=./credentials/auditor-*", "-C", dir, ".")
	tar.Stdout, tar.Stderr = f, os.Stderr
	return errors.Join(tar.Run(), f.Close())
}

// Unpack puts the rack of an archive into a new folder, and gives it free ports.
func Unpack(t testing.TB, archive string) (dir string) {
	t.Helper()
	dir = extractArchive(t, archive)

	rack, err := os.ReadFile(filepath.Join(dir, "rack.json"))
	Check(t, err)
	pairs := []string{folderPlaceholder, dir}
	for _, port := range regexp.MustCompile(`\b\d{5}\b`).FindAllString(string(rack), -1) {
		free, err := firmwaresim.ChoosePorts(1)
		Check(t, err)
		pairs = append(pairs, port, strconv.Itoa(free[0]))
	}

	ReplaceInSettings(t, dir, pairs...)
	return dir
}

// UnpackWithPorts is Unpack for a test under RunInOwnNetwork. The rack keeps its ports, so several nodes find each other.
func UnpackWithPorts(t testing.TB, archive string) (dir string) {
	t.Helper()
	dir = extractArchive(t, archive)
	ReplaceInSettings(t, dir, folderPlaceholder, dir)
	return dir
}

func extractArchive(t testing.TB, archive string) (dir string) {
	t.Helper()
	inputs.AddFiles(archive)
	dir = t.TempDir()
	if out, err := exec.Command("tar", "-xzf", archive, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("unpacking: %v\n%s", err, out)
	}
	return dir
}

// ReplaceInSettings edits the configuration files in a rack's folder. It takes pairs of an old and a new text.
func ReplaceInSettings(t testing.TB, dir string, pairs ...string) {
	t.Helper()
	replacer := strings.NewReplacer(pairs...)
	for _, pattern := range []string{"rack.json", "*/*.toml", "*/*.conf", "credentials/*/*.toml"} {
		paths, err := filepath.Glob(filepath.Join(dir, pattern))
		Check(t, err)
		for _, path := range paths {
			text, err := os.ReadFile(path)
			Check(t, err)
			Write(t, path, replacer.Replace(string(text)))
		}
	}
}
