package machine

import (
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
)

// Logout is a back-channel logout that waits for a portal to deliver it. Each client has a queue of its own, apart
// from the outbox of notices. A logout names no account, so it can outlive an erased one.
//
// Only time bounds a queue, and each ID token adds at most one logout. With a limit on its length, a flood of sign-ins
// could crowd out the logout that matters.
type Logout struct {
	LogoutRef `cbor:"1,keyasint"`
	SID       string       `cbor:"2,keyasint"`
	Issued    account.Time `cbor:"3,keyasint"` // of the ID token

	// No portal gets it between these two times. If the clocks are set back to before the first, the pause is over.
	PausedFrom  account.Time `cbor:"4,keyasint,omitempty"`
	PausedUntil account.Time `cbor:"5,keyasint,omitempty"`

	Rejections  uint8 `cbor:"6,keyasint,omitempty"`
	IsDelivered bool  `cbor:"7,keyasint,omitempty"` // it only waits to be repeated: see logoutRepeatAges

	// Hours is how long it has waited. The leader counts them one by one, so a jump of the clocks costs only one.
	Hours     uint8        `cbor:"8,keyasint,omitempty"`
	CountedAt account.Time `cbor:"9,keyasint"`
}

// LogoutRef names a Logout.
type LogoutRef struct {
	Tenant string `cbor:"1,keyasint"`
	Client string `cbor:"2,keyasint"`
	ID     string `cbor:"3,keyasint"` // its place in the client's queue
}

func (r LogoutRef) key() string { return logoutPrefix + r.Tenant + "\x00" + r.Client + "\x00" + r.ID }

func (l *Logout) isDue(now account.Time) bool {
	return now >= l.PausedUntil || now < l.PausedFrom-maxCommandAge
}

// IsNew reports whether no portal has taken the logout yet.
func (l *Logout) IsNew() bool { return l.PausedUntil == 0 }

// IsUnreported reports whether a portal has taken the logout, and has reported no answer since.
func (l *Logout) IsUnreported() bool { return l.PausedUntil-l.PausedFrom == logoutLease }

// waitedUntil returns how long the logout had waited at a time, as the leader has counted it.
func (l *Logout) waitedUntil(at account.Time) account.Time {
	return max(account.Time(l.Hours)*logoutHour+min(at-l.CountedAt, logoutHour), 0)
}

func (l *Logout) pause(now, length account.Time) { l.PausedFrom, l.PausedUntil = now, now+length }

func (l *Logout) hasUncountedHour(now account.Time) bool {
	return max(now-l.CountedAt, l.CountedAt-now) >= logoutHour
}

// AgedLogouts returns the logouts of all tenants that have waited for another hour. See LogoutAged.
func (s State) AgedLogouts(now account.Time) (aged []LogoutRef, err error) {
	err = scanRecords(s, logoutPrefix, func(_ string, logout Logout) {
		if logout.hasUncountedHour(now) {
			aged = append(aged, logout.LogoutRef)
		}
	})
	return aged, err
}

// queueLogouts adds the sessions that a command has ended to their clients' queues. The newest come first, because
// they are the most likely to be in use.
func queueLogouts(tx Tx, level uint32, cmd *account.Command, ended []account.ApplicationSession) {
	for i, session := range slices.Backward(ended) {
		id := fmt.Sprintf("%012x%02x-%s", cmd.Time, len(ended)-i, session.SID)
		logout := Logout{
			LogoutRef: LogoutRef{Tenant: cmd.Tenant, Client: session.Client, ID: id},
			SID:       session.SID, Issued: session.Issued, CountedAt: cmd.Time,
		}
		replaceLogout(tx, level, nil, &logout)
	}
}
