package audit

import (
	"cmp"
	"strconv"
	"strings"
)

// earlierEntries supplies the facts that steps of a sign-in lack, and all entries from before feature level 7.
type earlierEntries struct {
	occasions Recent[SignInOccasion] // by the id of the sign-in
	proofs    Recent[*sessionProof]  // by the index of the entry
	admission SignInRow              // the last one, if its entry has no facts
}

// sessionProof is an admission that has opened a session.
type sessionProof struct {
	application, credential string
	awaitsTokenUntil        int64
}

// completeRow adds to a row what earlier entries say, and remembers what later ones need.
func (m *earlierEntries) completeRow(row *SignInRow, facts SignInFacts) {
	switch e := row.Entry; e.Operation {
	case opBeginSignIn:
		if row.Result == NoSignIn {
			m.occasions.Put(e.Subject, row.SignInOccasion)
		}
	case OpOpenSession:
		m.rememberProof(e)
	case OpIssueToken:
		if facts.Stage == "" {
			m.completeToken(row)
		}
	default:
		m.completeStep(row, facts)
	}
}

func (m *earlierEntries) completeStep(row *SignInRow, facts SignInFacts) {
	e, hasFacts := row.Entry, facts.Purpose != ""
	if hasFacts && e.Operation != "verify-browser" { // whose subject is the browser
		row.SignIn = e.Subject
	} else if begun := m.occasions.Get(e.Subject); begun.SignIn != "" {
		begun.Application = cmp.Or(begun.Application, row.Application)
		row.SignInOccasion = begun
	}

	if row.Result == SignInAdmitted || row.Result == SignInWaived {
		m.occasions.retire(e.Subject)
		if m.admission = *row; hasFacts {
			m.admission = SignInRow{}
		}
	}
}

func (m *earlierEntries) rememberProof(opening *Entry) {
	proof := m.admission.Entry
	if proof == nil || proof.Account != opening.Account || proof.Time != opening.Time {
		return
	}
	m.proofs.Put(strconv.FormatInt(proof.Index, 10), &sessionProof{
		application:      strings.Clone(m.admission.Application),
		credential:       strings.Clone(opening.FindDetail(DetailCredential)),
		awaitsTokenUntil: proof.Time + FirstTokenWait,
	})
}

// completeToken names a token's credential, or dismisses the token if its proof has the row already.
func (m *earlierEntries) completeToken(row *SignInRow) {
	e := row.Entry
	if row.Result == SignInWaived { // a waiver gives only one token
		row.dismiss()
	}
	proof := m.proofs.Get(e.FindDetail(DetailProof))
	if proof == nil || !row.IsSingleSignOn {
		return
	}

	row.setCredential(proof.credential)
	isSameApplication := proof.application == e.Service() || proof.application == e.FindDetail(DetailAudience)
	if row.Result != SignInAdmitted || e.Time >= proof.awaitsTokenUntil {
		return
	}
	// The entry of a trusted browser or device names no application, so its first token is taken for its own.
	if isSameApplication || proof.application == "" {
		proof.awaitsTokenUntil = 0
		row.dismiss()
	}
}
