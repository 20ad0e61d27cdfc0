package machine

import (
	"fmt"
	"strings"

	"strongroom.internal/cluster/account"
)

func accountKey(tenant, name string) []byte {
	key := make([]byte, 0, len(accountPrefix)+len(tenant)+1+len(name))
	key = append(key, accountPrefix...)
	key = append(key, tenant...)
	key = append(key, 0)
	return append(key, name...)
}

// Account returns an account's state, or nil if there is no such account. The state is adjusted for any restore from a
// backup, clock correction, key rotation or change of policy since it was stored.
func (s State) Account(tenant, name string) (*account.State, error) {
	accountState, _, err := s.accountAndEpoch(tenant, name)
	return accountState, err
}

func (s State) accountAndEpoch(tenant, name string) (*account.State, account.Epoch, error) {
	epoch, err := s.Epoch()
	if err != nil {
		return nil, epoch, err
	}
	raw, err := s.Get(accountKey(tenant, name))
	if err != nil {
		return nil, epoch, fmt.Errorf("reading an account: %w", err)
	}
	if raw == nil {
		return nil, epoch, nil
	}
	accountState, err := account.DecodeState(raw)
	if err != nil {
		return nil, epoch, fmt.Errorf("decoding an account: %w", err)
	}
	rotation, err := s.Rotation()
	if err != nil {
		return nil, epoch, err
	}
	clock, err := s.Clock()
	if err != nil {
		return nil, epoch, err
	}
	tightenings, err := s.readTightenings(tenant)
	return clock.correctAccount(accountState.Enter(epoch)).EnterRotation(rotation).ApplyTightenings(tightenings), epoch, err
}

// Decide computes the decision that a command would get in this state. It writes nothing.
func (s State) Decide(cmd *account.Command) (account.Decision, error) {
	policy, err := s.SharedPolicy(cmd.Tenant)
	if err != nil {
		return account.Decision{}, err
	}
	accountState, epoch, err := s.accountAndEpoch(cmd.Tenant, cmd.Account)
	if err != nil {
		return account.Decision{}, err
	}
	if err := s.setOutboxFlags(cmd, &policy); err != nil {
		return account.Decision{}, err
	}

	level, err := s.Level()
	if err != nil {
		return account.Decision{}, err
	}
	policy.Level = level.Number
	if policy.FingerprintKey, err = s.FingerprintKey(); err != nil {
		return account.Decision{}, err
	}
	mayCreate := cmd.Create != nil || cmd.Enrol != nil || cmd.CreateAccount
	if level.Number >= levelFoldedNames && policy.FoldNames && mayCreate &&
		(accountState == nil || accountState.Phantom) {
		if policy.Twin, err = s.isOtherSpellingOfAccount(cmd.Tenant, cmd.Account); err != nil {
			return account.Decision{}, err
		}
	}
	if policy.AllowWebReset && (cmd.ResetPassword != nil || cmd.RedeemGrant != nil) {
		if policy.IsOfficer, err = s.IsOfficersAccount(cmd.Tenant, cmd.Account, accountState); err != nil {
			return account.Decision{}, err
		}
	}
	if policy.PersonTaken, err = s.isPersonTaken(cmd); err != nil {
		return account.Decision{}, err
	}
	if accountState != nil && cmd.NeedsSessions(accountState) {
		if accountState.Sessions, err = s.Sessions(cmd.Tenant, cmd.Account); err != nil {
			return account.Decision{}, err
		}
	}

	decision := account.Apply(policy, accountState, cmd)
	if level.Number >= levelRefusesUnreadableStates {
		decision = account.Readable(decision, accountState, cmd)
	}
	if err := s.decideApplications(policy, accountState, cmd, &decision); err != nil {
		return account.Decision{}, err
	}

	rotation, err := s.Rotation()
	if err != nil {
		return account.Decision{}, err
	}
	decision.ApplyRotation(rotation, accountState, cmd)
	if level.Number >= levelAuditDetails && decision.Entry != nil {
		decision.Entry.Detail = joinDetails(describeCircumstances(policy.LogPolicy, accountState, cmd, &decision),
			decision.Entry.Detail)
	}
	decision.RecordSignIn(policy, accountState, cmd)
	if decision.Next != nil {
		decision.Next.Epoch = epoch.Number
	}
	if decision.Next != nil && accountState == nil {
		err = s.markAsUpToDate(cmd.Tenant, decision.Next)
	}
	return decision, err
}

// markAsUpToDate exempts a new account from the clock corrections and changes of policy that came before it.
func (s State) markAsUpToDate(tenant string, created *account.State) error {
	clock, err := s.Clock()
	if err != nil {
		return err
	}
	created.ClockCorrections = clock.Count
	created.Tightenings, err = s.readTightenings(tenant)
	return err
}

// accountCommand adapts an account.Command to the interface command.
type accountCommand account.Command

func (c *accountCommand) origin() (node string, at account.Time) { return c.Node, c.Time }

// check validates the fields that are opaque to package account. Everything else was checked when the command was
// decoded.
func (c *accountCommand) check() error {
	if strings.Contains(c.Tenant, "\x00") { // it ends the tenant in the keys of the state
		return fmt.Errorf("a tenant can't be named %q: the name contains a zero byte", c.Tenant)
	}
	if protect := (*account.Command)(c).Protecting(); protect != nil && len(protect.Prior) > 0 {
		if err := Decode(protect.Prior, &Prior{}); err != nil {
			return fmt.Errorf("decoding the account's saved settings from before two-factor protection: %w", err)
		}
	}
	return nil
}

