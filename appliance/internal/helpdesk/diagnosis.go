package helpdesk

import (
	"cmp"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
	"strongroom.internal/appliance/internal/people/directory"
)

// finding is one thing that staff should know about a person who can't get in.
type finding struct {
	Text, Advice string
	KeepsOut     bool      // while it holds, the person can't sign in
	Cures        []actName // the best one first
}

// situation is all that diagnose looks at.
type situation struct {
	subject
	PasskeyRequired bool // by the tenant's policy
	Now             time.Time
}

// diagnose lists a user's warnings, then what keeps them out, in the order in which a sign-in meets it, and then what else
// may explain their call.
func diagnose(s situation) []finding {
	findings := diagnoseDirectory(s.subject)
	switch {
	case s.Account != nil:
		findings = slices.Concat(findings, diagnoseSuspension(s.Account), diagnoseFactors(s), diagnoseCodes(s), diagnoseLock(s), diagnosePending(s),
			diagnoseWaiver(s.Account))
	case len(findings) == 0:
		findings = append(findings, finding{
			Text: "They have no account yet.", KeepsOut: true,
			Advice: "The synchronisation with the directory makes one within minutes, if they are in its group. If they are, tell the operators: " +
				"it stops when many people seem to have left.",
		})
	}
	obstacles := slices.DeleteFunc(slices.Clone(findings), func(f finding) bool { return !f.KeepsOut })
	others := slices.DeleteFunc(findings, func(f finding) bool { return f.KeepsOut })
	if s.Account == nil {
		return append(obstacles, others...)
	}

	if s.PasswordMayHaveExpired {
		others = append(others, finding{
			Text: "Their password may have expired.", Advice: "It is too old for a policy of the directory. Have them change it.",
		})
	}

	h := s.readHistory()
	if len(obstacles) == 0 && !h.endsWithDenial() {
		others = append(others, diagnoseLastAttempt(s, h))
	}
	return slices.Concat(diagnoseDenials(h), diagnoseWrongCodes(h), obstacles, diagnoseGaps(h), others)
}

// directoryFindings has the reasons that an entry of the directory shows.
var directoryFindings = map[directory.Refusal]finding{
	directory.ErrDisabled: {Text: "They are disabled in the directory.", Advice: "If they still work here, enable them there."},
	directory.ErrEnded:    {Text: "Their end date in the directory has passed.", Advice: "If they still work here, change the date there."},
	directory.ErrLocked: {
		Text:   "The directory has locked them after wrong passwords.",
		Advice: "Unlock them there, or wait. Look for a phone or a program that has saved an old password.",
	},
	directory.ErrPasswordExpired:    {Text: "Their password has expired.", Advice: "Have them change it, or set a new one in the directory."},
	directory.ErrPasswordMustChange: {Text: "They must change their password first.", Advice: "Have them change it. The VPN refuses it until then."},
	directory.ErrUnknownPerson: {
		Text:   "The directory has nobody for this account.",
		Advice: "They were deleted, renamed or never there. Only services that don't ask the directory let them in.",
	},
}

func diagnoseDirectory(s subject) (findings []finding) {
	if s.HasOtherAccount {
		return []finding{{
			Text: "The person with this login has another account.", KeepsOut: true,
			Advice: "This one may be a leaver's. Search for their full name or their address to see theirs.",
		}}
	}
	for _, why := range []directory.Refusal{cmp.Or(s.Person, &directory.Person{}).Barred, s.Refusal} {
		if why != "" {
			f, isKnown := directoryFindings[why]
			if !isKnown {
				f = finding{Text: "It isn't clear which account is theirs.", Advice: "Tell the operators that " + string(why) + "."}
			}
			f.KeepsOut = true
			findings = append(findings, f)
		}
	}
	return findings
}

