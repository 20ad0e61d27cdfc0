package server

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/sshpasskey"
)

const deskOrigin = "https://desk.example.com"

// deskFirm is a managed tenant with a help desk. olga has two passkeys and an SSH key, otto a passkey, and omar an SSH key and no account.
type deskFirm struct {
	*firm
	desk       *client.Client
	olga, otto passkeyOfficer
}

type passkeyOfficer struct {
	*owner
	keys []*passkey
}

func (r *rig) deskFirm(t testing.TB, p wire.Policy) *deskFirm {
	t.Helper()
	f := &deskFirm{firm: r.firm(t, withPasskeys(p))}
	f.desk = r.client(t, "tenant/"+f.tenant+"/helpdesk/desk")
	f.olga, f.otto = f.enrolOfficer(t, "olga"), f.enrolOfficer(t, "otto")
	f.olga.keys = append(f.olga.keys, f.olga.addPasskey(t, newPasskey(passkeytest.ES256), f.olga.keys[0]))
	f.policyNow.Officers[0] = f.olga.entry(t) + strings.TrimPrefix(f.policyNow.Officers[0], "olga")
	f.policyNow.Officers[1] = f.otto.entry(t)
	f.policyNow.OfficerOrigins = []string{deskOrigin}
	f.setPolicy(t, f.policyNow)
	return f
}

func (f *deskFirm) enrolOfficer(t testing.TB, name string) passkeyOfficer {
	t.Helper()
	o, key := &owner{Client: f.Client, rig: f.rig, tenant: f.tenant, name: name}, newPasskey(passkeytest.ES256)
	if _, err := o.PutAccount(t.Context(), name, wire.NewAccount{}); err != nil {
		t.Fatal(err)
	}
	key.id = expect(t, wire.Done)(o.AddCredential(t.Context(), name, o.created(t, key))).Issued.Credential
	return passkeyOfficer{o, []*passkey{key}}
}

// entry is the officer's in a policy, with the keys that the API shows.
func (o passkeyOfficer) entry(t testing.TB) string {
	words := []string{o.name, "account=" + o.name}
	for _, k := range o.account(t).Credentials {
		words = append(words, k.Passkey.SSHKey)
	}
	return strings.Join(words, " ")
}

// ballot is an approval with any assertion of the key.
func (k *passkey) ballot(t testing.TB, r passkeytest.Response) wire.Ballot {
	t.Helper()
	key := sshpasskey.Key{RPID: rpID, Point: slices.Concat([]byte{4}, k.COSE[-2].([]byte), k.COSE[-3].([]byte))}
	assertion := sshpasskey.Assertion{ClientDataJSON: r.ClientDataJSON, AuthenticatorData: r.AuthenticatorData, Signature: r.Signature}
	signature, err := sshpasskey.NewSignature(key, machine.ActNamespace, assertion)
	if err != nil {
		t.Fatal(err)
	}
	return wire.Ballot{Approve: true, Signature: sshpasskey.Armor(signature.Marshal())}
}

func (k *passkey) signText(origin, text string) passkeytest.Response {
	return k.Get(rpID, origin, sshpasskey.Challenge(machine.ActNamespace, text))
}

// touch has the desk carry the approvals of some passkeys, and returns the proposal.
func (f *deskFirm) touch(t testing.TB, p *wire.Proposal, keys ...*passkey) *wire.Proposal {
	t.Helper()
	for _, k := range keys {
		var err error
		if p, err = f.desk.DecideProposal(f.atDesk(t), p.ID, k.ballot(t, k.signText(deskOrigin, p.Text))); err != nil {
			t.Fatal(err)
		}
	}
	return p
}

// atDesk is the context of a call for otto, who sits at the desk.
func (f *deskFirm) atDesk(t testing.TB) context.Context {
	return client.WithOnBehalfOf(t.Context(), "otto")
}

func (f *deskFirm) open(t testing.TB, r wire.Resets) *wire.Proposal {
	t.Helper()
	p, err := f.desk.ResetAccounts(f.atDesk(t), r)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// carryOut has the desk propose an act, and olga and otto approve it.
func (f *deskFirm) carryOut(t testing.TB, r wire.Resets) *wire.Proposal {
	t.Helper()
	p := f.touch(t, f.open(t, r), f.olga.keys[0], f.otto.keys[0])
	if p.State != "done" {
		t.Fatalf("with two signatures, the proposal is %+v", p)
	}
	return p
}

func newInvitationOf(name string) ([]wire.Reset, wire.Secret) {
	token := rand.Text()
	sum := sha256.Sum256([]byte(token))
	return []wire.Reset{{Account: name, InvitationSHA256: sum[:]}}, wire.NewSecret(token)
}

func unlockOf(name string) wire.Resets {
	return wire.Resets{Accounts: []wire.Reset{{Account: name}}, Unlock: true}
}

// refusedBecause requires a problem that names a reason.
func refusedBecause(t testing.TB, err error, reason string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("the answer is %v, want a refusal with %q", err, reason)
	}
}

