package account

import (
	"cmp"

	"strongroom.internal/cluster/audit"
)

// RecordSignIn adds to a decision's log entry what auditors need to know about an accepted or refused sign-in, such as
// the application and the factor. It changes no result. prev is the state before the command, or nil.
func (d *Decision) RecordSignIn(policy Policy, prev *State, cmd *Command) {
	if policy.Level < levelSignInFacts {
		return
	}

	occasion := cmd.findOccasion(prev)
	d.updateUnloggedRefusals(prev, cmd, occasion.Application)
	if d.Entry == nil || !cmd.canAdmitOrRefuse() {
		return
	}

	facts, rest := audit.CutSignInFacts(d.Entry.Detail)
	facts.Stage, facts.Rule = d.findStage(prev, cmd), d.refusingRule
	facts.Factor, facts.Credential = d.describeCredential(prev, cmd)
	if occasion.Purpose != InvalidPurpose {
		facts.Purpose = occasion.Purpose.String()
	}
	if policy.LogCountries {
		facts.Country = occasion.Country
	}
	if occasion.Application != d.Entry.Service() {
		facts.Application = occasion.Application
	}
	d.Entry.Detail = facts.PrependTo(rest)

	switch {
	case cmd.IssueToken != nil && facts.Stage == audit.StageSequel:
		d.editSessions(prev).FindByKey(cmd.IssueToken.Grant.KeyID).Awaited = AwaitedToken{}
	case d.openedSessions > 0 && cmd.Waive == nil:
		opened := d.Sessions.List[len(d.Sessions.List)-d.openedSessions:]
		for i := range opened {
			opened[i].Awaited = AwaitedToken{occasion.Application, d.Next.Time + audit.FirstTokenWait}
		}
	}
}

// findOccasion returns the application, country and purpose to log for a command, from the command and its sign-in.
// prev may be nil.
func (c *Command) findOccasion(prev *State) Occasion {
	occasion, signIn := c.Claims.Occasion, prev.SignIn(c.findSignInToFinish())
	occasion.Application = cmp.Or(occasion.Application, c.Claims.Service)
	switch {
	case c.Begin != nil:
		signIn = &SignIn{
			Service: c.Begin.Service, Place: c.Begin.Place, Purpose: c.Begin.Purpose, Device: c.Begin.Device,
		}
	case c.Decide != nil:
		signIn = prev.SignIn(c.Decide.SignIn)
	case c.Waive != nil:
		occasion.Application = c.Waive.Application
	case c.VerifyAppPassword != nil:
		occasion.Application = cmp.Or(c.VerifyAppPassword.Service, occasion.Application)
	}
	if signIn == nil {
		return occasion
	}

	if signIn.Purpose == ForLegacy { // connectors for older software give their service as the device's name
		occasion.Application = cmp.Or(occasion.Application, signIn.Device.Name)
	}
	return Occasion{
		cmp.Or(signIn.Service, occasion.Application), cmp.Or(signIn.Place.Country(), occasion.Country), signIn.Purpose,
	}
}

// findStage returns which part of a sign-in the decision's log entry records (audit.SignInFacts.Stage), such as a token
// from an existing session. It is empty for most entries.
func (d *Decision) findStage(prev *State, cmd *Command) string {
	switch {
	case d.Result.Outcome == Waived && cmd.Waive.Session != nil:
		return audit.StageOffer
	case d.Result.Outcome != Done:
		return ""
	case cmd.isDenial() && prev.SignIn(cmd.Decide.SignIn).End == Denied:
		return audit.StageSequel
	case cmd.IssueToken == nil:
		return ""
	}

	request := cmd.IssueToken
	awaited := prev.Sessions.FindByKey(request.Grant.KeyID).Awaited
	if d.Next.Time < awaited.Until &&
		(awaited.Application == request.Service || awaited.Application == request.Grant.Client) {
		return audit.StageSequel
	}
	return audit.StageSession
}

// describeCredential returns, for the log, which credential gave a right second factor and, for a sent code, how it was
// delivered. Both are empty if the log entry already names that credential as its key.
func (d *Decision) describeCredential(prev *State, cmd *Command) (factor, credential string) {
	if cmd.IssueToken != nil && prev != nil {
		if session := prev.Sessions.FindByKey(cmd.IssueToken.Grant.KeyID); session != nil && session.WaivedFor == "" {
			return "", session.Credential
		}
	}

	by, signInID := d.refusedProver, d.Entry.Subject
	if d.Result.Outcome == Accepted {
		by = d.findProver(cmd)
	}

	switch method := CodeMethod(by); {
	case method == methodPush:
		factor = method
	case method == methodPhone && prev.SignIn(signInID) != nil:
		factor = prev.findSessionMethod(cmd, &SignIn{By: by, Called: prev.SignIn(signInID).Called})
	case by == d.Entry.Key:
		return "", ""
	}
	return factor, credentialOfChannel(by)
}

// findProver returns the credential or the channel of an accepted proof. The result's credential may be a new device.
func (d *Decision) findProver(cmd *Command) string {
	if signIn := d.Next.SignIn(cmd.findSignInToFinish()); signIn != nil {
		return signIn.By
	}
	return d.Result.Credential
}

// updateUnloggedRefusals keeps count of refused attempts that get no log entry of their own. When a decision logs that
// count, it moves it into separate summary entries.
func (d *Decision) updateUnloggedRefusals(prev *State, cmd *Command, application string) {
	d.FormerRefusalsDue = prev.RefusalsDue()
	switch {
	case prev == nil, d.Next == nil && !d.Erase, cmd.CountRefusals != nil:
	case d.Next != nil && d.Next.Refused.Count > prev.Refused.Count:
		d.Next.Refused.Unlogged.add(d.Result.Outcome, application, committedTime(prev, cmd))
	case d.FormerRefusalsDue != 0 && d.Next.RefusalsDue() == 0:
		unlogged := prev.Refused.Unlogged
		for _, entry := range d.Entries() {
			entry.Coalesced -= min(entry.Coalesced, unlogged.Locked+unlogged.Repeated)
		}
		d.Also = append(d.Also, unlogged.listEntries(prev, cmd)...)
	}
}
