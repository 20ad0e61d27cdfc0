package portal

import (
	"crypto/rand"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
)

// recoveryQuestion is a step that a trusted browser could finish without any page, while a recovery runs. A sign-in
// cancels that recovery, and its user may have started it themselves, after losing their phone. So they are asked first.
type recoveryQuestion struct {
	Step     step
	Recovery runningRecovery
	Ticket   string // lets the page work once
	Issued   time.Time

	IsStopped bool // the user has said that it isn't theirs, and only has to go on
}

const (
	recoveryQuestionPath    = "/step/recovery"
	recoveryQuestionPurpose = "recovery question"
)

func (p *secondFactor) askAboutRecovery(w http.ResponseWriter, r *http.Request, s step, recovery runningRecovery) {
	q := recoveryQuestion{Step: s, Recovery: recovery, Ticket: rand.Text(), Issued: time.Now()}
	p.drawRecoveryQuestion(w, r, q, view{})
}

// drawRecoveryQuestion shows the question, or the advice that follows the answer No.
func (p *secondFactor) drawRecoveryQuestion(w http.ResponseWriter, r *http.Request, q recoveryQuestion, _ view) {
	title := "recovery-question.title"
	if q.IsStopped {
		title = recoveryStoppedPage.Title
	}

	p.renderPage(w, r, view{
		Page: "recovery-question", Title: title, Back: q.Step.Back, Data: q, State: q,
		Flow: p.seal(p.bindToBrowser(w, r, recoveryQuestionPurpose), q.Issued.Add(wayBackLife), q),
	})
}

func (p *secondFactor) handleRecoveryAnswer(w http.ResponseWriter, r *http.Request) {
	var q recoveryQuestion
	isSealed := p.unseal(p.bindToBrowser(w, r, recoveryQuestionPurpose), r.PostForm.Get("flow"), &q)
	s := q.Step
	if !isSealed || !p.purposes.canComplete(s.stepRequest) {
		p.showMessage(w, r, http.StatusBadRequest, signInOverPage)
		return
	}

	isMine := r.PostForm.Get("mine") == "yes"
	isStrangers := !isMine && !q.IsStopped
	if isStrangers && !p.people.requireRecoveryStopped(w, r, s.Account, q.Recovery.ID) {
		return
	}
	if isStrangers { // with the same ticket, so that the two pages sign in once
		q.IsStopped = true
		p.drawRecoveryQuestion(w, r, q, view{})
		return
	}

	ticket := wire.Ticket{ID: wire.NewSecret(q.Ticket), IssuedAt: q.Issued}
	if !p.admission.requireUnusedPage(w, r, s.stepRequest, ticket) {
		return
	}
	if isMine {
		s.KeptRecovery = q.Recovery.ID
	}
	p.beginStep(w, r, s)
}
