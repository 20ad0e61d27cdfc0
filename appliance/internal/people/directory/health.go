package directory

import (
	"cmp"
	"slices"
	"time"
)

// serverHealth is what questions and probes have shown about one server. Its methods read no clock.
//
// Failure and speed are separate facts, and only probes measure the speed. Otherwise, a cheap question that passes
// would clear a server that is too slow for a sign-in.
type serverHealth struct {
	failure  error // of the last question or probe
	failedAt time.Time

	speed      timing    // confirmed; zero before the first probe
	lastTiming timing    // of the last probe that counted, which may have been noise
	timedAt    time.Time // when that probe ended

	probedAt      time.Time // when the last probe ended, with any result
	hasSlowAnswer bool      // since then

	recoveredAt time.Time // when it last stopped being failed or slow; zero if it never was
}

const (
	// probeInterval is how often each server is probed. Otherwise, nobody would notice that a spare one has failed.
	probeInterval = 30 * time.Second
	// recheckInterval replaces probeInterval after a slow answer, and while a server is slow or unreachable.
	recheckInterval = 5 * time.Second
	// slowAnswerTime is about the time of one operation at a slow server. An answer that takes longer causes a probe.
	slowAnswerTime = 400 * time.Millisecond
	// recoveryTime is how long a server must be healthy before it gets its place in urls back.
	recoveryTime = time.Minute
)

// result is the end of a question or a probe.
type result struct {
	began, ended time.Time
	failure      error // nil: the server has answered, perhaps with a refusal
}

// afterQuestion returns the health after a question other than a probe.
func (h serverHealth) afterQuestion(r result) serverHealth {
	next := h
	if r.ended.Sub(r.began) > slowAnswerTime {
		next.hasSlowAnswer = true
	}
	return next.withResult(r, h.isHealthy())
}

// afterProbe returns the health after a probe. One fast probe clears a server. A slow one may be noise on a busy
// machine, so it counts only if it follows a failure or another slow probe.
func (h serverHealth) afterProbe(r result, measured timing) serverHealth {
	next := h
	next.probedAt, next.hasSlowAnswer = r.ended, false

	overlapsLastTiming := r.began.Before(h.timedAt) // then the same noise may have hit both
	switch {
	case r.failure != nil:
	case !measured.isSlow(), h.failure != nil:
		next.speed, next.lastTiming, next.timedAt = measured, measured, r.ended
	case !overlapsLastTiming:
		next.speed, next.lastTiming, next.timedAt = fasterOf(h.lastTiming, measured), measured, r.ended
	}
	return next.withResult(r, h.isHealthy())
}

func (h serverHealth) withResult(r result, wasHealthy bool) serverHealth {
	h.failure = r.failure
	if r.failure != nil {
		h.failedAt = r.ended
	}
	if !wasHealthy && h.isHealthy() {
		h.recoveredAt = r.ended
	}
	return h
}

func (h serverHealth) isHealthy() bool { return h.failure == nil && !h.speed.isSlow() }

// needsConfirmation is true after a first slow probe.
func (h serverHealth) needsConfirmation() bool { return h.isHealthy() && h.lastTiming.isSlow() }

// isFailingAt is false for a failure that is too old to say anything about the present.
func (h serverHealth) isFailingAt(now time.Time) bool {
	return h.failure != nil && now.Sub(h.failedAt) <= probeInterval+serverTimeout
}

// nextProbeAt returns when the next probe is due. A server that rejects the connector keeps the usual interval, because
// more binds with a wrong password would lock bind_dn sooner.
func (h serverHealth) nextProbeAt() time.Time {
	switch {
	case h.needsConfirmation():
		return h.probedAt
	case h.failure != nil && !IsOutage(h.failure):
		return h.probedAt.Add(probeInterval)
	case !h.isHealthy(), h.hasSlowAnswer:
		return h.probedAt.Add(recheckInterval)
	}
	return h.probedAt.Add(probeInterval)
}

// rank orders servers by their health. A lower one is asked earlier.
type rank int

const (
	rankHealthy    rank = iota + 1
	rankRecovering      // healthy for less than recoveryTime
	rankSlow            // a typical password sign-in would time out
	rankTooSlow         // every password sign-in would time out
	rankFailed
)

func (h serverHealth) rankAt(now time.Time) rank {
	switch {
	case h.failure != nil:
		return rankFailed
	case h.speed.estimate(cheapestPasswordSignIn) > serverTimeout:
		return rankTooSlow
	case h.speed.isSlow():
		return rankSlow
	case now.Sub(h.recoveredAt) < recoveryTime:
		return rankRecovering
	}
	return rankHealthy
}

// orderServers returns the indexes of the servers in the order in which to ask them: by rank, and then as configured.
// Among slow or failed servers, the one that has failed last comes last. Otherwise, one that times out could use up the
// time of every caller, although another one still answers.
func orderServers(servers []serverHealth, now time.Time) []int {
	order := make([]int, len(servers))
	for i := range order {
		order[i] = i
	}

	slices.SortStableFunc(order, func(i, j int) int {
		a, b := servers[i], servers[j]
		byRank := cmp.Compare(a.rankAt(now), b.rankAt(now))
		if byRank != 0 || a.isHealthy() {
			return byRank
		}
		return a.failedAt.Compare(b.failedAt)
	})
	return order
}

// orderServersForSync is orderServers, but begins with the first server unless that is failing. A sync needs current
// data more than a fast answer, and all syncs must read the same replica.
func orderServersForSync(servers []serverHealth, now time.Time) []int {
	order := orderServers(servers, now)
	if servers[0].isFailingAt(now) {
		return order
	}

	others := slices.DeleteFunc(order, func(i int) bool { return i == 0 })
	return append([]int{0}, others...)
}
