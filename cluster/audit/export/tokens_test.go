package export_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/audittest"
	"strongroom.internal/cluster/audit/export"
)

// anyAge lets a made-up log pass as a fresh one.
const anyAge = "876000h"

// The entries here are those of feature level 6. Tests with a real portal cover the newer ones.
func TestKeptTokensNeverAgreeWithOlderEntries(t *testing.T) {
	t.Chdir(t.TempDir())
	entries := []audit.Entry{
		{Operation: "verify-sign-in", Outcome: "accepted"},
		{Operation: audit.OpOpenSession, Outcome: "done", Detail: "kind sso, method otp, seconds 60"},
		{Operation: audit.OpIssueToken, Outcome: "done", Detail: "token t1, audience wiki%2Cold, method otp, proof 0"},
		{Operation: audit.OpIssueToken, Outcome: "ended", Detail: "token refused, audience wiki%2Cold, method otp, proof 0"},
		{Operation: "write-remark", Outcome: "done", Time: 1000_000},
	}
	l := makeLog(t, audittest.Config{Trees: []int64{5}, Edit: func(_ string, position int64, _ []byte) []byte {
		e := entries[position]
		e.Index, e.Time = position, e.Time+5000_000
		return e.AppendJSON(nil)
	}})
	policy, errPolicy := l.Policy(t.Context())
	_, errExport := export.Run(t.Context(), l, export.Config{Out: "log.tar"})
	failIfError(t, errors.Join(errPolicy, errExport, os.WriteFile("policy", policy, 0o600)))
	token := func(replacements ...string) string {
		const claims = `{"jti":"t1","sub":"ann","aud":"wiki,old","iat":5000,"exp":5300,"amr":["otp"],` +
			`"strongroom_method":"otp","strongroom_entry":0}`
		encode := base64.RawURLEncoding.EncodeToString
		return encode([]byte(`{"alg":"ES256"}`)) + "." + encode([]byte(strings.NewReplacer(replacements...).Replace(claims))) + ".c2lnbmF0dXJl"
	}
	const unchecked = "not checked: 1; the first is in line"
	for _, c := range []struct {
		file, want string
		isRefused  bool
	}{
		{file: token(), want: unchecked},
		{file: token(), want: "records neither its key nor its person"},
		{file: "\ufefftime;token\r\n1;\"" + token() + "\"\r\n2;" + token(), want: unchecked},
		{file: `{"id_token":"` + token(`"wiki,old"`, `["wiki,old"]`) + `"}`, want: unchecked},
		{file: token() + "\n" + token("t1", "t2"), want: `"t2" in line 2: the log has no entry for it`, isRefused: true},
		{file: token("t1", "refused"), want: "has no entry for it", isRefused: true},
		{file: token("otp", "passkey"), want: "its method (strongroom_method) is not that of entry 2", isRefused: true},
		{file: token("wiki", "vault"), want: "its application", isRefused: true},
		{file: token(":0", ":7"), want: "its proof", isRefused: true},
		{file: token("5000", "9000"), want: "its time of issue", isRefused: true},
		{file: token() + " " + token("ann", "root"), want: "2 different tokens refer to entry 2", isRefused: true},
		{file: token("t1", "t2", "5000", "9000"), want: "doesn't cover"},
		{file: token(`["otp"]`, `["fido"]`), want: "its method (amr or acr)", isRefused: true},
		{file: token("5300", "99999"), want: "its expiry", isRefused: true},
		{file: token(`"ann"`, `"ann","SUB":"root"`), want: "twice", isRefused: true},
		{file: token()[:60], want: "it is cut off"},
		{file: "ann\n", want: "has no ID token"},
	} {
		failIfError(t, os.WriteFile("kept", []byte(c.file), 0o600))
		var out bytes.Buffer
		err := export.VerifyCommand{Path: "log.tar", Policy: "policy", Tokens: "kept", MaxAge: anyAge, JSON: true}.Run(t.Context(), &out, nil)
		said := fmt.Sprint(&out, err)
		if !strings.Contains(said, c.want) || export.Refused(err) != c.isRefused || err == nil ||
			strings.Contains(said, ".eyJ") {
			t.Errorf("%q: want %q in %s", c.file, c.want, said)
		}
		var verdict struct{ OK bool }
		if out.Len() > 0 && (json.Unmarshal(out.Bytes(), &verdict) != nil || verdict.OK != (err == nil)) {
			t.Errorf("%q: the JSON doesn't have the verdict: %s", c.file, said)
		}
	}
}

func TestKeptTokenIsNotCheckedIfARestoreMayHaveLostItsEntry(t *testing.T) {
	t.Chdir(t.TempDir())
	const hour = 3600
	l := makeLog(t, audittest.Config{Trees: []int64{3, 3}, Edit: func(_ string, _ int64, entry []byte) []byte {
		e, err := audit.ParseEntry(entry)
		failIfError(t, err)
		switch e.Time = e.Index * hour * 1000; e.Index {
		case 2:
			e.Operation, e.Subject = "verify", ""
		case 3:
			e.Operation = audit.OpBeginEpoch
		}
		return e.AppendJSON(nil)
	}})
	_, err := export.Run(t.Context(), l, export.Config{Out: "log"})
	failIfError(t, err)

	encode := base64.RawURLEncoding.EncodeToString
	for issued, isWrong := range map[int]bool{1.5 * hour: true, 2.5 * hour: false, 3.5 * hour: true} {
		token := encode([]byte(`{"alg":"ES256"}`)) + "." + encode(fmt.Appendf(nil, `{"jti":"t1","iat":%d}`, issued))
		failIfError(t, os.WriteFile("kept", []byte(token), 0o600))
		err := export.VerifyCommand{Path: "log", Policy: "log/policy", Tokens: "kept"}.Run(t.Context(), io.Discard, nil)
		if err == nil || export.Refused(err) != isWrong || strings.Contains(err.Error(), "restore") == isWrong {
			t.Errorf("a token of second %d: %v", issued, err)
		}
	}
}
