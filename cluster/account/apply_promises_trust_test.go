//go:build !race

package account

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
)

func (x *deed) undead() string {
	s := x.after
	if s == nil {
		return ""
	}
	if q := x.c.Remove; q != nil && x.done() && x.r.Credential != q.Credential {
		return "another one is named than was removed"
	}
	added, removed := x.trust()
	want := map[string]string{}
	for id, k := range x.book.trusted {
		want[id] = string(k.Seed) + string(k.PublicKey)
	}
	for _, id := range removed {
		delete(want, id)
	}
	for _, k := range added {
		want[k.ID] = string(k.Seed) + string(k.PublicKey)
	}
	for _, k := range s.Credentials {
		if want[k.ID] != string(k.Seed)+string(k.PublicKey) {
			return "credential " + k.ID + " was taken away, or nobody added it: see deed.trust"
		}
		delete(want, k.ID)
	}
	if len(want) > 0 {
		return fmt.Sprintf("credentials are missing that nobody took away: see deed.trust: %q", want)
	}
	for _, p := range s.Phones {
		known := x.book.phones[p.ID]
		if q := x.c.SealPhones; q != nil && x.done() && known != "" && !isSealed(known) {
			known = SealNumber(q.Keys, known)
		}
		if imported := x.listImportedPhones()[p.ID]; imported != "" {
			known = imported
		}
		if p.Verified != 0 && known != p.Number && !(x.accepted() && x.c.VerifyPhone != nil && x.c.VerifyPhone.Phone == p.ID) {
			return "nobody verified phone " + p.ID
		}
	}
	for id := range x.book.phones {
		if s.Phone(id) == nil && x.removedPhone() != id && !x.mergesPhone(id) {
			return "nobody removed phone " + id
		}
	}
	if len(x.book.phones) > 0 && s.VerifiedPhones() == 0 && !x.mayRemoveLastPhone() {
		return "the last phone is gone"
	}
	for _, k := range s.AppPasswords.List {
		created := x.done() && x.c.CreateAppPassword != nil && x.c.CreateAppPassword.Password.ID == k.ID
		revoked := x.revokesPasswords() || x.done() && x.c.RevokeAppPassword != nil && (x.c.RevokeAppPassword.ID == "" || x.c.RevokeAppPassword.ID == k.ID)
		if !created && !bytes.Equal(x.book.passwords[k.ID].MAC, k.MAC) || revoked {
			return "app password " + k.ID + " was revoked, or nobody made it"
		}
	}
	for id := range x.book.passwords {
		q := x.c.RevokeAppPassword
		isNamed := q != nil && x.done() && (q.ID == "" || q.ID == id)
		if s.AppPassword(id) == nil && !isNamed && !x.revokesPasswords() {
			return "nobody revoked app password " + id
		}
	}
	for _, y := range s.SignIns {
		for _, l := range y.Codes {
			id, device := trimmed(l.Channel, "device/")
			phone, _ := trimmed(l.Channel, "phone/")
			if device && (s.Find(id) == nil || id == y.Own) || !device && !s.Phantom && (s.Phone(phone) == nil || s.Phone(phone).Verified == 0) {
				return l.Channel + " has a code and isn't trusted"
			}
			if whose := x.book.codes[l.N]; whose != "" && whose != y.ID+l.Channel || l.N > s.Channels.Made {
				return fmt.Sprintf("number %d is of %s and of %s", l.N, whose, y.ID+l.Channel)
			}
		}
	}
	return ""
}

// mayRemoveLastPhone says that the deed has a fresh proof, that protection is off, and that another factor stays.
func (x *deed) mayRemoveLastPhone() bool {
	isProved := x.isRecentSignIn(x.c.FindStepUp())
	if x.book.steps.on {
		isProved = x.changes("")
	}

	_, hasFactor := x.factorsThen()
	return isProved && hasFactor && x.before.Enrolment.Mode != TwoFactor
}