func TestDeskWithOnePasskeyResetsNothing(t *testing.T) {
	f := newRig(t).deskFirm(t, wire.Policy{})
	accounts, token := newInvitationOf(f.name)
	p, other := f.open(t, wire.Resets{Accounts: accounts}), f.open(t, unlockOf(f.name))
	if p = f.touch(t, p, f.olga.keys[0], f.olga.keys[0], f.olga.keys[1]); f.sign(t, p, 0) != "open" {
		t.Fatal("one officer with three keys has reset an account")
	}

	otto := f.otto.keys[0]
	signIn, challenge := f.otto.challenged(t, wire.PurposeBrowser, nil)
	ofSignIn := otto.Get(rpID, deskOrigin, challenge)
	expect(t, wire.Accepted)(f.Verify(t.Context(), "otto", wire.Verification{SignIn: signIn.ID, Passkey: stringified(ofSignIn)}))
	otto.Flags = passkeytest.Present
	unverified := otto.signText(deskOrigin, p.Text)
	otto.Flags |= passkeytest.Verified
	for _, x := range []struct {
		assertion passkeytest.Response
		reason    string
	}{
		{otto.signText(deskOrigin, other.Text), "another challenge"},
		{ofSignIn, "another challenge"},
		{otto.signText(origin, p.Text), "an origin that the policy doesn't list"},
		{unverified, "didn't verify its user"},
	} {
		refusedBecause(t, errorOf(f.desk.DecideProposal(t.Context(), p.ID, otto.ballot(t, x.assertion))), x.reason)
	}
	unlisted := f.otto.addPasskey(t, newPasskey(passkeytest.ES256), otto)
	problem(t, errorOf(f.desk.DecideProposal(t.Context(), p.ID, unlisted.ballot(t, unlisted.signText(deskOrigin, p.Text)))), "invalid")

	verifier := f.rig.client(t, "tenant/"+f.tenant+"/verifier/desk")
	for _, key := range []*client.Client{f.desk, verifier} {
		problem(t, errorOf(key.PutSuspension(t.Context(), f.name, wire.AccountSuspension{})), "forbidden")
		problem(t, errorOf(key.Invite(t.Context(), f.name, wire.NewInvitation{})), "forbidden")
		problem(t, errorOf(key.AddCredential(t.Context(), f.name, wire.NewCredential{Authenticator: &wire.Authenticator{}, Invitation: token})), "forbidden")
	}
	problem(t, errorOf(f.scan(t, token)), "invitation")

	if p = f.touch(t, p, otto); p.State != "done" || len(p.Signatures) != 2 {
		t.Fatalf("with an SSH key and another officer's passkey, the proposal is %+v", p)
	}
	f.mustScan(t, token)
}

func TestOfficersSignatureSignsNobodyIn(t *testing.T) {
	f := newRig(t).deskFirm(t, wire.Policy{})
	p, key := f.open(t, unlockOf(f.name)), f.otto.keys[0]
	for _, purpose := range []string{wire.PurposeBrowser, wire.PurposeChange} {
		signIn, challenge := f.otto.challenged(t, purpose, nil)
		expect(t, wire.Wrong)(f.Verify(t.Context(), "otto", wire.Verification{SignIn: signIn.ID, Passkey: stringified(key.signText(deskOrigin, p.Text))}))
		if purpose == wire.PurposeChange { // the desk's page signs for no change
			expect(t, wire.Wrong)(f.Verify(t.Context(), "otto", wire.Verification{SignIn: signIn.ID, Passkey: stringified(key.Get(rpID, deskOrigin, challenge))}))
		}
	}
}

func TestOfficerApprovesNothingForTheirOwnAccount(t *testing.T) {
	f := newRig(t).deskFirm(t, wire.Policy{})
	p, key := f.open(t, unlockOf("olga")), f.olga.keys[0]
	refusedBecause(t, errorOf(f.desk.DecideProposal(t.Context(), p.ID, key.ballot(t, key.signText(deskOrigin, p.Text)))), "owner of the account")
	refusedBecause(t, errorOf(f.officers[0].Approve(t.Context(), p, f.officers[0].key)), "owner of the account")
	if state := f.sign(t, f.touch(t, p, f.otto.keys[0]), 2); state != "done" {
		t.Errorf("with the two others, the proposal is %s", state)
	}

	f.policyNow.Officers = f.policyNow.Officers[:2]
	f.setPolicy(t, f.policyNow)
	refusedBecause(t, errorOf(f.desk.ResetAccounts(t.Context(), unlockOf("olga"))), "have the operators add an officer")
}

