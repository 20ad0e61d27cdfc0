//go:build e2e && !race

package models

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// routineEvent is something that happens in any company, and must lock nobody out.
type routineEvent struct {
	name string
	run  func(*bystanderHistory)
}

// routineEvents happen once in each history, mixed with directoryEvents.
var routineEvents = []routineEvent{
	{"empty denied groups are deleted", (*bystanderHistory).deleteEmptyGroups},

	{"the webhook is down for a month", (*bystanderHistory).cutWebhook},
	{"the mail server is down for a month", (*bystanderHistory).cutMailServer},
	{"the SMS provider is down for a month", (*bystanderHistory).cutSMSProvider},
	{"the SIEM is down for a month", (*bystanderHistory).cutSIEM},
	{"the backup store is down for a month", (*bystanderHistory).cutBackupStore},
	{"a witness is down for a month", (*bystanderHistory).cutWitness},
	{"one of two directory servers is down for a month", (*bystanderHistory).cutDirectoryServer},

	{"clocks are set back by 80 seconds", func(h *bystanderHistory) { h.correctClocks(80 * time.Second) }},
	{"clocks are set back by 70 hours", func(h *bystanderHistory) { h.correctClocks(70 * time.Hour) }},
	{"an account loops on sign-ins", func(h *bystanderHistory) { h.loopOnSignIns(signInsOfShortLoop) }},
	{"operators do nothing for three years", (*bystanderHistory).passThreeYears},
}

const (
	signInsOfShortLoop = 100
	// signInsToFillQueue cause two notices each, which is more than the 10,000 that may wait for a webhook.
	signInsToFillQueue = 5_100
	// maxUnconfirmedStep is the largest clock step that nodes follow without `strongroom clock`.
	maxUnconfirmedStep = 2 * time.Minute
)

// loopOnSignIns is a broken script that begins sign-ins, and finishes none.
func (h *bystanderHistory) loopOnSignIns(count int) {
	requests, ctx := errgroup.WithContext(h.t.Context())
	requests.SetLimit(site.MaxOpenSignIns)
	for range count {
		requests.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, rig.Patience/4)
			defer cancel()
			_, err := h.Frontend.BeginSignIn(ctx, loopingAccount, wire.NewSignIn{Purpose: "browser"})
			if rig.Problem(err) == "not-found" { // newer sign-ins of the loop have already displaced it
				return nil
			}
			return err
		})
	}
	if err := requests.Wait(); err != nil {
		h.t.Errorf("step %d: a sign-in of the loop can't begin: %v", h.stepCount, err)
	}
}

func (h *bystanderHistory) passThreeYears() {
	for range 3 {
		h.advanceClocks(year)
		h.checkSignIns()
	}
}

// correctClocks has all servers run with clocks that are ahead, and then sets them back.
func (h *bystanderHistory) correctClocks(ahead time.Duration) {
	// A phone keeps the right time, so its code needn't work during the error. The account must work afterwards.
	withApp := h.findUser(steadyAccount)
	code := withApp.readCode()
	h.advanceClocks(ahead)
	h.note("an app's code during the error: %v", withApp.signInAtAPI(h.t.Context(), h.Frontend, code))
	h.checkSignInsWithoutApp()

	rig.AdvanceClock(h.t, -ahead)
	if ahead > maxUnconfirmedStep {
		h.confirmClock()
	}
	h.awaitSigning()

	h.checkEverywhere(withApp)
	h.checkOperatorActions()
}

// awaitSigning gives the node a moment to notice a clock correction. The wait is shorter than the smallest correction.
// Otherwise, the clocks could just catch up.
func (h *bystanderHistory) awaitSigning() {
	ctx, cancel := context.WithTimeout(h.t.Context(), rig.Patience/3)
	defer cancel()

	h.loopOnSignIns(1) // an entry to sign
	entries := h.readMetric("strongroom_log_entries")
	rig.Eventually(h.t, func(context.Context) error {
		if ctx.Err() != nil {
			h.t.Errorf("step %d: the log isn't signed after the clock correction", h.stepCount)
		} else if h.readMetric("strongroom_log_signed_entries") < entries {
			return errors.New("the newest entry isn't signed")
		}
		return nil
	})
}

// checkOperatorActions has two operators admit a client, and one suspend it.
func (h *bystanderHistory) checkOperatorActions() {
	name := h.makeName("kiosk")
	kiosk := h.admitClient("verifier", name, "--lifetime=30d", "--exempt-from-rules")
	rig.Check(h.t, kiosk.CanVerify(h.t.Context()))

	h.runAsOperators("client", "suspend", "spiffe://"+h.rack.TrustDomain()+"/tenant/"+site.Tenant+"/verifier/"+name)
	rig.Eventually(h.t, func(ctx context.Context) error {
		if kiosk.CanVerify(ctx) == nil {
			return errors.New("the suspended client still works")
		}
		return nil
	})
}
