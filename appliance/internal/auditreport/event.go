package auditreport

import (
	"cmp"
	"slices"
	"strings"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/text"
)

const notRecorded = "not recorded"

// event is an entry in plain words.
type event struct {
	audit.Entry              // with the whole detail, also if further entries continue it
	signed      *audit.Entry // as it is in the log
	kind        audit.Kind
	what        string
	result      string
	client      string
	names       *people
	row         audit.SignInRow

	// Pseudonyms, besides that of the entry's account.
	about []string // of the accounts for which the entry's proposal asks
	staff string   // of the person at the help desk who has sent the request
	asker string   // of the person at the help desk who has opened the entry's proposal

	authority
	supportCase
}

// authority is the proposal that has caused an entry.
type authority struct{ proposal, proposer, approvers string }

// nameSubject returns the names of the users whom an event is about.
func (e *event) nameSubject() string {
	if len(e.about) == 0 {
		return e.names.label(e.Account, e.Time)
	}

	var labels []string
	for _, pseudonym := range e.about {
		labels = append(labels, e.names.label(pseudonym, e.Time))
	}
	return strings.Join(labels, ", ")
}

// concerns reports whether an event is about a person, or was caused by them at a help desk.
func (e *event) concerns(isPerson func(pseudonym string) bool) bool {
	subject := cmp.Or(e.Account, e.Subject) // a search of the log has the person as its subject
	return isPerson(subject) || isPerson(e.staff) || isPerson(e.asker) || slices.ContainsFunc(e.about, isPerson)
}

// namePseudonyms replaces the pseudonyms in the detail with names.
func (e *event) namePseudonyms() string {
	detail := e.Detail
	for _, pseudonym := range append([]string{e.staff}, e.about...) {
		if pseudonym != "" {
			detail = strings.ReplaceAll(detail, pseudonym, e.names.label(pseudonym, e.Time))
		}
	}
	return detail
}

func (e *event) hasSucceeded() bool {
	if e.row.Result == audit.SignInRefused {
		return false
	}
	return e.Outcome == "accepted" || e.Outcome == "done" || e.Outcome == "waived"
}

func (e *event) isRefused() bool { return strings.HasPrefix(e.result, "Refused") }

// describeAuthority says on whose authority an account was changed.
func (e *event) describeAuthority() string {
	switch stepUp := e.FindDetail(audit.DetailStepUp); {
	case e.proposal != "":
		return "approved by " + e.approvers + " in proposal " + e.proposal
	case stepUp != "":
		return "the owner's, proved in sign-in " + stepUp
	case strings.Contains(e.Detail, "by an invitation"):
		return "whoever had the invitation's link"
	}
	return "the client's own; no approval or sign-in is recorded"
}

// describeApprovers doesn't call the servers' own step unapproved: it may carry out an earlier decision.
func (e *event) describeApprovers() string {
	if e.Actor == "" {
		return cmp.Or(e.approvers, "not named in this entry")
	}
	return cmp.Or(e.approvers, "no approval is recorded")
}

// interpreter turns entries into events.
type interpreter struct {
	names     *people
	emit      func(*event) error
	current   event
	rows      audit.SignInReader
	pieces    []audit.SignInRow    // an entry whose detail continues, and its continuations so far
	proposals audit.Recent[opener] // by id
	clients   audit.Recent[string] // words by SPIFFE ID
	approval  *audit.Entry         // that completed a proposal, while the entries of its act follow
	restore   authority            // of the last restore
}

// opener is who has opened a proposal, and for whom.
type opener struct {
	client string
	staff  string   // a pseudonym
	about  []string // see event.about
	name   string   // of an officer, who is only a key until they approve
}

func newInterpreter(names *people, emit func(*event) error) *interpreter {
	in := &interpreter{names: names, emit: emit}
	in.rows.Emit = in.addPiece
	return in
}

