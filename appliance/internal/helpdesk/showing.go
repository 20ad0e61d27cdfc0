package helpdesk

import (
	"net/http"
	"time"

	"strongroom.internal/api/wire"
)

// showing is the one time that a handover is shown. Its ticket is held by the session that asks first, so a double
// click, a reload or a lost answer shows it again. The ticket is spent when that session opens another page.
type showing struct {
	Proposal, Account   string
	ApprovedAt, ShownAt time.Time
}

const (
	showingCookie = "showing"
	// showingLife is for how long the page can be reloaded.
	showingLife = 15 * time.Minute
)

var errNothingToShow = refusal{http.StatusGone, "There is nothing to show. A link or a pass is shown once, " +
	"to whoever has asked for it, within a day of the last approval. If it is lost, ask for a new one."}

func (x *issued) newShowing() showing {
	return showing{Proposal: x.proposal, Account: x.account, ApprovedAt: x.ApprovedAt, ShownAt: time.Now()}
}

// markOfBeginning tells whether a showing has begun. Its own ticket can't, because whoever asks about that holds it.
func (s showing) markOfBeginning() mark {
	return mark{name: "shown " + s.Proposal, account: s.Account, due: s.ApprovedAt}
}

// presentShowing holds or spends the ticket of a showing. It reports false if that is over, or is another session's.
func (d *Desk) presentShowing(v visit, s showing, keep bool) (bool, error) {
	ticket := d.makeTicket("show "+s.Proposal, s.ApprovedAt)
	ticket.Keep, ticket.Holder = keep, d.deriveTicketID("session "+d.findKeyID(v, *v.staff))
	outcome, err := d.presentTicket(v.context(), s.Account, ticket)
	return outcome == wire.Done, err
}

// canShow reports whether an unmailed handover is for this member of staff to see, and they haven't left its page.
func (d *Desk) canShow(v visit, x *issued) (bool, error) {
	if x.requester != v.staff.Account || time.Since(x.ApprovedAt) >= ticketLife {
		return false, nil
	}

	s := x.newShowing()
	if begun, err := d.readMark(v.context(), s.markOfBeginning()); begun != markSet {
		return begun == markUnset, err
	}
	return d.presentShowing(v, s, true)
}

func (d *Desk) showHandoverOnce(v visit) error {
	page, err := d.prepareProposalPage(v)
	if err != nil {
		return err
	}
	if !page.CanShow {
		return errNothingToShow
	}
	x := page.Issued
	if err := d.beginShowing(v, x.newShowing()); err != nil {
		return err
	}

	d.Log.Info("shown once", "to", v.staff.Login, "login", x.owner.Login(), "act", string(x.act), "proposal", x.proposal)
	data := map[string]any{"Owner": x.owner, "Issued": x, "IsSuspended": x.isSuspended}
	if x.act == actPass {
		data["Codes"] = d.derivePass(x.handover)
	} else {
		data["Link"] = d.deriveLink(x.handover).Invitation(d.Portal.URL)
	}
	return d.renderPage(v, view{Page: "handover", Title: "For " + x.owner.Name(), Data: data})
}

// beginShowing reserves a showing for this session. After a reload, it is the same one.
func (d *Desk) beginShowing(v visit, s showing) error {
	if isOurs, err := d.presentShowing(v, s, true); err != nil {
		return err
	} else if !isOurs {
		return errNothingToShow
	}
	if err := d.setMark(v.context(), s.markOfBeginning()); err != nil {
		return err
	}

	if earlier, isFound := d.readShowing(v); !isFound || earlier.Proposal != s.Proposal {
		d.guard.SetCookie(v.w, showingCookie, d.guard.Seal(showingCookie, s.ShownAt.Add(ticketLife), s), 0)
	}
	return nil
}

func (d *Desk) readShowing(v visit) (s showing, isFound bool) {
	isFound = d.guard.Unseal(showingCookie, d.guard.ReadCookie(v.r, showingCookie), &s)
	return s, isFound
}

// endLeftShowing ends this browser's showing, unless the request is a timely reload of it.
func (d *Desk) endLeftShowing(v visit) error {
	s, isFound := d.readShowing(v)
	isReload := v.r.URL.Path == pathOfProposal(s.Proposal)+"/show" && time.Since(s.ShownAt) < showingLife
	isNoPage := v.r.Pattern == "GET /" // browsers ask for icons by themselves
	if !isFound || isReload || isNoPage {
		return nil
	}

	if _, err := d.presentShowing(v, s, false); err != nil {
		return err
	}
	d.guard.SetCookie(v.w, showingCookie, "", 0)
	return nil
}
