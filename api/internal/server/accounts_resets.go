package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// maxAccountsText is the length of the longest text about accounts that people sign, in bytes.
const maxAccountsText = 15 << 10

func (a *API) resetAccounts(ctx context.Context, c *call, r *wire.Resets) (*wire.Proposal, error) {
	if err := a.authorizeProposerToOfficers(ctx, c, r); err != nil {
		return nil, err
	}
	if err := validateOfficersAct(r); err != nil {
		return nil, err
	}
	supportCase, err := parseSupportCase(c, r)
	if err != nil {
		return nil, err
	}
	if supportCase != nil {
		if err := a.node.NeedLevel(ctx, supportCase.NeededLevel()); err != nil {
			return nil, err
		}
	}
	if r.Link != nil {
		return a.linkAccounts(ctx, c, r.Link, supportCase)
	}

	policy, err := a.node.PolicyWithLevel(c.Tenant)
	if err != nil {
		return nil, err
	}

	q := &machine.ResetAccounts{
		Tenant: c.Tenant, Unlock: r.Unlock, Resume: r.Resume, Invite: r.Invite, PassHours: uint16(r.PassHours),
		Remove: r.Remove, Explained: true,
	}
	for i := range r.Accounts {
		reset, err := a.prepareAccountReset(ctx, c, policy, r, i)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(q.Accounts, func(o machine.AccountReset) bool { return o.Name == reset.Name }) {
			return nil, invalidField(fmt.Sprintf("accounts[%d]", i), "is listed twice")
		}
		q.Accounts = append(q.Accounts, reset)
	}

	if len(strings.Join(q.Lines(), "\n")) > maxAccountsText {
		return nil, invalidField("accounts", "make the proposal's text longer than 15 KiB: send fewer")
	}

	act := machine.Command{ResetAccounts: q}
	if err := a.checkEnoughApprovers(&act); err != nil {
		return nil, err
	}
	by := cmp.Or(c.proposerToOfficers(), path.Base(c.Identity)) // an operator, if the tenant isn't managed
	return a.openProposal(ctx, c, machine.Propose{By: by, Act: act, SupportCase: supportCase})
}

// parseSupportCase returns the support case of a request, or nil if it has none. The schema has checked how the caller
// was verified.
func parseSupportCase(c *call, r *wire.Resets) (*machine.SupportCase, error) {
	if r.SupportCase == (wire.SupportCase{}) {
		return nil, nil
	}

	continuesLinks := r.Link != nil && r.Link.Proposal != ""
	linksWithoutOfficers := r.Link != nil && c.proposerToOfficers() == ""
	if continuesLinks || linksWithoutOfficers {
		return nil, invalidField("support_case", "is only for a new proposal to officers")
	}
	if number := r.SupportCase.TicketNumber; number != "" {
		if err := audit.CheckTicketNumber(number); err != nil {
			return nil, invalidField("support_case.ticket_number", err.Error())
		}
	}

	supportCase := machine.SupportCase(r.SupportCase)
	return &supportCase, nil
}

// validateOfficersAct checks that the request asks officers for exactly one action.
func validateOfficersAct(r *wire.Resets) error {
	choices := []fieldChoice{
		{"accounts", len(r.Accounts) > 0, "unlock resume remove invite pass_hours"}, {"link", r.Link != nil, ""},
	}
	acts := []extraField{
		{"unlock", r.Unlock},
		{"resume", r.Resume},
		{"remove", r.Remove},
		{"invite", r.Invite},
		{"pass_hours", r.PassHours != 0},
	}
	if err := validateChoice(choices, acts...); err != nil {
		return err
	}
	acts = slices.DeleteFunc(acts, func(f extraField) bool { return !f.present })
	if len(acts) > 1 {
		return invalidField(acts[1].name, "can't be combined with "+acts[0].name)
	}
	return nil
}

