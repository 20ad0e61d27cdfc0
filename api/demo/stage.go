package demo

import (
	"context"
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/demo/app"
	"strongroom.internal/api/wire"
)

// The stage is the page that has everything side by side, and what only a demo has: people who are made up on request,
// new devices out of nowhere, and a Mac that travels.

// place is an address for documentation (RFC 5737), and its place in the demo's database.
type place struct{ IP, Name string }

var addresses = [...]place{
	{"203.0.113.7", "Zürich"},
	{"198.51.100.7", "Nairobi"},
	{"192.0.2.7", "São Paulo"},
	{"10.0.0.7", "nowhere known"},
}

func (s *Site) stagePage(w http.ResponseWriter, r *http.Request) {
	h := s.visitorHome(r)
	if h == nil {
		s.renderPage(w, r, http.StatusOK, view{Title: "Strongroom", Page: "start"})
		return
	}
	now := h.snapshot()
	calls := slices.Clone(now.calls)
	slices.Reverse(calls)
	s.renderPage(w, r, http.StatusOK, view{
		Title: "Strongroom", Page: "stage", Pane: paneStage, Frame: true,
		Data: map[string]any{"Person": h.currentPerson(), "Places": addresses, "At": now.macAt, "Calls": calls},
	})
}

func describeNewIPhone() wire.Device {
	return wire.Device{
		Kind: "phone", Name: "Ada's iPhone", Model: "iPhone", Serial: randomSerialNumber(), Platform: "iOS", SystemVersion: "18.2",
	}
}

func describeNewMacBook() wire.Device {
	return wire.Device{
		Kind: "computer", Name: "Ada's MacBook Air", Model: "MacBook Air", Serial: randomSerialNumber(), Platform: "macOS", SystemVersion: "15.2",
	}
}

// describeOldMac returns a Mac whose system is too old to show codes, until it is updated.
func describeOldMac() wire.Device {
	return wire.Device{
		Kind: "computer", Name: "Ada's old MacBook", Model: "MacBook", Serial: randomSerialNumber(), Platform: "OS X", SystemVersion: "10.9.5",
	}
}

const updatedTo = "10.11.6"

// createPerson makes a person: one with a trusted phone, or one with only a password.
func (s *Site) createPerson(w http.ResponseWriter, r *http.Request) {
	former := s.visitorHome(r)
	h, err := s.newHome(r.Context(), ensureBrowserCookie(w, r), r.PostFormValue("with") == "password")
	if err != nil {
		s.renderPage(w, r, http.StatusServiceUnavailable, view{
			Title: "Strongroom", Page: "start", Said: errorFlash(s.explainError("making a person", err)),
		})
		return
	}
	s.sessions.end(w, r)
	s.saveHome(h)
	if former != nil { // nobody signs in there any more
		if err := s.deleteAccount(r.Context(), former); err != nil {
			s.log.Warn("deleting the account of a former person", "error", err)
		}
	}
	redirectTo(w, r, "/")
}

// deleteAccount deletes a person's account. Their phone proves that they agree. Without it, the account is deleted after a wait,
// if anybody asks again.
func (s *Site) deleteAccount(ctx context.Context, h *home) error {
	account := h.person.Account
	if code, _, err := h.snapshot().phone.Code(time.Now()); err == nil {
		in, err := s.api.BeginSignIn(ctx, account, wire.NewSignIn{Purpose: wire.PurposeChange})
		if err != nil {
			return err
		}
		if _, err := s.api.Verify(ctx, account, wire.Verification{Code: wire.NewSecret(code), SignIn: in.ID}); err != nil {
			return err
		}
		ctx = client.WithStepUp(ctx, in.ID)
	}
	_, err := s.api.DeleteAccount(ctx, account)
	return err
}

func (s *Site) newHome(ctx context.Context, cookie string, plain bool) (*home, error) {
	h := &home{id: homeID(cookie), person: newPerson(s.homes.rounds), number: randomPhoneNumber()}
	h.macAt = addresses[0].IP
	ctx, cancel := context.WithTimeout(h.withCallTrace(ctx), callTimeout)
	defer cancel()
	var err error
	if h.phone, err = app.New(describeNewIPhone()); err != nil {
		return nil, err
	}
	if h.mac, err = app.New(describeNewMacBook()); err != nil {
		return nil, err
	}
	if _, err := s.api.PutAccount(ctx, h.person.Account, wire.NewAccount{}); err != nil {
		return nil, err
	}
	if err := s.homes.add(h); err != nil || plain {
		return h, err
	}
	return h, s.turnProtectionOn(ctx, h)
}

// turnProtectionOn turns protection on, on the phone, in two calls: the number gets a code, and the code confirms it. If the
// text message doesn't come in time, the phone goes on from there.
func (s *Site) turnProtectionOn(ctx context.Context, h *home) error {
	account := h.person.Account
	added, err := s.api.AddCredential(ctx, account, newPhoneCredential(h.number, "Ada's iPhone", wire.ChannelText))
	if err != nil {
		return err
	}
	phone := added.Issued.Credential
	h.setProtectionProgress(protectionProgress{h.phone, phone})
	code := h.awaitTextedCode(phone, ctx.Done())
	if code == "" {
		return nil
	}
	on, err := s.api.ConfirmCredential(ctx, account, phone, wire.Confirmation{
		Code: wire.NewSecret(code), Protection: newProtectionOnRequest(h.phone),
	})
	if err != nil {
		return err
	}
	s.completeEnrolment(h, h.phone, on.Issued)
	h.setProtectionProgress(protectionProgress{})
	return nil
}

func (s *Site) replaceMac(w http.ResponseWriter, r *http.Request, h *home) {
	about := describeNewMacBook()
	if r.PostFormValue("system") == "old" {
		about = describeOldMac()
	}
	mac, err := app.New(about)
	if err == nil {
		h.update(func(x *state) { x.mac = mac })
		s.saveHome(h)
	}
	s.sessions.end(w, r)
	redirectTo(w, r, "/")
}

func (s *Site) replacePhone(w http.ResponseWriter, r *http.Request, h *home) {
	phone, err := app.New(describeNewIPhone())
	if err == nil {
		h.update(func(x *state) { x.phone, x.setup, x.protectionSetup = phone, phoneSetup{}, protectionProgress{} })
		s.saveHome(h)
	}
	redirectTo(w, r, "/")
}

func (s *Site) moveMac(w http.ResponseWriter, r *http.Request, h *home) {
	for _, a := range addresses {
		if a.IP == r.PostFormValue("address") {
			h.update(func(x *state) { x.macAt = a.IP })
			s.saveHome(h)
		}
	}
	redirectTo(w, r, "/")
}
