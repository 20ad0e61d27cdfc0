//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// fixtures pins each archive of one stopped node, with the feature level of its data. A release adds a line, and no line ever changes.
var fixtures = map[string]struct {
	level  int // 0: before feature levels; olddata_test.go opens that one
	sha256 string
}{
	"data-9954f95.tar.gz":       {0, "ae3b8652a88646d6e456a0ff8cd3069267ee3dcdd084709f40d84e0680d3439e"},
	"release-level-1.tar.gz":    {1, "baaa07317de24392b8c59260faeb37b87a4df2173f49ca9929c68d6350d6ff29"},
	"release-2026-12-17.tar.gz": {2, "3048f3ff204c386033b0342f5b554e3d4914779b131610f87f361f7353303b4c"},
	"release-2026-12-25.tar.gz": {2, "e76254a78b1d17488fd6241e4decc49aa25c72007ee8a7922546aa4bde7e297f"},
	"release-1.5.0.tar.gz":      {3, "a609e0079a182bd8a477bd8f5da047c0daa30ad2540fe57a68d4c099ee788bbe"},
	"release-1.6.0.tar.gz":      {4, "38be740c8b03b825cf5de366806d7b83e369b31cbfa67f4b503ef7fcb15a23a6"},
	"release-1.7.0.tar.gz":      {5, "fa59d33b3b55559ab3b7d60766ef92ce21112b541587037fa111c24db5bac467"},
	"release-1.8.0.tar.gz":      {6, "eb16c988d269ce0126d1789a58f46030994f86e1060d72fb8c480ce6625c41a1"},
	"release-1.9.0.tar.gz":      {7, "70145a14ff3dcc5cfbed6775f4f22c4aec08c39040fa90bce2da96f086eb4577"},
	"release-1.10.0.tar.gz":     {8, "a0aa121eb25465427dd4ef9a26c3ba1d60184a323eb716fc9b55d4740b8b2c91"},
	"release-1.11.0.tar.gz":     {9, "ad2e3c1eeee8352a825b28fd1de498cafa99c721de6e16f0067e411d349e070b"},
	"release-1.12.0.tar.gz":     {10, "fcb1b159faa2a62fade4e5c31b4445aecc764a851555c076c87c7ea3f0cdcddd"},
}

// recordedAt has the time at which each fixture runs: a minute or two after it was written.
var recordedAt = map[string]string{
	"data-9954f95.tar.gz":       "2026-12-17T10:15:00Z",
	"release-level-1.tar.gz":    "2026-12-25T23:33:00Z",
	"release-2026-12-17.tar.gz": "2026-12-17T23:47:00Z",
	"release-2026-12-25.tar.gz": "2026-12-25T11:08:00Z",
	"release-1.5.0.tar.gz":      "2026-12-25T23:28:00Z",
	"release-1.6.0.tar.gz":      "2026-12-26T16:47:00Z",
	"release-1.7.0.tar.gz":      "2026-12-27T08:52:00Z",
	"release-1.8.0.tar.gz":      "2026-12-29T06:33:00Z",
	"release-1.9.0.tar.gz":      "2026-12-31T11:49:00Z",
	"release-1.10.0.tar.gz":     "2027-01-04T09:47:00Z",
	"release-1.11.0.tar.gz":     "2027-01-05T16:36:00Z",
	"release-1.12.0.tar.gz":     "2027-01-10T06:48:00Z",
}

func TestFixturesAreUnchanged(t *testing.T) {
	pinned := maps.Clone(recordedLogs)
	for name, fixture := range fixtures {
		pinned[name] = fixture.sha256
	}
	for name, rack := range killedRacks {
		pinned[name] = rack.sha256
	}

	archives, err := filepath.Glob("testdata/*.tar.gz")
	rig.Check(t, err)
	if len(archives) != len(pinned) {
		t.Errorf("testdata has %d archives, and %d are pinned", len(archives), len(pinned))
	}

	for name, want := range pinned {
		raw, err := os.ReadFile(filepath.Join("testdata", name))
		rig.Check(t, err)
		if got := fmt.Sprintf("%x", sha256.Sum256(raw)); got != want {
			t.Errorf("%s has the hash %s, want %s. A fixture never changes: restore it from git", name, got, want)
		}
	}
}

