package account

// ClockCorrection is an event in which most nodes agreed that their clocks had been ahead, and were set back.
type ClockCorrection struct {
	Number uint32 // the first is 1
	To     Time   // the time after the correction
	From   Time   // the latest time that the wrong clocks have shown; 0 below LevelErrorDates
}

// CorrectClock returns the state as adjusted for a clock correction. If the account was used while the clocks were
// ahead, its time goes back to the corrected one. Otherwise, its time would stand still until the clocks caught up: it
// would reject all codes, and no lockout or rate limit would end.
//
// Used codes stay used, what had expired by the account's time stays expired, and every wait lasts at least its full
// length. Each read does this, until the next write stores the result.
func (s *State) CorrectClock(correction ClockCorrection) *State {
	if s == nil || s.ClockCorrections >= correction.Number {
		return s
	}

	next := *s
	next.ClockCorrections = correction.Number
	if s.Time <= correction.To+MaxLag {
		return &next
	}

	next.endShortLivedProofs(correction.To)
	next.keepExpired(correction.To)
	if correction.From != 0 {
		next.shiftDatesOfError(correction.To, max(correction.From, s.Time))
	}
	next.restartWaits(correction.To)
	next.backdateUses(correction.To)
	next.backdateAdditions(correction.To)
	next.Time = correction.To
	return &next
}

// endShortLivedProofs ends the sign-ins, sessions, sent codes, grants and tickets, and a new temporary pass. With an
// expiry in the future, they would last much longer than the policy allows.
func (s *State) endShortLivedProofs(now Time) {
	s.EndedProofs.All++
	s.SignIns, s.Access.Grants = nil, nil
	s.Tickets.correctClock(now)

	if s.Pass.Added > now {
		s.Pass = Pass{}
	}

	s.Phones = copyAndEdit(s.Phones, func(phone *Phone) { phone.Code, phone.CodeAt = 0, 0 })
	s.TwoStep.Code, s.TwoStep.To, s.TwoStep.Until, s.TwoStep.Proved = 0, "", 0, 0
	recovery := &s.Access.Recovery
	recovery.Phone, recovery.Code, recovery.CodeAt, recovery.Tries = "", 0, 0, 0
}

// keepExpired makes sure that whatever has expired by s.Time has also expired by now, which is earlier.
func (s *State) keepExpired(now Time) {
	backdateIfPast := func(expiry *Time) {
		if *expiry <= s.Time {
			*expiry = min(*expiry, now)
		}
	}
	s.Credentials = copyAndEdit(s.Credentials, func(c *Credential) { backdateIfPast(&c.Expires) })
	s.AppPasswords.List = copyAndEdit(s.AppPasswords.List, func(p *AppPassword) { backdateIfPast(&p.Expires) })
	s.Browsers.List = copyAndEdit(s.Browsers.List, func(b *Browser) { backdateIfPast(&b.Expires) })
	backdateIfPast(&s.Enrolment.Until)

	backdateIfPast(&s.Invitation.Expires)
	s.Invitation.From = min(s.Invitation.From, s.Invitation.Expires)
	s.Invitation.Second = SecondToken{} // its user gets another for their password
	if s.Pass.Expires <= s.Time {
		s.Pass = Pass{}
	}

	if s.Access.Recovery.State(s.Time) == RecoveryExpired {
		s.Access.Recovery = Recovery{}
	}
	if s.Removable+RemovalOpen <= s.Time {
		s.Removable = 0
	}
	s.Requests = copyWithout(s.Requests, func(request Request) bool { return !request.isRecent(s.Time) })
}

// shiftDatesOfError leaves what was issued during the error only the lifetime that it had when the wrong clocks showed
// reached. The account's own time can't tell that, because it stands still while the account is unused.
func (s *State) shiftDatesOfError(now, reached Time) {
	shift := func(issued Time, expires *Time) {
		if issued > now && *expires > now {
			*expires = now + max(*expires-reached, 0)
		}
	}
	s.Credentials = copyAndEdit(s.Credentials, func(c *Credential) { shift(c.Added, &c.Expires) })
	s.AppPasswords.List = copyAndEdit(s.AppPasswords.List, func(p *AppPassword) { shift(p.Added, &p.Expires) })
	s.Browsers.List = copyAndEdit(s.Browsers.List, func(b *Browser) { shift(b.Added, &b.Expires) })

	switch invitation := &s.Invitation; {
	case !invitation.Reset && invitation.From > now:
		shift(invitation.From, &invitation.Expires)
		invitation.From = now
	case invitation.Approved > now:
		invitation.restartWait(now, reached)
	}
}

