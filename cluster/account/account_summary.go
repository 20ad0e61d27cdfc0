package account

// Summary is the status of one account, as a list of accounts shows it.
type Summary struct {
	Factor    bool // something can prove who owns it
	Locked    bool
	Suspended bool
	Used      Time // when a credential was last right; 0: never
}

// Summary describes the account at a time.
func (s *State) Summary(at Time) Summary {
	summary := Summary{
		Factor: s.hasFactor(), Suspended: s.Suspended != 0,
		Used: max(s.TwoStep.Proved, s.BackupCodes.LastUsed, s.Pass.LastUsed),
	}
	_, summary.Locked = s.LockedAt(at)
	for i := range s.Credentials {
		summary.Used = max(summary.Used, s.Credentials[i].LastUsed)
	}

	for i := range s.Passkeys.List {
		summary.Used = max(summary.Used, s.Passkeys.List[i].LastUsed)
	}

	for i := range s.Browsers.List {
		summary.Used = max(summary.Used, s.Browsers.List[i].LastUsed)
	}

	for i := range s.AppPasswords.List {
		summary.Used = max(summary.Used, s.AppPasswords.List[i].LastUsed)
	}

	for i := range s.Phones {
		summary.Used = max(summary.Used, s.Phones[i].LastUsed)
	}

	for i := range s.SignIns { // below feature level 7, the only trace of a code that was sent to a phone
		if signIn := &s.SignIns[i]; signIn.End == Verified {
			summary.Used = max(summary.Used, signIn.Ended)
		}
	}
	return summary
}

// FactorKinds says which kinds of factor an account has.
type FactorKinds struct {
	Passkey, Device, Authenticator, Phone, BackupCodes bool
}

// FactorKinds returns the kinds of factor that the account has. It includes suspended factors, as Summary.Factor does.
// On a keys-only account, only passkeys prove anything.
func (s *State) FactorKinds() FactorKinds {
	has := FactorKinds{Passkey: len(s.Passkeys.List) > 0}
	if s.Passkeys.Only {
		return has
	}
	for i := range s.Credentials {
		if credential := &s.Credentials[i]; !credential.Unused {
			has.Device = has.Device || credential.Kind == Device
			has.Authenticator = has.Authenticator || credential.Kind == Authenticator
		}
	}
	has.Phone = s.VerifiedPhones() > 0 || s.Enrolment.Mode == TwoStep
	has.BackupCodes = len(s.BackupCodes.Left) > 0
	return has
}