func diagnoseSuspension(a *wire.Account) (findings []finding) {
	if !a.ErasedAt.IsZero() {
		deletion := finding{
			Text: "The account was deleted, and is erased on " + formatTime(a.ErasedAt) + ".", KeepsOut: true,
			Advice: "Until then, whoever has deleted it can take that back.",
		}
		if a.SuspendedBy != nil && a.SuspendedBy.IsStaff {
			deletion.Advice, deletion.Cures = "Until then, lifting its suspension takes that back.", []actName{actResumeAccount}
		}
		return []finding{deletion}
	}
	byDirectory := a.Directory != nil && !a.Directory.SuspendedAt.IsZero()
	if byDirectory {
		findings = append(findings, finding{
			Text: "The account was suspended on " + formatTime(a.Directory.SuspendedAt) + ", because they have left the directory's group.", KeepsOut: true,
			Advice: "It opens by itself some minutes after they are enabled and back in that group.",
		})
	}
	if !a.SuspendedAt.IsZero() && (!byDirectory || a.Directory.AlsoByHand) {
		text := "Somebody has suspended the account."
		if a.SuspendedBy != nil {
			text = "The account was suspended by " + nameRequester(a.SuspendedBy) + "."
		}
		findings = append(findings, finding{
			Text: text, KeepsOut: true, Cures: []actName{actResumeAccount},
			Advice: "It has been closed since " + formatTime(a.SuspendedAt) + ". Find out why before you ask to lift that.",
		})
	}
	return findings
}

func (s situation) takesOnlyPasskeys() bool {
	return s.PasskeyRequired || s.Account.Protection.KeysOnly
}

// hasFactor reports whether the account has a factor that counts for it, and is in some state.
func (s situation) hasFactor(isInState func(wire.Credential) bool) bool {
	return slices.ContainsFunc(s.Account.Credentials, func(k wire.Credential) bool {
		return credential.IsAllowedFactor(k) && isInState(k) && (k.Kind == wire.KindPasskey || !s.takesOnlyPasskeys())
	})
}

func (s situation) hasWorkingPass() bool {
	return !s.takesOnlyPasskeys() && slices.ContainsFunc(s.Account.Credentials, func(k wire.Credential) bool {
		return credential.IsReadyPassAt(k, s.Now)
	})
}

func diagnoseFactors(s situation) []finding {
	a := s.Account
	f := finding{KeepsOut: !s.hasFactor(credential.IsActive) && !s.hasWorkingPass() && a.Waiver == nil}
	isOwnAndSuspended := func(k wire.Credential) bool {
		return credential.IsSuspended(k) && k.Kind != wire.KindTemporaryPass
	}
	switch {
	case s.hasFactor(credential.IsActive) && !slices.ContainsFunc(a.Credentials, credential.IsSuspended):
		return nil
	case s.hasFactor(credential.IsActive) && !slices.ContainsFunc(a.Credentials, isOwnAndSuspended):
		f.Text, f.Advice = "Their temporary pass is suspended.", "All else works. If they still need a pass, ask for a new one."
		f.Cures = []actName{actPass}
	case s.hasFactor(credential.IsActive) && !s.hasFactor(credential.IsEverydayFactor):
		f.Text = "All but their backup codes is suspended."
		f.Advice = "With one of those, they can sign in and add a new phone. If they have none at hand, ask for a reset."
		f.Cures = []actName{actReset, actResume}
	case s.hasFactor(credential.IsActive):
		f.Text, f.Advice = "Some of their credentials are suspended.", "They can sign in with the others, and add a new phone in their account."
		f.Cures = []actName{actResume}
	case a.Invitation != nil && a.Invitation.ReadyAt.After(s.Now):
		f.Text, f.Advice = "They are waiting for their invitation.", "Have them open its link when the wait is over."
		f.Cures = []actName{actInvite}
	case a.Invitation != nil:
		f.Text, f.Advice = "They haven't used their invitation yet.", "Have them open its link. If they have lost it, ask for a new one."
		f.Cures = []actName{actInvite}
	case s.hasFactor(credential.IsSuspended):
		f.Text, f.Advice = "All that they sign in with is suspended.", "If it is gone for good, ask for a reset. If it is found again, ask to lift the suspension."
		f.Cures = []actName{actReset, actResume}
	case s.takesOnlyPasskeys() && a.HadFactor:
		f.Text, f.Advice = "Only a passkey signs them in, and they have none that works.", "With an invitation, they can add one."
		f.Cures = []actName{actInvite}
	case a.HadFactor:
		f.Text, f.Advice, f.Cures = "They have no second factor left.", "With an invitation, they can set up a new one.", []actName{actInvite}
	default:
		f.Text, f.Advice = "They have never set up a second factor, and have no invitation that works.", "With a new invitation, they can."
		f.Cures = []actName{actInvite}
	}
	return []finding{f}
}

