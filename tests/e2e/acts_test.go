//go:build e2e

package e2e

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// TestEveryActHasAnEntry: uses of seeds and of the cluster's keys, acts of operators and nodes, and refusals. An entry
// says who did it, on which node and with which module, and nothing that is secret. The wanted entries are written as
// operation, outcome, key and subject; - stands for an empty one, and * for any.
func TestEveryActHasAnEntry(t *testing.T) {
	t.Parallel()
	r, ctx := rig.Power(t), rig.Deadline(t, 4*rig.Patience)
	before := r.Head(t)
	x := r.Tenant(t, recoveries, func(p *wire.Policy) { p.OpenEnrolment, p.AllowTwoStepImport = false, true })
	want := []string{"set-webhook done wrapping " + x.Name}
	act := func(lines ...string) { want = append(want, lines...) }

	// Operators, and a refusal of a front-end that does as if it were one.
	_, err := x.At(0).PutPolicy(ctx, x.Name, wire.Policy{})
	refused(t, err)
	act("refuse-request refused-by-policy - *")
	approved := r.Approved(ctx)
	refused(t, approved(r.Operator.RemoveNode(ctx, "nobody")))
	log, err := r.Operator.GetLog(ctx)
	rig.Check(t, err)
	rig.Check(t, approved(r.Operator.PutLogRetention(ctx, wire.LogRetention{KeepDays: log.KeepDays})))
	rig.Check(t, approved(r.Operator.PutLogWitnesses(ctx, wire.LogWitnesses{Witnesses: log.Witnesses})))
	head := r.Signed(t, 0, 0)
	rig.Check(t, r.Operator.RecordLogArchive(ctx,
		wire.LogArchive{Tree: head.Tree(), Size: head.Size, Root: head.Root[:], Where: "here"}))
	refused(t, approved(r.Operator.PruneLog(ctx, wire.LogPruning{Tree: head.Tree(), Position: 1})))
	rig.Check(t, approved(r.Operator.StopLogDeletion(ctx)))
	_, err = r.IssueClient(ctx, firmwaresim.Helpdesk, x.Name, "acts")
	rig.Check(t, err)
	act("propose-act done - *", "approve-act done - *", "set-log-retention done - -",
		"set-log-witnesses done - -", "record-archive done - "+head.Tree(),
		"stop-log-deletion done - -",
		"admit-client done - *")

	// A person with a device.
	alice := x.Person()
	phone := alice.Device()
	seed := alice.Proved(phone).Import()
	refused(t, problemOf(alice.At(0).AddCredential(ctx, alice.Account,
		wire.NewCredential{Device: &wire.Device{PublicKey: phone.Key.Public()}})))
	rig.SteadyStep()
	code := phone.Code()
	alice.Enter(0, code)
	alice.Enter(1, code)
	_, err = alice.At(1).ConfirmCredential(ctx, alice.Account, phone.ID,
		wire.Confirmation{Codes: []wire.Secret{secret(phone.Code(4)), secret(phone.Code(5))}})
	rig.Check(t, err)
	for _, in := range []bool{true, false} {
		rig.Check(t, change(alice, 0, phone.ID, wire.CredentialChange{SignedIn: &in}))
	}
	b := trustBrowser(t, alice, phone)
	b.opens(alice, 1)
	rig.Check(t, problemOf(alice.At(2).RemoveCredential(ctx, alice.Account, b.cookie.Reveal(),
		wire.Removal{Reason: "signed_out"})))
	rig.Check(t, alice.At(0).RemoveCredentials(ctx, alice.Account, wire.Removals{Kind: wire.KindBrowser}))
	alice.Verify(1, wire.Verification{Signed: phone.Present()})
	id := phone.ID
	act("create-account done - -", "import-seed done * -", "enrol-device done "+id+" -",
		"sign-device-certificate done device-trust "+id, "enrol-device step-up-needed * -", "verify accepted "+id+" -",
		"verify spent "+id+" -", "resynchronise accepted "+id+" -", "report-device-signed-in done - "+id,
		"report-device-signed-out done - "+id, "trust-browser done pepper "+b.id.Reveal(),
		"sign-browser-token done pepper "+b.id.Reveal(), "verify-browser accepted pepper "+b.id.Reveal(),
		"sign-out-browser done pepper *", "revoke-browsers done - -", "verify-device accepted "+id+" *")

	// A forgotten password, and a recovery.
	reset := alice.Begin(0, wire.NewSignIn{Purpose: wire.PurposePasswordReset, Device: &wire.Device{ID: id}})
	grant := alice.Verify(1, wire.Verification{SignIn: reset.ID, Signed: phone.Reset(reset, true)}).Issued.Grant
	for _, grant := range []wire.Secret{secret("x"), grant} {
		_, _ = alice.At(2).ChangePassword(ctx, alice.Account, wire.PasswordChange{Grant: grant})
	}
	started, err := alice.At(0).StartRecovery(ctx, alice.Account)
	rig.Check(t, err)
	recovery := started.Recovery
	for _, d := range []wire.Decision{
		{Decision: wire.Confirm, Vouched: "email"},
		phone.Recovery(recovery, wire.Cancel),
	} {
		_, err = alice.At(1).DecideRecovery(ctx, alice.Account, recovery.ID, d)
		rig.Check(t, err)
	}
	refused(t, alice.At(2).WithdrawRecovery(ctx, alice.Account, recovery.ID))
	act("grant-password-reset done "+id+" "+rig.ListedID(reset), "make-grant done pepper "+rig.ListedID(reset),
		"redeem-password-reset wrong pepper *", "redeem-password-reset done pepper *",
		"start-recovery done - "+recovery.ID, "give-recovery-evidence done - "+recovery.ID,
		"cancel-recovery done "+id+" "+recovery.ID, "withdraw-recovery ended - "+recovery.ID)
	for _, q := range []wire.PasswordChange{{Device: id}, {Security: true, Device: id}} {
		_, err = alice.At(2).ChangePassword(alice.Proved(phone).Context(), alice.Account, q)
		rig.Check(t, err)
	}
	if a, err := alice.At(1).DeleteAccount(client.WithoutOwner(ctx), alice.Account); err != nil ||
		a.Outcome != wire.TooSoon {
		t.Errorf("deleting an account without its owner: %+v, %v", a, err)
	}
	proved := alice.Proved(phone)
	for _, k := range alice.Read(0).Credentials {
		if k.Kind == wire.KindAuthenticator { // removing the phone would end its proof
			proved.Remove(0, k.ID)
		}
	}
	proved.Delete(1)
	act("change-password done - "+id, "change-password-for-security done - "+id, "remove-credential done * -",
		"delete-account not-yet - -", "cancel-removal done - -", "delete-account done - -")

	// Somebody with two-step verification.
	bob := x.Person()
	q := wire.ProtectionChange{
		Mode: wire.ProtectionTwoStep, Imported: true,
		Phones: []wire.NewCredential{{Phone: &wire.Phone{Number: secret("+14155550199")}}},
	}
	bob.Protect(0, q)
	digits, _ := bob.Send(1, wire.CodeRequest{})
	bob.Enter(2, digits)
	key := bob.Add(0, wire.NewCredential{RecoveryKey: true}).Issued.RecoveryKey
	bob.Verify(1, wire.Verification{RecoveryKey: key})
	bob.Protect(2, wire.ProtectionChange{Mode: wire.ProtectionOff})
	act("import-two-step done - *", "send-two-step-code done - *", "make-code done code *",
		"verify-two-step accepted code *",
		"make-recovery-key done pepper -", "verify-recovery-key accepted pepper -", "turn-off-two-step done - -")
	for range 34 {
		bob.Enter(0, rig.Other("000000"))
	}
	act("verify wrong - -", "verify locked - -")

	h := all(t, r, before, want)
	texts := rig.Secrets{
		"an account": []byte(alice.Account), "a code": []byte(`"` + code + `"`), "a number": []byte("4155550199"),
		"a seed":   []byte(seed),
		"a cookie": []byte(b.cookie.Reveal()),
	}
	for i, e := range h.Entries {
		if e.Tenant == x.Name && (!strings.HasPrefix(e.Actor, "spiffe://"+r.TrustDomain()+"/") || e.Node == "" ||
			e.Module == "") {
			t.Errorf("an act without its actor, node or module: %s", h.Raw[i])
		}
		if e.Key != "" && e.Outcome == "done" && e.KeyVersion == 0 {
			t.Errorf("a key without its version: %s", h.Raw[i])
		}
		if found := texts.In([]byte(h.Raw[i])); len(found) > 0 {
			t.Errorf("%v in %s", found, h.Raw[i])
		}
	}

	// The birth of the cluster, and of its nodes.
	want = []string{"found-cluster done - *", "label-safe done - -"}
	for _, key := range []string{"wrapping", "binding", "device-trust", "authority", "code", "pepper"} {
		act("create-key done " + key + " -")
	}
	for i, c := range r.Chassis {
		act("create-node-key done identity "+c.ID(), "create-node-key done log "+c.ID(),
			"install-keys done wrapping "+c.ID())
		if i > 0 {
			act("admit-node done wrapping "+c.ID(), "join-node done - "+c.ID())
		}
	}
	all(t, r, 0, want)
}

// all waits until the log has an entry like each line, since some things don't wait for their entry.
func all(t *testing.T, r *rig.Rack, from int64, want []string) (h *rig.History) {
	t.Helper()
	rig.Eventually(t, func(context.Context) (err error) {
		h = r.Since(t, 0, from)
		for _, line := range want {
			err = errors.Join(err, missing(h, line))
		}
		return err
	})
	return h
}

type noEntry string

func (e noEntry) Error() string { return "no entry is like: " + string(e) }

// missing is an error unless there is an entry like a line.
func missing(h *rig.History, line string) error {
	f := strings.Fields(line)
	like := func(want, got string) bool { return want == "*" || want == got || want == "-" && got == "" }
	if slices.ContainsFunc(h.Entries, func(e *audit.Entry) bool {
		return e.Operation == f[0] && e.Outcome == f[1] && like(f[2], e.Key) && like(f[3], e.Subject)
	}) {
		return nil
	}
	return noEntry(line)
}

func problemOf(_ any, err error) error { return err }

func refused(t *testing.T, err error) {
	t.Helper()
	if err == nil {
		t.Error("it was not refused")
	}
}
