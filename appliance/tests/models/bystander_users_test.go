//go:build e2e && !race

package models

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// The accounts that events refer to.
const (
	steadyAccount  = "ann" // no event changes it
	renamedAccount = "rita"
	movedAccount   = "max"
	passkeyAccount = "pia"
	smsAccount     = "sam"
	onLeaveAccount = "lea"
	loopingAccount = "script"
)

// user is what the test knows of a user. One without an app and a passkey signs in by SMS.
type user struct {
	account, login string
	app            *site.App
	passkey        *passkeytest.Key

	groups      []string // including those that contain their groups
	isSuspended bool
}

// entryPoint is a place at which users sign in.
type entryPoint string

const (
	atPortal entryPoint = "the portal"
	atVPN    entryPoint = "RADIUS"
	atPAM    entryPoint = "PAM"
	atAPI    entryPoint = "the API"
)

var entryPoints = []entryPoint{atPortal, atVPN, atPAM, atAPI}

func (u *user) isIn(group string) bool { return slices.Contains(u.groups, group) }

// isAllowed is the oracle. It follows testdata/bystanders.toml, whose rules don't bind the API's client.
func (u *user) isAllowed(at entryPoint) bool {
	switch {
	case u.isSuspended:
		return false
	case at == atAPI:
		return true
	case u.isIn(blockedGroup), u.isIn(onLeaveGroup):
		return false
	}
	return at != atVPN || u.isIn(remoteGroup) && !u.isIn(contractorsGroup)
}

func (u *user) readCode() string { return u.app.ComputeCode(u.app.CurrentStep()) }

func (h *bystanderHistory) hireFirstUsers() {
	h.hireWithApp(loopingAccount)
	h.users = nil // it is no bystander

	for _, name := range []string{steadyAccount, renamedAccount, movedAccount, "ben"} {
		h.hireWithApp(name, remoteGroup)
	}
	withPasskey := h.addUser(passkeyAccount)
	withPasskey.passkey, _ = h.EnrolPasskey(h.InviteWithID(passkeyAccount))
	h.hireWithPhone()

	h.hireWithApp("otto") // who isn't in the VPN's group
	h.hireWithApp("conny", remoteGroup, contractorsGroup)
	h.hireWithApp("dora", remoteGroup, blockedGroup)
	h.Directory.AddMember(obsoleteGroup, loopingAccount)
	h.hireWithApp(onLeaveAccount, remoteGroup, onLeaveGroup)
	h.hireWithApp("sue", remoteGroup).isSuspended = true
	h.SuspendAccount("sue")

	h.Directory.Delete("founder")
}

func (h *bystanderHistory) addUser(name string) *user {
	u := &user{account: name, login: name}
	h.users = append(h.users, u)
	h.Directory.Add(name)
	h.joinGroup(u, staffGroup)
	return u
}

func (h *bystanderHistory) hireWithApp(name string, groups ...string) *user {
	u := h.addUser(name)
	u.app, _ = h.EnrolApp(h.InviteWithID(name))
	for _, group := range groups {
		h.joinGroup(u, group)
	}
	return u
}

// hireWithPhone adds a user who needs an app only to register their number.
func (h *bystanderHistory) hireWithPhone() {
	u := h.hireWithApp(smsAccount)
	browser := h.SignInWithCode(u.login, u.app.NextCode())
	browser.ChangeAccount(site.Fields{"do": "add-phone", "number": site.AnnsNumber, "channel": wire.ChannelText})
	browser.ChangeAccount(site.Fields{"do": "confirm", "code": h.awaitSMSCode()}).RequireText("The number is confirmed")
	u.app = nil
}

func (h *bystanderHistory) joinGroup(u *user, group string) {
	if !u.isIn(group) {
		h.Directory.AddMember(group, u.login)
		u.groups = append(u.groups, group)
	}
}

func (h *bystanderHistory) findUser(account string) *user {
	return h.users[slices.IndexFunc(h.users, func(u *user) bool { return u.account == account })]
}