// kept is what a person and an auditor have kept since a release.
type kept struct {
	Tenant, Account string
	Device          []byte // the seed of a trusted device
	Authenticator   string // with HOTP, in base32. The code of the counter 0 is used
	Password        string // for a program
	Log             int64  // entries
	Root            [32]byte

	// The fixtures of level 2 lack the rest. All others have it, and a backup, an export and the policy of the log.
	Credentials           map[string][]wire.Credential // by account
	DeviceID              string
	DeviceKey             []byte // PKCS #8
	TOTP                  string // in base32
	Browser, BrowserToken string
	BrowserExpires        time.Time
	TwoStep, RecoveryKey  string // another account, because only two-step verification has recovery keys

	Level4  *keptLevel4  // nil in fixtures of earlier levels
	Level5  *keptLevel5  // likewise
	Level6  *keptLevel6  // likewise
	Level7  *keptLevel7  // likewise
	Level8  *keptLevel8  // likewise
	Level9  *keptLevel9  // likewise
	Level10 *keptLevel10 // likewise
}

// The files that a fixture has beside its rack.
const (
	keptFile   = "left.json"
	backupFile = "cluster.backup"
	exportFile = "export.tar"
	policyFile = "log.policy"
)

// TestDataOfEachReleaseStarts: each credential still proves its owner, a used code stays used, the log goes on, and the
// backup restores. Each fixture runs at its recorded time, so nothing in it has expired.
func TestDataOfEachReleaseStarts(t *testing.T) {
	if *record != "" {
		t.Setenv(recordVariable, *record)
		rig.RunAt(t, time.Now().Format(time.RFC3339), func() { recordRelease(t) })
		return
	}

	t.Parallel()
	for name, fixture := range fixtures {
		if fixture.level == 0 {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rig.RunAt(t, recordedAt[name], func() { checkRelease(t, name) })
		})
	}
}

func checkRelease(t *testing.T, name string) {
	dir := rig.Unpack(t, filepath.Join("testdata", name))
	checkLevel(t, dir, fixtures[name].level)
	o := openRelease(t, dir)
	if h := o.rack.Since(t, 0, 0); h.Root(o.Log) != o.Root {
		t.Errorf("the first %d entries of the log aren't those of the release", o.Log)
	}

	if o.Credentials == nil {
		o.checkCodes()
		return
	}
	o.checkData()
	o.checkExport()
	o.checkBackup()
	o.checkRestoredRack()
}

// checkData uses everything that enrolEverything has made.
func (o *oldCluster) checkData() {
	o.checkLists()
	o.checkLevel7()
	o.checkCodes()
	o.checkOtherProofs()
	o.checkLevel4()
	o.checkLevel5()
	o.checkLevel6()
	o.checkLevel8()
	o.checkLevel9()
	o.checkLevel10()
}

// oldCluster is the fixture of a release, run by today's program.
type oldCluster struct {
	kept
	t        *testing.T
	ctx      context.Context
	rack     *rig.Rack
	web      *client.Client
	messages chan wire.Message // to phones

	isRestored bool
}

func openRelease(t *testing.T, dir string) *oldCluster {
	t.Helper()
	return connectToRelease(t, rig.Open(t, firmwaresim.Config{Dir: dir}))
}

// connectToRelease gives the running rack of a fixture a front-end and its webhooks.
func connectToRelease(t *testing.T, r *rig.Rack) *oldCluster {
	t.Helper()
	o := &oldCluster{t: t, ctx: rig.Deadline(t, 5*rig.Patience), rack: r, messages: make(chan wire.Message, 100)}
	raw, err := os.ReadFile(o.file(keptFile))
	rig.Check(t, err)
	rig.Check(t, json.Unmarshal(raw, &o.kept))
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var m wire.Message
		if body, err := io.ReadAll(r.Body); err == nil && wire.Unmarshal(body, &m) == nil && m.Type == wire.NoticeCodeSend {
			o.messages <- m
		}
	}))
	t.Cleanup(receiver.Close)
	hook := wire.Webhook{URL: receiver.URL, Secret: secret("whsec_" + base64.StdEncoding.EncodeToString([]byte(rand.Text())))}
	for _, destination := range []string{"frontend", "gateway"} {
		rig.Check(t, o.rack.Approved(o.ctx)(o.rack.Operator.PutWebhook(o.ctx, o.Tenant, destination, hook)))
	}
	o.admit("web")
	return o
}

func (o *oldCluster) admit(name string) {
	credentials, err := o.rack.IssueClient(o.ctx, firmwaresim.Frontend, o.Tenant, name)
	rig.Check(o.t, err)
	o.web, err = o.rack.Client(credentials)
	rig.Check(o.t, err)
	o.t.Cleanup(o.web.Close)
}

func (o *oldCluster) file(name string) string { return filepath.Join(o.rack.Dir(), name) }

func (o *oldCluster) verify(what, account string, q wire.Verification, want string) {
	o.t.Helper()
	if v, err := o.web.Verify(o.ctx, account, q); err != nil || v.Outcome != want {
		o.t.Errorf("%s: %+v, %v, want %s", what, v, err, want)
	}
}

