//go:build !race

package account

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"pgregory.net/rapid"

	"strongroom.internal/hsm/otp"
)

// everydayPage is what an onlooker knows of unused seeds, wrong codes, drift and backup codes.
type everydayPage struct {
	unused map[string]bool       // seeds that were shown, and of which no code was right
	texts  []string              // that were charged since the last success; the one that was sent last is last
	off    map[string][]otp.Step // by credential: how far its accepted codes were from a right clock
	backup []string              // MACs of the backup codes that are left
}

// used is the device or authenticator whose code the deed has accepted.
func (x *deed) used() (id string, step otp.Step) {
	if x.accepted() && (x.c.Verify != nil || x.c.Enter != nil || x.c.Resync != nil) {
		id, step, _, _ = x.opened()
	}
	return id, step
}

// reveals says that the deed adds a seed that is no factor yet.
func (x *deed) reveals() bool {
	return x.c.Enrol != nil && x.done() && x.c.Enrol.Door == RevealedDoor
}

// endsUnused are the seeds that must not outlast the deed, since anybody could have added them.
func (x *deed) endsUnused() (ids []string) {
	added, _ := x.trustNamed()
	if before, after := x.factorsThen(); before || !after && len(added) == 0 {
		return nil
	}
	used, _ := x.used()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(x.book.unused)), func(id string) bool { return id == used })
}

// text is the MAC of the code that was typed; empty: the command has none.
func (x *deed) text() string {
	switch c := x.c; {
	case c.Verify != nil:
		return string(c.Verify.Repeat)
	case c.Enter != nil:
		return string(c.Enter.Repeat)
	}
	return ""
}

func (x *deed) repeatsText() bool { return slices.Contains(x.book.texts, x.text()) }

// backupThen are the backup codes that must be left after the deed.
func (x *deed) backupThen() (left []string) {
	switch c := x.c; {
	case c.MakeBackupCodes != nil && x.done():
		for _, mac := range c.MakeBackupCodes.Codes {
			left = append(left, string(mac))
		}
		return left
	case c.VerifyBackupCode != nil && x.accepted():
		return slices.DeleteFunc(slices.Clone(x.book.backup), func(mac string) bool { return mac == string(c.VerifyBackupCode.MAC) })
	case c.Remove != nil && x.done() && c.Remove.Credential == BackupCodesID, x.bindsAnew():
		return nil
	}
	return x.book.backup
}

// everydayThen is what the page must be after the deed.
func (x *deed) everydayThen() everydayPage {
	p := everydayPage{maps.Clone(x.book.unused), x.book.texts, maps.Clone(x.book.off), x.backupThen()}
	_, removed := x.trust()
	for _, id := range removed {
		delete(p.unused, id)
		delete(p.off, id)
	}
	if x.reveals() {
		p.unused[x.c.Enrol.Credential.ID] = true
	}
	if id, step := x.used(); id != "" {
		delete(p.unused, id)
		if p.off[id] = append(slices.Clip(p.off[id]), x.offBy(id, step)); x.c.Resync != nil {
			delete(p.off, id)
		}
	}
	charged, _, reset := x.charge()
	lifted := x.c.Suspend != nil && x.c.Suspend.Lift && x.done() && x.book.suspended[x.c.Suspend.Credential]
	switch judged := slices.Contains([]Outcome{Wrong, Spent, Suspended}, x.r.Outcome) && !x.silent(); {
	case reset || lifted:
		p.texts = nil
	case judged && x.text() != "" && (charged > 0 || x.repeatsText()):
		p.texts = append(slices.DeleteFunc(slices.Clone(p.texts), func(t string) bool { return t == x.text() }), x.text())
		p.texts = p.texts[max(0, len(p.texts)-8):]
	}
	return p
}

func (x *deed) offBy(id string, step otp.Step) otp.Step {
	return max(-10, min(step-stepAt(x.before.Find(id), x.c.Time), 10))
}

// driftThen is the drift of the credential whose code was accepted.
func (x *deed) driftThen(k *Credential, step otp.Step) int32 {
	off, earlier := x.offBy(k.ID, step), x.book.off[k.ID]
	if n := len(earlier); x.c.Resync != nil || n >= 2 && earlier[n-1] == off && earlier[n-2] == off {
		return int32(off)
	}
	return k.Drift
}

