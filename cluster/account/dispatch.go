package account

// dispatch makes the checks that are common to all commands, and then lets the command's kind decide. The order of the
// checks is a security property. First, a request that was answered gets the same answer again, whatever has happened
// to the account since. Next, a name without an account gets NotFound, except from an anyNameKind. An account that uses
// the older scheme, two-step verification, refuses the factors of the newer scheme, right or wrong. Last, each kind
// that compares a code checks whether the account is locked before it looks at the code.
func dispatch(policy Policy, prev *State, cmd *Command) Decision {
	if cmd.hasOutdatedKey(policy) {
		return staleDecision
	}

	if request := prev.findRequest(cmd.Request, cmd.Time); request != nil {
		if !cmd.isRetryOf(request) {
			return refuseIgnoringProof(policy, prev, cmd, Conflict)
		}
		return repeatAnswer(request)
	}
	if signIn := prev.findJustFinishedSignIn(policy, cmd); signIn != nil {
		return prev.decideSecondClick(cmd, signIn)
	}

	cmdKind := cmd.kind()
	if prev == nil || prev.Phantom {
		if _, ok := cmdKind.(anyNameKind); !ok {
			return logOnly(prev, cmd, verdict{outcome: NotFound, macs: cmd.macCount()})
		}
	}
	if prev.isRefusedForPermit(policy, cmd) {
		return refuseIgnoringProof(policy, prev, cmd, StepUp)
	}
	if prev.isRefusedAsNonPasskey(policy, cmd) {
		return refuseIgnoringProof(policy, prev, cmd, RefusedByPolicy)
	}

	if prev != nil && prev.Passkeys.Only && cmd.addsNonPasskey() {
		outcome := KeysOnly
		if cmd.TrustBrowser != nil { // as for a name without an account
			outcome = StepUp
		}
		return saveAndRemember(nextState(prev, cmd), cmd, verdict{outcome: outcome, macs: cmd.macCount()})
	}

	if prev.isProofOfOtherScheme(cmd) {
		return refuseOtherScheme(prev, cmd)
	}
	if prev.IsEveryCodeRefusedByRules(policy, cmd) {
		return refuseIgnoringProof(policy, prev, cmd, RefusedByRule)
	}
	if _, locked := prev.LockedAt(cmd.Time); cmd.Throttled != 0 && policy.Level >= levelModuleThrottles && !locked {
		return refuseThrottled(prev, cmd)
	}
	if policy.EnforcesStepUps() && prev != nil && !prev.Phantom {
		return prev.decideUnderChangeRules(policy, cmd)
	}
	return cmdKind.decide(policy, prev, cmd)
}

// repeatAnswer gives a remembered answer again. It changes nothing, and writes no log entry.
func repeatAnswer(request *Request) Decision {
	return Decision{Result: Result{
		Outcome: request.Outcome, Credential: request.Credential, Replayed: true,
		Assurance: request.Assurance, Entry: request.Entry,
	}}
}

// isRefusedAsNonPasskey reports whether the policy requires a passkey while the command offers a different kind of
// proof. Such a proof is refused whether it is right or wrong, and whether or not the account exists.
func (s *State) isRefusedAsNonPasskey(policy Policy, cmd *Command) bool {
	if !policy.PasskeyRequired || !policy.HasPasskeys() {
		return false
	}

	var signIn *SignIn
	switch {
	case cmd.Enter != nil:
		signIn = s.SignIn(cmd.Enter.SignIn)
	case cmd.VerifyBackupCode != nil:
		signIn = s.SignIn(cmd.VerifyBackupCode.SignIn)
	case cmd.findConfirmedCredential() != "": // like a sign-in for a change
		return false
	case cmd.ResetPassword != nil: // without a device, the sign-in was finished before
		return cmd.ResetPassword.Device != ""
	case cmd.Verify == nil && cmd.CheckBrowser == nil && cmd.CheckDevice == nil && cmd.VerifyAppPassword == nil &&
		cmd.VerifyTwoStep == nil:
		return false
	}
	return signIn == nil || signIn.Purpose != ForChange
}

// IsEveryCodeRefusedByPolicy reports whether cmd is an attempt with a code where the policy requires a passkey. The
// node then skips the comparison, so the refusal is logged without counting towards the lockout. s may be nil, and
// policy.Level must be set.
func (s *State) IsEveryCodeRefusedByPolicy(policy Policy, cmd *Command) bool {
	return policy.Level >= levelSignInFacts && s.isRefusedAsNonPasskey(policy, cmd)
}

// isProofOfOtherScheme reports whether the account uses the older scheme of 4-digit codes by phone (two-step
// verification), and the command offers a factor of the newer one, such as a TOTP code or a trusted browser. That is
// never accepted: it may come from a device that somebody had before, and would bypass the code that is sent.
func (s *State) isProofOfOtherScheme(cmd *Command) bool {
	return s != nil && s.Enrolment.Mode == TwoStep &&
		(cmd.Verify != nil || cmd.Enter != nil || cmd.CheckBrowser != nil || cmd.CheckDevice != nil ||
			cmd.VerifyBackupCode != nil)
}

// refuseOtherScheme refuses a factor such as a TOTP code or a trusted browser, because the account uses the older
// scheme of 4-digit codes by phone (two-step verification). The attempt doesn't count towards the lockout, because the
// answer is the same whether it was right or wrong.
func refuseOtherScheme(prev *State, cmd *Command) Decision {
	result := verdict{outcome: TwoStepOn, key: prev.lastUsedCredential(""), macs: cmd.macCount()}
	if retryAt, locked := prev.LockedAt(cmd.Time); locked {
		result.outcome, result.retryAt = Locked, retryAt
		return refuseLocked(prev, cmd, result)
	}
	return saveAndRemember(nextState(prev, cmd), cmd, result)
}

// refuseThrottled refuses a code that wasn't compared, because the module's own rate limit on guesses was reached. The
// account's own lock comes first.
func refuseThrottled(prev *State, cmd *Command) Decision {
	if prev = prev.orPhantom(cmd); prev == nil {
		return staleDecision
	}
	decision := refuseLocked(prev, cmd, verdict{
		outcome: Locked, retryAt: cmd.Throttled, key: prev.lastUsedCredential(""), macs: cmd.macCount(),
	})
	if decision.Next.Throttled = cmd.Throttled; decision.Entry != nil {
		decision.Entry.Detail = "by the module's own count"
	}
	return decision
}
