package account

import "slices"

// hasCredential reports whether the account has a credential of any kind with this id.
func (s *State) hasCredential(id string) bool {
	return s.Find(id) != nil || s.Phone(id) != nil || s.Browser(id) != nil || s.AppPassword(id) != nil || s.isTwoStepCredential(id) ||
		s.Passkey(id) != nil || id == BackupCodesID && s.BackupCodes.Added != 0 || id == PassID && s.Pass.Added != 0
}

func (s *State) isTwoStepCredential(id string) bool {
	return id == RecoveryKeyID && s.TwoStep.KeyAt != 0 ||
		slices.ContainsFunc(s.TwoStep.Phones, func(p StepPhone) bool { return p.ID == id })
}

// listCredentialIDs lists the credentials of all kinds.
func (s *State) listCredentialIDs() (ids []string) {
	for _, added := range s.listAdditions() {
		ids = append(ids, added.id)
	}
	for _, phone := range s.TwoStep.Phones {
		ids = append(ids, phone.ID)
	}
	if s.hasCredential(RecoveryKeyID) {
		ids = append(ids, RecoveryKeyID)
	}
	return ids
}

// addition says when a credential of any kind was added.
type addition struct {
	id string
	at Time
}

// listRemovedSince lists the credentials of all kinds that the former state has, and s hasn't.
func (s *State) listRemovedSince(prev *State) []string {
	return copyWithout(prev.listCredentialIDs(), s.hasCredential)
}

// listAdditions returns the id of each credential, and when it was added. It omits those of the older two-step scheme.
func (s *State) listAdditions() (all []addition) {
	for i := range s.Credentials {
		all = append(all, addition{s.Credentials[i].ID, s.Credentials[i].Added})
	}

	for _, passkey := range s.Passkeys.List {
		all = append(all, addition{passkey.ID, passkey.Added})
	}

	for _, phone := range s.Phones {
		all = append(all, addition{phone.ID, max(phone.Added, phone.Verified)})
	}

	for _, browser := range s.Browsers.List {
		all = append(all, addition{browser.ID, browser.Added})
	}

	for _, password := range s.AppPasswords.List {
		all = append(all, addition{password.ID, password.Added})
	}
	if s.hasCredential(BackupCodesID) {
		all = append(all, addition{BackupCodesID, s.BackupCodes.Added})
	}
	if s.hasCredential(PassID) {
		all = append(all, addition{PassID, s.Pass.Added})
	}
	return all
}

// Dependant records which factor authorised a trusted browser, an unused seed or an unconfirmed phone.
type Dependant struct {
	Credential string `cbor:"1,keyasint"`
	Factor     string `cbor:"2,keyasint"`
}

func (s *State) validateDependants(v *validation) {
	v.check(len(s.Dependants) <= MaxBrowsers+MaxCredentials+MaxPhones, "dependants", "too many")
	for _, dependant := range s.Dependants {
		v.checkText("dependant", dependant.Credential, 1, MaxID)
		v.checkText("dependant's factor", dependant.Factor, 1, MaxID)
	}
}

// findFactorOf returns the id of the factor that authorised a trusted browser or an unfinished enrolment, or "" if none
// is recorded.
func (s *State) findFactorOf(dependantID string) string {
	for _, dependant := range s.Dependants {
		if dependant.Credential == dependantID {
			return dependant.Factor
		}
	}
	return ""
}

// InheritedMethod records the sign-in method that authorised the addition of a credential. Access rules treat the
// credential as that method too, until the time in Until.
type InheritedMethod struct {
	Credential string `cbor:"1,keyasint"`
	Method     string `cbor:"2,keyasint"` // one of factorMethods
	Until      Time   `cbor:"3,keyasint"` // MaxTime for a browser
}

func (s *State) validateInheritedMethods(v *validation) {
	const maxHeirs = maxSuspensions + 2*MaxSignIns // all credentials, and the removed ones that sign-ins name
	v.check(len(s.Inherited) <= maxHeirs*len(factorMethods), "inherited methods", "too many")

	for _, inherited := range s.Inherited {
		v.checkText("inherited method", inherited.Credential, 1, MaxID)
		v.check(isFactorMethod(inherited.Method) && inherited.Until > 0 && inherited.Until <= MaxTime,
			"inherited method", "has inconsistent or invalid fields")
	}
}
