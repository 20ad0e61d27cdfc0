//go:build e2e

package e2e

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

const recordVariable = "STRONGROOM_RECORD" // passes -record to the process that rig.RunAt starts

var record = flag.String("record", os.Getenv(recordVariable), "write the fixture of this new `release` to testdata")

const phoneNumber = "+41791234567"

// recordRelease writes the fixture that -record names, and its log. It steps the clock, so it must run under rig.RunAt.
func recordRelease(t *testing.T) {
	rig.AdvanceClock(t, -clockError) // so that recordClockCorrection ends at the true time
	dir := t.TempDir()
	r := rig.Open(t, firmwaresim.Config{Dir: dir, Nodes: 1})
	allowCut := keepRaftLog(t, dir)
	recordRestore(t, dir)
	recordContinued(t, dir)
	k := enrolEverything(t, r)
	admitLastingClient(t, r)

	deleteWebhooks(t, r,
		k.Tenant, k.Level5.Managed, k.Level6.Ruled, k.Level7.Signed, k.Level7.Rules.Tenant, k.Level9.Enforcing,
		k.Level10.Requiring, k.Level10.Optional)

	ctx := rig.Deadline(t, 3*rig.Patience)
	log, err := r.Auditor(t).GetLog(ctx)
	rig.Check(t, err)
	rig.Write(t, filepath.Join(dir, policyFile), log.Policy)
	k.Level7.Cluster = recordCluster(t, r)

	k.Log = r.Head(t)
	r.Signed(t, 0, k.Log)
	k.Root = r.Between(t, 0, 0, k.Log).Root(k.Log)
	for file, command := range map[string][]string{backupFile: {"backup", "make"}, exportFile: {"audit", "export", "--out"}} {
		_, err := r.RunAs(ctx, r.Rack.Operator(), "", append(command, filepath.Join(dir, file))...)
		rig.Check(t, err)
	}
	_, err = r.RunAs(ctx, r.Rack.Operator(), "",
		"backup", "make", filepath.Join(dir, incrementalFile), "--after", filepath.Join(dir, backupFile))
	rig.Check(t, err)
	k.Level7.Cluster.Recovery = passDrill(t, r)

	raw, err := json.Marshal(k)
	rig.Check(t, err)
	rig.Write(t, filepath.Join(dir, keptFile), string(raw))
	rig.Check(t, r.Close())
	allowCut()
	r.Pack(t, "testdata/release-"+*record+".tar.gz")

	recordLog(t)
}

// enrolEverything makes accounts with every kind of credential, and uses a code.
func enrolEverything(t *testing.T, r *rig.Rack) kept {
	t.Helper()
	x := r.Tenant(t, func(p *wire.Policy) {
		p.BrowserDays, p.PasskeyRPID, p.PasskeyOrigins = 400, fixtureRPID, []string{fixtureOrigin}
	})
	clock := recordClockCorrection(t, x.Person())
	level6 := enrolLevel6(t, x) // early, because its rotation would end the trust in a browser
	p, older, backup, keysOnly := x.Person(), x.Person(), x.Person(), x.Person()
	k := enrolBasicCredentials(t, p, older)

	k.Level4, k.Level5, k.Level6 = enrolLevel4(t, backup, keysOnly), enrolLevel5(t, x), level6
	k.Level7, k.Level8 = enrolLevel7(t, x, older), enrolLevel8(t, x, clock)
	k.Level9, k.Level10 = enrolLevel9(t, r, k.Level5), enrolLevel10(t, r)

	k.Credentials = listCredentials(p, older, keysOnly)
	return k
}

// enrolBasicCredentials gives two accounts the credentials that every release has, and uses a code.
func enrolBasicCredentials(t *testing.T, p, older rig.Person) kept {
	t.Helper()
	password := p.Add(0, wire.NewCredential{Name: "Mail", AppPassword: &wire.AppPassword{}}).Issued.Password
	phone := p.Device()
	p.Phone(phoneNumber)
	key, err := phone.Key.MarshalPrivate()
	rig.Check(t, err)
	k := kept{
		Tenant: p.Name, Account: p.Account, TwoStep: older.Account, Device: phone.Seed.Reveal(),
		DeviceID: phone.ID, DeviceKey: key,
		Authenticator: "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ", TOTP: p.Import(),
		Password: password.Reveal(),
	}
	uri := "otpauth://hotp/test:" + p.Account + "?issuer=test&counter=0&secret=" + k.Authenticator
	p.Add(0, wire.NewCredential{Authenticator: &wire.Authenticator{URI: secret(uri)}})
	b := trustBrowser(t, p, phone)
	k.Browser, k.BrowserToken, k.BrowserExpires = b.cookie.Reveal(), b.token.Reveal(), p.Credential(0, b.id.Reveal()).ExpiresAt
	p.Begin(0, rig.NewMac)
	if v := p.Enter(0, hotpCode(t, k.Authenticator, 0)); v.Outcome != wire.Accepted {
		t.Fatalf("a code of the authenticator: %+v", v)
	}
	twoStep(t, older, "+14155550161")
	code, _ := older.Send(0, wire.CodeRequest{})
	older.Enter(0, code)
	k.RecoveryKey = older.Add(0, wire.NewCredential{RecoveryKey: true}).Issued.RecoveryKey.Reveal()
	mustAccept(t, older.Verify(0, wire.Verification{RecoveryKey: secret(k.RecoveryKey)}))
	return k
}

// listCredentials returns what checkLists compares, by account.
func listCredentials(people ...rig.Person) map[string][]wire.Credential {
	credentials := map[string][]wire.Credential{}
	for _, person := range people {
		for _, c := range person.Read(0).Credentials {
			credentials[person.Account] = append(credentials[person.Account],
				wire.Credential{ID: c.ID, Kind: c.Kind, Name: c.Name, State: c.State, AddedAt: c.AddedAt})
		}
	}
	return credentials
}

// deleteWebhooks deletes the webhooks of tenants, because other programs will have their ports.
func deleteWebhooks(t *testing.T, r *rig.Rack, tenants ...string) {
	t.Helper()
	ctx := rig.Deadline(t, 3*rig.Patience)
	for _, tenant := range tenants {
		for _, destination := range []string{"frontend", "gateway"} {
			rig.Check(t, r.Approved(ctx)(r.Operator.DeleteWebhook(ctx, tenant, destination)))
		}
	}
}
