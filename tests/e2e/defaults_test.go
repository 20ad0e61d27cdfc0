//go:build e2e

package e2e

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// These tests have tenants that set no safeguard. They only allow the features that they use.

func defaultTenant(t *testing.T) *rig.Tenant {
	t.Helper()
	return tenant(t, func(p *wire.Policy) { *p = wire.Policy{AllowReveal: true, AllowAppPasswords: true} })
}

func TestVerifierTurnsNoCodeIntoADevice(t *testing.T) {
	x := defaultTenant(t)
	ann, machine := x.Person(), x.Rack.As(t, "verifier", x.Name)
	phone := ann.Device()
	key, err := device.NewKey()
	rig.Check(t, err)
	signIn, err := machine.BeginSignIn(t.Context(), ann.Account, rig.NewMac)
	rig.Check(t, err)
	proof := wire.Verification{SignIn: signIn.ID, Code: secret(phone.Allowed(0, signIn))}

	withDevice := proof
	withDevice.Trust = &wire.NewCredential{Device: &wire.Device{PublicKey: key.Public()}}
	if _, err := machine.Verify(t.Context(), ann.Account, withDevice); problem(err) != "forbidden" {
		t.Errorf("adding a device: %v", err)
	}

	if answer, err := machine.Verify(t.Context(), ann.Account, proof); err != nil || answer.Outcome != wire.Accepted {
		t.Errorf("the same code without a device: %+v, %v", answer, err)
	}
	if credentials := ann.Read(0).Credentials; len(credentials) != 1 {
		t.Errorf("the account has %+v", credentials)
	}
}

func TestBrowserThatAVerifierHasTrustedOpensNoPortal(t *testing.T) {
	x := defaultTenant(t)
	ann, machine, cookie := x.Person(), x.Rack.As(t, "verifier", x.Name), secret(rand.Text())
	phone := ann.Device()
	signIn, err := machine.BeginSignIn(t.Context(), ann.Account, wire.NewSignIn{Purpose: wire.PurposeBrowser})
	rig.Check(t, err)
	trusted, err := machine.Verify(t.Context(), ann.Account, wire.Verification{
		SignIn: signIn.ID, Code: secret(phone.Allowed(0, signIn)), Trust: &wire.NewCredential{Browser: cookie},
	})
	rig.Check(t, err)
	proof := wire.Verification{Browser: cookie, BrowserToken: trusted.Issued.BrowserToken}

	if answer := ann.Verify(0, proof); answer.Outcome != wire.Wrong {
		t.Errorf("at the front-end: %+v", answer)
	}
	answer, err := machine.Verify(t.Context(), ann.Account, proof)
	if err != nil || answer.Outcome != wire.Accepted {
		t.Fatalf("at the verifier: %+v, %v", answer, err)
	}

	proof.BrowserToken = answer.Issued.BrowserToken
	newKey := firmwaresim.Credentials{Dir: t.TempDir()}
	rig.Check(t, x.Rack.ApproveCommand(t, "client", "admit", "--role", "verifier", "--tenant", x.Name, "--name", "test", "--out", newKey.Dir))
	reinstalled, err := x.Rack.Client(newKey)
	rig.Check(t, err)
	defer reinstalled.Close()
	if answer, err := reinstalled.Verify(t.Context(), ann.Account, proof); err != nil || answer.Outcome != wire.Wrong {
		t.Errorf("after the verifier's key was replaced: %+v, %v", answer, err)
	}
}

func TestClientLiftsOnlyTheSuspensionsOfClients(t *testing.T) {
	x := defaultTenant(t)
	ann, operator := x.Person(), client.WithTenant(t.Context(), x.Name)
	ann.Device()
	setAtFrontEnd := func(isSuspended bool) error {
		_, err := x.At(0).PutSuspension(t.Context(), ann.Account, wire.AccountSuspension{Suspended: isSuspended})
		return err
	}

	rig.Check(t, setAtFrontEnd(true))
	rig.Check(t, setAtFrontEnd(false))

	rig.Check(t, setAtFrontEnd(true)) // being first doesn't make the suspension the front-end's
	_, err := x.Rack.Operator.PutSuspension(operator, ann.Account, wire.AccountSuspension{Suspended: true})
	rig.Check(t, err)
	if err := setAtFrontEnd(false); problem(err) != "forbidden" || ann.Read(0).SuspendedAt.IsZero() {
		t.Errorf("lifting an operator's suspension: %v", err)
	}

	resumption := wire.Resets{Resume: true, Accounts: []wire.Reset{{Account: ann.Account}}}
	rig.Check(t, x.Rack.Approved(t.Context())(x.Rack.Operator.ResetAccounts(operator, resumption)))
	if since := ann.Read(0).SuspendedAt; !since.IsZero() {
		t.Errorf("after the operators' approval, it is still suspended since %v", since)
	}
}