// checkLevel makes sure that a fixture has the level that it stands for. A program that knows no level refuses the data,
// names its level, and changes nothing.
func checkLevel(t *testing.T, dir string, want int) {
	t.Helper()
	serve := exec.CommandContext(rig.Deadline(t, rig.Patience), rig.Binary(t), "serve", "--config", filepath.Join(dir, "n1/strongroom.toml"))
	serve.Env = append(os.Environ(), "STRONGROOM_KNOWN=0")
	out, _ := serve.CombinedOutput()
	if code := serve.ProcessState.ExitCode(); code != 78 || !bytes.Contains(out, fmt.Appendf(nil, "has feature level %d,", want)) {
		t.Errorf("want exit code 78 and feature level %d, got %d:\n%s", want, code, out)
	}
}

// checkLists compares the credentials of each account with the recorded ones. A restore ends the trust in browsers.
func (o *oldCluster) checkLists() {
	summary := func(all []wire.Credential) (lines []string) {
		for _, c := range all {
			if c.Kind != "browser" || !o.isRestored {
				lines = append(lines, fmt.Sprintln(c.ID, c.Kind, c.Name, c.State, c.AddedAt.UTC()))
			}
		}
		return slices.Sorted(slices.Values(lines))
	}
	for account, want := range o.Credentials {
		a, err := o.web.GetAccount(o.ctx, account)
		rig.Check(o.t, err)
		if diff := cmp.Diff(summary(want), summary(a.Credentials)); diff != "" {
			o.t.Errorf("the credentials of %s (-then +now):\n%s", account, diff)
		}
	}
}

// checkCodes tries what all fixtures have.
func (o *oldCluster) checkCodes() {
	o.verify("a used code", o.Account, o.hotp(0), wire.Wrong)
	o.verify("the next code", o.Account, o.hotp(1), wire.Accepted)
	o.verify("an app password", o.Account, wire.Verification{AppPassword: secret(o.Password)}, wire.Accepted)
	shown := deviceCode(o.t, o.Device)
	o.verify("a code of the device", o.Account, wire.Verification{Code: secret(shown)}, wire.Accepted)
	o.verify("the same code", o.Account, wire.Verification{Code: secret(shown)}, wire.Spent)

	a, err := o.web.GetAccount(o.ctx, o.Account)
	rig.Check(o.t, err)
	phone := slices.IndexFunc(a.Credentials, func(c wire.Credential) bool { return c.Kind == "phone" })
	if phone < 0 {
		o.t.Fatalf("the account has no phone: %+v", a.Credentials)
	}
	x, err := o.web.BeginSignIn(o.ctx, o.Account, rig.NewMac)
	rig.Check(o.t, err)
	_, err = o.web.SendCode(o.ctx, o.Account, wire.CodeRequest{SignIn: x.ID, Phone: a.Credentials[phone].ID})
	rig.Check(o.t, err)
	select {
	case m := <-o.messages:
		if to := m.Data.To.Reveal(); to != phoneNumber {
			o.t.Errorf("the code goes to %s, want %s", to, phoneNumber)
		}
		o.verify("a code sent to the phone", o.Account, wire.Verification{SignIn: x.ID, Code: secret(rig.CodeIn(o.t, m))}, wire.Accepted)
	case <-rig.Deadline(o.t, rig.Patience).Done():
		o.t.Error("the phone gets no code")
	}
}

func deviceCode(t *testing.T, rawSeed []byte) string {
	t.Helper()
	seed, err := device.NewSeed(rawSeed)
	rig.Check(t, err)
	shown, _ := seed.Code(time.Now())
	return shown
}

func (o *oldCluster) hotp(counter int) wire.Verification {
	return wire.Verification{Code: secret(hotpCode(o.t, o.Authenticator, counter))}
}

func hotpCode(t *testing.T, seed string, counter int) string {
	t.Helper()
	return rig.Oathtool(t, seed, "--hotp", "--counter="+strconv.Itoa(counter))
}

func (o *oldCluster) checkOtherProofs() {
	o.verify("a TOTP code", o.Account, wire.Verification{Code: secret(rig.TOTP(o.t, o.TOTP, time.Now()))}, wire.Accepted)
	o.verify("the recovery key", o.TwoStep, wire.Verification{RecoveryKey: secret(o.RecoveryKey)}, wire.Accepted)
	o.verify("a signature of the device", o.Account, o.signature(), wire.Accepted)
	browser := wire.Verification{Browser: secret(o.Browser), BrowserToken: secret(o.BrowserToken)}
	o.checkExpiry(o.Account, "browser", o.BrowserExpires)
	o.verify("the browser", o.Account, browser, wire.Accepted)
}

