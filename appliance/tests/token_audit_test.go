package tests

import (
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/cli"
	"strongroom.internal/tests/rig"
)

// verifyLog exports the site's log, and returns what `audit verify` says of it.
func (s *site) verifyLog(flags ...string) string {
	s.t.Helper()
	run := func(args ...string) string {
		var out, errs strings.Builder
		program := cli.Program{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs}
		if code := program.Run(s.t.Context(), args); code != 0 {
			s.t.Fatalf("%q ends with %d:\n%s%s", args, code, &out, &errs)
		}
		return out.String()
	}
	export := s.t.TempDir() + "/export"
	key := string(s.node.issueCredentials("auditor/tokens"))
	run("audit", "export", "--out", export, "--nodes", s.node.address, "--credentials", key, "--timeout", rig.Patience.String())
	return run(append([]string{"audit", "verify", export, "--policy", export + "/policy"}, flags...)...)
}

// checkTokensHaveProofs has the auditor's verifier judge each token of a history.
func (s *site) checkTokensHaveProofs() {
	s.t.Helper()
	_, tokens, _ := strings.Cut(s.verifyLog(), "\nID tokens")
	tokens, _, _ = strings.Cut(tokens, "\nTREE")
	if s.t.Log("ID tokens:", tokens); strings.Contains(tokens, "FINDING") {
		s.t.Error("the verifier can't follow each token to its proof")
	}
}

func TestVerifierFindsTheEntriesOfThePortalsTokens(t *testing.T) {
	t.Parallel()
	s := startSite(t, siteConfig{company: true, portalTables: ordinaryClientTables})
	carl, kept := s.hireSSOUser("carl"), t.TempDir()+"/kept"
	rig.Write(t, kept, carl.tokens.id+"\n"+carl.authorise(chatClient, allScopes).requireTokens(chatClient).id+"\n")
	if said := s.verifyLog("--tokens", kept); !strings.Contains(said, "2 of 2 followed") || !strings.Contains(said, "2 of 2 agree") {
		t.Error(said)
	}
}