func TestPolicyRefusesOfficersWhoCouldNotSign(t *testing.T) {
	f := newRig(t).deskFirm(t, wire.Policy{})
	passkeyOfOtto := strings.TrimPrefix(f.otto.entry(t), "otto account=otto ")
	for reason, change := range map[string]func(*wire.Policy){
		"in passkey_origins too":      func(p *wire.Policy) { p.OfficerOrigins = []string{origin} },
		"a passkey needs the account": func(p *wire.Policy) { p.Officers[1] = "otto account=none " + passkeyOfOtto },
		"name their own account":      func(p *wire.Policy) { p.Officers[1] = "otto " + passkeyOfOtto },
		"doesn't have this passkey":   func(p *wire.Policy) { p.Officers[1] = "otto account=alice " + passkeyOfOtto },
		"olga has the same account":   func(p *wire.Policy) { p.Officers[1] = "otto account=Olga " + passkeyOfOtto },
		"is there twice":              func(p *wire.Policy) { p.Officers[0] += " " + passkeyOfOtto },
	} {
		p := f.policyNow
		p.Officers = slices.Clone(p.Officers)
		change(&p)
		refusedBecause(t, errorOf(f.rig.client(t, "operator/test").PutPolicy(t.Context(), f.tenant, p)), reason)
	}
}

func TestDeskSeesOnlyItsTenantsProposalsAndWhoCanSign(t *testing.T) {
	r := newRig(t)
	f, other := r.deskFirm(t, wire.Policy{}), r.firm(t, wire.Policy{})
	foreign, _ := other.propose(t)
	ofOfficer, _ := f.propose(t)
	problem(t, errorOf(f.desk.GetProposal(t.Context(), foreign.ID)), "not-found")
	problem(t, errorOf(f.desk.Approve(t.Context(), foreign, other.officers[0].key)), "not-found")
	list, err := f.desk.GetProposals(t.Context())
	if err != nil || len(list.Proposals) != 1 || list.Proposals[0].ID != ofOfficer.ID || list.Proposals[0].Resets.Accounts[0].Account != f.name {
		t.Errorf("the desk lists %+v, %v", list, err)
	}
	_, unmanaged := r.tenant(t, wire.Policy{})
	problem(t, errorOf(r.client(t, "tenant/"+unmanaged+"/helpdesk/desk").ResetAccounts(t.Context(), unlockOf("alice"))), "not-managed")

	expect(t, wire.Done)(f.desk.PutSuspension(t.Context(), "olga", wire.AccountSuspension{Suspended: true, Credential: f.olga.keys[0].id}))
	said, err := f.desk.GetEligibility(t.Context(), wire.EligibilityQuery{Platform: wire.PlatformWeb})
	if err != nil {
		t.Fatal(err)
	}
	olga := said.Officers.List[0]
	if len(olga.Passkeys) != 1 || olga.Passkeys[0].Descriptor.ID != base64.RawURLEncoding.EncodeToString(f.olga.keys[1].ID) {
		t.Errorf("with one of two passkeys suspended, olga is %+v", olga)
	}
	if said, err := f.GetEligibility(t.Context(), wire.EligibilityQuery{Platform: wire.PlatformWeb}); err != nil || said.Officers != nil {
		t.Errorf("a front-end learns the officers: %+v, %v", said, err)
	}
}

func TestLogSaysWhoSignedAndWhoWasAtTheDesk(t *testing.T) {
	f := newRig(t).deskFirm(t, wire.Policy{})
	expect(t, wire.Done)(f.desk.PutSuspension(f.atDesk(t), f.name, wire.AccountSuspension{Suspended: true}))
	p := f.carryOut(t, wire.Resets{Accounts: []wire.Reset{{Account: f.name}}, Resume: true})
	problem(t, errorOf(f.desk.ResetAccounts(client.WithOnBehalfOf(t.Context(), "nobody"), unlockOf(f.name))), "invalid")
	otto, err := f.rig.Account(f.tenant, "otto")
	if err != nil || p.RequestedBy != "otto" || p.ProposedBy != "helpdesk/desk" {
		t.Fatalf("the proposal is %+v, %v", p, err)
	}
	want := []string{
		"suspend-account: ",
		fmt.Sprintf("propose-act: act: resume-accounts, text sha256 %x", sha256.Sum256([]byte(p.Text))),
		"approve-act: by olga, with the passkey SHA256:", "approve-act: by otto, with the passkey SHA256:", "resume-accounts: ", "resume-account: ",
	}
	var page node.LogPage
	until(t, "the desk's entries are indexed", func() bool {
		query := index.Query{Actor: node.SPIFFE(f.rig.api.trustDomain, "tenant", f.tenant, "helpdesk", "desk").String()}
		page, err = f.rig.SearchLog(t.Context(), node.LogQuery{Query: query, Limit: 100})
		return err == nil && len(page.Found) == len(want)
	})
	slices.Reverse(page.Found)
	for i, found := range page.Found {
		e, err := audit.ParseEntry(found.Entry)
		if err != nil {
			t.Fatal(err)
		}
		line := e.Operation + ": " + e.Detail
		t.Log(line)
		if !strings.HasPrefix(line, want[i]) || !strings.HasSuffix(line, "claimed to be for "+account.Pseudonym(otto.Salt, f.tenant, "otto")) {
			t.Errorf("entry %d is %q, want %q and otto's pseudonym", i, line, want[i])
		}
	}
}
