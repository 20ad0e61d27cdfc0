package audit

import "strings"

// Most details are parts with ", " between them. These begin parts from feature level 6 on. They are signed: never change one.
const (
	DetailProposal  = "proposal "    // its id; DetailProposer and DetailApprovers follow
	DetailProposer  = "proposed by " // an operator, an officer or a help desk
	DetailApprovers = "approved by " // names with spaces between them
	DetailPurpose   = "purpose "     // of a sign-in
	DetailCountry   = "country "     // of a sign-in, if the tenant's policy asks for it
	DetailStepUp    = "step-up "     // the id of the verified sign-in that came with a change
	DetailLeaver    = "leaver to be erased at "
	DetailVetoUntil = "the owner can object until "
	DetailNamesHash = "names sha256 " // of a page of names: see NamesPage
)

// DetailAbout begins a part of "propose-act" from feature level 10 on. The pseudonyms of the accounts that
// officers are asked about follow, with spaces between them.
const DetailAbout = "about accounts "

// DetailReportedStolen begins the detail of each "suspend-credential" of a report of theft.
const DetailReportedStolen = "reported stolen"

// DetailByDirectory is a part of "suspend-account" and "resume-account" if they are about the suspension of a user who
// has left the directory.
const DetailByDirectory = "by the directory"

// DetailStillSuspended is a part of "resume-account" if the account has another suspension, from feature level 7 on.
const DetailStillSuspended = "still suspended"

// Operations from feature level 6 on. They are signed: never change one.
const (
	// OpChangePolicy follows "set-policy" once for each setting that differs. Its detail begins with "NAME: OLD -> NEW".
	OpChangePolicy = "change-policy"
	// OpReadLog records reads of the log. Its detail begins with the kind of read, and its subject is the pseudonym searched for.
	OpReadLog = "read-log"
	// OpContinueDetail has the next piece of a detail that ends with DetailContinues.
	OpContinueDetail = "continue-detail"
)

// DetailContinues ends a detail whose rest is in the next entry.
const DetailContinues = " [continued]"

const detailService = "service "

// SplitLongDetail returns entries that have all of e's detail: e alone if it fits, or else a shortened copy and OpContinueDetail entries.
func (e *Entry) SplitLongDetail() []*Entry {
	if len(e.Detail) <= MaxDetail {
		return []*Entry{e}
	}
	first := *e
	entries := []*Entry{&first}
	for last := &first; len(last.Detail) > MaxDetail; last = entries[len(entries)-1] {
		piece := truncateUTF8(last.Detail, MaxDetail-len(DetailContinues))
		entries = append(entries, &Entry{
			Time: e.Time, Tenant: e.Tenant, Account: e.Account, Actor: e.Actor, Operation: OpContinueDetail, Subject: e.Subject,
			Outcome: "done", Node: e.Node, Module: e.Module, Detail: last.Detail[len(piece):],
		})
		last.Detail = piece + DetailContinues
	}
	return entries
}

// FindDetail returns what follows a prefix in the first part of the detail that begins with it; empty if none does.
// The service of "begin-sign-in" is a front-end's free text. So it is the last part, and nothing in it counts as another one.
func (e *Entry) FindDetail(prefix string) string {
	for rest := e.Detail; rest != ""; {
		part, after, _ := strings.Cut(rest, ", ")
		if (e.Operation == "begin-sign-in" || e.Operation == OpIssueToken) && strings.HasPrefix(part, detailService) {
			part, after = rest, ""
		}
		if value, found := strings.CutPrefix(part, prefix); found {
			return value
		}
		rest = after
	}
	return ""
}

// Service is what somebody signs in to, as the front-end has named it; empty if the entry doesn't say.
func (e *Entry) Service() string { return e.FindDetail(detailService) }
