package machine

import (
	"encoding/json"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// levelAuditDetails is the feature level from which log entries name the proposal that authorised them and are never
// truncated, reads of the log are logged, and auditors can get account names.
const levelAuditDetails = 6

// joinDetails joins the non-empty parts into the detail text of a log entry.
func joinDetails(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), ", ")
}

// splitLongDetails splits each entry whose detail exceeds audit.MaxDetail into several entries, from levelAuditDetails
// on.
func (s State) splitLongDetails(entries []*audit.Entry) ([]*audit.Entry, error) {
	if !slices.ContainsFunc(entries, func(e *audit.Entry) bool { return len(e.Detail) > audit.MaxDetail }) {
		return entries, nil
	}
	if isOn, err := s.AtLeast(levelAuditDetails); err != nil || !isOn {
		return entries, err
	}
	var all []*audit.Entry
	for _, entry := range entries {
		all = append(all, entry.SplitLongDetail()...)
	}
	return all, nil
}

// addAuthority records who authorised an operation: it appends the proposal's id, proposer and approvers to the detail
// of each log entry in result. It skips details that are JSON, so that they stay valid.
func (p *Proposal) addAuthority(state State, result *decision) error {
	if isOn, err := state.AtLeast(levelAuditDetails); err != nil || !isOn {
		return err
	}
	authority := joinDetails(audit.DetailProposal+p.ID, audit.DetailProposer+p.By, audit.DetailApprovers+strings.Join(p.Yes, " "))
	// Released reports find the authority at the end of a detail, so the support case comes before it.
	authority = joinDetails(p.SupportCase.logDetail(), authority)
	addTo := func(detail *string) {
		if !json.Valid([]byte(*detail)) {
			*detail = joinDetails(*detail, authority)
		}
	}
	addTo(&result.detail)
	for i := range result.moreEntries {
		addTo(&result.moreEntries[i].detail)
	}
	for _, changed := range result.accounts {
		if changed.isOfAct() {
			addTo(&changed.entry.Detail)
		}
	}
	return nil
}

// draftChangeEntries returns an entry for each setting that differs from the old policy.
func (p *SetPolicy) draftChangeEntries(state State, old account.Policy) (entries []entryDraft, err error) {
	if isOn, err := state.AtLeast(levelAuditDetails); err != nil || !isOn {
		return nil, err
	}
	if old.SecondFactor == "" && p.Policy.SecondFactor != "" { // it was optional while the tenant had no policy
		old.SecondFactor = account.SecondFactorOptional
	}

	lines := Changes(old, p.Policy)
	if len(lines) == 0 {
		lines = []string{"no setting differs"}
	}
	for _, line := range lines {
		entries = append(entries, entryDraft{operation: audit.OpChangePolicy, subject: p.Tenant, detail: line})
	}
	return entries, nil
}

// describeCircumstances returns the context that begins the detail of an account's log entry: a sign-in's purpose, the
// date of a delayed deletion, or the step-up sign-in that came with a change. old is the account before the command.
func describeCircumstances(
	policy account.LogPolicy, old *account.State, cmd *account.Command, decision *account.Decision,
) string {
	isDeletionWaiting := cmd.Delete != nil && decision.Next != nil && decision.Result.Outcome == account.NotYet
	switch {
	case cmd.Begin != nil:
		return describeSignIn(policy, cmd.Begin)
	case isDeletionWaiting && decision.Next.Management.Erase != 0:
		return audit.DetailLeaver + rfc3339(decision.Next.Management.Erase)
	case isDeletionWaiting:
		return audit.DetailVetoUntil + rfc3339(decision.Result.RetryAt)
	case old == nil || decision.Result.Outcome != account.Done:
		return ""
	}
	// A client can send any text as the id, so only that of a verified sign-in is logged.
	if signIn := old.SignIn(cmd.FindStepUp()); signIn != nil && signIn.End == account.Verified {
		return audit.DetailStepUp + signIn.ID
	}
	return ""
}

func describeSignIn(policy account.LogPolicy, begin *account.Begin) string {
	purpose := audit.DetailPurpose + begin.Purpose.String()
	if !policy.LogCountries || begin.Place.Label == "" {
		return purpose
	}
	return joinDetails(purpose, audit.DetailCountry+begin.Place.Country())
}
