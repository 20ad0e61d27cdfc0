package account

import (
	"slices"

	"strongroom.internal/hsm/otp"
)

// Epoch is the period between two disaster recoveries. A cluster that is restored from a backup begins a new epoch,
// because it has forgotten what happened after the backup. That lost time is called the gap. The first epoch has the
// number 0.
type Epoch struct {
	Number uint32 `cbor:"1,keyasint"`
	// Gap is the time at which the gap ended. All nodes of the previous epoch were off by then, so they accepted no
	// code after it.
	Gap Time `cbor:"2,keyasint"`
	// EndsRemovals is true if the restore cancels the pending removals of accounts that have a factor. It is false in
	// an epoch that began before feature level 2.
	EndsRemovals bool `cbor:"3,keyasint,omitempty"`
	// DoubtsPasswordChanges is true if the epoch began at LevelLostWarnings or later: see Risk.LostUntil.
	DoubtsPasswordChanges bool `cbor:"4,keyasint,omitempty"`
}

const (
	// GapCounters is how far a restore advances each HOTP counter, to skip the codes that may have been used in the
	// gap. Nobody signs in more often with one token between two backups. Its owner has to press the button as often
	// before its codes work again.
	GapCounters = 50
	// gapCodes is how far a restore advances the sequence numbers of sent codes, which must never repeat. It is more
	// than an account can be sent in a gap.
	gapCodes = 1 << 20
	// gapGuesses is the most wrong four-digit codes that an account has left after a restore.
	gapGuesses = 2
)

// Enter returns the state as adjusted for restores from a backup. If it was last written before this epoch,
// Enter assumes the worst about the gap: codes are spent, the guesses are used up, and whatever may have been revoked
// is revoked. Each read does this, until the next write stores the result. So a restore needn't rewrite the accounts.
func (s *State) Enter(epoch Epoch) *State {
	if s == nil || s.Epoch >= epoch.Number {
		return s
	}

	gaps := max(epoch.Number-max(s.Epoch, 1), 1) // the epoch after the first has the number 2
	next := *s
	next.Epoch = epoch.Number
	if !next.Phantom {
		next.Keys++
	}
	next.cloneCredentials()
	for i := range next.Credentials {
		credential := &next.Credentials[i]
		credential.spendCodesInGap(epoch.Gap, gaps)
		if credential.Expires != 0 && credential.ID == s.Invitation.Credential { // it ends with its invitation
			credential.Expires = credential.Added
		}
	}

	next.Attempts.Charge = max(next.Attempts.Charge, Budget) // the next wrong code begins the delays
	next.SignIns, next.Browsers, next.Invitation, next.Pass = nil, Browsers{}, Invitation{}, Pass{}
	next.Access = Access{Next: s.Access.Next}
	if epoch.DoubtsPasswordChanges && next.hasPausableAccess() {
		next.Risk.LostUntil, next.Risk.AwaitsPasswordDate = epoch.Gap, true
	}
	// any may have been used. The account stays closed
	if next.BackupCodes.Left = nil; s.hasFactor() && !next.hasFactor() {
		next.Removable = epoch.Gap + DefaultRemovalDays*24*60*60*1000
	}
	// the owner may have stopped it. The next request begins a wait, and tells them
	if epoch.EndsRemovals && next.hasFactor() {
		next.Removable = 0
	} else if next.Removable > 0 { // the wait begins again, and the account stays closed
		next.Removable = max(next.Removable, epoch.Gap+DefaultRemovalDays*24*60*60*1000)
	}

	next.Phones = append([]Phone(nil), s.Phones...)
	for i := range next.Phones {
		next.Phones[i].Code, next.Phones[i].CodeAt = 0, 0
	}

	next.Channels.Made += gaps * gapCodes
	next.TwoStep.Made += gaps * gapCodes
	next.TwoStep.Code, next.TwoStep.To, next.TwoStep.Until, next.TwoStep.Proved = 0, "", 0, 0
	next.TwoStep.Wrong = max(next.TwoStep.Wrong, MaxStepGuesses-gapGuesses)
	return &next
}

// spendCodesInGap marks as spent all codes that may have been accepted during the time lost in restores. gaps is the
// number of restores, and gap the end of the last lost period. The clock of the device may have drifted meanwhile, so
// it assumes the largest drift.
func (c *Credential) spendCodesInGap(gap Time, gaps uint32) {
	if c.Params.Mode == otp.HOTP {
		c.Counter = min(c.Counter+otp.Step(gaps)*GapCounters, MaxCounter)
		c.Watermark = max(c.Watermark, c.Counter-1)
		return
	}
	c.Watermark = max(c.Watermark, lastStepInGap(gap, c.Params.Period))
}

// lastStepInGap returns the last TOTP time step whose code may have been accepted in the period that a restore has
// lost. gap is the end of that period.
func lastStepInGap(gap Time, period uint16) otp.Step {
	return otp.StepAt(int64(gap), period) + MaxDrift + skewSteps
}

// CodesFrom returns when the codes of a TOTP credential with an accurate clock work again after the restore. It is one
// step after the first code that isn't spent: people type a code some seconds after they have read it.
func (e Epoch) CodesFrom(period uint16) Time {
	return Time(lastStepInGap(e.Gap, period)+1+skewSteps) * Time(period) * 1000
}

// Unjudged returns the time until which codes can't be checked after a restore from a backup, or 0 if they can. Until
// then, State.Enter may have marked a right code as used, so an attempt must not count towards the lockout. It
// considers the credential whose id is device, or all credentials if device is empty.
//
// A name without credentials gets the time that applies to a usual authenticator app. Until that time, every account
// that has to wait gets the same answer. Only afterwards does an account with a slow clock or a long TOTP period get
// its own, later time.
func (e Epoch) Unjudged(state *State, device string, now Time) (until Time) {
	if e.Number == 0 || now < e.Gap-MaxLag { // a restore with a clock that was far ahead must not stop every code
		return 0
	}

	usual := e.CodesFrom(DecoyParams.Period)
	until = usual
	if state != nil &&
		slices.ContainsFunc(state.Credentials, func(c Credential) bool { return device == "" || c.ID == device }) {
		until = 0
		for i := range state.Credentials {
			credential := &state.Credentials[i]
			if period := credential.Params.Period; (device == "" || credential.ID == device) &&
				credential.Params.Mode == otp.TOTP && credential.Watermark == lastStepInGap(e.Gap, period) {
				until = max(until, e.CodesFrom(period)+Time(max(-credential.Drift-skewSteps, 0))*Time(period)*1000)
			}
		}
	}

	switch {
	case now >= until:
		return 0
	case now < usual:
		return usual
	}
	return until
}

// ListCredentialsAfterRestore returns the ids of the credentials that a restore leaves working.
func (s *State) ListCredentialsAfterRestore() []string {
	return copyWithout(s.listCredentialIDs(), func(id string) bool {
		return id == BackupCodesID || id == PassID || s.Browser(id) != nil || s.SuspendedAt(id) != 0
	})
}
