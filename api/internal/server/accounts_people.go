package server

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// newSetPerson validates the person in a request, and converts it to a command. It returns nil if r is nil.
func newSetPerson(r *wire.Person) (*account.SetPerson, error) {
	if r == nil {
		return nil, nil
	}
	if r.Login != "" && !wire.IsAccountName(r.Login) {
		return nil, invalidField("person.login", accountRule)
	}
	return &account.SetPerson{ID: r.ID, Login: r.Login, Renamed: r.Renamed}, nil
}

// updatePerson stores a person's id, login and Renamed flag in an existing account, unless they are unchanged.
func (a *API) updatePerson(ctx context.Context, c *call, state *account.State, q *account.SetPerson) (*account.State, error) {
	if q == nil || state == nil || *q == (account.SetPerson{ID: state.Person.ID, Login: state.Person.Login, Renamed: state.Person.Renamed}) {
		return state, nil
	}
	c.extendIdempotencyKey("person")
	state, _, err := a.commitAndReadAccount(ctx, c, account.Command{SetPerson: q})
	return state, err
}

// wirePerson returns an account's person and directory state in their API form. An unlinked account has no
// person, and a directory state only while the directory has suspended it.
func wirePerson(state *account.State) (*wire.Person, *wire.DirectoryState) {
	p := &state.Person
	if p.ID == "" && p.Suspension.Since == 0 {
		return nil, nil
	}

	directory := &wire.DirectoryState{
		SuspendedAt: node.Moment(p.Suspension.Since), AlsoByHand: p.Suspension.Since != 0 && state.IsSuspendedByHand(),
		Mails: int(p.Mails.Count), MailFailedAt: node.Moment(p.Mails.FailedAt),
	}
	if p.ID == "" {
		return nil, directory
	}
	return &wire.Person{ID: p.ID, Login: p.Login, Renamed: p.Renamed}, directory
}

// nameToShow returns the name that an authenticator app or a passkey displays for the call's account: the person's
// login, or else the account's name.
func (a *API) nameToShow(c *call) string {
	if state, err := a.node.Account(c.Tenant, c.Account); err == nil && state != nil && state.Person.Login != "" {
		return state.Person.Login
	}
	return c.Account
}

// findAccountOfPerson returns the name of the account that is linked to a person's id in the directory. The caller has
// synchronised the node.
func (a *API) findAccountOfPerson(c *call, id string) (string, error) {
	name, err := node.View(a.node, func(s machine.State) (string, error) { return s.AccountOfPerson(c.Tenant, id) })
	if err == nil && name == "" {
		err = detailedError{node.ErrNotFound, "no account of the tenant has this person's id"}
	}
	return name, err
}

// returnMail records that an invitation's mail wasn't sent after all. A sender reserves each mail before sending it,
// and this releases the reservation.
func (a *API) returnMail(ctx context.Context, c *call, r *wire.NewInvitation) (*wire.Answer, error) {
	if r.Mail == 0 || r.ExpiresAt.IsZero() {
		return nil, invalidField("unsent", "needs mail and expires_at, as the invitation had them")
	}
	returned := &account.ReturnMail{Mail: uint8(r.Mail), Expires: account.Time(r.ExpiresAt.UnixMilli())}
	answer, _, err := a.commitAndAnswer(ctx, c, account.Command{ReturnMail: returned})
	return answer, err
}

// linkAccounts links accounts to people's ids. A long list comes in parts: the first opens a proposal, and later ones
// are carried out under its approval.
func (a *API) linkAccounts(
	ctx context.Context, c *call, r *wire.Links, supportCase *machine.SupportCase,
) (*wire.Proposal, error) {
	part, err := parseLinkPart(r)
	if err != nil {
		return nil, err
	}
	if r.Proposal != "" {
		return a.continueLinks(ctx, c, r.Proposal, part)
	}

	q := &machine.LinkAccounts{Tenant: c.Tenant, First: part}
	if len(strings.Join(q.Lines(), "\n")) > maxAccountsText {
		return nil, invalidField("link.links",
			"make the proposal's text longer than 15 KiB: begin the list with shorter names")
	}
	act := machine.Command{LinkAccounts: q}
	if c.proposerToOfficers() == "" {
		return a.proposeToOperators(ctx, c, act)
	}
	return a.openProposal(ctx, c, machine.Propose{By: c.proposerToOfficers(), Act: act, SupportCase: supportCase})
}

func parseLinkPart(r *wire.Links) (part machine.LinkPart, err error) {
	part.Left = uint32(r.Left)
	copy(part.Next[:], r.NextSHA256)
	if r.Left > 0 && (len(r.NextSHA256) != sha256.Size || part.Next == [sha256.Size]byte{}) || r.Left == 0 && len(r.NextSHA256) > 0 {
		return part, invalidField("link.next_sha256", "must have 32 bytes if links are left, and be absent otherwise")
	}

	for i, link := range r.Links {
		field := fmt.Sprintf("link.links[%d]", i)
		if !wire.IsAccountName(link.Account) {
			return part, invalidField(field, accountRule)
		}
		if slices.ContainsFunc(part.Links, func(other machine.Link) bool { return other.Account == link.Account }) {
			return part, invalidField(field, "is listed twice")
		}
		part.Links = append(part.Links, machine.Link(link))
	}
	return part, nil
}

// continueLinks commits a further part of an approved list that links accounts to people's ids, if that part is the
// next one. The answer lists the accounts of that part that still aren't linked to the requested id.
func (a *API) continueLinks(ctx context.Context, c *call, id string, part machine.LinkPart) (*wire.Proposal, error) {
	p, err := a.findProposal(ctx, c, id)
	if err != nil {
		return nil, err
	}
	if q := p.Act.LinkAccounts; q == nil || q.Tenant != c.Tenant || p.Outcome != account.Done.String() {
		return nil, invalidField("link.proposal", "must be an approved proposal to link this tenant's accounts")
	}

	if p.NextLinks() == part.Digest() {
		_, err := a.commitClusterCommand(ctx, c, machine.Command{ContinueLinks: &machine.ContinueLinks{Proposal: id, Part: part}})
		if err != nil && !errors.Is(err, node.ErrNotFound) { // somebody else has just sent it
			return nil, err
		}
	}

	w, err := a.readWireProposal(ctx, c, id)
	if err != nil {
		return nil, err
	}

	return node.View(a.node, func(s machine.State) (*wire.Proposal, error) {
		for _, link := range part.Links {
			holder, err := s.AccountOfPerson(c.Tenant, link.Person)
			if err != nil {
				return nil, err
			}
			if holder != link.Account {
				w.Unlinked = append(w.Unlinked, link.Account)
			}
		}
		return w, nil
	})
}

// checkSeesLinks returns nil if the caller may see proposals to link a tenant's accounts. Its officers may, or the
// operators if it isn't managed.
func checkSeesLinks(s machine.State, c *call, tenant string) error {
	_, err := node.OfficerName(s, c.Caller, tenant)
	if errors.Is(err, node.ErrNotManaged) && c.Role == node.Operator {
		return nil
	}
	return err
}
