package server

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/clustertest/passkeytest"
)

// household is a managed account with a credential of each kind.
type household struct {
	*deskFirm
	wait                                         func(time.Duration)
	app, tablet, number, stolen, mail, unusedApp string // ids of credentials; stolen is suspended
	browser                                      string
	key                                          *passkey
}

func newHousehold(t *testing.T) *household {
	t.Helper()
	r, wait := newPatientRig(t)
	policy := wire.Policy{AllowAppPasswords: true, AllowImport: true, ResetByCode: true}
	h := &household{deskFirm: r.deskFirm(t, withPasskeys(policy)), wait: wait}

	proved := h.proved(t.Context(), t)
	add := func(credential wire.NewCredential) string {
		return expect(t, wire.Done)(h.AddCredential(proved, h.name, credential)).Issued.Credential
	}
	h.app, h.stolen = add(newImportedApp("JBSWY3DPEHPK3PXP")), add(newImportedApp("KBSWY3DPEHPK3PXP"))
	_, tablet := newDevice(t)
	h.tablet = add(wire.NewCredential{Device: &tablet})
	h.mail = add(wire.NewCredential{AppPassword: &wire.AppPassword{}})
	h.unusedApp = add(wire.NewCredential{Authenticator: &wire.Authenticator{}})
	h.key = newPasskey(passkeytest.Ed25519)
	h.key.id = add(h.created(t, h.key))
	add(wire.NewCredential{BackupCodes: true})
	h.number = h.phone(t.Context(), t, "+41445550167")

	remembered := h.allowSignIn(t, wire.PurposeBrowser)
	remembered.Trust = &wire.NewCredential{Browser: ownersBrowser}
	h.browser = expect(t, wire.Accepted)(h.Verify(t.Context(), h.name, remembered)).Issued.Credential
	expect(t, wire.Done)(h.suspend(t.Context(), h.stolen))
	return h
}

func newImportedApp(seed string) wire.NewCredential {
	uri := wire.NewSecret("otpauth://totp/alice?secret=" + seed + seed)
	return wire.NewCredential{Authenticator: &wire.Authenticator{URI: uri}}
}

func (h *household) suspend(ctx context.Context, id string) (*wire.Answer, error) {
	return h.PutSuspension(ctx, h.name, wire.AccountSuspension{Suspended: true, Credential: id})
}

func (h *household) remove(ctx context.Context, id string) (*wire.Answer, error) {
	return h.RemoveCredential(ctx, h.name, id, wire.Removal{})
}

func (h *household) requirePasskeys(t *testing.T) {
	h.policyNow.PasskeyRequired = true
	h.policy(t, h.policyNow)
}

// signInWithPass returns the context of a session that began with a temporary pass.
func (h *household) signInWithPass(t *testing.T) context.Context {
	attempt := h.issuePass(t)[0]
	attempt.SignIn = h.begin(t, wire.NewSignIn{Purpose: wire.PurposeBrowser})
	expect(t, wire.Accepted)(h.Verify(t.Context(), h.name, attempt))
	return client.WithStepUp(t.Context(), attempt.SignIn)
}

type householdAct func(context.Context, *household) (*wire.Answer, error)

// guardedChanges need a step-up.
var guardedChanges = map[string]householdAct{
	"remove an app": func(ctx context.Context, h *household) (*wire.Answer, error) {
		return h.remove(ctx, h.app)
	},
	"remove a device": func(ctx context.Context, h *household) (*wire.Answer, error) {
		return h.remove(ctx, h.tablet)
	},
	"remove a passkey": func(ctx context.Context, h *household) (*wire.Answer, error) {
		return h.remove(ctx, h.key.id)
	},
	"remove a number": func(ctx context.Context, h *household) (*wire.Answer, error) {
		return h.remove(ctx, h.number)
	},
	"remove a suspended app": func(ctx context.Context, h *household) (*wire.Answer, error) {
		return h.remove(ctx, h.stolen)
	},
	"remove backup codes": func(ctx context.Context, h *household) (*wire.Answer, error) {
		return h.remove(ctx, "backup-codes")
	},
	"resume a factor": func(ctx context.Context, h *household) (*wire.Answer, error) {
		return h.PutSuspension(ctx, h.name, wire.AccountSuspension{Credential: h.stolen})
	},
	"resume several factors": func(ctx context.Context, h *household) (*wire.Answer, error) {
		return h.PutSuspension(ctx, h.name, wire.AccountSuspension{Credentials: []string{h.app, h.stolen}})
	},
	"add an app password": func(ctx context.Context, h *household) (*wire.Answer, error) {
		return h.AddCredential(ctx, h.name, wire.NewCredential{AppPassword: &wire.AppPassword{}})
	},
	"change the password for security": func(ctx context.Context, h *household) (*wire.Answer, error) {
		return h.ChangePassword(ctx, h.name, wire.PasswordChange{Security: true})
	},
}

