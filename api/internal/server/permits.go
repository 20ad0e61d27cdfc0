package server

import (
	"context"
	"errors"
	"slices"

	"strongroom.internal/api/internal/permit"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

var checkPermitOperation = newOperation("POST /v1/accounts/{account}/permit-checks", verifier|enroller, "check-permit",
	"Check whether a session may go on", `
Call it for each request of a signed-in user, and go on only after the status 204. After the problem permit-ended, sign
the user out. The check changes nothing, writes no log entry, and doesn't use the hardware.

A permit has no lifetime of its own. It ends with a new password, a suspension, the removal of its credential, the end of
all sessions, a policy that refuses its method, and a restore. One from the password alone also ends with the first factor.`,
	(*API).checkPermit)

var (
	errPermitEnded    = errors.New("the permit has ended, or isn't one of this account")
	errPasswordNeeded = errors.New("the permit is from the password alone, and doesn't allow this change")
)

func (a *API) checkPermit(ctx context.Context, c *call, r *wire.PermitCheck) (none, error) {
	if err := a.node.NeedLevel(ctx, account.LevelPermits); err != nil {
		return none{}, err
	}
	state, policy, err := a.readCurrentAccountAndPolicy(ctx, c)
	if err != nil {
		return none{}, err
	}
	given, err := a.readPermit(ctx, c, state, r.Permit.Reveal())
	if err != nil {
		return none{}, err
	}

	if !state.IsPermitValid(policy, given, a.node.Time()) {
		return none{}, errPermitEnded
	}
	if !given.IsPasswordOnly() {
		return none{}, nil
	}

	// The password stops being enough if an account with a similar name appears.
	hasNamesake, err := a.isWaiverEndedByNamesake(c, policy, state)
	if err == nil && state == nil {
		err = a.checkSpelling(c)
	}
	if hasNamesake || errors.Is(err, errOtherCase) {
		return none{}, errPermitEnded
	}
	return none{}, err
}

// readCurrentAccountAndPolicy reads the call's account linearizably, and the policy with its level. The state is nil if the
// name has no account.
func (a *API) readCurrentAccountAndPolicy(ctx context.Context, c *call) (*account.State, account.Policy, error) {
	state, err := a.node.Current(ctx, c.Tenant, c.Account)
	if err != nil && !errors.Is(err, node.ErrNotFound) {
		return nil, account.Policy{}, err
	}

	policy, err := a.node.PolicyWithLevel(c.Tenant)
	return state, policy, err
}

// readPermit returns the permit in a text if a node has written it for the call's account. Otherwise it returns the zero
// permit, which is never valid. state may be nil.
func (a *API) readPermit(ctx context.Context, c *call, state *account.State, text string) (account.Permit, error) {
	versions, err := a.node.ListPermitKeyVersions()
	if err != nil {
		return account.Permit{}, err
	}
	content, isReadable := permit.Read(text)
	lacksAccount := state == nil && !content.Permit.IsPasswordOnly()
	if !isReadable || lacksAccount || !slices.Contains(versions, content.KeyVersion) {
		return account.Permit{}, nil
	}

	key, err := a.node.PermitKey(ctx, content.KeyVersion)
	if err != nil {
		return account.Permit{}, err
	}
	owner, err := a.findPermitOwner(c, state, content.Permit)
	if err != nil {
		return account.Permit{}, err
	}

	if !permit.Key(key).HasWritten(owner, content, text) {
		return account.Permit{}, nil
	}
	return content.Permit, nil
}

// writePermit returns a permit's text. state may be nil for a permit from the password alone.
func (a *API) writePermit(ctx context.Context, c *call, state *account.State, p account.Permit) (wire.Secret, error) {
	key, version, err := a.readPermitKey(ctx)
	if err != nil {
		return wire.Secret{}, err
	}

	owner, err := a.findPermitOwner(c, state, p)
	if err != nil {
		return wire.Secret{}, err
	}
	return wire.NewSecret(key.Write(owner, permit.Content{KeyVersion: version, Permit: p})), nil
}

// writePasswordPermit returns a permit from the password alone. Where that isn't enough, it fails every check, and only
// adds the first factor. state may be nil.
func (a *API) writePasswordPermit(ctx context.Context, c *call, state *account.State) (wire.Secret, error) {
	return a.writePermit(ctx, c, state, state.NewPermit("", a.node.Time()))
}

// readPermitKey returns the present key for permits.
func (a *API) readPermitKey(ctx context.Context) (_ permit.Key, version uint32, _ error) {
	versions, err := a.node.ListPermitKeyVersions()
	if err != nil {
		return nil, 0, err
	}

	key, err := a.node.PermitKey(ctx, versions[0])
	return key, versions[0], err
}

func (a *API) findPermitOwner(c *call, state *account.State, p account.Permit) (permit.Owner, error) {
	if !p.IsPasswordOnly() {
		return c.ownerOfAccount(state), nil
	}

	scope, err := node.View(a.node, func(s machine.State) ([]byte, error) {
		return s.PasswordPermitScope(c.Tenant, c.Account)
	})
	return permit.Owner{Tenant: c.Tenant, Account: c.Account, Scope: scope}, err
}

func (c *call) ownerOfAccount(state *account.State) permit.Owner {
	return permit.Owner{Tenant: c.Tenant, Account: c.Account, Scope: permit.ScopeOfAccount(state)}
}

// addPermitOfSignIn adds the permit and the mark to the answer that has finished a sign-in, if the user may enter.
func (a *API) addPermitOfSignIn(ctx context.Context, c *call, signIn string, answer *wire.Answer) error {
	return a.addPermit(ctx, c, answer, func(state *account.State, policy account.Policy) (account.Permit, bool) {
		return state.FindPermitOfSignIn(policy, signIn, a.node.Time())
	})
}

// addNextPermit adds the permit that replaces the request's own, and the mark, to the answer of a command that was done.
func (a *API) addNextPermit(ctx context.Context, c *call, cmd account.Command, answer *wire.Answer) error {
	cmd.Permit = c.Permit
	next, isNeeded := cmd.NextPermit()
	if !isNeeded {
		return nil
	}

	return a.addPermit(ctx, c, answer, func(state *account.State, policy account.Policy) (account.Permit, bool) {
		return next, state.IsPermitValid(policy, next, a.node.Time())
	})
}

// addPermit adds to an answer the permit that find returns for the account as it is now, if any, and the mark.
func (a *API) addPermit(
	ctx context.Context, c *call, answer *wire.Answer, find func(*account.State, account.Policy) (account.Permit, bool),
) error {
	state, err := a.readAccount(ctx, c)
	if err != nil {
		return err
	}
	policy, err := a.node.PolicyWithLevel(c.Tenant)
	if err != nil {
		return err
	}

	found, isFound := find(state, policy)
	if !isFound || policy.Level < account.LevelPermits {
		return nil
	}

	answer.Mark = permit.WriteMark(state.UpdateMark(policy, account.Mark{}, a.node.Time()))
	answer.Permit, err = a.writePermit(ctx, c, state, found)
	return err
}

// parseMark reads the field mark of a request.
func parseMark(text string) (account.Mark, error) {
	mark, err := permit.ReadMark(text)
	if err != nil {
		return mark, invalidField("mark", `must be the mark of an earlier answer, unchanged, or "" for a new user`)
	}
	return mark, nil
}

// hasPermitLevel reports whether the cluster has the feature level of permits. It asks the other nodes only if this one
// says no.
func (a *API) hasPermitLevel(ctx context.Context) (bool, error) {
	err := a.node.NeedLevel(ctx, account.LevelPermits)
	if errors.Is(err, node.ErrLevel) {
		return false, nil
	}
	return err == nil, err
}