// maxPieces bounds the entries of one detail that are joined. Further ones are listed by themselves.
const maxPieces = 64

func (in *interpreter) add(e *audit.Entry) error { return in.rows.Add(e) }

// flush emits the events that are still held back. Call it after the last entry.
func (in *interpreter) flush() error {
	if err := in.rows.Flush(); err != nil {
		return err
	}
	return in.emitPieces()
}

func (in *interpreter) addPiece(row audit.SignInRow) error {
	// A restore begins a new tree, so its approval comes after it.
	if row.Entry.Operation == "approve-act" && len(in.pieces) > 0 && in.pieces[0].Entry.Operation == audit.OpBeginEpoch {
		in.approval = row.Entry
	}

	if row.Entry.Operation != audit.OpContinueDetail || len(in.pieces) == maxPieces {
		if err := in.emitPieces(); err != nil {
			return err
		}
	}
	in.pieces = append(in.pieces, row)
	return nil
}

// emitPieces emits the entries that have waited for a continuation.
func (in *interpreter) emitPieces() error {
	for i := range in.pieces {
		row := &in.pieces[i]
		detail := row.Entry.Detail
		if i == 0 {
			for _, piece := range in.pieces[1:] {
				detail = strings.TrimSuffix(detail, audit.DetailContinues) + piece.Entry.Detail
			}
		} else {
			detail = "" // the first event has it
		}
		if err := in.emit(in.interpret(row, detail)); err != nil {
			return err
		}
	}
	in.pieces = in.pieces[:0]
	return nil
}

func (in *interpreter) interpret(row *audit.SignInRow, detail string) *event {
	signed := row.Entry
	operation := audit.DescribeOperation(signed.Operation)
	e := &in.current
	*e = event{
		Entry: *signed, signed: signed, kind: operation.Kind, what: operation.Words, result: audit.DescribeOutcome(signed.Outcome),
		names: in.names, row: *row,
	}
	if e.Detail = detail; e.Operation == audit.OpChangePolicy {
		e.Detail = renameSettingInChange(detail)
	} else if e.kind == audit.KindRead {
		e.Detail = explainStream(detail)
	}
	if operation.SubjectIsTenant {
		e.Tenant = e.Subject
	}
	if e.client = in.clients.Get(e.Actor); e.client == "" {
		e.client = describeClient(e.Actor)
		in.clients.Put(e.Actor, e.client)
	}
	if e.kind == audit.KindSignIn || e.kind == audit.KindSignInStep {
		if e.Operation != audit.OpCountRefusals { // which can be among the entries of an act
			in.approval = nil
		}
		e.describeRow()
	} else {
		in.addAuthority(e)
	}
	return e
}

// describeRow gives the kind "sign-in" to exactly those events that are an admission or a refusal.
func (e *event) describeRow() {
	if e.row.Result == audit.NoSignIn {
		e.kind = audit.KindSignInStep
		if e.Outcome == string(audit.SignInWaived) {
			e.result = "Offered to go on without a second factor"
		}
		return
	}
	e.kind, e.what, e.result = audit.KindSignIn, e.row.DescribeProof(), e.row.DescribeResult()
	if e.Operation == audit.OpCountRefusals {
		e.client = notRecorded
	}
}

var (
	finalApprovalPattern = text.NewPattern(`(?:^|; )approved by \["(.*)"\]`)
	authorityPattern     = text.NewPattern(`(?:^|, )` + audit.DetailProposal + `([a-z2-7]{16}), ` + audit.DetailProposer + `([^, ]*), ` +
		audit.DetailApprovers + `([^,"]*)(?:, ` + staffDetail + `\w+)?$`)
)

// staffDetail comes before the pseudonym of the person at a help desk.
const staffDetail = "claimed to be for "