func (x *deed) planted() string {
	if x.after == nil {
		return ""
	}
	then := x.everydayThen().unused
	for _, k := range x.after.Credentials {
		if k.Unused != then[k.ID] {
			return fmt.Sprintf("%s is unused: %v", k.ID, k.Unused)
		}
	}
	if q := x.c.Remove; q != nil && x.book.unused[q.Credential] && !x.done() && !x.silent() && x.r.Outcome != Conflict &&
		!x.borrowsStepUp() {
		return "a seed that was never used can't be removed"
	}
	return ""
}

func (x *deed) recharged() string {
	if x.after == nil {
		return ""
	}
	if charged, _, _ := x.charge(); x.repeatsText() && !x.inVain() && (charged > 0 || x.accepted()) {
		return "a text that was refused is charged again, or accepted"
	}
	same := func(w WrongText, text string) bool { return string(w.MAC) == text }
	if then := x.everydayThen().texts; !slices.EqualFunc(x.after.WrongTexts, then, same) {
		return fmt.Sprintf("it remembers %v, must remember %q", x.after.WrongTexts, then)
	}
	return ""
}

// misjudged counts the codes that an attempt would accept, one by one. Their chance is what an attempt costs.
func (x *deed) misjudged() string {
	s := x.after
	if s == nil || !slices.ContainsFunc(s.Credentials, func(k Credential) bool { return k.Drift != 0 }) {
		return ""
	}
	for i := range s.Credentials {
		k, codes := &s.Credentials[i], uint32(0)
		if k.Params.Mode == otp.HOTP || x.isExpiredSeed(k.ID) { // an expired seed stays until a command has a new state
			continue
		}
		right := stepAt(k, x.at)
		for step := right - 15; step <= right+15; step++ {
			if s.credentialIndexOfMatch("", Match{k.ID, step}, x.at) >= 0 {
				codes++
			}
		}
		if chance := codes * costPerCode[k.Params.Digits]; chance != price(s.Credentials, k.ID) {
			return fmt.Sprintf("a guess at %+v has a chance of %d units", *k, chance)
		}
		room := price(s.Credentials, "")+live(s, "", s.Time) <= 9_900
		if room && s.credentialIndexOfMatch("", Match{k.ID, right}, x.at) < 0 {
			return fmt.Sprintf("%+v refuses the code of a right clock", *k)
		}
	}
	return ""
}

func (x *deed) backedUp() string {
	if x.after == nil {
		return ""
	}
	switch c := x.c; {
	case c.MakeBackupCodes != nil && x.done():
		if at, is := x.book.verified[c.MakeBackupCodes.SignIn]; !is || x.at-at >= 10*minute {
			return "nobody proved a second factor of late"
		}
	case c.VerifyBackupCode != nil && x.accepted():
		if !slices.Contains(x.book.backup, string(c.VerifyBackupCode.MAC)) {
			return "the code is none of the account's, or was used"
		}
		if wrong := x.untold(func(n *Notice) bool { return n.Kind == NoticeBackupCodeUsed || n.About == NoticeBackupCodeUsed }); wrong != "" {
			return wrong
		}
	case c.VerifyBackupCode != nil && !x.silent() && x.before != nil && x.before.Enrolment.Mode != TwoStep:
		if x.r.Outcome == Locked || x.r.Outcome == Wrong && slices.Contains(x.book.backup, string(c.VerifyBackupCode.MAC)) {
			return "a backup code isn't heard"
		}
	}
	same := func(mac []byte, want string) bool { return string(mac) == want }
	if !slices.EqualFunc(x.after.BackupCodes.Left, x.backupThen(), same) {
		return "other codes are left than must be"
	}
	return ""
}

// nameText gives a code the MAC that a node mostly adds: of a new text, or of one that a program has saved.
func (h *house) nameText(c *Command) {
	var repeat *[]byte
	switch h.serial++; {
	case h.serial%7 == 0:
		return
	case c.Verify != nil:
		repeat = &c.Verify.Repeat
	case c.Enter != nil:
		repeat = &c.Enter.Repeat
	default:
		return
	}
	if len(*repeat) == 0 {
		if *repeat = h.secret(RepeatSize); h.serial%5 == 0 {
			*repeat = bytes.Repeat([]byte{'s'}, RepeatSize)
		}
	}
}

