//go:build e2e

package dev

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

const seed = "JBSWY3DPEHPK3PXP"

// frontEnd calls a server at the addresses that it has printed.
type frontEnd struct {
	URL, Token, Messages, Node, Credentials string
	OperatorConfig                          string `json:"operator_config"`

	t      *testing.T
	header http.Header
}

func newFrontEnd(t *testing.T, flags ...string) *frontEnd {
	t.Helper()
	f := &frontEnd{t: t}
	server := startIn(t, newScratchFolder(t), append(flags, "--output", "json", "--account", "ann="+seed)...)
	rig.Check(t, json.Unmarshal([]byte(server.Await(`(?m)^(\{.*\})\n`)), f))
	f.header = http.Header{"Authorization": {"Bearer " + f.Token}, "Content-Type": {"application/json"}}
	return f
}

// expect sends a request, written "METHOD PATH BODY", and returns the answer, which has to contain a text.
func (f *frontEnd) expect(want, request string, values ...any) []byte {
	f.t.Helper()
	parts := append(strings.SplitN(fmt.Sprintf(request, values...), " ", 3), "")
	r, err := http.NewRequestWithContext(f.t.Context(), parts[0], f.URL+parts[1], strings.NewReader(parts[2]))
	rig.Check(f.t, err)
	r.Header, r.Host = f.header, f.header.Get("Host")

	response, err := http.DefaultClient.Do(r)
	rig.Check(f.t, err)
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil || !strings.Contains(string(answer), want) {
		f.t.Fatalf("%v: got %s %s (error %v), want %s", parts, response.Status, answer, err, want)
	}
	return answer
}

func decode[T any](t *testing.T, raw []byte) (value T) {
	t.Helper()
	rig.Check(t, wire.Unmarshal(raw, &value))
	return value
}

func (f *frontEnd) advanceClock(d time.Duration) time.Time {
	f.t.Helper()
	answer := f.expect("unix", `POST /dev/clock {"advance_seconds": %d}`, int(d.Seconds()))
	return time.Unix(int64(decode[map[string]any](f.t, answer)["unix"].(float64)), 0)
}

func (f *frontEnd) beginSignIn() string {
	f.t.Helper()
	return decode[wire.SignIn](f.t, f.expect(`"id"`, `POST /v1/accounts/ann/sign-ins {"purpose": "change"}`)).ID
}

func (f *frontEnd) finishSignIn(id, code string) {
	f.t.Helper()
	f.expect(`"accepted"`, `POST /v1/accounts/ann/verifications {"sign_in": %q, "code": %q}`, id, code)
}

// readTextedCode reads the file of messages once, and returns the newest code in it.
func (f *frontEnd) readTextedCode() (code string) {
	f.t.Helper()
	lines, err := os.ReadFile(f.Messages)
	rig.Check(f.t, err)
	for line := range strings.Lines(string(lines)) {
		if message := decode[wire.Message](f.t, []byte(line)); message.Type == wire.NoticeCodeSend {
			code = message.Data.Parts.Code.Reveal()
		}
	}
	return code
}

func TestAccountLivesAtOneAddressWithoutSleep(t *testing.T) {
	f := newFrontEnd(t, "--messages", t.TempDir()+"/texts")
	f.expect("[]", "GET /dev/messages")
	f.expect("step-up", `POST /v1/accounts/ann/credentials {"authenticator": {}}`)

	stepUp := f.beginSignIn()
	f.finishSignIn(stepUp, rig.TOTP(t, seed, time.Now()))
	f.header.Set("Step-Up", stepUp)
	added := f.expect("issued",
		`POST /v1/accounts/ann/credentials {"phone": {"number": "+41445550167", "channel": "text"}}`)
	phone := decode[wire.Answer](t, added).Issued.Credential
	f.header.Del("Step-Up")
	f.expect(`"done"`, `POST /v1/accounts/ann/credentials/%s/confirmations {"code": %q}`, phone, f.readTextedCode())

	const day = 24 * time.Hour
	for _, wait := range []time.Duration{time.Minute, time.Hour, day, 40 * day, 240 * day} {
		now := f.advanceClock(wait)
		f.finishSignIn(f.beginSignIn(), rig.TOTP(t, seed, now))

		id := f.beginSignIn()
		f.expect(`"sent"`, `POST /v1/accounts/ann/codes {"sign_in": %q, "phone": %q}`, id, phone)
		f.finishSignIn(id, f.readTextedCode())
	}

	f.expect("step-up", "DELETE /v1/accounts/ann")
	f.header.Set(wire.WithoutOwnerHeader, "true")
	f.expect("too_soon", "DELETE /v1/accounts/ann")
	f.expect(wire.NoticeRemovalStarted, "GET /dev/messages")
	f.advanceClock(7 * day)
	f.expect(`"done"`, "DELETE /v1/accounts/ann")
	f.expect("not-found", "GET /v1/accounts/ann")
	f.expect("ready\n", "GET /readyz")
}

func TestClockRefusesMistakes(t *testing.T) {
	f := newFrontEnd(t)
	for _, seconds := range []int64{-1, 300*86400 + 1, 1 << 62} {
		f.expect("between 0 and 25920000", `POST /dev/clock {"advance_seconds": %d}`, seconds)
	}
	f.expect("send whole seconds", `POST /dev/clock {"seconds": 30}`)
}

func TestPolicyHasOnlyWhatWasAskedFor(t *testing.T) {
	file := rig.Write(t, t.TempDir()+"/policy.toml", "browser_days = 3\nfold_names = true")
	f := newFrontEnd(t, "--policy-file", file, "--policy", "browser_days=14")

	got := rig.Shell(t, "/",
		rig.Binary(t)+" policy get dev --output json --client-config "+f.OperatorConfig+" | jq -cS 'del(.enforce_step_ups)'")
	if want := `{"allow_reveal":true,"browser_days":14,"fold_names":true,"second_factor":"optional"}` + "\n"; got != want {
		t.Errorf("the policy is %s, want %s", got, want)
	}
	rig.Shell(t, "/", rig.Binary(t)+" account create bob --nodes "+f.Node+" --credentials "+f.Credentials)
}

func TestPortNeedsTheToken(t *testing.T) {
	for listen, forOtherHost := range map[string]string{"127.0.0.1:0": "forbidden", "0.0.0.0:0": "unix"} {
		f := newFrontEnd(t, "--listen", listen)
		f.header.Set("Host", "strongroom:7303")
		f.expect(forOtherHost, "GET /dev/clock")

		f.header = http.Header{}
		for _, path := range []string{"/dev/clock", "/dev/messages", "/v1/accounts/ann"} {
			f.expect("token-required", "GET %s", path)
		}
	}
}

func TestScriptOfTheManualWorks(t *testing.T) {
	path := "PATH=" + filepath.Dir(rig.Binary(t)) + ":$PATH\n"
	got := rig.Shell(t, newScratchFolder(t), path+codeblock.Text(t, "block:dev-from-test"))
	if strings.Count(got, "permit.") != 3 {
		t.Errorf("got %s, want three permits", got)
	}
}