func TestEnforcedChangeNeedsTheOwnersFreshStepUp(t *testing.T) {
	for name, change := range guardedChanges {
		t.Run(name, func(t *testing.T) {
			h := newHousehold(t)
			old := h.proved(t.Context(), t)
			h.wait(11 * time.Minute)
			finished := h.allowSignIn(t, wire.PurposeChange)
			expect(t, wire.Accepted)(h.Verify(t.Context(), h.name, finished))
			listedID := bareID(finished.SignIn)

			for kind, ctx := range map[string]context.Context{
				"no":             t.Context(),
				"an old":         old,
				"a made-up":      client.WithStepUp(t.Context(), "mfzgk5dfon2gs3th"),
				"an unfinished":  client.WithStepUp(t.Context(), h.allowSignIn(t, wire.PurposeChange).SignIn),
				"another user's": h.addNeighbour(t).proved(t.Context(), t),
				"a listed":       client.WithStepUp(t.Context(), listedID),
				"a guessed":      client.WithStepUp(t.Context(), listedID+"."+strings.Repeat("0", 32)),
				"a pass's":       h.signInWithPass(t),
			} {
				_, err := change(ctx, h)
				if refusal, is := errors.AsType[*wire.Problem](err); !is || !refusal.Named("step-up") {
					t.Fatalf("with %s step-up: %v, want the problem step-up", kind, err)
				}
			}
			expect(t, wire.Done)(change(h.proved(t.Context(), t), h))
		})
	}
}

// addNeighbour returns another user of the tenant, who has a device.
func (h *household) addNeighbour(t *testing.T) *owner {
	bob := &owner{Client: h.Client, rig: h.rig, tenant: h.tenant, name: "bob"}
	if _, err := bob.PutAccount(t.Context(), bob.name, wire.NewAccount{}); err != nil {
		t.Fatal(err)
	}
	key, device := newDevice(t)
	issued := expect(t, wire.Done)(bob.AddCredential(t.Context(), bob.name, wire.NewCredential{Device: &device})).Issued
	bob.key, bob.device = key, issued.Credential
	return bob
}

