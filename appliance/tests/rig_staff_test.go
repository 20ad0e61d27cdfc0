package tests

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"strings"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// officer is one of the two people who sign resets.
type officer struct {
	*client.Client
	key ssh.Signer
}

// addOfficer returns the new officer's line for the policy.
func (s *site) addOfficer(name string) string {
	s.t.Helper()
	_, private, err := ed25519.GenerateKey(rand.Reader)
	rig.Check(s.t, err)
	key, err := ssh.NewSignerFromKey(private)
	rig.Check(s.t, err)
	id := sha256.Sum256(key.PublicKey().Marshal())
	s.officers = append(s.officers, officer{s.node.newClient("officer/" + hex.EncodeToString(id[:16])), key})
	return name + " " + string(ssh.MarshalAuthorizedKey(key.PublicKey()))
}

func (s *site) changePolicy(change func(*wire.Policy)) {
	s.t.Helper()
	change(&s.policy)
	_, err := s.operator.PutPolicy(s.t.Context(), tenant, s.policy)
	rig.Check(s.t, err)
}

// tightenPolicyBriefly changes the policy, and takes that back.
func (s *site) tightenPolicyBriefly(change func(*wire.Policy)) {
	s.t.Helper()
	before := s.policy
	s.changePolicy(change)
	s.changePolicy(func(p *wire.Policy) { *p = before })
}

// approveAsNewOfficer names a third officer for a moment, without an account, who proposes and approves the reset of one.
func (s *site) approveAsNewOfficer(name, account string) error {
	s.t.Helper()
	policy, officers := s.policy, s.officers
	defer s.changePolicy(func(p *wire.Policy) { *p, s.officers = policy, officers })
	s.changePolicy(func(p *wire.Policy) { p.Officers = append(p.Officers, s.addOfficer(name)) })
	third := s.officers[len(officers)]
	reset := wire.Reset{Account: account, InvitationSHA256: make([]byte, sha256.Size)}
	proposal, err := third.ResetAccounts(client.WithTenant(s.t.Context(), tenant), wire.Resets{Accounts: []wire.Reset{reset}})
	rig.Check(s.t, err)
	_, err = third.Approve(s.t.Context(), proposal, third.key)
	return err
}

// invite creates the account if it is missing, and returns the link of an invitation that lasts for 7 days.
func (s *site) invite(account string) (link string) {
	s.t.Helper()
	_, err := s.frontend.PutAccount(s.t.Context(), account, wire.NewAccount{})
	rig.Check(s.t, err)
	answer := s.requireDone(s.frontend.Invite(s.t.Context(), account, wire.NewInvitation{}))
	return s.makeLink("/invitation", account, answer.Issued.Invitation)
}

// resetAccount has both officers end some credentials, or all if none is named. It returns the link of the invitation.
func (s *site) resetAccount(account string, credentials ...string) (link string) {
	s.t.Helper()
	token := newToken()
	hash := sha256.Sum256([]byte(token.Reveal()))
	s.signAsOfficers(wire.Resets{Accounts: []wire.Reset{{Account: account, Credentials: credentials, InvitationSHA256: hash[:]}}})
	return s.makeLink("/invitation", account, token)
}

// unlockAccount has both officers take back the account's wrong codes.
func (s *site) unlockAccount(account string) {
	s.t.Helper()
	s.signAsOfficers(wire.Resets{Accounts: []wire.Reset{{Account: account}}, Unlock: true})
}

// passLife is that of the passes of issuePass.
const passLife = 7 * day

// issuePass has both officers give an account a temporary pass, and returns its codes.
func (s *site) issuePass(account string) (codes []string) {
	s.t.Helper()
	shown, hashes, err := typed.NewPass(rand.Reader, account, 10)
	rig.Check(s.t, err)
	s.signAsOfficers(wire.Resets{Accounts: []wire.Reset{{Account: account, PassCodes: hashes}}, PassHours: int(passLife.Hours())})
	return strings.Fields(shown.Reveal())
}

func (s *site) signAsOfficers(request wire.Resets) {
	s.t.Helper()
	proposal, err := s.officers[0].ResetAccounts(client.WithTenant(s.t.Context(), tenant), request)
	rig.Check(s.t, err)
	for _, o := range s.officers {
		proposal, err = o.Approve(s.t.Context(), proposal, o.key)
		rig.Check(s.t, err)
	}
	if proposal.State != "done" {
		s.t.Fatalf("after both officers have signed, the proposal is %+v", proposal)
	}
}

// makeLink writes a link as the manual specifies it. path is /invitation or /veto.
func (s *site) makeLink(path, account string, token wire.Secret) string {
	return s.portalURL + path + "#" + url.Values{"account": {account}, "token": {token.Reveal()}}.Encode()
}

func (s *site) suspendAccount(account string) {
	s.t.Helper()
	s.putSuspension(account, wire.AccountSuspension{Suspended: true})
}

func (s *site) resumeAccount(account string) {
	s.t.Helper()
	s.putSuspension(account, wire.AccountSuspension{})
}

func (s *site) suspendCredential(account, id string) {
	s.t.Helper()
	s.putSuspension(account, wire.AccountSuspension{Suspended: true, Credential: id})
}

func (s *site) resumeCredential(account, id string) {
	s.t.Helper()
	s.putSuspension(account, wire.AccountSuspension{Credential: id})
}

func (s *site) putSuspension(account string, suspension wire.AccountSuspension) {
	s.t.Helper()
	s.requireDone(s.frontend.PutSuspension(s.t.Context(), account, suspension))
}

func (s *site) readAccount(account string) *wire.Account {
	s.t.Helper()
	a, err := s.frontend.GetAccount(s.t.Context(), account)
	rig.Check(s.t, err)
	return a
}

// listAccounts returns the names of the tenant's accounts.
func (s *site) listAccounts() (names []string) {
	s.t.Helper()
	list, err := s.frontend.ListAccounts(s.t.Context(), wire.AccountQuery{})
	rig.Check(s.t, err)
	for _, a := range list.Accounts {
		names = append(names, a.Account)
	}
	return names
}

// findNewestCredential returns the id of the account's newest credential of a kind.
func (s *site) findNewestCredential(account, kind string) (id string) {
	s.t.Helper()
	var newest wire.Credential
	for _, c := range s.readAccount(account).Credentials {
		if c.Kind == kind && !c.AddedAt.Before(newest.AddedAt) {
			newest = c
		}
	}
	if newest.ID == "" {
		s.t.Fatalf("%s has no credential of the kind %s", account, kind)
	}
	return newest.ID
}

func (s *site) requireDone(answer *wire.Answer, err error) *wire.Answer {
	s.t.Helper()
	if err != nil || answer.Outcome != wire.Done {
		s.t.Fatalf("the cluster answers %+v, %v; want done", answer, err)
	}
	return answer
}