func (x *deed) unprotected() string {
	s := x.after
	if s == nil {
		return ""
	}
	var was Enrolment
	if x.before != nil {
		was = x.before.Enrolment
	}
	is, verified := s.Enrolment, 0
	for _, p := range s.Phones {
		if p.Verified != 0 {
			verified++
		}
	}
	switch q := x.c.Unprotect; {
	case is.Mode == TwoFactor && verified == 0:
		return "without a phone"
	case was.Mode == TwoFactor && x.turnsOn() != nil:
		return "it was turned on twice"
	case was.Born && len(is.Link) > 0:
		return "an account that is born protected has a way out"
	case was.Mode == is.Mode:
		if x.turnsOn() == nil && (!bytes.Equal(was.Link, is.Link) || was.Until != is.Until) {
			return "the link has changed"
		}
	case is.Mode == TwoFactor:
		if x.turnsOn() == nil && !(was.Mode == Pending && x.c.VerifyPhone != nil && x.accepted()) {
			return "nobody turned it on"
		}
	case was.Mode == Pending:
		return "an account that is born protected got out of it"
	case was.Mode == TwoFactor:
		if q == nil || !x.done() || !q.Matched || len(x.book.link) == 0 || !bytes.Equal(q.Link, x.book.link) || was.Born ||
			x.policy.NoWayBack || x.at >= x.book.linkAt+14*day {
			return "it was turned off"
		}
	}
	return ""
}

func (x *deed) overheard() string {
	ids := map[string]bool{}
	for _, n := range x.d.Notices {
		if ids[n.ID] {
			return "two notices of one act have one id"
		}
		ids[n.ID] = true
		if salt, is := x.house.ledger.notices[x.life()+n.ID]; is && salt != string(x.c.Salt) { // the same command again is the same notice
			return "two notices have one id"
		}
		switch who := x.after.Phone(n.Phone); {
		case !n.Kind.Gateway():
		case (n.About == NoticeRemovalStarted || x.c.Suspend != nil || n.Recovery != "") && slices.ContainsFunc(x.before.TwoStep.Phones, func(p StepPhone) bool {
			return p.ID == n.Phone && p.Number == n.Number && p.Verified != 0 && n.N == 0
		}): // phones of two-step verification get no other message without a code
		case n.About == NoticeRecoveryCancelled && x.firstFactor(): // to the phone that is this factor
		case n.Kind != NoticeSend:
			if who = x.before.Phone(n.Phone); who == nil || who.Number != n.Number || who.Verified == 0 || n.N != 0 {
				return fmt.Sprintf("a message goes to %s, of %+v", n.Number, who)
			}
		case n.TwoStep:
			if t := x.after.TwoStep; !slices.ContainsFunc(t.Phones, func(p StepPhone) bool { return p.ID == n.Phone && p.Number == n.Number }) || n.N == 0 || n.N != t.Code {
				return fmt.Sprintf("a code of two-step verification goes to %s, of %+v", n.Number, t)
			}
		default:
			if who == nil || who.Number != n.Number || n.N == 0 || n.N != x.after.Channels.Made || n.SignIn+n.Recovery != "" && who.Verified == 0 {
				return fmt.Sprintf("a code goes to %s, of %+v", n.Number, who)
			}
		}
		for _, id := range n.Devices {
			y := x.after.SignIn(n.SignIn)
			// A recovery can bind a new device with the id of a credential that it removes: either may be meant.
			told := func(k *Credential) bool {
				return k != nil && k.Kind == Device
			}
			if y != nil && y.Own == id || n.Kind == NoticeDeviceLost && n.Credential == id ||
				!told(x.before.Find(id)) && !told(x.after.Find(id)) {
				return fmt.Sprintf("%s is told of %v", id, n.Kind)
			}
		}
	}
	return ""
}

func (x *deed) flooded() string {
	number := x.sends()
	if number == "" {
		return ""
	}
	all, same, cooled := 1, 1, Time(30*second)
	if x.policy.CooldownSeconds != 0 {
		cooled = Time(x.policy.CooldownSeconds) * second
	}
	for _, s := range x.book.sent {
		if x.at-s.at < hour {
			if all++; s.number == number {
				same++
			}
		}
		if s.number == number && x.at-s.at < cooled {
			return "the last one was sent a moment ago"
		}
	}
	if all > 10 || same > 5 {
		return fmt.Sprintf("%d within an hour, %d to this number", all, same)
	}
	if q := x.c.Send; q != nil && x.after.SignIn(q.SignIn).Sends > 5 {
		return "too many for one sign-in"
	}
	return ""
}