// authorizeProposerToOfficers checks that the caller may make a proposal to the tenant's officers. A help desk may if
// the tenant is managed. An operator must be one of its officers, except for what the operators decide in a tenant that
// isn't managed: see machine.State.Deciders.
func (a *API) authorizeProposerToOfficers(ctx context.Context, c *call, r *wire.Resets) (err error) {
	if r.Remove {
		if err := a.node.NeedLevel(ctx, account.LevelPermits); err != nil {
			return err
		}
	}

	switch c.Role {
	case node.Helpdesk:
		if err := a.node.Sync(ctx); err != nil {
			return err
		}
		_, err = node.View(a.node, func(s machine.State) (none, error) { return none{}, checkCarriesProposals(s, c, c.Tenant) })
	case node.Operator:
		c.officer, err = a.lookUpOfficerName(ctx, c)
		if errors.Is(err, node.ErrNotManaged) && r.Link != nil {
			return nil
		}
		if errors.Is(err, node.ErrNotManaged) && (r.Resume || r.Remove) {
			return a.node.NeedLevel(ctx, account.LevelPermits)
		}
	}

	if errors.Is(err, node.ErrNoOfficer) || errors.Is(err, node.ErrNotManaged) {
		a.node.NoteRefusal(c.Caller, exchangeFromContext(ctx).route())
	}
	return err
}

// checkEnoughApprovers returns an error if too few officers are left to approve an action. Officers can't approve one
// that affects their own account.
func (a *API) checkEnoughApprovers(act *machine.Command) error {
	officers, err := node.View(a.node, func(s machine.State) (machine.Roster, error) { return s.Approvers(act) })
	if left := officers.CountApprovers(act, nil); err == nil && left < officers.Approvals {
		return invalidField("accounts", fmt.Sprintf("name the account of an officer, who can't approve for it. %d must sign, and %d are left: "+
			"propose each officer's account alone, or have the operators add an officer to the policy. "+
			"In a tenant without officers, that goes for operators", officers.Approvals, left))
	}
	return err
}

// prepareAccountReset validates account i of an act, so that officers don't sign a proposal that must fail.
func (a *API) prepareAccountReset(ctx context.Context, c *call, p account.Policy, r *wire.Resets, i int) (reset machine.AccountReset, err error) {
	x, field := r.Accounts[i], fmt.Sprintf("accounts[%d]", i)
	if mistake := findMistakeInReset(r, x); mistake != "" {
		return reset, invalidField(field, mistake)
	}
	if reset.Name, err = a.node.AccountName(ctx, c.Tenant, x.Account); err != nil {
		return reset, err
	}
	if r.PassHours != 0 && reset.Name != x.Account {
		return reset, invalidField(field, "must be spelt as the account is stored, because the hashes of the codes cover it")
	}
	if !p.Managed && reset.Name != x.Account { // an operator can't look it up, and must know what they sign
		return reset, invalidField(field, fmt.Sprintf("must be spelt as the account is stored: %+q", reset.Name))
	}

	state, err := a.node.Account(c.Tenant, reset.Name)
	if err != nil {
		return reset, err
	}

	now := a.node.Time()
	obstacle := findObstacleToOfficers(p, state, now)
	if r.Resume && state != nil && state.IsSuspendedByStaff(x.Credentials...) {
		obstacle = "" // nobody else can lift it
	}
	if obstacle == "" {
		obstacle = findObstacleToAct(p, state, r, x)
	}
	if obstacle != "" {
		return reset, invalidField(field, obstacle)
	}

	has := wireCredentials(p, state, now)
	for _, id := range x.Credentials {
		if state.WasRemovedAsStolen(id) {
			continue
		}
		if !slices.ContainsFunc(has, func(k wire.Credential) bool { return k.ID == id && (k.Kind != wire.KindRecoveryKey || r.Resume) }) {
			return reset, invalidField(field, "names a credential that the account doesn't have, or a recovery key: name its phone")
		}
	}

	reset.Credentials = x.Credentials
	copy(reset.Invitation[:], x.InvitationSHA256)
	for _, hash := range x.PassCodes {
		reset.PassCodes = append(reset.PassCodes, [sha256.Size]byte(hash))
	}
	return reset, nil
}