// restartWait lets the whole wait of a reset begin now. Afterwards, it works for as long as it had left at reached.
func (i *Invitation) restartWait(now, reached Time) {
	wait, left := i.From-i.Approved, i.Expires-max(i.From, reached)
	if left <= 0 {
		i.Approved, i.From, i.Expires = now, min(i.From, now), min(i.Expires, now)
		return
	}

	i.Shifted += i.Approved - now
	i.Approved, i.From, i.Expires = now, now+wait, now+wait+left
}

// restartWaits lets the lockout, the rate limits and a recovery count from now, if they began at a later time. All
// other waits keep their end dates.
func (s *State) restartWaits(now Time) {
	if attempts := &s.Attempts; attempts.Last > now {
		attempts.Last = now
		attempts.RetryAt = min(attempts.RetryAt, now+max(attempts.RetryAt-s.Time, 0))
	}

	backdate := func(at *Time) { *at = min(*at, now) }
	s.Channels.Sent = copyAndEdit(s.Channels.Sent, func(sent *Sent) { backdate(&sent.Time) })
	s.Channels.Unanswered = copyAndEdit(s.Channels.Unanswered, func(prompt *Prompt) { backdate(&prompt.Time) })
	s.Channels.Denied = copyAndEdit(s.Channels.Denied, backdate)
	s.TwoStep.Sent = copyAndEdit(s.TwoStep.Sent, backdate)
	backdate(&s.Access.Recovery.Started)

	// These took effect without a wait.
	if s.Management.From == s.Created {
		backdate(&s.Management.From)
	}
	if invitation := &s.Invitation; !invitation.Reset && invitation.From > now {
		invitation.From, invitation.Expires = now, now+invitation.Expires-s.Time
	}
}

// backdateUses moves the times of past events that rules compare with later ones, so that none is after now.
func (s *State) backdateUses(now Time) {
	backdate := func(at *Time) { *at = min(*at, now) }
	s.Credentials = copyAndEdit(s.Credentials, func(credential *Credential) {
		backdate(&credential.LastUsed)
		backdate(&credential.Presence.Seen)
	})
	s.Browsers.List = copyAndEdit(s.Browsers.List, func(browser *Browser) {
		browser.LastUsed = min(browser.LastUsed, now-RotateGrace) // its previous token must not work again
	})
	s.Requests = copyAndEdit(s.Requests, func(request *Request) { backdate(&request.Time) })

	backdate(&s.Channels.RepeatAt)
	backdate(&s.Refused.Since)
	backdate(&s.Throttled)
	backdate(&s.Management.Theft)
	s.Risk.backdate(now)
	backdate(&s.Person.Mails.FailedAt)
	s.Warnings.backdate(now)
}

// backdateAdditions dates the newest credentials to just after now. So they come before a later theft or key rotation,
// but still after a recovery or a theft report from the time of the error.
func (s *State) backdateAdditions(now Time) {
	backdate := func(at *Time) { *at = min(*at, now+1) }
	s.Credentials = copyAndEdit(s.Credentials, func(credential *Credential) {
		backdate(&credential.Added)
		backdate(&credential.Confirmed)
	})
	s.Passkeys.List = copyAndEdit(s.Passkeys.List, func(passkey *Passkey) { backdate(&passkey.Added) })
	s.Browsers.List = copyAndEdit(s.Browsers.List, func(browser *Browser) { backdate(&browser.Added) })
	s.AppPasswords.List = copyAndEdit(s.AppPasswords.List, func(password *AppPassword) { backdate(&password.Added) })
	s.Phones = copyAndEdit(s.Phones, func(phone *Phone) {
		backdate(&phone.Added)
		backdate(&phone.Verified)
	})
	backdate(&s.BackupCodes.Added)
}
