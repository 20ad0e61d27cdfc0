//go:build !race

package account

import (
	"cmp"
	"fmt"
	"slices"

	"pgregory.net/rapid"
)

// isWebApp reports that a credential, or the device of a channel, was a web app before the deed.
func (x *deed) isWebApp(by string) bool {
	id, _ := trimmed(by, "device/")
	k := x.book.trusted[id]
	return k.Kind == Device && k.Platform == "web"
}

func (x *deed) isRefusedWebApp(by string) bool { return x.policy.NoWebDevices && x.isWebApp(by) }

func (x *deed) trustsRefusedWebApp() string {
	added, _ := x.trust()
	if x.policy.NoWebDevices && slices.ContainsFunc(added, func(k Credential) bool { return k.Kind == Device && k.Platform == "web" }) {
		return "one was added"
	}
	c := x.c
	if by, is := x.prover(); is && x.isRefusedWebApp(by) {
		return by + " has proved something"
	}
	if c.CheckDevice != nil && x.accepted() && x.policy.NoBrowserTrust && x.isWebApp(c.CheckDevice.Device) {
		return "its signature counts, although browsers can't be trusted"
	}
	for _, n := range x.d.Notices {
		if n.Kind == NoticeBegun && slices.ContainsFunc(n.Devices, x.isRefusedWebApp) {
			return "one is asked"
		}
	}
	return ""
}

func (x *deed) resetsByUnfitWebApp() string {
	q := x.c.ResetPassword
	if q == nil || !x.done() || !x.isWebApp(q.Device) {
		return ""
	}
	age, wait := x.at-x.before.Find(q.Device).Added, Time(cmp.Or(x.policy.WebResetDays, 7))*day
	if !x.policy.AllowWebReset || !x.book.trusted[q.Device].Locked || !q.Present || age < wait {
		return fmt.Sprintf("it is %d ms old, and the policy is %+v", age, x.policy.WebPolicy)
	}
	return ""
}

func (x *deed) changesPushOrLock() string {
	if x.after == nil {
		return ""
	}
	added, _ := x.trust()
	for _, k := range x.after.Credentials {
		want := x.before.Find(k.ID)
		if i := slices.IndexFunc(added, func(a Credential) bool { return a.ID == k.ID }); i >= 0 {
			want = &added[i]
		}
		push := want.Push
		if q := x.c.UpdateDevice; q != nil && x.done() && q.Device == k.ID && (q.Push != "" || q.ClearPush) {
			push = q.Push
		}
		if k.Push != push || k.Locked != want.Locked {
			return fmt.Sprintf("%s has the push %q, and its lock is %v", k.ID, k.Push, k.Locked)
		}
	}
	return ""
}

// listRecentPrompts returns the unanswered prompts of the last ten minutes, before the deed.
func (x *deed) listRecentPrompts() []Prompt {
	return slices.DeleteFunc(slices.Clone(x.book.prompts), func(p Prompt) bool { return x.at-p.Time >= 10*minute })
}

// wouldPrompt reports that the deed begins a sign-in that asks a device, or pretends to, unless it is quiet.
func (x *deed) wouldPrompt() bool {
	q := x.c.Begin
	if q == nil || !x.done() {
		return false
	}
	for id, k := range x.book.trusted {
		if k.Kind == Device && id != q.Own && !x.barred(id) && !x.isRefusedWebApp(id) {
			return true
		}
	}
	return x.after.Options(x.policy, x.after.SignIn(q.SignIn)).Devices
}

func (x *deed) hasTooManyPrompts() bool {
	all := x.listRecentPrompts()
	resets := slices.DeleteFunc(slices.Clone(all), func(p Prompt) bool { return !p.IsReset })
	return x.wouldPrompt() && (len(all) >= 5 || x.c.Begin.Purpose == ForPasswordReset && len(resets) >= 2)
}

// promptsThen are the unanswered prompts after the deed.
func (x *deed) promptsThen() []Prompt {
	answered := ""
	switch q, verified := x.c.Begin, x.ended(Verified); {
	case x.wouldPrompt() && !x.after.SignIn(q.SignIn).Quiet:
		return append(x.listRecentPrompts(), Prompt{SignIn: q.SignIn, Time: x.at, IsReset: q.Purpose == ForPasswordReset})
	case x.c.Decide != nil && x.done():
		answered = x.c.Decide.SignIn
	case verified != nil:
		answered = verified.ID
	}
	return slices.DeleteFunc(slices.Clone(x.book.prompts), func(p Prompt) bool { return p.SignIn == answered })
}

// ignoreSignIns is somebody who begins many sign-ins that nobody answers, and cancels some.
func (h *house) ignoreSignIns(rt *rapid.T, n name) {
	for range evenly([]int{3, 7}).Draw(rt, "times") {
		x := h.plain(n)
		purpose := evenly([]Purpose{ForBrowser, ForLegacy, ForPasswordReset}).Draw(rt, "purpose")
		x.c.Begin = &Begin{SignIn: h.id("s"), Nonce: h.secret(NonceSize), Purpose: purpose, Service: "vpn"}
		h.deliver(x.c)
		if rapid.Bool().Draw(rt, "cancelled") {
			next := h.plain(n)
			next.c.Cancel = &Cancel{SignIn: x.c.Begin.SignIn}
			h.deliver(next.c)
		}
	}
}
