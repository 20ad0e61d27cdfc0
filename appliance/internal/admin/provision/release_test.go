//go:build e2e

package provision_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// tpmFixtures pins each archive in testdata by its SHA-256. A release adds a line, and no line ever changes.
var tpmFixtures = map[string]string{
	"tpm-1.9.0.tar.gz":  "ddc1d9e99881c4f3a796bb747bace2e3ec861995e9b67b7e4974e70ec564730f",
	"tpm-1.10.0.tar.gz": "0525686ece10ebd3f3eddb73ea93ff4eac2b64cc8efb71b5dc58f8f39a34bb10",
	"tpm-1.11.0.tar.gz": "2bd7b476eaca813481805537f422d4cab7dd98570c96fb1c499e83891e8b24b5",
	"tpm-1.12.0.tar.gz": "7964589dd2c571d0e376c642393f24c104ad89fe2c6b1ce7237a1b4834bcc19b",
}

// Each fixture is recorded under a shifted clock, because only old entries of the log can be deleted.
const (
	fixtureCreatedAt = "2026-12-01T12:00:00Z"
	fixtureAge       = 3 * 24 * time.Hour
	fixtureOpenedAt  = "2026-12-04T12:30:00Z"
)

const (
	recordVariable = "STRONGROOM_RECORD" // passes -record to the process that rig.RunAt starts
	bundleSize     = 256                 // entries of the log that are deleted together
)

var record = flag.String("record", os.Getenv(recordVariable), "write the fixture of this new `release` to testdata")

// tpmFixture is a rack of one node with a TPM. Its folder also has a second safe, a backup, and a copy of the log.
type tpmFixture struct {
	t    *testing.T
	rack *rig.Rack
	kept struct {
		Tenant, Account, Seed string
		StateKey              string // of the second safe
		DiskCode, DiskKey     string
	}
}

func TestTPMsAndSafesOfEachReleaseOpen(t *testing.T) {
	if *record != "" {
		t.Setenv(recordVariable, *record)
		rig.RunAt(t, fixtureCreatedAt, func() { recordTPMFixture(t, "testdata/tpm-"+*record+".tar.gz") })
		return
	}

	t.Parallel()
	for name, want := range tpmFixtures {
		t.Run(name, func(t *testing.T) {
			raw, err := os.ReadFile("testdata/" + name)
			rig.Check(t, err)
			if got := fmt.Sprintf("%x", sha256.Sum256(raw)); got != want {
				t.Errorf("the archive has the hash %s, want %s. A fixture never changes: restore it from git", got, want)
			}

			rig.RunAt(t, fixtureOpenedAt, func() { checkTPMFixture(t, "testdata/"+name) })
		})
	}
}

func recordTPMFixture(t *testing.T, archive string) {
	config := firmwaresim.Config{Dir: t.TempDir(), Nodes: 1, Hardware: firmwaresim.TPM}
	f := &tpmFixture{t: t, rack: rig.Open(t, config)}
	f.enrolPerson()
	for range bundleSize {
		_, err := f.rack.Operator.WriteLogRemark(t.Context(), wire.LogRemark{Text: "work"})
		rig.Check(t, err)
	}

	rig.Check(t, f.rack.Close())
	rig.AdvanceClock(t, fixtureAge)
	f.rack = rig.Open(t, config)
	f.pruneLog()
	f.makeSecondSafe()
	f.runAsOperator("", "backup make cluster.backup")

	raw, err := json.Marshal(f.kept)
	rig.Check(t, err)
	rig.Write(t, f.pathInRack("kept.json"), string(raw))
	f.rack.Pack(t, archive)
}

func (f *tpmFixture) enrolPerson() {
	p, ctx := f.rack.Tenant(f.t).Person(), f.t.Context()
	f.kept.Tenant, f.kept.Account, f.kept.Seed = p.Name, p.Account, p.Import()

	for _, destination := range []string{"frontend", "gateway"} { // other programs will have their ports
		rig.Check(f.t, f.rack.Approved(ctx)(f.rack.Operator.DeleteWebhook(ctx, p.Name, destination)))
	}
}

func (f *tpmFixture) pruneLog() {
	log, err := f.rack.Operator.GetLog(f.t.Context())
	rig.Check(f.t, err)
	policy := rig.Write(f.t, f.pathInRack("log.policy"), log.Policy)
	rig.Check(f.t, f.rack.ApproveCommand(f.t, "log", "set-retention", "1"))

	f.runAsOperator("", "audit export --out whole.tar")
	command := []string{"log", "prune", "2026-12-02", "--copy", f.pathInRack("whole.tar"), "--policy", policy}
	rig.Check(f.t, f.rack.ApproveCommand(f.t, command...))
	rig.Eventually(f.t, f.checkIsPruned)
}