func TestShuttingAnIntruderOutNeedsNoStepUp(t *testing.T) {
	report := func(state string) householdAct {
		return func(ctx context.Context, h *household) (*wire.Answer, error) {
			return h.ChangeCredential(ctx, h.name, h.tablet, wire.CredentialChange{State: state})
		}
	}
	for name, act := range map[string]householdAct{
		"report a loss":           report(wire.StateLost),
		"report an erased device": report(wire.StateErased),
		"report a theft": func(ctx context.Context, h *household) (*wire.Answer, error) {
			theft := wire.AccountSuspension{Suspended: true, Stolen: true, Credentials: []string{h.device, h.key.id}}
			return h.desk.PutSuspension(ctx, h.name, theft)
		},
		"report a password change": func(ctx context.Context, h *household) (*wire.Answer, error) {
			return h.ChangePassword(ctx, h.name, wire.PasswordChange{})
		},
		"suspend a factor": func(ctx context.Context, h *household) (*wire.Answer, error) {
			return h.suspend(ctx, h.app)
		},
		"suspend the account": func(ctx context.Context, h *household) (*wire.Answer, error) {
			return h.suspend(ctx, "")
		},
		"sign a device out": func(ctx context.Context, h *household) (*wire.Answer, error) {
			return h.RemoveCredential(ctx, h.name, h.tablet, wire.Removal{Reason: "signed_out"})
		},
		"remove a browser": func(ctx context.Context, h *household) (*wire.Answer, error) {
			return h.remove(ctx, h.browser)
		},
		"remove an app password": func(ctx context.Context, h *household) (*wire.Answer, error) {
			return h.remove(ctx, h.mail)
		},
		"remove an unused QR code": func(ctx context.Context, h *household) (*wire.Answer, error) {
			return h.remove(ctx, h.unusedApp)
		},
		"veto a new passkey": func(ctx context.Context, h *household) (*wire.Answer, error) {
			state, err := h.rig.Account(h.tenant, h.name)
			if err != nil {
				return nil, err
			}
			token, err := h.rig.LinkToken(ctx, h.tenant, h.name, state.VetoLinks(h.rig.Time())[0])
			if err != nil {
				return nil, err
			}
			return h.Veto(ctx, h.name, wire.Veto{LinkToken: moveToWireSecret(token)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHousehold(t)
			h.requirePasskeys(t) // the strictest case
			expect(t, wire.Done)(act(t.Context(), h))
		})
	}
}

func TestOfficersNeedNoStepUp(t *testing.T) {
	h := newHousehold(t)
	h.carryOut(t, wire.Resets{Accounts: []wire.Reset{{Account: h.name, Credentials: []string{h.stolen}}}, Resume: true})
	if state := h.credential(t, h.stolen).State; state != wire.StateActive {
		t.Errorf("the resumed app is %s", state)
	}

	reset, invitation := newInvitationOf(h.name)
	h.carryOut(t, wire.Resets{Accounts: reset})
	if account := h.account(t); len(account.Credentials) > 0 || account.Verdict != wire.VerdictRefuse {
		t.Errorf("after the reset, the account is %+v", account)
	}
	expect(t, wire.Accepted)(h.Verify(t.Context(), h.name, h.mustScan(t, invitation)()))
}

func TestDirectorySuspensionIsLiftedWithoutAStepUp(t *testing.T) {
	f := newRig(t).firm(t, wire.Policy{})
	f.name = "ben"
	f.mustPut(t, f.name, wire.NewAccount{Person: &wire.Person{ID: "id-1"}})
	_, device := newDevice(t)
	expect(t, wire.Done)(f.AddCredential(t.Context(), f.name, wire.NewCredential{Device: &device}))

	for _, suspension := range []wire.AccountSuspension{
		{Suspended: true, Directory: true}, {Directory: true}, {Suspended: true}, {},
	} {
		expect(t, wire.Done)(f.PutSuspension(t.Context(), f.name, suspension))
	}
}

func TestGrantStandsInForTheStepUpOfAChangeForSecurity(t *testing.T) {
	h := newHousehold(t)
	signIn, signed := h.asksReset(t, true)
	granted := expect(t, wire.Done)(h.Verify(t.Context(), h.name, wire.Verification{Signed: signed, SignIn: signIn}))

	change := wire.PasswordChange{Grant: granted.Issued.Grant, Security: true}
	expect(t, wire.Done)(h.ChangePassword(t.Context(), h.name, change))
	if h.credential(t, h.tablet) != nil {
		t.Error("the other device is still trusted")
	}
}

func TestAccountWithoutAFactorNeedsNoStepUp(t *testing.T) {
	h := newHousehold(t)
	h.name = "newcomer"
	h.mustPut(t, h.name, wire.NewAccount{})
	for _, name := range []string{"add an app password", "change the password for security"} {
		expect(t, wire.Done)(guardedChanges[name](t.Context(), h))
	}
}

func TestLastWorkingFactorStays(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{AllowReveal: true, AllowImport: true})
	proved := o.proved(t.Context(), t)
	add := func(credential wire.NewCredential) string {
		return expect(t, wire.Done)(o.AddCredential(proved, o.name, credential)).Issued.Credential
	}
	add(wire.NewCredential{Authenticator: &wire.Authenticator{}})
	add(wire.NewCredential{BackupCodes: true})
	suspension := wire.AccountSuspension{Suspended: true, Credential: add(newImportedApp("KBSWY3DPEHPK3PXP"))}
	expect(t, wire.Done)(o.PutSuspension(t.Context(), o.name, suspension))

	problem(t, errorOf(o.RemoveCredential(proved, o.name, o.device, wire.Removal{})), "last-factor")
	add(newImportedApp("JBSWY3DPEHPK3PXP"))
	expect(t, wire.Done)(o.RemoveCredential(proved, o.name, o.device, wire.Removal{}))
}

func TestOwnerCanStillDeleteTheAccount(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	expect(t, wire.TooSoon)(o.DeleteAccount(client.WithoutOwner(t.Context()), o.name))
	expect(t, wire.Done)(o.DeleteAccount(o.proved(t.Context(), t), o.name))
}

