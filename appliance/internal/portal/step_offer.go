package portal

import (
	"slices"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/naming"
	"strongroom.internal/appliance/internal/people/texts"
)

// offeredMethods is what the page of a step offers besides a passkey: the methods that can finish the sign-in and that the step allows.
type offeredMethods struct {
	Devices      bool     // a trusted device was asked, and shows a code after Allow
	DeviceCodes  bool     // a trusted device has a code in its settings
	Unreachable  bool     // no trusted device can ring
	DeviceTitles []string `json:",omitzero"`
	App          bool
	Phones       []wire.PhoneChoice
	NoTexts      bool
	NoCalls      bool
	NoBackup     bool
	LongCodes    bool // a token has more than six digits, so the sixth doesn't send the form
	Pass         bool // the field for a backup code also takes a code of a temporary pass
}

// hasCodeWithoutSending reports whether the person can read a code without having one sent.
func (o offeredMethods) hasCodeWithoutSending() bool { return o.Devices || o.DeviceCodes || o.App }

// maxNamedDevices is the most devices that the page of a step lists. With more, it lists none.
const maxNamedDevices = 4

// listDeviceTitles names the trusted devices that show codes. It leaves out their ids, because the reader has proved
// only a password.
func listDeviceTitles(a *wire.Account, login string, l texts.Language) (titles []string) {
	for _, k := range naming.ListCredentials(a, login, l) {
		if credential.IsWorkingDevice(k.Credential) {
			titles = append(titles, k.Title)
		}
	}

	if len(titles) > maxNamedDevices {
		return nil
	}
	return titles
}

// isEmpty reports that no code can finish the step.
func (o offeredMethods) isEmpty() bool {
	return !o.hasCodeWithoutSending() && len(o.Phones) == 0 && o.NoBackup
}

// offerMethods keeps those of a sign-in's methods that the step allows.
func (s step) offerMethods(a *wire.Account, in *wire.SignIn) offeredMethods {
	methods, asked := in.Methods, in.Devices && !client.AsksNoDevice(in)
	takesOTP := slices.Contains(methods, wire.MethodOTP) && s.isMethodAllowed(methodOTP)
	o := offeredMethods{
		Devices: takesOTP && asked, DeviceCodes: takesOTP && in.Devices,
		App:         takesOTP && slices.ContainsFunc(a.Credentials, credential.IsActiveApp),
		Unreachable: in.Unreachable, NoTexts: !s.isMethodAllowed(methodText), NoCalls: !s.isMethodAllowed(methodCall),
	}
	// The cluster lists backup codes for some accounts that have none, because it can't know that the password was checked.
	takesBackup := slices.Contains(methods, wire.MethodBackupCode) && s.isMethodAllowed(methodBackup)
	o.Pass = takesBackup && !s.Change && slices.ContainsFunc(a.Credentials, credential.IsUnspentPass)
	o.NoBackup = !o.Pass && (!takesBackup || !slices.ContainsFunc(a.Credentials, credential.HasBackupCodes))
	o.LongCodes = slices.ContainsFunc(a.Credentials, func(k wire.Credential) bool { return k.Authenticator != nil && k.Authenticator.Digits > 6 })
	if !o.NoTexts || !o.NoCalls {
		o.Phones = in.Phones
	}
	return o
}

// passID is the API's id of each temporary pass.
const passID = "temporary-pass"

// explainNoMethod says why nothing can finish a step of an account that has a factor.
func (s step) explainNoMethod(a *wire.Account) messagePage {
	if !slices.ContainsFunc(a.Credentials, credential.IsWorkingFactor) {
		if s.Change && slices.ContainsFunc(a.Credentials, credential.IsUnspentPass) {
			return notePage("note.pass-only")
		}
		return notePage("note.factor-suspended")
	}
	if s.Astray {
		return originNotListedPage
	}
	if len(s.Refused) > 0 {
		return notePage("note.other-kind-needed")
	}
	return notePage("note.no-method")
}

// explainNoFactor returns the page for a step whose person has no second factor.
func explainNoFactor(t pageTerms) messagePage {
	page := noFactorPage
	if t.whyFactor != "" {
		page.Body = slices.Concat(errorFlash(t.whyFactor).Sentences, page.Body)
	}
	return page
}