func (f *tpmFixture) checkIsPruned(ctx context.Context) error {
	if _, err := f.rack.Operator.LogResource(ctx, "2026", "tile/entries/000"); rig.Problem(err) != "pruned" {
		return fmt.Errorf("reading the log's first entries: %v, want that they are pruned", err)
	}
	return nil
}

// makeSecondSafe also makes a disk's recovery key, which both safes can give.
func (f *tpmFixture) makeSecondSafe() {
	rig.Check(f.t, f.rack.Ceremony(f.t.Context()))
	said := f.runAsOperator(f.readPassphrase(), "key copy --safe safe/strongroom.toml --to second --to-kind software "+
		"--single-custodian --secrets-dir "+f.t.TempDir())
	f.kept.StateKey = findStateKey(said)

	entries := rig.Shell(f.t, f.rack.Dir(), "tar -xOf whole.tar")
	entries += f.runAsOperator("", "log entries --order oldest --output json")
	disk := makeRecoveryKeyFor(f.t, entries)
	f.kept.DiskCode, f.kept.DiskKey = disk.code, disk.key
}

func checkTPMFixture(t *testing.T, archive string) {
	config := firmwaresim.Config{Dir: rig.Unpack(t, archive), Hardware: firmwaresim.TPM}
	f := &tpmFixture{t: t, rack: rig.Open(t, config)}
	raw, err := os.ReadFile(f.pathInRack("kept.json"))
	rig.Check(t, err)
	rig.Check(t, json.Unmarshal(raw, &f.kept))

	code := wire.Verification{Code: wire.NewSecret(rig.TOTP(t, f.kept.Seed, time.Now()))}
	answer, err := f.rack.As(t, firmwaresim.Frontend, f.kept.Tenant).Verify(t.Context(), f.kept.Account, code)
	if err != nil || answer.Outcome != wire.Accepted {
		t.Errorf("a right code: %+v, %v", answer, err)
	}

	rig.Check(t, f.checkIsPruned(t.Context()))
	f.runAsOperator("", "audit export --out next.tar --since whole.tar")
	f.runAsOperator("", "audit verify next.tar --since whole.tar --policy log.policy")

	f.checkSafes()
}

// checkSafes wants each safe to be known as current, to open the old backup, and to give the disk's recovery key.
func (f *tpmFixture) checkSafes() {
	seen, err := f.rack.Operator.GetCluster(f.t.Context())
	rig.Check(f.t, err)
	if safes := seen.Recovery.Safes; len(safes) != 2 || !safes[0].Current || !safes[1].Current {
		f.t.Errorf("the cluster knows the safes %+v, want two current ones", safes)
	}

	secrets := map[string]string{
		"safe/strongroom.toml": f.readPassphrase(),
		"second":               f.kept.StateKey + "\n" + f.readPassphrase(),
	}
	for safe, answers := range secrets {
		f.runAsOperator(answers, "backup verify cluster.backup --safe "+safe)
		said := f.runAsOperator(answers, "node recovery-key n1 "+f.kept.DiskCode+" --safe "+safe)
		wantMatch(f.t, said, f.kept.DiskKey)
	}
}

func (f *tpmFixture) pathInRack(name string) string { return filepath.Join(f.rack.Dir(), name) }

func (f *tpmFixture) readPassphrase() string {
	line, err := os.ReadFile(f.rack.Safe.SOPINFile())
	rig.Check(f.t, err)
	return strings.TrimSpace(string(line)) + "\n"
}

// runAsOperator has an operator type a command in the rack's folder, and returns all that it prints.
func (f *tpmFixture) runAsOperator(answers, command string) string {
	f.t.Helper()
	home := f.t.TempDir()
	rig.Check(f.t, os.MkdirAll(home+"/.config/strongroom", 0o700))
	settings := f.rack.ClientConfig(f.t, f.rack.Rack.Operator(), "")
	rig.Check(f.t, os.Rename(settings, home+"/.config/strongroom/client.toml"))

	env := append(os.Environ(), "HOME="+home, "XDG_CONFIG_HOME=", "TMPDIR="+os.TempDir()) // with the shifted clock
	return start(f.t, f.rack.Dir(), answers, env, rig.Binary(f.t), strings.Fields(command)...).succeeds()
}