func TestPassSessionTakesAwayOnlyItsPass(t *testing.T) {
	h := newHousehold(t)
	session := h.signInWithPass(t)
	h.wait(2 * time.Hour)
	h.proved(t.Context(), t) // the account forgets old sign-ins

	problem(t, errorOf(h.suspend(session, h.app)), "step-up")
	problem(t, errorOf(h.suspend(session, "")), "step-up")
	problem(t, errorOf(h.DeleteAccount(session, h.name)), "step-up")
	for _, state := range []string{wire.StateLost, wire.StateErased} {
		report := wire.CredentialChange{State: state}
		problem(t, errorOf(h.ChangeCredential(session, h.name, h.tablet, report)), "step-up")
	}

	expect(t, wire.Done)(h.ChangePassword(session, h.name, wire.PasswordChange{}))
	expect(t, wire.Done)(h.suspend(session, "temporary-pass"))
}

func TestUserWithOnlyAPassChangesThePasswordAndEnrols(t *testing.T) {
	h := newHousehold(t)
	reset, invitation := newInvitationOf(h.name)
	h.carryOut(t, wire.Resets{Accounts: reset})
	session := h.signInWithPass(t)

	problem(t, errorOf(guardedChanges["add an app password"](session, h)), "step-up")
	expect(t, wire.Done)(h.ChangePassword(session, h.name, wire.PasswordChange{Security: true}))
	app := wire.NewCredential{Authenticator: &wire.Authenticator{}, Invitation: invitation}
	expect(t, wire.Done)(h.AddCredential(session, h.name, app))
}

func TestRequiredPasskeyIsTheOnlyStepUp(t *testing.T) {
	add := func(credential wire.NewCredential) householdAct {
		return func(ctx context.Context, h *household) (*wire.Answer, error) {
			return h.AddCredential(ctx, h.name, credential)
		}
	}
	_, device := newDevice(t)
	changes := map[string]householdAct{
		"add an app":       add(wire.NewCredential{Authenticator: &wire.Authenticator{}}),
		"add a device":     add(wire.NewCredential{Device: &device}),
		"add backup codes": add(wire.NewCredential{BackupCodes: true}),
		"add a number":     add(wire.NewCredential{Phone: &wire.Phone{Number: wire.NewSecret("+41445550168")}}),
		"delete the account": func(ctx context.Context, h *household) (*wire.Answer, error) {
			return h.DeleteAccount(ctx, h.name)
		},
	}
	maps.Copy(changes, guardedChanges)

	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			h := newHousehold(t)
			h.requirePasskeys(t)
			problem(t, errorOf(change(h.proved(t.Context(), t), h)), "step-up")
			expect(t, wire.Done)(change(h.signedFor(t, h.key, nil), h))
		})
	}
}

func TestCodeRegistersNoDeviceBesideARequiredPasskey(t *testing.T) {
	h := newHousehold(t)
	h.requirePasskeys(t)
	_, device := newDevice(t)

	attempt := h.allowSignIn(t, wire.PurposeChange)
	attempt.Trust = &wire.NewCredential{Device: &device}
	problem(t, errorOf(h.Verify(t.Context(), h.name, attempt)), "step-up")
}

func TestCodeAddsOnlyTheFirstRequiredPasskey(t *testing.T) {
	o := newRig(t).owner(t, withPasskeys(wire.Policy{PasskeyRequired: true}))
	byCode := o.proved(t.Context(), t)
	expect(t, wire.Done)(o.AddCredential(byCode, o.name, o.created(t, newPasskey(passkeytest.Ed25519))))
	problem(t, errorOf(o.AddCredential(byCode, o.name, o.created(t, newPasskey(passkeytest.Ed25519)))), "step-up")
}

func TestLossReportWithoutAPasskeyMakesNoCodeAStepUp(t *testing.T) {
	h := newHousehold(t)
	h.requirePasskeys(t)
	report := wire.CredentialChange{State: wire.StateLost}

	expect(t, wire.Done)(h.ChangeCredential(h.proved(t.Context(), t), h.name, h.key.id, report))
	expect(t, wire.Wrong)(h.tap(t, h.key))
	another := h.created(t, newPasskey(passkeytest.Ed25519))
	problem(t, errorOf(h.AddCredential(h.proved(t.Context(), t), h.name, another)), "step-up")
}

func TestEnforcingStepUpsEndsNoSession(t *testing.T) {
	o := newRig(t).owner(t, wire.Policy{})
	proved := o.proved(t.Context(), t)
	before := o.credential(t, o.device).Generation

	o.policy(t, wire.Policy{})
	if after := o.credential(t, o.device).Generation; after != before {
		t.Errorf("the generation changed from %s to %s", before, after)
	}
	expect(t, wire.Done)(o.AddCredential(proved, o.name, wire.NewCredential{BackupCodes: true}))
}