func (c *accountCommand) apply(machine *Machine, tx Tx) (Applied, error) {
	cmd := (*account.Command)(c)
	if !cmd.Strict { // a compromised node could clear Strict to delete accounts at once, so the level overrides it
		var err error
		if cmd.Strict, err = (State{tx}).AtLeast(levelStrictCommands); err != nil {
			return Applied{}, err
		}
	}

	level, err := State{tx}.Level()
	if err != nil {
		return Applied{}, err
	}
	guarded := level.Number >= levelAdditionsAreGuarded // a compromised node could clear Guarded to add a factor without a proof
	if guarded && cmd.Enrol != nil {
		cmd.Enrol.Guarded = true
	}
	if guarded && cmd.AddPhone != nil {
		cmd.AddPhone.Guarded = true
	}

	decision, err := State{tx}.Decide(cmd)
	if err != nil {
		return Applied{}, err
	}
	keepIndexes := func() {}
	if level.Number >= levelAccountIndexes && (cmd.Delete != nil || cmd.Suspend != nil) {
		if keepIndexes, err = prepareIndexes(tx, cmd, &decision); err != nil {
			return Applied{}, err
		}
	}
	endResumptions := func() {}
	if level.Number >= levelSuspensionEndsResumptions && cmd.Suspend != nil {
		if endResumptions, err = prepareResumptionConflicts(tx, cmd, &decision); err != nil {
			return Applied{}, err
		}
	}
	keep, err := prepareNotices(tx, cmd.Tenant, decision.Notices)
	if err != nil {
		return Applied{}, err
	}
	keepSeals := func() {}
	if cmd.Enrol != nil && decision.Next != nil {
		if keepSeals, err = prepareCursorRewind(tx, cmd.Tenant, cmd.Account, decision.Next); err != nil {
			return Applied{}, err
		}
	}
	origins, err := readOriginsToChange(tx, cmd, &decision)
	if err != nil {
		return Applied{}, err
	}
	var priors [][]byte
	if decision.Erase { // an erasure sends no notice
		if keep, err = prepareNoticeErasure(tx, cmd.Tenant, cmd.Account); err != nil {
			return Applied{}, err
		}
		if priors, err = priorKeysOf(tx, cmd); err != nil {
			return Applied{}, err
		}
	}

	return Applied{
		Entries: decision.Entries(),
		Erases:  prefixesToErase(cmd, decision.Erase),
		Finish: func(entry int64) []byte {
			decision.SetEntry(entry)
			keep()
			keepSeals()
			keepIndexes()
			endResumptions()
			indexPerson(tx, cmd, &decision)
			indexRefusals(tx, cmd, &decision)
			indexWarnings(tx, cmd, &decision)
			writeOrigins(tx, cmd, &decision, origins)
			writeSessions(tx, cmd, &decision)
			writeApplications(tx, cmd, &decision)
			if len(decision.Notices) > 0 {
				callHook(machine.Noticed, cmd.Tenant, cmd.Account)
			}
			key := accountKey(cmd.Tenant, cmd.Account)
			if protect := cmd.Protecting(); protect != nil && decision.Keeps {
				tx.Set(priorKey(protect.PriorDay, cmd.Tenant, cmd.Account), protect.Prior)
			}
			switch {
			case decision.Erase:
				tx.Delete(key)
				for _, prior := range priors {
					tx.Delete(prior)
				}
			case decision.Next != nil:
				tx.Set(key, account.EncodeState(decision.Next))
			}
			if canRemoveSeeds(cmd) && (decision.Erase || decision.Next != nil) {
				callHook(machine.Changed, cmd.Tenant, cmd.Account)
			}
			return Encode(&decision.Result)
		},
	}, nil
}

// canRemoveSeeds reports whether a command may take credentials away.
func canRemoveSeeds(cmd *account.Command) bool {
	return cmd.Remove != nil || cmd.Delete != nil || cmd.Lose != nil || cmd.ChangePassword != nil ||
		cmd.TurnOff != nil || cmd.RedeemGrant != nil || cmd.EndTrust != nil && cmd.EndTrust.Device != ""
}

// prefixesToErase lists the key prefixes under which an erased account may have left data: its record, its settings
// from before two-factor protection, notices that were delivered long ago, its sessions, its records in indexes, and
// proposals of officers. It returns nil if erase is false.
func prefixesToErase(cmd *account.Command, erase bool) [][]byte {
	if !erase {
		return nil
	}
	return [][]byte{
		accountKey(cmd.Tenant, cmd.Account), []byte(priorPrefix), []byte(outboxPrefix), []byte(leaverPrefix), []byte(namePrefix),
		[]byte(proposalPrefix), []byte(sessionsKey(cmd.Tenant, cmd.Account)), []byte(sessionErasurePrefix),
		[]byte(originsKey(cmd.Tenant, cmd.Account)), []byte(originErasurePrefix), warnedKey(cmd.Tenant, cmd.Account),
		[]byte(refusalsPrefix), []byte(applicationsKey(cmd.Tenant, cmd.Account)),
	}
}
