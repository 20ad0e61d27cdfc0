package site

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

// Officer is one of the two people who sign resets.
type Officer struct {
	*client.Client
	Key ssh.Signer
}

// addOfficer returns the new officer's line for the policy.
func (s *Site) addOfficer(name string) string {
	s.T.Helper()
	_, private, err := ed25519.GenerateKey(rand.Reader)
	rig.Check(s.T, err)
	key, err := ssh.NewSignerFromKey(private)
	rig.Check(s.T, err)
	id := sha256.Sum256(key.PublicKey().Marshal())
	s.Officers = append(s.Officers, Officer{s.Node.NewClient("officer/" + hex.EncodeToString(id[:16])), key})
	return name + " account=none " + string(ssh.MarshalAuthorizedKey(key.PublicKey()))
}

func (s *Site) ChangePolicy(change func(*wire.Policy)) {
	s.T.Helper()
	change(&s.Policy)
	_, err := s.Operator.PutPolicy(s.T.Context(), Tenant, s.Policy)
	rig.Check(s.T, err)
}

// TightenPolicyBriefly changes the policy, and takes that back.
func (s *Site) TightenPolicyBriefly(change func(*wire.Policy)) {
	s.T.Helper()
	before := s.Policy
	s.ChangePolicy(change)
	s.ChangePolicy(func(p *wire.Policy) { *p = before })
}

// ApproveAsNewOfficer names a third officer for a moment, without an account, who proposes and approves the reset of one.
func (s *Site) ApproveAsNewOfficer(name, account string) error {
	s.T.Helper()
	policy, officers := s.Policy, s.Officers
	defer s.ChangePolicy(func(p *wire.Policy) { *p, s.Officers = policy, officers })
	s.ChangePolicy(func(p *wire.Policy) { p.Officers = append(p.Officers, s.addOfficer(name)) })
	third := s.Officers[len(officers)]
	reset := wire.Reset{Account: account, InvitationSHA256: make([]byte, sha256.Size)}
	proposal, err := third.ResetAccounts(client.WithTenant(s.T.Context(), Tenant), wire.Resets{Accounts: []wire.Reset{reset}})
	rig.Check(s.T, err)
	_, err = third.Approve(s.T.Context(), proposal, third.Key)
	return err
}

// Invite creates the account if it is missing, and returns the link of an invitation that lasts for 7 days.
func (s *Site) Invite(account string) (link string) {
	s.T.Helper()
	_, err := s.Frontend.PutAccount(s.T.Context(), account, wire.NewAccount{})
	rig.Check(s.T, err)
	answer := s.RequireDone(s.Frontend.Invite(s.T.Context(), account, wire.NewInvitation{}))
	return s.MakeLink("/invitation", account, answer.Issued.Invitation)
}

// ResetAccount has both officers end some credentials, or all if none is named. It returns the link of the invitation.
func (s *Site) ResetAccount(account string, credentials ...string) (link string) {
	s.T.Helper()
	token := NewToken()
	hash := sha256.Sum256([]byte(token.Reveal()))
	s.SignAsOfficers(wire.Resets{Accounts: []wire.Reset{{Account: account, Credentials: credentials, InvitationSHA256: hash[:]}}})
	return s.MakeLink("/invitation", account, token)
}

// UnlockAccount has both officers take back the account's wrong codes.
func (s *Site) UnlockAccount(account string) {
	s.T.Helper()
	s.SignAsOfficers(wire.Resets{Accounts: []wire.Reset{{Account: account}}, Unlock: true})
}

// PassLife is that of the passes of IssuePass.
const PassLife = 7 * Day

// IssuePass has both officers give an account a temporary pass, and returns its codes.
func (s *Site) IssuePass(account string) (codes []string) {
	s.T.Helper()
	shown, hashes, err := typed.NewPass(rand.Reader, account, 10)
	rig.Check(s.T, err)
	s.SignAsOfficers(wire.Resets{Accounts: []wire.Reset{{Account: account, PassCodes: hashes}}, PassHours: int(PassLife.Hours())})
	return strings.Fields(shown.Reveal())
}

