//go:build e2e || race

package models

import (
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
)

// oracle says what has to open, and what must not. It is written from the manual, and never asks the product.
// This file has its state and its answers, and events_test.go has the events that change the state.
type oracle struct {
	clock           *site.Clock
	config          site.Config
	foldNames       bool
	passkeyRequired bool
	noWebDevices    bool
	leftReason      string // empty while the directory lets the person in

	account     accountState
	credentials []*credential // all that the person ever had
	proofs      []*proof
	invitation  *invitation // the last one; nil before the first
	openSignIns []*lifetime // those that nobody has finished or cancelled
	texts       []*lifetime // the codes that may have been sent to a phone
}

type accountState struct {
	exists          bool
	hadFactor       bool
	hasID           bool // of the person in the directory
	isSuspended     bool
	isKeysOnly      bool
	isTheftReported bool
	isAtRisk        bool      // for certain; denials and wrong codes can put it at risk too
	erasure         *lifetime // nil unless it is a leaver's

	protectionLink *protectionLink // nil while protection is off
}

// proof is what a sign-in leaves behind: a session, a step-up or an authorisation code. A sign-in that is still open is a
// proof without a credential.
type proof struct {
	credential *credential
	life       *lifetime
	endReason  string // empty until it has ended for good
	isInDoubt  bool   // the manual doesn't say whether it still works
}

type invitation struct {
	link      string
	life      *lifetime
	endReason string // empty while it works
}

// lifetime is the time until something expires. Only isSurelyRunning reads the machine's clock, so that a seed gives the same
// history on a slow machine.
type lifetime struct {
	clock  *site.Clock
	began  time.Time
	length time.Duration
	endsAt time.Duration // as clock.SumAdvances
}

func (o *oracle) startLifetime(length time.Duration) *lifetime {
	return &lifetime{clock: o.clock, began: o.clock.Now(), length: length, endsAt: o.clock.SumAdvances() + length}
}

func (l *lifetime) timeLeft() time.Duration { return l.endsAt - l.clock.SumAdvances() }

// isOver is false for nil, which never ends.
func (l *lifetime) isOver() bool { return l != nil && l.timeLeft() < 0 }

// isSurelyRunning leaves room for the next request.
func (l *lifetime) isSurelyRunning() bool { return l.clock.Now().Sub(l.began) < l.length-2*time.Minute }

type verdict int

// The stricter verdict comes first.
const (
	mustRefuse verdict = iota + 1
	mayOpen
	mustOpen
)

type expectation struct {
	verdict verdict
	reason  string // of mustRefuse
}

var (
	expectOpening = expectation{verdict: mustOpen}
	expectEither  = expectation{verdict: mayOpen}
)

func expectRefusal(reason string) expectation {
	return expectation{verdict: mustRefuse, reason: reason}
}

func stricter(a, b expectation) expectation {
	if b.verdict < a.verdict {
		return b
	}
	return a
}

// expectSignIn is about a person with the right password and a credential, at a door that takes its kind.
func (o *oracle) expectSignIn(d *door, c *credential) expectation {
	switch {
	case d.asksDirectory && o.leftReason != "":
		return o.expectPerson()
	case c.endReason != "":
		return expectRefusal(c.endReason)
	case c.isUsedUp:
		return expectRefusal("it is used up")
	case o.account.isSuspended:
		return expectRefusal("the account is suspended")
	case c.isSuspended:
		return expectRefusal("it is suspended")
	case c.kind == wire.KindDevice && o.noWebDevices:
		return expectRefusal("the policy refuses web devices")
	case c.kind == wire.KindTemporaryPass && d.isForChanges:
		return expectRefusal("a pass only signs in")
	case c.isWaiting() && d.demandsPasskey:
		return expectRefusal("a code has added it, and its wait isn't over")
	case o.passkeyRequired && c.isWaitingBesideOlderPasskey():
		return expectRefusal("the policy requires a passkey, and a code has just added this one beside another")
	case c.kind == wire.KindPasskey:
		return expectOpening
	case o.account.isKeysOnly:
		return expectRefusal("the account is keys only")
	case o.passkeyRequired:
		return o.expectDespitePasskeyRequired(d, c)
	case c.kind == wire.KindBrowser && !o.hasFactor():
		return expectEither
	}
	return expectOpening
}

func (o *oracle) expectDespitePasskeyRequired(d *door, c *credential) expectation {
	switch {
	case d.isForChanges:
		return expectEither
	case !d.addsFirstPasskey || !slices.Contains(codeKinds, c.kind):
		return expectRefusal("the policy requires a passkey")
	case len(o.listLiving(wire.KindPasskey)) > 0:
		return expectRefusal("the policy requires a passkey, and the account has one, suspended or not")
	}
	return expectOpening
}