var backupKinds = map[string]func(*hand) *Command{
	"MakeBackupCodes": func(h *hand) *Command {
		h.c.MakeBackupCodes = &MakeBackupCodes{Codes: [][]byte{h.secret(MACSize), h.secret(MACSize)}, SignIn: h.signInID(), MACs: 2}
		return h.c
	},
	"VerifyBackupCode": func(h *hand) *Command {
		mac := h.one(append(slices.Clone(h.books[h.name].backup), string(h.secret(MACSize)))...)
		h.c.VerifyBackupCode = &VerifyBackupCode{MAC: []byte(mac), SignIn: h.one("", h.signInID()), MACs: 1}
		return h.c
	},
}

// printCodes is a person who prints backup codes, perhaps loses everything else, and uses them: each of them twice.
func (h *house) printCodes(rt *rapid.T, n name) {
	signIn := h.signIn(rt, n, ForChange)
	x := h.plain(n)
	codes := [][]byte{h.secret(MACSize), h.secret(MACSize)}
	x.c.MakeBackupCodes = &MakeBackupCodes{Codes: codes, SignIn: signIn, MACs: 2}
	h.deliver(x.c)
	if evenly(times[:2]).Draw(rt, "loses the rest") == 2 {
		h.leave(rt, n)
	}
	for i := range evenly(times[:4]).Draw(rt, "uses") {
		x = h.plain(n)
		signIn = h.id("s")
		x.c.Begin = &Begin{SignIn: signIn, Nonce: h.secret(NonceSize), Purpose: ForChange}
		h.deliver(x.c)
		x = h.plain(n)
		x.c.VerifyBackupCode = &VerifyBackupCode{MAC: codes[i/2], SignIn: signIn, MACs: 1}
		h.deliver(x.c)
	}
}

// scan is a person who is shown QR codes, and types codes of the last one, or of a planted one. Their clock may be off, and be
// corrected.
func (h *house) scan(rt *rapid.T, n name) {
	signIn := h.prove(rt, n, ForChange)
	h.leaveUnfinishedEnrolments(rt, n, signIn)

	var shown []string
	for range evenly(times[:2]).Draw(rt, "QR codes") {
		x := h.plain(n)
		k := Credential{ID: h.id("q"), Kind: Authenticator, Params: totp6, Seed: h.secret(40)}
		x.c.Enrol = &Enrol{Credential: k, Door: RevealedDoor, SignIn: signIn}
		h.deliver(x.c)
		shown = append(shown, k.ID)
	}
	if evenly(times[:3]).Draw(rt, "a phone comes first") == 3 {
		x, phone := h.plain(n), h.id("p")
		x.c.AddPhone = &AddPhone{Phone: Phone{ID: phone, Number: "+14155550103"}, SignIn: signIn}
		h.deliver(x.c)
		x = h.plain(n)
		x.c.SendPhone = &SendPhone{Phone: phone}
		h.deliver(x.c)
		x = h.plain(n)
		x.c.VerifyPhone = &VerifyPhone{Phone: phone, Code: x.s.Channels.Made, Evaluated: true, Matched: true, MACs: 1}
		h.deliver(x.c)
		x = h.plain(n)
		x.c.EditPhone = &EditPhone{Phone: phone, Remove: true} // without a step-up, the last one stays
		h.deliver(x.c)
	}
	if evenly(times[:5]).Draw(rt, "is used too late") == 5 {
		h.now += UnusedSeedLife
	}
	id, off := evenly(shown).Draw(rt, "scanned"), otp.Step(0)
	for range evenly([]int{0, 1, 3, 4}).Draw(rt, "clocks") {
		off = evenly([]otp.Step{off - 1, off - 1, off - 1, off + 1, 0}).Draw(rt, "off")
		for range evenly([]int{1, 3, 3}).Draw(rt, "codes") {
			h.now += 2 * minute
			x := h.plain(n)
			x.c.Verify = &Verify{Keys: x.s.Keys, Evaluated: true, Matches: []Match{{id, otp.StepAt(int64(h.now), 30) + off}}, MACs: 3}
			h.deliver(x.c)
		}
	}
}
