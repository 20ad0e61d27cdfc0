package machine

import (
	"errors"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

const (
	logoutSecond account.Time = 1000
	logoutMinute              = 60 * logoutSecond
	logoutHour                = 60 * logoutMinute

	// logoutLease is how long other portals leave a logout to the one that has taken it.
	logoutLease = 5 * logoutSecond
	// maxLogoutHours is how long a logout waits for its application. It covers a weekend.
	maxLogoutHours = 72
	// MaxLogoutsPerCommand bounds LogoutCommand.Logouts.
	MaxLogoutsPerCommand = 100
)

var (
	// logoutRetryPauses are the pauses after an application's rejections. These can be temporary: mod_auth_openidc
	// answers 400 if it can't fetch the portal's keys.
	logoutRetryPauses = [...]account.Time{3 * logoutSecond, 30 * logoutSecond, 5 * logoutMinute, logoutHour, 12 * logoutHour}

	// logoutRepeatAges are the ages of an ID token at which a logout that was delivered earlier is repeated. Otherwise,
	// a logout could overtake its token, and find no session to end. The last is for a token that travels through the
	// browser, which can hold it back for its five minutes.
	logoutRepeatAges = [...]account.Time{5 * logoutSecond, 30 * logoutSecond, 6 * logoutMinute}
)

// LogoutCommand is a step in the delivery of back-channel logouts. It needs account.LevelLogouts. Its Result is Done
// if it has changed a logout, and otherwise Ended.
type LogoutCommand struct {
	Time    account.Time `cbor:"1,keyasint"`
	Node    string       `cbor:"2,keyasint"`
	Actor   string       `cbor:"3,keyasint,omitempty"`
	Step    LogoutStep   `cbor:"4,keyasint"`
	Logouts []LogoutRef  `cbor:"5,keyasint"`

	// The jti and the kid of the logout token, for LogoutTaken.
	Token string `cbor:"6,keyasint,omitempty"`
	KeyID string `cbor:"7,keyasint,omitempty"`
}

// LogoutStep says what has happened to a logout.
type LogoutStep uint8

// The steps of a delivery.
const (
	InvalidLogoutStep LogoutStep = iota
	LogoutTaken                  // a portal is about to sign a token for it
	LogoutAccepted               // by the application
	LogoutRejected               // by the application
	LogoutAged                   // it has waited for another hour
)

// Encode serialises the command for the engine to replicate.
func (c *LogoutCommand) Encode() []byte { return encode(aboutLogouts, c) }

func (c *LogoutCommand) origin() (node string, at account.Time) { return c.Node, c.Time }

func (c *LogoutCommand) check() error {
	if c.Step == InvalidLogoutStep || c.Step > LogoutAged {
		return errKind
	}
	if len(c.Logouts) > MaxLogoutsPerCommand || len(c.Token) > account.MaxText || len(c.KeyID) > account.MaxText {
		return errors.New("a command names too many logouts, or the id of its token or key is too long")
	}
	return nil
}

func (c *LogoutCommand) apply(_ *Machine, tx Tx) (Applied, error) {
	if err := c.check(); err != nil {
		return Applied{}, err
	}

	level, err := State{tx}.Level()
	if err != nil {
		return Applied{}, err
	}

	var entries []*audit.Entry
	outcome := account.Ended
	for _, ref := range c.Logouts {
		logout, found, err := readRecord[Logout](tx, ref.key())
		if err != nil {
			return Applied{}, err
		}
		isEarly := c.Step == LogoutTaken && !logout.isDue(c.Time) || c.Step == LogoutAged && !logout.hasUncountedHour(c.Time)
		if !found || isEarly {
			continue
		}

		outcome = account.Done
		next, isOver := logout.advance(c.Step, c.Time)
		if isOver {
			replaceLogout(tx, level.Number, &logout, nil)
		} else {
			replaceLogout(tx, level.Number, &logout, &next)
		}

		switch {
		case c.Step == LogoutTaken:
			entries = append(entries, c.newTokenEntry(&logout))
		case logout.IsDelivered: // the log has its result
		case next.IsDelivered:
			entries = append(entries, c.newEntry(&logout, audit.OpFinishLogout, account.Done))
		case isOver:
			entries = append(entries, c.newEntry(&logout, audit.OpFinishLogout, account.Expired))
		}
	}

	finish := func(entry int64) []byte { return Encode(Result{Outcome: outcome, Entry: max(entry, 0)}) }
	return Applied{Entries: entries, Finish: finish}, nil
}

// advance returns the logout after a step, and whether it leaves its queue.
func (l Logout) advance(step LogoutStep, now account.Time) (_ Logout, isOver bool) {
	switch step {
	case LogoutTaken:
		l.pause(now, logoutLease)

	case LogoutAccepted:
		l.IsDelivered, l.Issued = true, min(l.Issued, now) // the clocks may have been set back
		for _, age := range logoutRepeatAges {
			if wait := l.Issued + age - now; wait > 0 {
				l.pause(now, wait)
				return l, false
			}
		}
		return l, true

	case LogoutRejected:
		if !l.IsUnreported() && !l.isDue(now) { // another portal has already reported this round
			return l, false
		}
		if int(l.Rejections) >= len(logoutRetryPauses) {
			return l, true
		}
		l.pause(now, logoutRetryPauses[l.Rejections])
		l.Rejections++

	case LogoutAged:
		l.Hours, l.CountedAt = l.Hours+1, now
	}
	return l, l.Hours >= maxLogoutHours
}

func (c *LogoutCommand) newEntry(logout *Logout, operation string, outcome account.Outcome) *audit.Entry {
	return &audit.Entry{
		Time: int64(c.Time), Tenant: logout.Tenant, Actor: c.Actor, Node: c.Node,
		Operation: operation, Outcome: outcome.String(), Subject: logout.SID,
		Detail: audit.DetailAudience + audit.EscapeDetail(logout.Client),
	}
}

func (c *LogoutCommand) newTokenEntry(logout *Logout) *audit.Entry {
	entry := c.newEntry(logout, audit.OpIssueLogoutToken, account.Done)
	entry.Key, entry.KeyVersion = audit.TokenKeyPrefix+c.KeyID, 1
	entry.Detail = joinDetails(audit.DetailToken+audit.EscapeDetail(c.Token), entry.Detail)
	return entry
}