// expectSpelling is about the name alone.
func (o *oracle) expectSpelling(d *door, s spelling) expectation {
	switch {
	case s.isSomebodyElses:
		return expectRefusal("that name is a newcomer's now")
	case d.asksDirectory && s.isMailAddress && o.hasTwoNames():
		return expectEither
	case d.asksDirectory, s.text == person, s.isFolded && o.foldNames, s.isCapitalised && o.config.LowerCase:
		return expectOpening
	}
	return expectRefusal("no setting makes that name the person's")
}

// hasTwoNames reports that the directory finds the person by two names, and that nothing says which one names their account.
func (o *oracle) hasTwoNames() bool { return o.config.NoAccountAttribute && !o.config.FilterByUIDOnly }

// expectProof is about a session, a step-up or an authorisation code. The clock doesn't reach the portal, so an old one may work.
func (o *oracle) expectProof(p *proof) expectation {
	switch {
	case p.endReason != "":
		return expectRefusal(p.endReason)
	case p.isInDoubt || !p.life.isSurelyRunning():
		return expectEither
	}
	return expectOpening
}

func (o *oracle) expectOpenSignIn(p *proof) expectation {
	if p.endReason == "" && p.life.isOver() {
		return expectRefusal("it has expired")
	}
	return o.expectProof(p)
}

// expectInvitation is about asking for a seed or a passkey with the link.
func (o *oracle) expectInvitation(i *invitation) expectation {
	switch {
	case i.endReason != "":
		return expectRefusal(i.endReason)
	case o.account.isSuspended:
		return expectRefusal("the account is suspended")
	}
	return expectOpening
}

// expectFirstCode is about the page with the QR code.
func (o *oracle) expectFirstCode(c *credential) expectation {
	switch {
	case c.endReason != "":
		return expectRefusal(c.endReason)
	case !c.isUnconfirmed:
		return expectRefusal("the app is set up already")
	case o.account.isSuspended:
		return expectRefusal("the account is suspended")
	case o.account.isKeysOnly:
		return expectRefusal("the account is keys only")
	case o.passkeyRequired:
		return expectEither
	}
	return expectOpening
}

// mayEnrolWithPassword reports whether the portal may offer an enrolment for the password alone.
func (o *oracle) mayEnrolWithPassword() bool {
	return o.config.EnrolWithPassword && !o.hasTwoNames() && !o.account.hadFactor && !o.account.isSuspended
}

// allowsCodes reports whether credentials other than passkeys count.
func (o *oracle) allowsCodes() bool { return !o.passkeyRequired && !o.account.isKeysOnly }

// listLiving returns the credentials that haven't ended, also suspended and unconfirmed ones. Without a kind, it returns all.
func (o *oracle) listLiving(wantedKinds ...string) []*credential {
	return site.Filter(o.credentials, func(c *credential) bool {
		return c.endReason == "" && (len(wantedKinds) == 0 || slices.Contains(wantedKinds, c.kind))
	})
}

// listWorking returns the confirmed credentials that have to open a door now.
func (o *oracle) listWorking(d *door) []*credential {
	return site.Filter(o.listLiving(d.kinds...), func(c *credential) bool {
		if c.kind == wire.KindPhone && !o.canGetText() {
			return false
		}
		return !c.isUnconfirmed && o.expectSignIn(d, c).verdict == mustOpen
	})
}

func (o *oracle) hasFactor() bool { return slices.ContainsFunc(o.credentials, (*credential).isFactor) }

// canGetText reports whether the phone can surely get two more codes in this hour.
func (o *oracle) canGetText() bool { return countRunning(o.texts) < site.SendsPerPhone-2 }

func countRunning(all []*lifetime) int {
	return len(site.Filter(all, func(l *lifetime) bool { return !l.isOver() }))
}

// listDeadlines returns the lifetimes whose end changes the oracle's state.
func (o *oracle) listDeadlines() []*lifetime {
	all := []*lifetime{o.account.erasure}
	if o.hasInvitation() {
		all = append(all, o.invitation.life)
	}
	for _, c := range o.listLiving() {
		all = append(all, c.life)
		if c.isWaiting() {
			all = append(all, c.wait)
		}
	}
	return site.Filter(all, func(l *lifetime) bool { return l != nil })
}

func (o *oracle) hasInvitation() bool { return o.invitation != nil && o.invitation.endReason == "" }

// nameCredential gives a name for the report, such as "passkey 3".
func (o *oracle) nameCredential(kind string) string {
	return fmt.Sprint(kind, " ", len(o.credentials)+1)
}
