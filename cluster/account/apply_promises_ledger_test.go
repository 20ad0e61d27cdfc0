//go:build !race

package account

import (
	"maps"
	"slices"
	"strings"

	"strongroom.internal/hsm/otp"
)

// ledger is what an onlooker knows who has seen every command and answer, and never a state.
type ledger struct {
	entries    int64
	spent      map[string]bool      // numbers of codes that were accepted
	highest    map[string]otp.Step  // by seed: the last step that was accepted
	statements map[string]statement // by signature: what a device's key has signed
	pseudonyms map[string]string
	notices    map[string]string     // by id: the random bytes that it is of
	gone       map[name][]Credential // that were once trusted
	tokens     []token               // that browsers were given, oldest first
	keys       []string              // MACs of recovery keys that were made
	grants     []string              // random bytes of those that were given

	stepUpSignatures map[string][]byte // by sign-in: what its session's key signs to use it
}

func newLedger() ledger {
	return ledger{
		spent: map[string]bool{}, highest: map[string]otp.Step{}, statements: map[string]statement{},
		pseudonyms: map[string]string{}, notices: map[string]string{}, gone: map[name][]Credential{},
		stepUpSignatures: map[string][]byte{},
	}
}

// statement is what was signed, and by which key.
type statement struct {
	name                        name
	signIn, nonce, device, says string // of the sign-in, recovery or challenge; for what it says, see hand.signed
	key                         string // public
}

// book is the page of one account's life: from when its name was first heard to when it is deleted.
type book struct {
	trusted   map[string]Credential // by id
	phones    map[string]string     // verified ones: id and number
	passwords map[string]AppPassword
	ends      map[string]SignInState // by sign-in and nonce: how it ended, as it was first seen
	expires   map[string]Time
	verified  map[string]Time // by sign-in
	codes     map[uint32]string
	answers   map[RequestID]answer
	sent      []sending
	charge    uint32
	failures  uint32
	delays    int
	counted   uint32 // attempts that no entry has yet, and their MACs
	macs      uint32
	link      []byte
	linkAt    Time
	denied    []Time                 // when the last three sign-ins were denied
	prompts   []Prompt               // that nobody has answered
	browsers  map[string]browserPage // by id
	trustedBy map[string]bool        // sign-ins by which a browser became trusted
	grantedBy map[string]bool        // sign-ins for which a reset was granted
	steps     stepPage
	recovery  recoveryPage
	grants    map[GrantPurpose]grantPage
	removable Time
	suspended map[string]bool // by id; see wholeAccount
	everydayPage

	finishedElsewhere map[string]bool // sign-ins whose code was typed after a password
	hadFactor         bool

	pending    []string               // unconfirmed phones
	dependants map[string]string      // by browser, unused seed or unconfirmed phone: the factor that has added it
	sessions   map[string]sessionPage // by id
}

type answer struct {
	operation, credential string
	outcome               Outcome
	entry                 int64
	code                  string // MAC of what was typed
}

type sending struct {
	number string
	at     Time
}

func newBook() *book {
	return &book{
		trusted: map[string]Credential{}, phones: map[string]string{}, passwords: map[string]AppPassword{},
		ends: map[string]SignInState{}, expires: map[string]Time{}, verified: map[string]Time{}, codes: map[uint32]string{},
		answers: map[RequestID]answer{}, browsers: map[string]browserPage{}, trustedBy: map[string]bool{}, grantedBy: map[string]bool{},
		grants: map[GrantPurpose]grantPage{}, suspended: map[string]bool{},
		dependants: map[string]string{}, sessions: map[string]sessionPage{}, finishedElsewhere: map[string]bool{},
		everydayPage: everydayPage{unused: map[string]bool{}, off: map[string][]otp.Step{}},
	}
}

// note writes the deed down.
func (h *house) note(x *deed) {
	l, b := &h.ledger, x.book
	l.entries += int64(len(x.d.Entries()))
	for _, n := range x.d.Notices {
		l.notices[x.life()+n.ID] = string(x.c.Salt)
	}
	if x.d.Entry != nil {
		l.pseudonyms[x.d.Entry.Account] = x.name.tenant + "/" + x.name.account
	}
	if x.after == nil {
		for _, k := range b.trusted {
			l.gone[x.name] = append(l.gone[x.name], k)
		}
		slices.SortFunc(l.gone[x.name], func(a, b Credential) int { return strings.Compare(string(a.Seed), string(b.Seed)) })
		h.books[x.name] = newBook()
		return
	}
	if x.silent() {
		return
	}
	if x.accepted() {
		id, step, channel, n := x.opened()
		if channel != "" {
			l.spent[x.code(channel, n)] = true
		} else if id != "" {
			l.highest[string(b.trusted[id].Seed)] = step
		}
	}
	added, removed := x.trust()
	x.countRareCases()
	l.note(x)
	b.note(x)
	for _, id := range removed {
		l.gone[x.name] = append(l.gone[x.name], b.trusted[id])
		delete(b.trusted, id)
	}
	for _, k := range added {
		b.trusted[k.ID] = k
	}
}