// checkSignIns has an allowed user and a denied one try each entry point with an app. Then those without one sign in.
func (h *bystanderHistory) checkSignIns() {
	h.advanceClocks(site.TOTPPeriod)
	waiting := site.Filter(h.users, func(u *user) bool { return u.app != nil })

	for _, at := range entryPoints {
		h.checkSignIn(pick(h.history, site.Filter(waiting, func(u *user) bool { return !u.isAllowed(at) })), at)

		allowed := pick(h.history, site.Filter(waiting, func(u *user) bool { return u.isAllowed(at) }))
		h.checkSignIn(allowed, at)
		waiting = site.Filter(waiting, func(u *user) bool { return u != allowed }) // a code works once
	}
	h.checkSignInsWithoutApp()
}

func (h *bystanderHistory) checkSignInsWithoutApp() {
	h.checkSignIn(h.findUser(passkeyAccount), atPortal)
	if !h.isSMSDown { // see lockoutExceptions
		h.checkSignIn(h.findUser(smsAccount), atPortal)
	}
}

// checkAllDenials has each user try all entry points that must deny them.
func (h *bystanderHistory) checkAllDenials() {
	h.advanceClocks(site.TOTPPeriod)
	for _, u := range h.users {
		for _, at := range entryPoints {
			if u.app != nil && !u.isAllowed(at) {
				h.checkSignIn(u, at)
			}
		}
	}
}

// checkEverywhere has one user with an app try all entry points.
func (h *bystanderHistory) checkEverywhere(u *user) {
	for _, at := range entryPoints {
		h.advanceClocks(site.TOTPPeriod)
		h.checkSignIn(u, at)
	}
}

// checkSignIn gives a user one try, and compares the result with the oracle.
func (h *bystanderHistory) checkSignIn(u *user, at entryPoint) {
	switch err := h.signIn(u, at); {
	case err != nil && u.isAllowed(at):
		h.fail("the bystander %s is locked out of %s: %v", u.login, at, err)
	case err == nil && !u.isAllowed(at):
		h.fail("the denied user %s gets in at %s", u.login, at)
	}
}

// signIn returns nil if the user gets in with their password and their second factor.
func (h *bystanderHistory) signIn(u *user, at entryPoint) error {
	switch at {
	case atPortal:
		return h.signInAtPortal(u)
	case atVPN:
		return h.signInAtVPN(u)
	case atPAM:
		return h.runCommand(u.readCode()+"\n",
			"connect", "pam", "--client-config", h.path("pam.toml"), "--service", "sshd", "--account", u.login)
	}
	return u.signInAtAPI(h.t.Context(), h.Frontend, u.readCode())
}

func (h *bystanderHistory) signInAtPortal(u *user) error {
	page := h.NewBrowser().EnterPassword(u.login)
	switch {
	case page.Name() != "step":
	case u.app != nil:
		page = page.PostCode(u.readCode())
	case u.passkey != nil:
		page = page.UsePasskey(u.passkey)
	default:
		page = requestSMS(page).PostCode(h.awaitSMSCode())
	}

	if page.Name() != "account" {
		return errors.New(page.String())
	}
	return nil
}

func requestSMS(step *site.Page) *site.Page {
	return step.Submit("/step/send", site.Fields{"channel": wire.ChannelText}).RequireText("requested a code")
}

func (h *bystanderHistory) awaitSMSCode() (code string) {
	select {
	case code = <-h.smsCodes:
	case <-time.After(rig.Patience):
		h.fail("no SMS has arrived")
	}
	return code
}

func (h *bystanderHistory) signInAtVPN(u *user) error {
	reply := h.BeginVPN(u.login)
	if reply.IsChallenge() {
		reply = reply.EnterCode(u.readCode())
	}
	if !reply.IsAccept() {
		return errors.New(reply.String())
	}
	return nil
}

func (u *user) signInAtAPI(ctx context.Context, application *client.Client, code string) error {
	signIn, err := application.BeginSignIn(ctx, u.account, wire.NewSignIn{Purpose: "browser"})
	if err != nil {
		return err
	}

	answer, err := application.Verify(ctx, u.account, wire.Verification{SignIn: signIn.ID, Code: wire.NewSecret(code)})
	if err == nil && answer.Outcome != wire.Accepted {
		return fmt.Errorf("the outcome is %s", answer.Outcome)
	}
	return err
}
