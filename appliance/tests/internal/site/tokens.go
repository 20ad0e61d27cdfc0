package site

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/cli"
	"strongroom.internal/cluster/audit/export"
	"strongroom.internal/tests/rig"
)

// ExportedLog is an export of a site's log in an auditor's hands.
type ExportedLog struct {
	t    testing.TB
	Path string

	period []string // the flags --from and --to
}

// ExportLog runs `audit export` with these flags.
func (s *Site) ExportLog(flags ...string) ExportedLog {
	s.T.Helper()
	x, key := ExportedLog{s.T, filepath.Join(s.T.TempDir(), "export"), slices.Clone(flags)}, string(s.Node.IssueCredentials("auditor/tokens"))
	flags = append(flags, "--out", x.Path, "--nodes", s.Node.Address, "--credentials", key, "--timeout", rig.Patience.String())
	if _, errs, code := x.RunAudit("export", flags...); code != 0 {
		s.T.Fatalf("the export ends with %d: %s", code, errs)
	}
	return x
}

func (x ExportedLog) RunAudit(command string, args ...string) (stdout, stderr string, exitCode int) {
	var out, errs strings.Builder
	program := cli.Program{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs}
	exitCode = program.Run(x.t.Context(), append([]string{"audit", command}, args...))
	return out.String(), errs.String(), exitCode
}

// CheckTokens runs `audit verify`, with --tokens if there are any.
func (x ExportedLog) CheckTokens(tokens ...string) (_ *export.TokenReport, exitCode int) {
	x.t.Helper()
	args := []string{x.Path, "--policy", filepath.Join(x.Path, "policy"), "--output", "json"}
	args = append(args, x.period...)
	if !slices.Contains(x.period, "--to") { // the site's clock may be ahead, so the export wouldn't count as recent
		args = append(args, "--to", x.readLastIndex())
	}
	if len(tokens) > 0 {
		args = append(args, "--tokens", rig.Write(x.t, filepath.Join(x.t.TempDir(), "kept"), strings.Join(tokens, "\n")))
	}

	out, errs, exitCode := x.RunAudit("verify", args...)
	var answer struct {
		Tokens export.TokenReport `json:"id_tokens"`
	}
	if err := json.Unmarshal([]byte(out), &answer); err != nil {
		x.t.Fatalf("verify ends with %d: %s", exitCode, errs)
	}
	return &answer.Tokens, exitCode
}

// RequireAgreement demands that all tokens pass every check.
func (x ExportedLog) RequireAgreement(tokens ...string) *export.TokenReport {
	x.t.Helper()
	r, code := x.CheckTokens(tokens...)
	if code != 0 || r.Matched != len(tokens) || r.Followed != r.Issued {
		x.t.Fatalf("honest tokens get exit code %d: %+v", code, r)
	}
	return r
}

// ExpectFinding demands that a token doesn't agree, for a reason that has these words.
func (x ExportedLog) ExpectFinding(token string, exitCode int, words string) {
	x.t.Helper()
	if r, code := x.CheckTokens(token); code != exitCode || r.Matched != 0 || !strings.Contains(r.Findings[0].Why, words) {
		x.t.Errorf("exit code %d with %+v, want %d and %q", code, r.Findings, exitCode, words)
	}
}

// CheckTokensHaveProofs has the auditor's verifier judge each token of a history.
func (s *Site) CheckTokensHaveProofs() {
	s.T.Helper()
	if r, code := s.ExportLog().CheckTokens(); code != 0 || r.Followed != r.Issued {
		s.T.Errorf("the verifier ends with %d, and can't follow each token to its proof: %+v", code, r.Findings)
	}
}

func (x ExportedLog) readLastIndex() string {
	opened, err := export.Open(x.Path)
	rig.Check(x.t, err)
	defer opened.Close()

	manifest, err := opened.Manifest()
	rig.Check(x.t, err)
	return fmt.Sprint(manifest.To - 1)
}
