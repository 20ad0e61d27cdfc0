package need

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// skipRecorder keeps the reason of a skip, because a real skip would fail CI.
type skipRecorder struct {
	testing.TB
	reason string
}

func (r *skipRecorder) Skip(values ...any) { r.reason = fmt.Sprint(values...) }

func (r *skipRecorder) Skipf(format string, values ...any) { r.reason = fmt.Sprintf(format, values...) }

func TestOnlyAMissingProgramSkips(t *testing.T) {
	programs := t.TempDir()
	if err := os.Symlink("/bin/false", programs+"/openssl"); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", programs)

	const advice = "needs ssh-keygen: run `sudo apt-get install openssh-client`, or `make install-test`"
	for command, want := range map[string]string{
		"ssh-keygen":              advice,
		"/bin/sh -c ssh-keygen":   advice,
		"/bin/bash -c ssh-keygen": advice,
		"/bin/bash -c misspelt":   "",
		"/bin/bash -c openssl":    "",
		"/bin/cat openssl":        "", // only a file of that name is missing
	} {
		words := strings.Fields(command)
		output, err := exec.Command(words[0], words[1:]...).CombinedOutput()

		got := &skipRecorder{TB: t}
		SkipIfNotFound(got, fmt.Sprintf("%v: %s", err, output))
		if got.reason != want {
			t.Errorf("%s: the reason to skip is %q, want %q", command, got.reason, want)
		}
	}
}

func TestSkipInAChildReachesTheParent(t *testing.T) {
	const childVariable = "NEED_TEST_CHILD"
	if os.Getenv(childVariable) != "" {
		t.Run("passes", func(*testing.T) {})
		t.Run("skips", func(t *testing.T) { t.Skip("for any reason") })
		return
	}

	t.Setenv(childVariable, "1")
	for subtest, want := range map[string]string{"passes": "", "skips": "for any reason"} {
		output, err := exec.Command(os.Args[0], "-test.v", "-test.run", t.Name()+"/"+subtest).CombinedOutput()

		got := &skipRecorder{TB: t}
		SkipIfChildSkipped(got, string(output))
		if err != nil || got.reason != want {
			t.Errorf("a child that %s: the reason to skip is %q, want %q: %v", subtest, got.reason, want, err)
		}
	}
}

func TestMakeInstallsEveryAdvisedPackage(t *testing.T) {
	script, err := os.ReadFile("../../.ci/install-debian")
	if err != nil {
		t.Fatal(err)
	}

	var installed []string
	for _, list := range regexp.MustCompile(`\b(?:run|unit|test)\+?=\(([^)]*)`).FindAllStringSubmatch(string(script), -1) {
		installed = append(installed, strings.Fields(list[1])...)
	}
	for name, debianPackage := range debianPackages {
		if !slices.Contains(installed, debianPackage) {
			t.Errorf("`make install-test` doesn't install %s, which has %s", debianPackage, name)
		}
	}
}
