package backchannel

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"strongroom.internal/api/wire"
)

const (
	// maxFirstTries is how many new logouts an application gets at a time. One that hangs then holds up no other.
	maxFirstTries = 64

	// retryPause follows a request to an unreachable application, before a token is offered again. An application that
	// comes back gets its logouts within this and requestTimeout.
	retryPause = 2 * time.Second

	// tokenReuse is how long one token is offered to an unreachable application. Otherwise, each try would cost a
	// signature and a log entry. It leaves the token 30 seconds for a clock that is ahead.
	tokenReuse = 90 * time.Second

	// interruptionLife is how long a portal remembers an interrupted first try that the cluster doesn't list.
	interruptionLife = 10 * time.Minute
)

// schedule decides which logout of one application is tried next. It reads no clock, and isn't safe for concurrent use.
//
//  1. A new logout is signed and tried at once.
//  2. All other requests wait for those, and go one at a time. Their signatures need the retryBudget.
//  3. A token that got no answer is offered again for tokenReuse, which costs no signature.
type schedule struct {
	due        []wire.Logout        // the cluster's latest list, without those that were taken since
	deliveries map[string]*delivery // by the logout's id
	budget     retryBudget

	// interrupted has the new logouts for which signing has failed, by id, with the time when each was last seen.
	interrupted map[string]time.Time

	firstTries int  // in flight
	isRetrying bool // another request is in flight
	nextReuse  time.Time
}

// delivery is a token that the application hasn't answered yet.
type delivery struct {
	logout   wire.Logout
	token    string // empty: it has yet to be signed
	signedAt time.Time
	isInTurn bool // see retryBudget

	requests   int
	isInFlight bool
}

func (d *delivery) isOfNewLogout() bool { return d.logout.State == wire.LogoutNew }

func (d *delivery) isFirstTry() bool { return d.isOfNewLogout() && d.requests == 1 }

func newSchedule() *schedule {
	return &schedule{deliveries: map[string]*delivery{}, interrupted: map[string]time.Time{}}
}

// setDue replaces the list of due logouts.
func (s *schedule) setDue(due []wire.Logout, now time.Time) {
	maps.DeleteFunc(s.interrupted, func(_ string, seenAt time.Time) bool { return now.Sub(seenAt) > interruptionLife })

	s.due = slices.Clone(due)
	for i, logout := range s.due {
		if _, isInterrupted := s.interrupted[logout.ID]; isInterrupted {
			s.due[i].State = wire.LogoutNew
			s.interrupted[logout.ID] = now
		}
	}
}

// takeNext returns the delivery whose turn it is, or nil.
func (s *schedule) takeNext(now time.Time) *delivery {
	maps.DeleteFunc(s.deliveries, func(_ string, d *delivery) bool {
		return !d.isInFlight && now.Sub(d.signedAt) >= tokenReuse
	})
	s.due = slices.DeleteFunc(s.due, func(logout wire.Logout) bool { return s.deliveries[logout.ID] != nil })

	firstNew := slices.IndexFunc(s.due, func(logout wire.Logout) bool { return logout.State == wire.LogoutNew })
	switch {
	case firstNew >= 0 && s.firstTries < maxFirstTries:
		return s.takeDue(firstNew)
	case firstNew >= 0 || s.isRetrying:
		return nil
	}

	affordable := slices.IndexFunc(s.due, func(logout wire.Logout) bool { return s.budget.allows(logout, now) })
	if affordable >= 0 {
		return s.takeDue(affordable)
	}
	return s.findTokenToReuse(now)
}

func (s *schedule) takeDue(index int) *delivery {
	taken := &delivery{logout: s.due[index]}
	s.due = slices.Delete(s.due, index, index+1)
	return taken
}

// findTokenToReuse returns the delivery that has failed least often, and of those the newest, or nil.
func (s *schedule) findTokenToReuse(now time.Time) *delivery {
	idle := slices.DeleteFunc(slices.Collect(maps.Values(s.deliveries)), func(d *delivery) bool { return d.isInFlight })
	if len(idle) == 0 || now.Before(s.nextReuse) {
		return nil
	}

	return slices.MinFunc(idle, func(x, y *delivery) int {
		return cmp.Or(x.requests-y.requests, y.signedAt.Compare(x.signedAt))
	})
}

// findPause returns how long the worker may wait for news before it calls takeNext again.
func (s *schedule) findPause(now time.Time) time.Duration {
	if now.Before(s.nextReuse) {
		return s.nextReuse.Sub(now)
	}
	return retryPause
}

// recordToken notes that a delivery's token is signed.
func (s *schedule) recordToken(d *delivery, token string, now time.Time) {
	d.token, d.signedAt = token, now
	s.deliveries[d.logout.ID] = d

	delete(s.interrupted, d.logout.ID)
	if !d.isOfNewLogout() {
		d.isInTurn = s.budget.recordSignature(now)
	}
}

// recordInterruption notes that the cluster or the signing key has failed. Nothing is signed until the next list. A new
// logout stays new here, although the cluster may have seen it taken.
func (s *schedule) recordInterruption(d *delivery, now time.Time) {
	s.due = nil
	if d.isOfNewLogout() {
		s.interrupted[d.logout.ID] = now
	}
}

// recordRequest notes that a delivery's token is on its way.
func (s *schedule) recordRequest(d *delivery) {
	d.requests++
	d.isInFlight = true

	if d.isFirstTry() {
		s.firstTries++
	} else {
		s.isRetrying = true
	}
}

// recordOutcome notes the end of a request.
func (s *schedule) recordOutcome(d *delivery, result outcome, now time.Time) {
	s.budget.recordOutcome(d, result)
	d.isInFlight = false
	if d.isFirstTry() {
		s.firstTries--
	} else {
		s.isRetrying = false
	}

	if result == unreachable {
		// A stream of failing first tries must not keep putting the retries off.
		if !d.isFirstTry() || !now.Before(s.nextReuse) {
			s.nextReuse = now.Add(retryPause)
		}
		return
	}

	delete(s.deliveries, d.logout.ID)
}