func TestQRCodeOfAStepUpExpiresWithinTheHour(t *testing.T) {
	x := defaultTenant(t)
	ann, newcomer := x.Person(), x.Person()
	app := wire.NewCredential{Authenticator: &wire.Authenticator{}}

	shown := ann.Proved(ann.Device()).Add(0, app).Issued.Credential
	if life := time.Until(ann.Credential(0, shown).ExpiresAt); life <= 0 || life > time.Hour {
		t.Errorf("after a step-up, it lasts for %v", life)
	}

	sent := newcomer.Add(0, app).Issued.Credential
	if life := time.Until(newcomer.Credential(0, sent).ExpiresAt); life < 29*24*time.Hour {
		t.Errorf("from an administrator, it lasts for %v", life)
	}
}

func TestAppPasswordOpensOnlyTheServiceOfItsFirstUse(t *testing.T) {
	ann := defaultTenant(t).Person()
	password := ann.Proved(ann.Device()).Add(0, wire.NewCredential{AppPassword: &wire.AppPassword{}}).Issued.Password

	for i, use := range []struct{ service, want string }{
		{"wifi", wire.Accepted}, {"sshd", wire.Wrong}, {"", wire.Wrong}, {"wifi", wire.Accepted},
	} {
		if got := ann.Verify(i, wire.Verification{AppPassword: password, Service: use.service}).Outcome; got != use.want {
			t.Errorf("use %d, at %q: %s", i, use.service, got)
		}
	}
}

func TestOnlyAnAuditorsAdmissionEndsByDefault(t *testing.T) {
	x := defaultTenant(t)
	rig.Check(t, x.Rack.ApproveCommand(t, "client", "admit", "--role", "verifier", "--tenant", x.Name, "--name", x.Name, "--out", t.TempDir()))
	rig.Check(t, x.Rack.ApproveCommand(t, "client", "admit", "--role", "auditor", "--name", x.Name, "--out", t.TempDir()))

	all, err := x.Rack.Operator.GetClients(t.Context())
	rig.Check(t, err)
	hasNoEnd := map[string]bool{}
	for _, c := range all.Clients {
		if rest, isOurs := strings.CutSuffix(c.Identity, "/"+x.Name); isOurs {
			hasNoEnd[rest[strings.LastIndex(rest, "/")+1:]] = c.UntilSuspended
		}
	}
	if got := fmt.Sprint(hasNoEnd); got != "map[auditor:false verifier:true]" {
		t.Errorf("without an end date: %s", got)
	}
}

func TestPartOfTheLogPassesOnlyForTheAuditorsOwnPeriod(t *testing.T) {
	x := defaultTenant(t)
	x.Person().Device()
	desk := newAuditorsDesk(t, x.Rack)
	desk.expectAudit("export --client-config client.toml --from 3 --to 9 --out part", "exit 0")
	desk.expectAudit("export --client-config client.toml --out whole", "exit 0")

	for _, command := range []string{"verify %s --policy first.policy", "report %s --policy first.policy --out $RANDOM$RANDOM.html"} {
		desk.expectAudit(fmt.Sprintf(command, "part"), "give only --from 3 --to 9.*exit 3")
		desk.expectAudit(fmt.Sprintf(command, "part --from 2 --to 9"), "exit 3")
		desk.expectAudit(fmt.Sprintf(command, "part --from 3 --to 9"), "exit 0")
		desk.expectAudit(fmt.Sprintf(command, "whole"), "exit 0")
	}
}

func TestAuditorSearchesByNameOnlyWithTheTenantsNames(t *testing.T) {
	x := defaultTenant(t)
	ann, folder := x.Person(), firmwaresim.Credentials{Dir: t.TempDir()}
	rig.Check(t, x.Rack.ApproveCommand(t, "client", "admit", "--role", "auditor", "--name", x.Name, "--names-of", x.Name, "--out", folder.Dir))
	withNames, err := x.Rack.Client(folder)
	rig.Check(t, err)
	defer withNames.Close()
	search := wire.LogQuery{Tenant: x.Name, Account: ann.Account}

	if _, err := x.Rack.Auditor(t).GetLogEntries(t.Context(), search); problem(err) != "forbidden" {
		t.Errorf("without the names: %v", err)
	}
	if _, err := withNames.GetLogEntries(t.Context(), search); err != nil {
		t.Errorf("with the names: %v", err)
	}
}

func TestTPMWithoutAPINJoinsNoCluster(t *testing.T) {
	t.Parallel()
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir(), Nodes: 1, Spare: true, Hardware: firmwaresim.TPM})
	rig.Shell(t, "", "sed -i /^pin_file/d "+r.Spare.ConfigFile())

	err := r.Join(rig.Deadline(t, rig.Patience), r.Spare)
	if err == nil || !strings.Contains(err.Error(), "module.pin_file is missing") {
		t.Errorf("joining: %v", err)
	}
}