// addAuthority reads the proposal from the entry. An entry from before feature level 6, or with JSON as its detail, doesn't name one: it
// belongs to the approval just before it.
func (in *interpreter) addAuthority(e *event) {
	hasFreeText := e.Operation == "write-remark" || e.Operation == "record-archive"
	if !in.followsApproval(e) || hasFreeText {
		in.approval = nil
	}
	if !hasFreeText {
		e.staff = e.FindDetail(staffDetail)
	}
	switch {
	case e.Operation == "propose-act" && e.hasSucceeded():
		about := strings.Fields(e.FindDetail(audit.DetailAbout))
		in.proposals.Put(e.Subject, opener{client: e.client, staff: e.staff, about: about})
		e.supportCase = readSupportCase(&e.Entry)
	case e.Operation == "approve-act" && finalApprovalPattern.MatchString(e.Detail):
		in.approval = e.signed
	case !hasFreeText && strings.Contains(e.Detail, audit.DetailApprovers):
		if found := authorityPattern.FindStringSubmatch(e.Detail); found != nil {
			e.authority = authority{found[1], found[2], strings.ReplaceAll(found[3], " ", ", ")}
			e.Detail, e.supportCase = cutSupportCase(strings.TrimSuffix(e.Detail, found[0]))
		}
	}
	if e.proposal == "" && in.approval != nil {
		if found := finalApprovalPattern.FindStringSubmatch(in.approval.Detail); found != nil {
			e.authority = authority{proposal: in.approval.Subject, approvers: strings.ReplaceAll(found[1], `" "`, ", ")}
		}
	}
	if e.Operation == audit.OpBeginEpoch {
		in.restore = e.authority
	} else if e.Operation == "stop-former-nodes" && e.proposal == "" && e.hasSucceeded() { // the restore has ordered it
		e.authority = in.restore
	}
	if e.proposal != "" {
		opened := in.proposals.Get(e.proposal)
		proposer := cmp.Or(e.proposer, opened.name, strings.TrimPrefix(opened.client, "operator "), notRecorded)
		e.proposer, e.asker = withStaff(proposer, in.names.label(opened.staff, e.Time)), opened.staff
	}
	if e.proposal == "" || e.Operation == "approve-act" { // an act's entries only repeat who has sent the last approval
		e.client = withStaff(e.client, in.names.label(e.staff, e.Time))
	}
	if strings.HasSuffix(e.Operation, "-act") {
		opened := in.proposals.Get(e.Subject)
		e.proposal, e.about, e.asker = e.Subject, opened.about, opened.staff
	}
	if e.Operation == "approve-act" && e.hasSucceeded() && e.approvers == "" {
		e.approvers = e.FindDetail("by ")
		if opened := in.proposals.Get(e.Subject); opened.client == e.client && strings.HasPrefix(e.client, "officer ") {
			opened.name = e.approvers
			in.proposals.Put(e.Subject, opened)
		}
	}
}

// followsApproval reports whether an entry is of the same command as the last approval. Only a request of its own gives an entry an id.
func (in *interpreter) followsApproval(e *event) bool {
	a := in.approval
	isOwnCommand := strings.HasSuffix(e.Operation, "-act") || e.kind == audit.KindRead || e.Request != ""
	return a != nil && !isOwnCommand && e.Actor == a.Actor && e.Time == a.Time
}

func withStaff(client, staff string) string {
	if staff == "" {
		return client
	}
	return client + ", which names " + staff + " as its user"
}

// describeClient turns spiffe://DOMAIN/tenant/acme/frontend/web into "frontend web of acme".
func describeClient(identity string) string {
	switch path := strings.Split(strings.TrimPrefix(identity, "spiffe://"), "/")[1:]; {
	case identity == "":
		return "Strongroom itself"
	case len(path) == 4 && path[0] == "tenant":
		return path[2] + " " + path[3] + " of " + path[1]
	case len(path) == 2 && path[0] == "officer":
		return "officer with key " + path[1][:min(len(path[1]), shownDigits)]
	case len(path) > 0:
		return strings.Join(path, " ")
	}
	return identity
}