func (s *Site) SignAsOfficers(request wire.Resets) {
	s.T.Helper()
	proposal, err := s.Officers[0].ResetAccounts(client.WithTenant(s.T.Context(), Tenant), request)
	rig.Check(s.T, err)
	for _, o := range s.Officers {
		proposal, err = o.Approve(s.T.Context(), proposal, o.Key)
		rig.Check(s.T, err)
	}
	if proposal.State != "done" {
		s.T.Fatalf("after both officers have signed, the proposal is %+v", proposal)
	}
}

// MakeLink writes a link as the manual specifies it. path is /invitation or /veto.
func (s *Site) MakeLink(path, account string, token wire.Secret) string {
	return s.PortalURL + path + "#" + url.Values{"account": {account}, "token": {token.Reveal()}}.Encode()
}

func (s *Site) SuspendAccount(account string) {
	s.T.Helper()
	s.PutSuspension(account, wire.AccountSuspension{Suspended: true})
}

func (s *Site) ResumeAccount(account string) {
	s.T.Helper()
	s.PutSuspension(account, wire.AccountSuspension{})
}

func (s *Site) SuspendCredential(account, id string) {
	s.T.Helper()
	s.PutSuspension(account, wire.AccountSuspension{Suspended: true, Credential: id})
}

// ResumeCredential asks the officers, because a front-end would need the owner's step-up.
func (s *Site) ResumeCredential(account, id string) {
	s.T.Helper()
	lift := wire.Reset{Account: account, Credentials: []string{id}}
	s.SignAsOfficers(wire.Resets{Accounts: []wire.Reset{lift}, Resume: true})
}

// DeleteAccount is support's deletion, to which the owner hasn't agreed.
func (s *Site) DeleteAccount(account string) *wire.Answer {
	s.T.Helper()
	answer, err := s.Frontend.DeleteAccount(client.EvenIfSuspended(client.WithoutOwner(s.T.Context())), account)
	rig.Check(s.T, err)
	return answer
}

func (s *Site) PutSuspension(account string, suspension wire.AccountSuspension) {
	s.T.Helper()
	s.RequireDone(s.Frontend.PutSuspension(s.T.Context(), account, suspension))
}

func (s *Site) ReadAccount(account string) *wire.Account {
	s.T.Helper()
	a, err := s.Frontend.GetAccount(s.T.Context(), account)
	rig.Check(s.T, err)
	return a
}

// ListAccounts returns the names of the tenant's accounts.
func (s *Site) ListAccounts() (names []string) {
	s.T.Helper()
	list, err := s.Frontend.ListAccounts(s.T.Context(), wire.AccountQuery{})
	rig.Check(s.T, err)
	for _, a := range list.Accounts {
		names = append(names, a.Account)
	}
	return names
}

// FindNewestCredential returns the id of the account's newest credential of a kind.
func (s *Site) FindNewestCredential(account, kind string) (id string) {
	s.T.Helper()
	var newest wire.Credential
	for _, c := range s.ReadAccount(account).Credentials {
		if c.Kind == kind && !c.AddedAt.Before(newest.AddedAt) {
			newest = c
		}
	}
	if newest.ID == "" {
		s.T.Fatalf("%s has no credential of the kind %s", account, kind)
	}
	return newest.ID
}

func (s *Site) RequireDone(answer *wire.Answer, err error) *wire.Answer {
	s.T.Helper()
	if err != nil || answer.Outcome != wire.Done {
		s.T.Fatalf("the cluster answers %+v, %v; want done", answer, err)
	}
	return answer
}

// InviteWithID is invite for a person of the directory, whose login names the account.
func (s *Site) InviteWithID(login string) (link string) {
	s.T.Helper()
	_, err := s.Frontend.PutAccount(s.T.Context(), login, wire.NewAccount{
		Person: &wire.Person{ID: s.Directory.ID(login), Login: login},
	})
	rig.Check(s.T, err)
	return s.Invite(login)
}
