package rig

import (
	"os"
	"os/exec"
	"testing"
)

func TestAdviceIsOnlyForMissingPrograms(t *testing.T) {
	_, missingFile := os.Open("/no/such/file")
	for _, c := range []struct {
		name string
		err  error
		want string
	}{
		{"not on the PATH", exec.Command("no-such-program").Run(), installAdvice},
		{"not at its path", exec.Command("/no/such/program").Run(), installAdvice},
		{"not found by a shell", exec.Command("sh", "-c", "no-such-program").Run(), installAdvice},
		{"a program that fails", exec.Command("false").Run(), ""},
		{"a file that is missing", missingFile, ""},
	} {
		if got := adviceFor(c.err); got != c.want {
			t.Errorf("%s: the advice is %q, want %q", c.name, got, c.want)
		}
	}
}
