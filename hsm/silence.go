package hsm

import (
	"context"
	"fmt"
	"time"

	"strongroom.internal/hsm/internal/activity"
)

const (
	// sampleEvery is how often a pool looks whether its module is silent.
	sampleEvery = 250 * time.Millisecond
	// hangAfter is how long a module that counts as gone may stay silent before PoolConfig.OnHang is called.
	hangAfter = 10 * time.Second
	// maxCheckTime is how long one health check may take, even while the module answers in other sessions.
	maxCheckTime = 2 * time.Minute
)

// meteredBackend is a Backend that counts its commands. For other backends, a whole health check counts as one command.
type meteredBackend interface{ Activity() *activity.Meter }

// watchSilence takes the module out of service when it stops answering. It returns when ctx ends.
func (p *Pool) watchSilence(ctx context.Context) {
	sampleSilence(ctx, p.meter, sampleEvery, func(silence activity.Silence) {
		if !silence.IsOverdueBy(0) || p.isUnwatched.Load() {
			return
		}
		p.setState(Gone, fmt.Errorf("it has not answered for %v", silence.Limit))

		isHanging := silence.IsOverdueBy(hangAfter) && !p.generation.isUnderWay()
		if isHanging && p.config.OnHang != nil {
			p.config.OnHang()
		}
	})
}

// watchChecks takes the module out of service when a health check hangs. Then the other calls stop, and watchSilence
// sees the hang too. It returns when ctx ends.
func (p *Pool) watchChecks(ctx context.Context) {
	sampleSilence(ctx, &p.checks, maxCheckTime/10, func(silence activity.Silence) {
		if silence.Length >= maxCheckTime && !p.generation.isUnderWay() {
			p.setState(Gone, fmt.Errorf("it has not answered a health check for %v", maxCheckTime))
		}
	})
}

// expectAnswer counts a check as a pending command until end is called. So a check that hangs is noticed even if it
// hangs outside of the commands that the backend counts.
func (p *Pool) expectAnswer() (end func()) {
	if p.config.Patient {
		return func() {}
	}

	command, check := p.meter.Begin(activity.Ordinary), p.checks.Begin(activity.Ordinary)
	return func() {
		command.End()
		check.End()
	}
}

// ReportSilence lets a command show progress and give up. While this process waits for a module and gets no answer, it
// calls report once a second, with the whole seconds so far. It returns when ctx ends.
func ReportSilence(ctx context.Context, report func(time.Duration)) {
	sampleSilence(ctx, &activity.Process, time.Second, func(silence activity.Silence) { report(silence.Length) })
}

// sampleSilence calls onSilence after each interval in which a module was silent, until ctx ends.
func sampleSilence(ctx context.Context, m *activity.Meter, interval time.Duration, onSilence func(activity.Silence)) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()

	var silence activity.Silence
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if silence.Sample(m, interval); silence.Length > 0 {
			onSilence(silence)
		}
	}
}
