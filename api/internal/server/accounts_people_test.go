package server

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
)

func withPerson(id, login string) wire.NewAccount {
	return wire.NewAccount{Person: &wire.Person{ID: id, Login: login}}
}

func (f *firm) mustPut(t *testing.T, name string, r wire.NewAccount) *wire.Account {
	t.Helper()
	a, err := f.PutAccount(t.Context(), name, r)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestAnEnrollerSetsAPersonsIDOnce(t *testing.T) {
	r := newRig(t)
	f := r.firm(t, wire.Policy{})
	problem(t, errorOf(f.PutAccount(t.Context(), f.name, withPerson("id-alice", ""))), "person-fixed")
	f.mustPut(t, "dora", withPerson("id-dora", "dora"))
	problem(t, errorOf(f.PutAccount(t.Context(), "dora", withPerson("id-eve", ""))), "person-fixed")
	problem(t, errorOf(f.PutAccount(t.Context(), "eve", withPerson("id-dora", ""))), "person-taken")
	problem(t, errorOf(f.GetAccount(t.Context(), "eve")), "enrolment-needed") // it has no account
	problem(t, errorOf(f.PutAccount(t.Context(), "eve", withPerson("ID-DORA", ""))), "invalid")
	problem(t, errorOf(f.PutAccount(t.Context(), "eve", withPerson("id-eve", "eve\n"))), "invalid")

	for _, role := range []string{"verifier", "enroller", "helpdesk"} {
		c := r.client(t, fmt.Sprintf("tenant/%s/%s/x", f.tenant, role))
		if found, err := c.GetEligibility(t.Context(), wire.EligibilityQuery{Person: "id-dora"}); err != nil || found.Account != "dora" {
			t.Errorf("a %s finds %+v, %v", role, found, err)
		}
	}
	other, _ := r.tenant(t, wire.Policy{})
	problem(t, errorOf(other.GetEligibility(t.Context(), wire.EligibilityQuery{Person: "id-dora"})), "not-found")
}

func TestARenamedPersonIsShownByTheirLogin(t *testing.T) {
	f := newRig(t).firm(t, wire.Policy{})
	f.mustPut(t, "dora", withPerson("id-dora", "dora"))
	f.mustPut(t, "dora", wire.NewAccount{Person: &wire.Person{ID: "id-dora", Login: "dora.miller", Renamed: true}})
	page, err := f.ListAccounts(t.Context(), wire.AccountQuery{Login: "Dora.Miller"})
	if err != nil || len(page.Accounts) != 1 || page.Accounts[0].Account != "dora" {
		t.Errorf("the list by login is %+v, %v", page, err)
	}
	added := expect(t, wire.Done)(f.AddCredential(t.Context(), "dora", wire.NewCredential{Authenticator: &wire.Authenticator{}}))
	if !strings.HasPrefix(added.Issued.URI.Reveal(), "otpauth://totp/dora.miller?") {
		t.Error("the QR code doesn't have the login")
	}
	f.name = "dora"
	if answer := expect(t, wire.Accepted)(f.Verify(t.Context(), "dora", f.mustScan(t, wire.Secret{})())); !answer.Renamed {
		t.Error("the answer doesn't say that the account's name is no longer hers")
	}
}

func TestOnlyAnEnrollerSpeaksForTheDirectory(t *testing.T) {
	r := newRig(t)
	f := r.firm(t, wire.Policy{})
	left := wire.AccountSuspension{Suspended: true, Directory: true}
	expect(t, wire.Done)(f.PutSuspension(t.Context(), f.name, left)) // by its name, because it has no id
	f.mustPut(t, "dora", withPerson("id-dora", "dora"))
	problem(t, errorOf(r.client(t, "tenant/"+f.tenant+"/helpdesk/x").PutSuspension(t.Context(), "dora", left)), "forbidden")
	expect(t, wire.Ended)(f.PutSuspension(t.Context(), "dora", wire.AccountSuspension{Suspended: true, Directory: true, Delete: true}))
	expect(t, wire.Done)(f.PutSuspension(t.Context(), "dora", left))
	expect(t, wire.Done)(f.PutSuspension(t.Context(), "dora", wire.AccountSuspension{}))
	if a, err := f.GetAccount(t.Context(), "dora"); err != nil || a.SuspendedAt.IsZero() || a.Directory.SuspendedAt.IsZero() {
		t.Errorf("after an ordinary resumption, the account is %+v, %v", a, err)
	}
}

func TestOneSenderGetsTheTokenOfAMail(t *testing.T) {
	r := newRig(t)
	f := r.firm(t, wire.Policy{})
	f.name = f.mustPut(t, "dora", withPerson("id-dora", "dora")).Account
	first := wire.NewInvitation{Mail: 1, ExpiresAt: r.Now().Add(time.Hour)}
	token := expect(t, wire.Done)(f.Invite(t.Context(), "dora", first)).Issued.Invitation
	problem(t, errorOf(f.Invite(t.Context(), "dora", first)), "exists")
	expect(t, wire.Done)(f.Invite(t.Context(), "dora", wire.NewInvitation{Mail: 1, ExpiresAt: first.ExpiresAt, Unsent: true}))
	problem(t, errorOf(f.scan(t, token)), "invitation")
	f.mustScan(t, expect(t, wire.Done)(f.Invite(t.Context(), "dora", first)).Issued.Invitation)
}

func TestOfficersLinkAListInParts(t *testing.T) {
	f := newRig(t).firm(t, wire.Policy{})
	rest := machine.LinkPart{Links: []machine.Link{{Account: f.name, Person: "id-alice"}, {Account: "gone", Person: "id-gone"}}}
	digest := rest.Digest()
	f.mustPut(t, "dora", withPerson("id-alice", ""))
	first := wire.Links{Links: []wire.Link{{Account: "dora", Person: "left-dora", Replaces: "id-alice"}}, Left: 2, NextSHA256: digest[:]}
	problem(t, errorOf(f.ResetAccounts(t.Context(), wire.Resets{Link: &first})), "forbidden")
	problem(t, errorOf(f.officers[0].ResetAccounts(f.ctx(t), wire.Resets{Link: &first, Unlock: true})), "invalid")
	problem(t, errorOf(f.officers[0].ResetAccounts(f.ctx(t), wire.Resets{Link: &wire.Links{Links: first.Links, Left: 2, NextSHA256: make([]byte, sha256.Size)}})), "invalid")
	p, err := f.officers[0].ResetAccounts(f.ctx(t), wire.Resets{Link: &first})
	if err != nil {
		t.Fatal(err)
	}
	second := wire.Resets{Link: &wire.Links{Links: []wire.Link{wire.Link(rest.Links[0]), wire.Link(rest.Links[1])}, Proposal: p.ID}}
	problem(t, errorOf(f.officers[0].ResetAccounts(f.ctx(t), second)), "invalid")
	problem(t, errorOf(f.rig.client(t, "auditor/ada").GetProposal(t.Context(), p.ID)), "not-found")
	if state := f.sign(t, p, 0, 1); state != "done" {
		t.Fatalf("the proposal is %s", state)
	}
	for range 2 {
		if p, err = f.officers[1].ResetAccounts(f.ctx(t), second); err != nil || !slices.Equal(p.Unlinked, []string{"gone"}) {
			t.Fatalf("the second part gives %+v, %v", p, err)
		}
	}
	if found, err := f.GetEligibility(t.Context(), wire.EligibilityQuery{Person: "id-alice"}); err != nil || found.Account != f.name {
		t.Errorf("the id leads to %+v, %v", found, err)
	}
}
