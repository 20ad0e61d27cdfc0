//go:build e2e

package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/need"
)

func TestFullTPMs(t *testing.T) {
	need.Installed(t, "softhsm2-util", "ssh-keygen", "swtpm")
	testscript.Run(t, testscript.Params{
		Dir: "testdata/fulltpm",
		Setup: func(e *testscript.Env) error {
			e.Setenv("HOME", e.WorkDir)
			e.Values["t"] = e.T()
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"machine": newMachineWithSmallTPM, "operator": newOperator, "await": await, "exits": exits,
		},
	})
}

// newMachineWithSmallTPM ID keys=N indexes=N is chassis with a TPM that has only so much room. $ID_TPM is its socket.
func newMachineWithSmallTPM(ts *testscript.TestScript, neg bool, args []string) {
	var id string
	limits := swtpm.Chips["AMD"]
	limits.RSA = 0
	_, err := fmt.Sscanf(strings.Join(args, " "), "%s keys=%d indexes=%d", &id, &limits.Handles, &limits.Indexes)
	ts.Check(err)

	t := ts.Value("t").(testing.TB)
	socket := swtpm.New(t).As(t, limits).Path
	ts.Setenv(id+"_TPM", socket)
	table := fmt.Sprintf("[module]\nkind = \"tpm\"\npath = %q\napproval_key = %q\n", socket, ts.MkAbs("approval.pub"))

	chassis(ts, neg, []string{id})
	path := ts.MkAbs(id + "/strongroom.toml")
	ts.Check(os.WriteFile(ts.MkAbs(id+"/pin"), []byte("the-long-pin-of-a-tpm"), 0o600))
	tokenSettings := regexp.MustCompile(`(?m)^(path|token_label|softhsm2_conf) .*\n`)
	config := tokenSettings.ReplaceAllString(ts.ReadFile(path), "")
	ts.Check(os.WriteFile(path, []byte(strings.Replace(config, "[module]\n", table, 1)), 0o600))
}
