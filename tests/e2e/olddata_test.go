//go:build e2e

package e2e

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// TestDataOfAnOlderVersionStarts: accounts, a device, authenticators and an app password still prove their owner, a
// code that was used stays used, and the log goes on where it was. testdata/README.md says what the data is.
func TestDataOfAnOlderVersionStarts(t *testing.T) {
	t.Parallel()
	const name = "data-9954f95.tar.gz"
	rig.RunAt(t, recordedAt[name], func() { checkDataWithoutLevel(t, rig.Unpack(t, "testdata/"+name)) })
}

func checkDataWithoutLevel(t *testing.T, dir string) {
	read := func(name string) []byte {
		t.Helper()
		b, err := os.ReadFile(filepath.Join(dir, name))
		rig.Check(t, err)
		return b
	}
	var signed struct {
		Size int64
		Root string
	}
	rig.Check(t, json.Unmarshal(read("n1/data/signed-checkpoint.json"), &signed))
	r := rig.Open(t, firmwaresim.Config{Dir: dir})
	web, err := r.Client(firmwaresim.Credentials{Dir: filepath.Join(dir, "credentials/frontend/demo/web")})
	rig.Check(t, err)
	defer web.Close()
	ctx := rig.Deadline(t, rig.Patience)
	for name, want := range map[string]struct{ credentials, failures int }{
		"alice": {2, 0}, "bob": {1, 1},
		"carol": {2, 2},
	} {
		a, err := web.GetAccount(ctx, name)
		if err != nil || len(a.Credentials) != want.credentials || a.Failures != want.failures || a.Locked {
			t.Errorf("%s: %+v, %v", name, a, err)
		}
	}

	block, _ := pem.Decode(read("bob-device.pem"))
	key, err := device.ParseKey(block.Bytes)
	rig.Check(t, err)
	var bob struct {
		Envelope device.Envelope
		Binding  device.Binding
	}
	rig.Check(t, json.Unmarshal(read("bob-device.json"), &bob))
	seed, err := key.OpenSeed(bob.Binding, bob.Envelope)
	rig.Check(t, err)
	rig.SteadyStep()
	shown, _ := seed.Code(time.Now())
	hotp := func(counter int) string {
		return rig.Oathtool(t, "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ", "--hotp", "--counter="+strconv.Itoa(counter))
	}
	alices := rig.TOTP(t, strings.TrimSpace(string(read("demo/seed"))), time.Now())
	for _, c := range []struct{ account, code, want string }{
		{"alice", alices, wire.Accepted},
		{"alice", alices, wire.Spent},
		{"bob", shown, wire.Accepted},
		{"carol", hotp(0), wire.Wrong},
		{"carol", hotp(1), wire.Wrong},
		{"carol", hotp(2), wire.Accepted},
	} {
		v, err := web.Verify(ctx, c.account, wire.Verification{Code: secret(c.code)})
		if err != nil || v.Outcome != c.want && (c.want != wire.Wrong || v.Outcome != wire.Spent) {
			t.Errorf("%s of %s: %+v, %v, want %s", c.code, c.account, v, err, c.want)
		}
	}
	if v, err := web.Verify(ctx, "carol", wire.Verification{AppPassword: secret("hiph-wrxq-ajcj-ptgu")}); err != nil ||
		v.Outcome != wire.Accepted {
		t.Errorf("the app password: %+v, %v", v, err)
	}

	first, head := r.Newest(t).First, r.Signed(t, 0, r.Head(t))
	h, old := r.Between(t, 0, first, first+head.Size), r.Between(t, 0, 0, signed.Size).Root(signed.Size)
	if h.Root(head.Size) != tlog.Hash(head.Root) || hex.EncodeToString(old[:]) != signed.Root {
		t.Errorf("the log of %d entries isn't what was signed, or doesn't continue the old one of %d", head.Size,
			signed.Size)
	}

	// From the day on which its operators have keys, certificates open nothing. The front-end is let in by its new key.
	rig.Check(t, r.NameOperators(ctx))
	rig.Eventually(t, func(ctx context.Context) error {
		var p *wire.Problem
		if _, err := web.GetAccount(ctx, "alice"); !errors.As(err, &p) || !p.Named("unknown-client") {
			return fmt.Errorf("a front-end with a certificate is answered: %w", err)
		}
		return nil
	})
	credentials, err := r.IssueClient(ctx, firmwaresim.Frontend, "demo", "web")
	rig.Check(t, err)
	again, err := r.Client(credentials)
	rig.Check(t, err)
	defer again.Close()
	if a, err := again.GetAccount(ctx, "alice"); err != nil || len(a.Credentials) != 2 {
		t.Errorf("alice: %+v, %v", a, err)
	}
}
