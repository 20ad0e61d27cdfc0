package account

import "slices"

// A credential is worth no more than the proof that has added it. Otherwise, a backup code would open what a rule keeps for apps,
// by adding one. So a credential inherits the methods of that proof, and a rule takes it only if it takes those too. That ends after
// passkeyWait, but never for a browser. Nothing is worth more than a passkey, so what a passkey adds counts at once.

// updateInheritedMethods records, for each credential that a command has added, the methods that authorised it, and
// drops obsolete records. Apply calls it after every command, so that no way to add one can forget it. d.Next must be
// set.
func (d *Decision) updateInheritedMethods(policy Policy, prev *State, cmd *Command) {
	next := d.Next
	if len(next.Inherited) > 0 {
		next.Inherited = slices.Clone(next.Inherited)
		for i, inherited := range next.Inherited {
			// this may have been its first code
			if credential := next.Find(inherited.Credential); credential != nil && !credential.Unused {
				next.Inherited[i].Until = prev.findEndOfWait(inherited, next.Time)
			}
		}

		next.Inherited = copyWithout(next.Inherited, func(inherited InheritedMethod) bool {
			isProver := func(signIn SignIn) bool { return signIn.Prover() == inherited.Credential }
			isOver := next.Time >= next.findEndOfWait(inherited, next.Time)
			return isOver || !next.hasCredential(inherited.Credential) && !slices.ContainsFunc(next.SignIns, isProver)
		})
	}

	for _, added := range next.listAdditions() {
		if added.at == next.Time && (!prev.hasCredential(added.id) || d.hasAddedAgain(cmd, added.id)) {
			next.inheritMethods(added.id, prev, d.listProvers(policy, prev, cmd))
		}
	}
}

// findOwnMethod returns the method that a credential normally counts as in access rules.
func (s *State) findOwnMethod(credential string, now Time) string {
	isByPhone := func(x SignIn) bool { return x.By == PhoneChannel(credential) } // a step-up can outlive its phone

	switch passkey := s.Passkey(credential); {
	case passkey != nil && !passkey.IsWaiting(now):
		return methodPasskey
	case s.Phone(credential) != nil, slices.ContainsFunc(s.SignIns, isByPhone):
		return methodPhone
	case s.Browser(credential) != nil:
		return methodBrowser
	case s.AppPassword(credential) != nil:
		return methodAppPassword
	}
	return CodeMethod(credential)
}

// hasAddedAgain reports whether the command has added a credential under an id that the account may have had already: a
// new set of backup codes, or an unconfirmed phone whose number was added again.
func (d *Decision) hasAddedAgain(cmd *Command, credential string) bool {
	if d.Result.Credential != credential {
		return false
	}
	phone := d.Next.Phone(credential)
	return cmd.MakeBackupCodes != nil || cmd.AddPhone != nil && phone != nil && phone.Verified == 0
}

// listProvers lists the credentials with which the owner may have authorised adding a new one. It is empty if something
// else authorised it, such as an invitation.
func (d *Decision) listProvers(policy Policy, prev *State, cmd *Command) (provers []string) {
	stepUp := prev.SignIn(cmd.FindStepUp())
	if cmd.Enter != nil { // a device is registered with its code
		stepUp = d.Next.SignIn(cmd.Enter.SignIn)
	}
	isProved := stepUp != nil && stepUp.End == Verified

	switch {
	case isProved && cmd.TrustBrowser != nil:
		return []string{stepUp.Prover()}
	case cmd.addsWithoutOwnersProof(), prev.Invitable(policy, cmd.Time), isProved && stepUp.Invited:
		return nil
	case isProved:
		return []string{stepUp.Prover()}
	}

	// Some additions need not name their proof, as just after a phone was confirmed. It may have been any factor.
	for _, added := range prev.listAdditions() {
		if isFactorMethod(prev.findOwnMethod(added.id, d.Next.Time)) {
			provers = append(provers, added.id)
		}
	}
	return provers
}

// inheritMethods makes the new credential heir inherit the methods of provers, the credentials that authorised it,
// including the methods that they have inherited. s is the new state.
func (s *State) inheritMethods(heir string, prev *State, provers []string) {
	ends := map[string]Time{}
	for _, prover := range provers {
		method, end := prev.findOwnMethod(prover, s.Time), min(s.Time+passkeyWait, MaxTime)
		if passkey := prev.Passkey(prover); passkey != nil && passkey.IsWaiting(s.Time) {
			end = min(end, passkey.WaitsUntil)
		}
		ends[method] = max(ends[method], end)
	}
	for _, inherited := range prev.Inherited {
		if slices.Contains(provers, inherited.Credential) {
			ends[inherited.Method] = max(ends[inherited.Method], prev.findEndOfWait(inherited, s.Time))
		}
	}

	s.Inherited = copyWithout(s.Inherited, func(x InheritedMethod) bool { return x.Credential == heir })
	own := s.findOwnMethod(heir, s.Time)
	for _, method := range factorMethods {
		switch {
		case ends[method] <= s.Time:
		case own == methodBrowser:
			s.Inherited = append(s.Inherited, InheritedMethod{heir, method, MaxTime})
		case method != own && method != methodPasskey:
			s.Inherited = append(s.Inherited, InheritedMethod{heir, method, ends[method]})
		}
	}
}
