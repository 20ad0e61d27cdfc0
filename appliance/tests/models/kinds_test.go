//go:build e2e || race

package models

import (
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/clustertest/passkeytest"
)

// credential is something that the person was given or has made. They keep its secret for ever, also after its end.
type credential struct {
	kind          string // its key in kinds
	name          string // for the report
	id            string // in the API
	endReason     string // empty until it has ended for good
	isSuspended   bool
	isUnconfirmed bool        // a seed before its first code
	isUsedUp      bool        // backup codes of which none is left
	life          *lifetime   // nil: it doesn't expire
	invitation    *invitation // that has shown it
	addedWith     *credential // the factor whose proof has added a seed or a browser

	wait              *lifetime     // of a passkey that a code has added; nil: it has none
	olderPasskeys     []*credential // those that could have added it without a wait
	isAddedAfterTheft bool

	// Each kind has one of these.
	app         *site.App
	backupCodes []string // also those of a pass. The next one first; the last one stays when it is used
	phoneNumber string
	passkey     *passkeytest.Key
	appPassword string
	browser     *site.Browser
	device      *site.TrustedDevice // it also has app, for its offline codes

	deviceBrowser *site.Browser // holds the device's app
}

func (c *credential) isFactor() bool {
	return c.endReason == "" && !c.isUnconfirmed && !c.isUsedUp && slices.Contains(factorKinds, c.kind)
}

var (
	// codeKinds are those of which the person types a code.
	codeKinds = []string{wire.KindAuthenticator, wire.KindBackupCodes, wire.KindPhone, wire.KindDevice}
	// typedKinds also have what only signs in.
	typedKinds = append([]string{wire.KindTemporaryPass}, codeKinds...)
	// factorKinds can prove who owns the account.
	factorKinds = append([]string{wire.KindPasskey}, codeKinds...)
)

// kind says how a person uses a kind of credential.
type kind struct {
	// readSecret returns what the person types into a sign-in that began at a time; nil if nothing is typed.
	readSecret func(h *history, c *credential, began time.Time) string
	// answerPage answers the portal's page that asks for a second factor. It returns that page if the credential isn't offered.
	// nil: the person types the secret.
	answerPage func(h *history, c *credential, p *site.Page) *site.Page
	// useUp is called after the credential was accepted; nil if that uses nothing up.
	useUp func(h *history, c *credential)
	// isTriedAtEachStep is for kinds whose use is quick and uses nothing up. Others that work take turns at the doors.
	isTriedAtEachStep bool
	// isGuessable says that each refusal counts towards the account's lock.
	isGuessable bool
	// needsMessage says that the person has a secret only if the cluster sends one.
	needsMessage bool
}

var kinds = map[string]kind{
	wire.KindAuthenticator: {
		readSecret:        readAppCode,
		isTriedAtEachStep: true,
		isGuessable:       true,
	},
	wire.KindDevice: {
		readSecret:        readDeviceCode,
		isTriedAtEachStep: true,
		isGuessable:       true,
	},
	wire.KindBackupCodes: {
		readSecret: func(_ *history, c *credential, _ time.Time) string { return c.backupCodes[0] },
		useUp:      useUpBackupCode,
	},
	wire.KindTemporaryPass: {
		readSecret: func(_ *history, c *credential, _ time.Time) string { return c.backupCodes[0] },
		useUp:      useUpBackupCode,
	},
	wire.KindPhone: {
		readSecret:   func(h *history, c *credential, began time.Time) string { return h.site.AwaitCode(c.phoneNumber, began) },
		answerPage:   answerWithText,
		isGuessable:  true,
		needsMessage: true,
	},
	wire.KindPasskey: {
		answerPage: answerWithPasskey,
	},
	wire.KindAppPassword: {
		readSecret:        func(_ *history, c *credential, _ time.Time) string { return c.appPassword },
		isTriedAtEachStep: true,
	},
	wire.KindBrowser: {
		answerPage:        func(_ *history, _ *credential, p *site.Page) *site.Page { return p }, // its cookie was sent before
		isTriedAtEachStep: true,
	},
}

// readAppCode returns a code that no other app of the account shows. Otherwise, an ended seed could get in by chance.
// It also returns no code twice: an account goes on refusing a code that was wrong, even when it has become right.
func readAppCode(h *history, c *credential, _ time.Time) string {
	for {
		h.site.Clock.Advance(site.TOTPPeriod) // always, so that the history doesn't depend on the second in which it began
		code := c.app.NextCode()
		isAmbiguous := slices.ContainsFunc(h.oracle.credentials, func(other *credential) bool {
			return other != c && other.app != nil && showsAboutNow(other.app, code)
		})
		if !isAmbiguous && !slices.Contains(h.typedCodes, code) {
			h.typedCodes = append(h.typedCodes, code)
			return code
		}
	}
}

func showsAboutNow(a *site.App, code string) bool {
	for step := a.CurrentStep() - 2; step <= a.CurrentStep()+2; step++ {
		if a.ComputeCode(step) == code {
			return true
		}
	}
	return false
}

func useUpBackupCode(h *history, c *credential) {
	h.keepUsedBackupCode(c.backupCodes[0])
	if len(c.backupCodes) == 1 {
		c.isUsedUp = true
		return
	}
	c.backupCodes = c.backupCodes[1:]
}

func answerWithText(h *history, c *credential, p *site.Page) *site.Page {
	request := site.Fields{"phone": c.id, "channel": wire.ChannelText}
	if !p.HasForm("/step/send", request) {
		return p
	}
	h.oracle.countText()
	asked := h.site.Clock.Now()
	if p = p.Submit("/step/send", request); !p.Shows("requested a code") {
		return p
	}
	return p.PostCode(h.site.AwaitCode(c.phoneNumber, asked))
}

func answerWithPasskey(_ *history, c *credential, p *site.Page) *site.Page {
	if !p.HasForm("/step/passkey", nil) {
		return p
	}
	return p.UsePasskey(c.passkey)
}

// answerStep uses a credential on the page that asks for a second factor. It returns any other page as it is.
func (h *history) answerStep(p *site.Page, c *credential) *site.Page {
	k := kinds[c.kind]
	switch {
	case p.Name() != "step":
		return p
	case k.answerPage != nil:
		return k.answerPage(h, c, p)
	}
	return p.PostCode(k.readSecret(h, c, time.Time{}))
}

// maxWrongCodes is within the budget of an account with all the apps that a history gives it.
const maxWrongCodes = 4

// makeRoomForWrongCode keeps the history's own tries from locking the account: a locked one would refuse ended seeds for the
// wrong reason. It is false if the credential can't be tried now, because officers can't unlock a deleted account.
func (h *history) makeRoomForWrongCode(c *credential) bool {
	if !kinds[c.kind].isGuessable || h.wrongCodes < maxWrongCodes {
		return true
	}
	if account := h.oracle.account; !account.exists || account.erasure != nil {
		return false
	}
	h.site.UnlockAccount(person)
	h.wrongCodes = 0
	return true
}

// recordUse is called after each try with a credential.
func (h *history) recordUse(c *credential, accepted bool) {
	k := kinds[c.kind]
	if !accepted {
		if k.isGuessable {
			h.wrongCodes++
		}
		return
	}
	if c.isUnconfirmed {
		h.oracle.confirmSeed(c)
	}
	if c.isFactor() {
		h.wrongCodes = 0
	}
	if k.useUp != nil {
		k.useUp(h, c)
	}
}