// checkExpiry wants an account's credential of a kind to expire when it did in the release.
func (o *oldCluster) checkExpiry(account, kind string, want time.Time) {
	a, err := o.web.GetAccount(o.ctx, account)
	rig.Check(o.t, err)

	isWanted := func(c wire.Credential) bool { return c.Kind == kind && c.ExpiresAt.Equal(want) }
	if !slices.ContainsFunc(a.Credentials, isWanted) {
		o.t.Errorf("%s has no %s that expires at %s: %+v", account, kind, want, a.Credentials)
	}
}

func (o *oldCluster) signature() wire.Verification {
	key, err := device.ParseKey(o.DeviceKey)
	rig.Check(o.t, err)
	s := &wire.Signed{By: o.DeviceID, Challenge: []byte(rand.Text())}
	s.TimeMS, s.Signature, err = key.ProveTrust(device.Binding{Tenant: o.Tenant, Account: o.Account, Credential: o.DeviceID}, s.Challenge, time.Now())
	rig.Check(o.t, err)
	return wire.Verification{Signed: s}
}

// checkExport verifies the old export offline, and that a new one continues it. The policy is the old one.
func (o *oldCluster) checkExport() {
	old, policy, next := o.file(exportFile), o.file(policyFile), filepath.Join(o.t.TempDir(), exportFile)
	_, err := o.rack.Run(o.ctx, "", "audit", "verify", old, "--policy", policy, "--max-age", "876000h")
	rig.Check(o.t, ignoreClockGap(err))
	o.rack.Signed(o.t, 0, o.rack.Head(o.t))
	_, err = o.rack.RunAs(o.ctx, o.rack.Rack.Operator(), "", "audit", "export", "--out", next, "--since", old)
	rig.Check(o.t, err)
	_, err = o.rack.Run(o.ctx, "", "audit", "verify", next, "--policy", policy, "--since", old)
	rig.Check(o.t, ignoreClockGap(err))
}

// ignoreClockGap accepts the verdict on a log whose only gap is the correction of the clocks that its recording has.
func ignoreClockGap(err error) error {
	if err != nil && strings.Contains(err.Error(), "incomplete. The log's times from") {
		return nil
	}
	return err
}

// checkBackup verifies the old backup, and restores it on a new node.
func (o *oldCluster) checkBackup() {
	node := o.rack.Chassis[0]
	_, err := o.rack.Run(o.ctx, "", "backup", "verify", "--config", node.ConfigFile(), o.file(backupFile))
	rig.Check(o.t, err)
	rig.Check(o.t, node.Kill())
	rig.Check(o.t, o.rack.Renew(o.ctx, node))
	rig.Check(o.t, o.rack.Restore(o.ctx, node, o.file(backupFile)))
	rig.Check(o.t, o.rack.Up(o.ctx))
	o.admit("restored")
	o.isRestored = true
	o.checkLists()
	o.verify("a signature after the restore", o.Account, o.signature(), wire.Accepted)
	o.verify("an app password after the restore", o.Account, wire.Verification{AppPassword: secret(o.Password)}, wire.Accepted)
	o.verify("the recovery key after the restore", o.TwoStep, wire.Verification{RecoveryKey: secret(o.RecoveryKey)}, wire.Accepted)
	o.checkPasskeys(200)
	o.checkPeople()
	o.checkEarlierPepper()
	next, used := o.hotp(51), o.hotp(1)
	o.verify("a code that may be of the account's app", o.Account, next, wire.TooSoon)
	gateway, err := o.rack.IssueClient(o.ctx, "verifier", o.Tenant, "pam")
	rig.Check(o.t, err)
	// "unavailable" would let a PAM stack fall back to the password alone.
	said, err := o.rack.RunAs(o.ctx, gateway, next.Code.Reveal(), "connect", "pam", "--account", o.Account, "--accepts", "code")
	if said != "code?\nrefused\n" || !strings.Contains(fmt.Sprint(err), wire.TooSoon) {
		o.t.Errorf("PAM after the restore: %q, %v", said, err)
	}
	a, err := o.web.GetAccount(o.ctx, o.Account)
	rig.Check(o.t, err)
	for _, c := range a.Credentials {
		if c.Authenticator != nil && c.Authenticator.Type == "hotp" {
			next.Credential, used.Credential = c.ID, c.ID
		}
	}
	o.verify("the code after the 50 that a restore skips", o.Account, next, wire.Accepted)
	o.verify("a code that was used after the backup", o.Account, used, wire.Wrong)
}
