package rig

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
)

// CommitBelowFloor is that of 1.10.0, a release from which no rolling upgrade leads to today's.
const CommitBelowFloor = "143a3d28"

// LastRelease returns the version and the commit of the release that today's programs have to work with.
// The file tests/last-release names it.
func LastRelease(t testing.TB) (version, commit string) {
	t.Helper()
	line, err := os.ReadFile(filepath.Join(findTestsFolder(t), "last-release"))
	Check(t, err)

	_, err = fmt.Sscan(string(line), &version, &commit)
	Check(t, err)
	return version, commit
}

// BuildLastRelease builds a program of the last release, such as strongroom-verify, and writes it to an absolute path.
// It needs a clone with its history.
func BuildLastRelease(t testing.TB, program, path string) {
	t.Helper()
	_, commit := LastRelease(t)
	BuildCommit(t, commit, program, path)
}

// BuildCommit is BuildLastRelease for any commit.
func BuildCommit(t testing.TB, commit, program, path string) {
	t.Helper()
	Shell(t, findTestsFolder(t), fmt.Sprintf(`dir=%q; ./checkout %s "$dir"
		go build -C "$dir" -trimpath -o %q ./appliance/cmd/%s`, t.TempDir(), commit, path, program))
}

// BinaryToCompareWith returns the program that STRONGROOM_BENCH_BEFORE names, or else builds that of the last release.
func BinaryToCompareWith(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("STRONGROOM_BENCH_BEFORE"); path != "" {
		return path
	}

	dir := t.TempDir()
	for _, program := range []string{"strongroom", "strongroom-module"} {
		BuildLastRelease(t, program, filepath.Join(dir, program))
	}
	return filepath.Join(dir, "strongroom")
}

// UseBinary makes Binary return another program, until restore is called or the test ends. The test must not be parallel.
func UseBinary(t testing.TB, path string) (restore func()) {
	before := os.Getenv(firmwaresim.BinaryVariable)
	t.Setenv(firmwaresim.BinaryVariable, path)
	return func() { t.Setenv(firmwaresim.BinaryVariable, before) }
}

func findTestsFolder(t testing.TB) string {
	t.Helper()
	top := Shell(t, ".", "git rev-parse --show-toplevel")
	return filepath.Join(strings.TrimSpace(top), "tests")
}
