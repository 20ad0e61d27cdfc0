package account

import "slices"

// A credential is worth no more than the proof that has added it. Otherwise, a backup code would open what a rule keeps for apps,
// by adding one. So a credential inherits the methods of that proof, and a rule takes it only if it takes those too. That ends after
// passkeyWait, but never for a browser. Nothing is worth more than a passkey, so what a passkey adds counts at once.

// levelInheritedMethods is the feature level from which access rules also treat a credential as the method that
// authorised its addition, and a rule's remember_days applies to a device's signature as it does to a trusted browser.
const levelInheritedMethods = 7

// InheritedMethod records the sign-in method that authorised the addition of a credential. Access rules treat the
// credential as that method too, until the time in Until.
type InheritedMethod struct {
	Credential string `cbor:"1,keyasint"`
	Method     string `cbor:"2,keyasint"` // one of factorMethods
	Until      Time   `cbor:"3,keyasint"` // MaxTime for a browser
}

// factorMethods lists the sign-in methods that can authorise the addition of a credential.
var factorMethods = []string{methodPasskey, methodOTP, methodPhone, methodBackupCode}

func isFactorMethod(method string) bool { return slices.Contains(factorMethods, method) }

func (s *State) validateInheritedMethods(v *validation) {
	const maxHeirs = maxSuspensions + 2*MaxSignIns // all credentials, and the removed ones that sign-ins name
	v.check(len(s.Inherited) <= maxHeirs*len(factorMethods), "inherited methods", "too many")

	for _, inherited := range s.Inherited {
		v.checkText("inherited method", inherited.Credential, 1, MaxID)
		v.check(isFactorMethod(inherited.Method) && inherited.Until > 0 && inherited.Until <= MaxTime,
			"inherited method", "has inconsistent or invalid fields")
	}
}

// ListInheritedMethods returns the methods that an access rule must allow, besides the credential's own, to accept the
// credential. waitsUntil is when the last temporary one expires, or 0 if there is none. policy.Level must be set.
func (s *State) ListInheritedMethods(policy Policy, credentialID string, now Time) (methods []string, waitsUntil Time) {
	if policy.Level < levelInheritedMethods {
		return nil, 0
	}

	hasRecord := false
	for _, inherited := range s.Inherited {
		if inherited.Until = s.findEndOfWait(inherited, now); inherited.Credential != credentialID ||
			now >= inherited.Until {
			continue
		}
		hasRecord = true
		if inherited.Method != methodPasskey {
			methods = append(methods, inherited.Method)
		}
		if inherited.Until != MaxTime {
			waitsUntil = max(waitsUntil, inherited.Until)
		}
	}

	// A device's signature is worth what its codes are. So is a browser that became trusted at an earlier level.
	if credential := s.Find(credentialID); credential != nil && credential.Kind == Device ||
		s.Browser(credentialID) != nil && !hasRecord {
		methods = append(methods, methodOTP)
	}
	return methods, waitsUntil
}

// findEndOfWait returns when a new credential stops counting as the sign-in method that authorised its addition. For a
// seed, the time only starts to run with its first code, because only then is the owner told of it.
func (s *State) findEndOfWait(inherited InheritedMethod, now Time) Time {
	if credential := s.Find(inherited.Credential); credential != nil && credential.Unused && now > credential.Added {
		return min(inherited.Until+now-credential.Added, MaxTime)
	}
	return inherited.Until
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

// addsWithoutOwnersProof reports whether the command adds a credential without a proof of the owner: by an invitation,
// an import, a temporary pass or a completed recovery.
func (c *Command) addsWithoutOwnersProof() bool {
	return c.Enrol != nil && (c.Enrol.Invitation != "" || c.Enrol.Door == ImportedDoor) ||
		c.AddPasskey != nil && c.AddPasskey.Invitation != "" ||
		c.IssuePass != nil || c.RedeemGrant != nil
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