// lacksCodes is true for somebody who signs in on the web with a passkey, and has nothing to type at a VPN.
func (s situation) lacksCodes() bool {
	hasCodes := func(k wire.Credential) bool { return credential.IsActive(k) && credentialKinds[k.Kind].hasCodes }
	hasAnyCode := s.hasFactor(hasCodes) || s.hasWorkingPass()
	return !s.takesOnlyPasskeys() && s.hasFactor(credential.IsWorkingPasskey) && !hasAnyCode
}

// hasOnlySentCodes is true for somebody with a phone number, and no app or token.
func (s situation) hasOnlySentCodes() bool {
	hasKind := func(kind string) bool {
		return s.hasFactor(func(k wire.Credential) bool { return credential.IsActive(k) && k.Kind == kind })
	}
	return hasKind(wire.KindPhone) && !hasKind(wire.KindAuthenticator) && !hasKind(wire.KindDevice)
}

func diagnoseCodes(s situation) []finding {
	if s.hasOnlySentCodes() {
		return []finding{{
			Text:   "They get codes only by text or call, and a VPN with one field sends none.",
			Advice: "If they need such a VPN, have them add an app in “My account”.",
		}}
	}
	if !s.lacksCodes() {
		return nil
	}
	return []finding{{
		Text:   "They have nothing that shows codes, and a VPN takes no passkey.",
		Advice: "Have them sign in to “My account” with their passkey, and add an app.",
	}}
}

func diagnoseLock(s situation) []finding {
	a := s.Account
	if !a.Locked {
		return nil
	}
	f := finding{
		Text: "Their codes are locked after too many wrong ones.", Cures: []actName{actUnlock},
		Advice:   "Waiting doesn't end this lock. ",
		KeepsOut: !slices.ContainsFunc(a.Credentials, credential.IsWorkingPasskey) && !s.hasWorkingPass(),
	}
	if !a.RetryAt.IsZero() {
		f.Advice = "The lock ends by itself on " + formatTime(a.RetryAt) + ". "
	}
	f.Advice += "A passkey or a backup code works meanwhile. Ask whether the attempts below are theirs."
	return []finding{f}
}

// diagnosePending lists what is under way.
func diagnosePending(s situation) (findings []finding) {
	const vetoAdvice = "Until then, the owner can stop it."
	if i := s.Account.Invitation; i != nil && i.ReadyAt.After(s.Now) {
		findings = append(findings, finding{Text: "Their invitation works only from " + formatTime(i.ReadyAt) + ".", Advice: vetoAdvice})
	}
	for _, k := range s.Account.Credentials {
		switch {
		case k.Kind != wire.KindTemporaryPass || !credential.IsActive(k):
		case credential.IsUsedUp(k):
			findings = append(findings, finding{Text: "Their temporary pass is used up.", Advice: "Each code works once.", Cures: []actName{actPass}})
		case k.ReadyAt.After(s.Now):
			findings = append(findings, finding{Text: "Their temporary pass works only from " + formatTime(k.ReadyAt) + ".", Advice: vetoAdvice})
		}
	}
	if r := s.Account.Recovery; r != nil {
		findings = append(findings, finding{
			Text:   "Somebody is recovering the account, and can finish from " + formatTime(r.ReadyAt) + ".",
			Advice: "If that isn't the caller, suspend the account.", Cures: []actName{actSuspendAccount},
		})
	}
	return findings
}