func (x *deed) outOfScope() string {
	if x.silent() || x.borrowsStepUp() || x.r.Outcome == Conflict || x.before == nil || x.before.Phantom {
		return ""
	}
	want, most := Done, 25
	if x.policy.MaxAppPasswords != 0 {
		most = int(x.policy.MaxAppPasswords)
	}
	switch c := x.c; {
	case c.CreateAppPassword != nil && !x.policy.AllowAppPasswords:
		want = RefusedByPolicy
	case c.CreateAppPassword != nil && x.r.Outcome == StepUp && x.book.hadFactor:
		want = StepUp
	case c.CreateAppPassword != nil && len(x.book.passwords) >= most:
		want = TooMany
	case c.CreateAppPassword != nil:
	case c.RevokeAppPassword != nil:
		if id := c.RevokeAppPassword.ID; id != "" && x.book.passwords[id].ID == "" {
			want = NotFound
		}
	case c.VerifyAppPassword != nil:
		want = x.opens(c.VerifyAppPassword)
		if (x.r.Credential != "") != (want == Accepted) {
			return fmt.Sprintf("%v names %q", want, x.r.Credential)
		}
	default:
		return ""
	}
	if x.r.Outcome != want {
		return fmt.Sprintf("the answer is %v, must be %v", x.r.Outcome, want)
	}
	return ""
}

// opens is what an app password must be answered.
func (x *deed) opens(q *VerifyAppPassword) Outcome {
	for _, k := range x.book.passwords {
		switch {
		case !bytes.Equal(k.MAC, q.MAC):
		case !x.policy.AllowAppPasswords:
			return RefusedByPolicy
		case k.Expires != 0 && x.at >= k.Expires:
			return Expired
		case (k.Service != "" || k.LastUsed != 0) && k.Service != q.Service, k.Network != "" && !strings.HasPrefix(q.Source, "192.0.2."):
			return OutOfScope
		case x.barred(k.ID):
			return Suspended
		default:
			return Accepted
		}
	}
	return Wrong
}

// listImportedPhones returns the numbers that the command may have made verified phones, by their ids.
func (x *deed) listImportedPhones() map[string]string {
	numbers := map[string]string{}
	q := x.c.ImportPhones
	if q == nil || !x.done() || !x.policy.AllowTwoStepImport {
		return numbers
	}

	for _, p := range q.Phones {
		numbers[p.ID] = p.Number
	}
	if len(q.Phones) == 0 && x.before.TwoStep.Imported {
		for _, p := range x.before.TwoStep.Phones {
			numbers[p.ID] = p.Number
		}
	}
	return numbers
}

// mergesPhone reports whether a phone gives way to one of two-step verification that has its number, and is converted.
func (x *deed) mergesPhone(id string) bool {
	isConversion := x.c.ImportPhones != nil && len(x.c.ImportPhones.Phones) == 0
	return isConversion && slices.Contains(slices.Collect(maps.Values(x.listImportedPhones())), x.book.phones[id])
}

func (x *deed) unproved() string {
	signIn, guarded := "", true
	switch c := x.c; {
	case !x.done():
		return ""
	case c.AddPhone != nil:
		signIn = c.AddPhone.SignIn
	case c.ImportPhones != nil && len(c.ImportPhones.Phones) > 0:
		signIn = c.ImportPhones.SignIn
	case c.EditPhone != nil:
		signIn, guarded = c.EditPhone.SignIn, c.EditPhone.Guarded
	case c.EnrolTwoStep != nil:
		signIn = c.EnrolTwoStep.SignIn
	case c.Enrol != nil:
		signIn = c.Enrol.SignIn
	case c.CreateAppPassword != nil:
		signIn = c.CreateAppPassword.SignIn
	default:
		return ""
	}
	owned := x.before.Enrolment.Mode >= TwoFactor // or TwoStep
	for _, k := range x.book.trusted {
		owned = owned || k.Kind == Device
	}
	within := Time(x.policy.StepUpMinutes) * minute
	recently := within
	if recently == 0 {
		recently = 10 * minute
	}
	if before, _ := x.factorsThen(); !owned { // what it has, or had until a moment ago
		owned = before || x.at < x.book.removable
	}
	ignoresStepUpMinutes := x.c.Enrol != nil || x.c.CreateAppPassword != nil ||
		(x.c.EnrolTwoStep != nil && x.c.EnrolTwoStep.Imported)
	hasNoFactor := len(x.book.trusted)+len(x.book.phones)+len(x.book.backup) == len(x.book.unused)
	switch guarded = guarded && owned && !x.policy.OpenEnrolment; {
	case guarded && within == 0:
		within = recently
	case !guarded && (ignoresStepUpMinutes || within == 0 || hasNoFactor):
		return ""
	}
	at, is := x.book.verified[signIn]
	if y := x.before.SignIn(signIn); y != nil && x.barred(y.By) {
		is = false
	}
	if x.before.Enrolment.Mode == TwoStep {
		at, is, within = x.book.steps.proved, x.book.steps.proved > 0 && !x.barred(wholeAccount), 10*minute
	}
	if !is || x.at-at >= within {
		return "none was proved recently"
	}
	return ""
}
