package account

import "slices"

// Methods by which a sign-in can be finished. The names are in the API and in log entries: never change one.
const (
	methodPasskey    = "passkey"
	methodOTP        = "otp"
	methodPush       = "push"
	methodPhone      = "phone"
	methodBackupCode = "backup_code"
)

// Methods lists the methods that can finish an open sign-in, such as otp or backup_code. The result is never nil.
//
// The list must not reveal whether an account exists. A name without an account gets decoy methods, always the same
// ones. An account without a working factor lists otp, as many of those names do. An account with a trusted device
// always lists backup_code, so that one decoy list matches all such accounts. A suspended account gets the same list as
// if it weren't suspended.
func (s *State) Methods(policy Policy, signIn *SignIn) []string {
	return slices.DeleteFunc(s.listCandidateMethods(policy, signIn), signIn.Limits.Refused.has)
}

func (s *State) listCandidateMethods(policy Policy, signIn *SignIn) []string {
	has, options := s.workingFactors(policy, signIn), s.Options(policy, signIn)
	methods := []string{}
	if has.passkey && signIn.Challenge != nil {
		methods = append(methods, methodPasskey)
	}
	if has.keysOnly || policy.refusesCodesIn(signIn) {
		return methods
	}

	hasOther := has.passkey || has.backupCodes || options.Devices || len(options.Phones) > 0
	if has.seed || !hasOther {
		methods = append(methods, methodOTP)
	}
	if options.Devices {
		methods = append(methods, methodPush)
	}
	if len(options.Phones) > 0 {
		methods = append(methods, methodPhone)
	}
	if has.backupCodes || options.Devices {
		methods = append(methods, methodBackupCode)
	}
	return methods
}

// factorKinds says which kinds of factor an account can use. Options has its devices and phones.
type factorKinds struct{ seed, passkey, backupCodes, keysOnly bool }

func (s *State) workingFactors(policy Policy, signIn *SignIn) factorKinds {
	if s.Phantom {
		return s.pretendedFactors(policy)
	}
	return factorKinds{
		seed: slices.ContainsFunc(s.Credentials, func(credential Credential) bool {
			return credential.ID != signIn.Own && s.SuspendedAt(credential.ID) == 0 &&
				!credential.hasExpired(signIn.Begun) && !policy.refusesWebApp(&credential)
		}),
		passkey:     s.UsablePasskeys(policy) > 0,
		backupCodes: len(s.BackupCodes.Left) > 0 && s.SuspendedAt(BackupCodesID) == 0 || s.hasWorkingPass(signIn),
		keysOnly:    s.Passkeys.Only,
	}
}

// pretendedFactors returns the decoy factors of a name without an account. They are derived from its salt, so they are
// always the same for one name but vary between names. So no common combination of factors reveals that an account
// exists.
func (s *State) pretendedFactors(policy Policy) factorKinds {
	bits := digest("strongroom/phantom-factors/v1", string(s.Salt))
	has := factorKinds{seed: true, backupCodes: bits&1 != 0, passkey: policy.PasskeyRPID != "" && bits&2 != 0}
	if has.passkey && s.PretendsApp(policy) {
		has.seed = bits&4 != 0
		has.keysOnly = bits&(8|16) == 0
	}
	return has
}

// refusesCodesIn reports that policy lets only a passkey finish the sign-in.
func (p PasskeyPolicy) refusesCodesIn(signIn *SignIn) bool {
	return p.PasskeyRequired && signIn.Purpose != InvalidPurpose && signIn.Purpose != ForChange
}

// recordCallOrText remembers whether the newest code for a phone went by a call. x must belong to the new state.
func (x *SignIn) recordCallOrText(phone string, isCall bool) {
	x.Called = copyWithout(x.Called, func(called string) bool { return called == phone })
	if isCall {
		x.Called = append(x.Called, phone)
	}
}