// note writes down what was given out.
func (l *ledger) note(x *deed) {
	switch c := x.c; {
	case c.TrustBrowser != nil && x.done(), c.CheckBrowser != nil && x.accepted():
		b := x.after.Browsers.List[slices.IndexFunc(x.after.Browsers.List, func(b Browser) bool { return b.ID == x.r.Credential })]
		l.tokens = append(l.tokens, token{x.name, string(b.Digest), b.ID, b.N})
	case c.MakeRecoveryKey != nil && x.done():
		l.keys = append(l.keys, string(c.MakeRecoveryKey.MAC))
	case c.RecoveryAct != nil && c.RecoveryAct.Act == RecoveryClaim && x.done():
		l.grants = append(l.grants, string(c.RecoveryAct.Random))
	case c.ResetPassword != nil && x.done():
		l.grants = append(l.grants, string(c.ResetPassword.Random))
	}
}

func (b *book) note(x *deed) {
	c, s := x.c, x.after
	charged, failed, reset := x.charge() // of the page as it was
	b.prompts = x.promptsThen()
	removable, everyday, suspended := x.removableThen(), x.everydayThen(), x.suspendedThen()
	browsers, steps, recovery, grants := x.browsersThen(), x.stepsThen(), x.recoveryThen(), x.grantsThen()
	pending, dependants, sessions := x.pendingThen(), x.dependantsThen(), x.sessionsThen()
	revokesPasswords := x.revokesPasswords()
	b.hadFactor = x.hadFactorThen()

	b.pending, b.dependants, b.sessions = pending, dependants, sessions
	b.forgetDeadSessions(s)
	b.browsers, b.steps, b.recovery, b.grants = browsers, steps, recovery, grants
	b.removable, b.everydayPage, b.suspended = removable, everyday, suspended
	if c.TrustBrowser != nil && x.done() {
		b.trustedBy[c.TrustBrowser.SignIn] = true
	}
	if c.ResetPassword != nil && x.done() {
		b.grantedBy[c.ResetPassword.SignIn] = true
	}
	if reset {
		b.charge, b.failures, b.delays = 0, 0, 0
	}
	b.charge, b.failures = b.charge+charged, b.failures+failed
	if s.RetryAt != 0 && (x.before == nil || s.RetryAt != x.before.RetryAt) {
		b.delays++
	}
	switch {
	case x.d.Entry == nil:
		b.counted, b.macs = b.counted+1, b.macs+x.macCount()
	case x.d.Next != nil:
		b.counted, b.macs = 0, 0
	}
	if x.d.addedRequest {
		b.answers[c.Request] = answer{c.operationName(), x.r.Credential, x.r.Outcome, x.r.Entry, string(c.CodeMAC)}
	}
	switch {
	case c.VerifyPhone != nil && x.accepted():
		b.phones[c.VerifyPhone.Phone] = s.Phone(c.VerifyPhone.Phone).Number
	case c.ImportPhones != nil:
		maps.DeleteFunc(b.phones, func(id, _ string) bool { return x.mergesPhone(id) })
		for id, number := range x.listImportedPhones() {
			if s.Phone(id) != nil { // otherwise, the account had the number already
				b.phones[id] = number
			}
		}
	case c.SealPhones != nil && x.done():
		for id, number := range b.phones {
			if !isSealed(number) {
				b.phones[id] = SealNumber(c.SealPhones.Keys, number)
			}
		}
	case c.EditPhone != nil && x.done() && c.EditPhone.Remove:
		delete(b.phones, c.EditPhone.Phone)
	case c.CreateAppPassword != nil && x.done():
		b.passwords[c.CreateAppPassword.Password.ID] = c.CreateAppPassword.Password
	case c.VerifyAppPassword != nil && x.accepted() && x.policy.Level >= LevelSafeDefaults: // its first use chooses its service
		used := b.passwords[x.r.Credential]
		used.Service, used.LastUsed = c.VerifyAppPassword.Service, x.at
		b.passwords[x.r.Credential] = used
	case c.RevokeAppPassword != nil && x.done():
		if delete(b.passwords, c.RevokeAppPassword.ID); c.RevokeAppPassword.ID == "" {
			clear(b.passwords)
		}
	case x.sends() != "":
		b.sent = append(b.sent, sending{x.sends(), x.at})
	}
	if q := x.turnsOn(); q != nil {
		b.link, b.linkAt = q.Link, x.at
	}
	if revokesPasswords {
		clear(b.passwords)
	}
	for i := range s.SignIns {
		y := &s.SignIns[i]
		if x.before.SignIn(y.ID) == nil {
			delete(b.ends, seen(y))
			delete(b.expires, seen(y))
		}
		if state := y.State(s.Time); state != SignInBegun && state != SignInAllowed {
			b.ends[seen(y)] = state
		}
		if b.expires[seen(y)] == 0 {
			b.expires[seen(y)] = y.Expires
		}
		for _, l := range y.Codes {
			b.codes[l.N] = y.ID + l.Channel
		}
	}
	if y := x.ended(Verified); y != nil {
		b.finishedElsewhere[y.ID] = c.Enter != nil && c.Enter.Combined
		if c.Enter != nil || c.VerifyBackupCode != nil || c.VerifyPhone != nil {
			b.verified[y.ID] = x.at
		}
	}
	b.denied = x.deniedThen()
	maps.DeleteFunc(b.verified, func(id string, _ Time) bool {
		y := x.before.SignIn(id)
		return y != nil && y.End == Verified && x.endsProofsOf(y.Prover()) && !x.spares(y)
	})
}

// trimmed is strings.CutPrefix for what has more than the prefix.
func trimmed(s, prefix string) (string, bool) {
	rest, is := strings.CutPrefix(s, prefix)
	return rest, is && rest != ""
}