// findMistakeInReset says what is wrong with one account's fields in a request for resets, or returns "".
func findMistakeInReset(r *wire.Resets, x wire.Reset) string {
	isPass := r.PassHours != 0
	invites := !r.Unlock && !r.Resume && !r.Remove && !isPass
	switch {
	case !wire.IsAccountName(x.Account):
		return accountRule
	case r.Unlock && len(x.Credentials)+len(x.InvitationSHA256)+len(x.PassCodes) > 0:
		return "must have no field other than account when unlock is set"
	case invites && len(x.InvitationSHA256) != sha256.Size:
		return "must have an invitation_sha256 of 32 bytes"
	case !invites && len(x.InvitationSHA256) > 0:
		return "can have an invitation_sha256 only for a reset, or with invite"
	case (r.Invite || isPass) && len(x.Credentials) > 0:
		return "can name credentials only for a reset, or with resume or remove"
	case r.Remove && len(x.Credentials) == 0:
		return "must name the credentials to remove"
	case isPass != (len(x.PassCodes) > 0), slices.ContainsFunc(x.PassCodes, func(hash []byte) bool { return len(hash) != sha256.Size }):
		return "must have pass_codes of 32 bytes each with pass_hours, and none otherwise"
	}
	return ""
}

// findObstacleToOfficers returns the reason why a tenant's officers, or the operators in their place, can't act on an
// account, such as that it was deleted or isn't managed yet. It returns "" if they can.
func findObstacleToOfficers(p account.Policy, state *account.State, now account.Time) string {
	switch {
	case state == nil || state.Phantom:
		return "is not an account of this tenant"
	case state.Management.Erase != 0:
		return "was deleted: an enroller has to resume it first"
	case !p.Managed:
		return ""
	case state.Management.From > now:
		return "was created before the tenant was managed, and becomes managed at " +
			node.Moment(state.Management.From).Format("2006-01-02 15:04 MST")
	case !state.ManagedAt(p, now):
		return "was created before the tenant was managed, and its owner wasn't told yet: check for undelivered notices"
	}
	return ""
}

// obstaclesToRemoval explains the refusals of account.RemoveFactors that don't pass by themselves.
var obstaclesToRemoval = map[account.Outcome]string{
	account.KeysOnly:  "takes only passkeys, so one of them has to sign a removal: suspend the passkey instead",
	account.TwoStepOn: "has two-step verification, whose phones only its owner changes: suspend the phone instead",
	account.NotFound:  "must name each credential once, and only factors that the account has",
	account.LastPhone: "has two-factor protection, which needs one confirmed phone: suspend the phone instead",
}

// findObstacleToAct returns why a temporary pass, a removal or the lifting of a suspension wouldn't help an account, or
// "" if it would.
func findObstacleToAct(p account.Policy, state *account.State, r *wire.Resets, x wire.Reset) string {
	isPass, liftsAccount := r.PassHours != 0, r.Resume && len(x.Credentials) == 0
	switch {
	case r.Remove:
		return obstaclesToRemoval[(&account.RemoveFactors{Credentials: x.Credentials}).Check(p, state)]
	case isPass && (state.Passkeys.Only || p.PasskeyRequired):
		return "takes only passkeys, so no pass would work: invite its owner to add a passkey"
	case isPass && state.Enrolment.Mode == account.TwoStep:
		return "has two-step verification, which doesn't accept a temporary pass: use its recovery key, or reset it"
	case liftsAccount && state.Suspended == 0:
		return "isn't suspended: name the credentials that are"
	case liftsAccount && !state.IsSuspendedByHand():
		return "is suspended by the directory, and is resumed when its person is back in the directory"
	case r.Resume && slices.ContainsFunc(x.Credentials, func(id string) bool { return state.SuspendedAt(id) == 0 }):
		return "names a credential that isn't suspended"
	}
	return ""
}

// wireResets converts an action of officers back to the API request that asked for it. It returns nil for nil.
func wireResets(q *machine.ResetAccounts) *wire.Resets {
	if q == nil {
		return nil
	}

	w := &wire.Resets{
		Unlock: q.Unlock, Resume: q.Resume, Remove: q.Remove, Invite: q.Invite, PassHours: int(q.PassHours),
	}
	for _, a := range q.Accounts {
		x := wire.Reset{Account: a.Name, Credentials: a.Credentials}
		if a.Invitation != [sha256.Size]byte{} {
			x.InvitationSHA256 = a.Invitation[:]
		}
		for _, hash := range a.PassCodes {
			x.PassCodes = append(x.PassCodes, hash[:])
		}
		w.Accounts = append(w.Accounts, x)
	}
	return w
}
