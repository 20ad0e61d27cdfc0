package dirsync

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Service runs a Synchroniser again and again, and has the metrics of its runs. They name nobody.
type Service struct {
	*Synchroniser
	every time.Duration

	changes     *prometheus.CounterVec
	troubles    *prometheus.GaugeVec
	people      prometheus.Gauge
	lastSuccess prometheus.Gauge
	logged      map[string][]string // the logins that the log has for each kind of trouble
}

// The kinds of strongroom_directory_troubles.
const (
	kindRunFails    = "run-fails"
	kindDepartures  = "mass-departure"
	kindMailFails   = "mail-fails"
	kindTwoAccounts = "two-accounts"
	kindUnlinked    = "unlinked"
	kindUninvited   = "uninvited"
	kindUnconfirmed = "unconfirmed-leavers"
)

// NewService makes a service that begins a run at each interval.
func NewService(s *Synchroniser, every time.Duration) *Service {
	service := &Service{
		Synchroniser: s, every: every, logged: map[string][]string{},
		changes: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "strongroom_directory_changes_total", Help: "Changes to accounts, and mails.",
		}, []string{"change"}),
		troubles: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "strongroom_directory_troubles", Help: "What the last run has found: a number of people, or 1 for a failure.",
		}, []string{"kind"}),
		people: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "strongroom_directory_people", Help: "People in the group who haven't left.",
		}),
		lastSuccess: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "strongroom_directory_last_success_timestamp_seconds", Help: "When the accounts were last in step with the directory.",
		}),
	}
	for _, change := range []Change{Create, Update, Suspend, Resume, Delete, Mail} {
		service.changes.WithLabelValues(string(change)) // a rate needs the 0 before the first one
	}
	return service
}

// Collectors are the service's metrics.
func (s *Service) Collectors() []prometheus.Collector {
	return []prometheus.Collector{s.changes, s.troubles, s.people, s.lastSuccess}
}

// Serve runs until ctx ends. A run that fails is logged, and the next one tries again.
func (s *Service) Serve(ctx context.Context) error {
	for {
		next := time.Now().Add(s.every)
		report, err := s.Run(ctx, Options{MailDeadline: next})
		if ctx.Err() != nil {
			return nil
		}
		s.record(report, err)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Until(next)):
		}
	}
}

// record updates the metrics and the log. Without a report, the numbers of people stay as the last run has found them.
func (s *Service) record(report *Report, err error) {
	if err != nil {
		s.Log.Error("a run has failed; the next one tries again", "error", err)
	}
	held, isHeld := errors.AsType[MassDepartureError](err)
	mailFails := errors.Is(err, ErrMail)
	isInStep := err == nil || (mailFails && report.Refused == 0 && report.LookupErr == nil && !isHeld)
	s.troubles.WithLabelValues(kindRunFails).Set(oneIf(!isInStep && !isHeld))
	if isInStep {
		s.lastSuccess.SetToCurrentTime()
	}
	if report == nil {
		return
	}
	s.troubles.WithLabelValues(kindDepartures).Set(float64(held.Vanished))
	s.troubles.WithLabelValues(kindMailFails).Set(oneIf(mailFails))
	s.people.Set(float64(report.People))
	for change, n := range report.Done {
		s.changes.WithLabelValues(string(change)).Add(float64(n))
	}
	s.changes.WithLabelValues(string(Mail)).Add(float64(report.Mailed))
	for _, trouble := range report.Troubles() {
		s.troubles.WithLabelValues(trouble.kind).Set(float64(len(trouble.Logins)))
		if len(trouble.Logins) > 0 && !slices.Equal(trouble.Logins, s.logged[trouble.kind]) {
			s.Log.Warn(trouble.Text, "people", len(trouble.Logins), "such_as", trouble.Examples())
		}
		s.logged[trouble.kind] = trouble.Logins
	}
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// Trouble is something about people that a run can't mend.
type Trouble struct {
	Text   string
	Logins []string // may be empty
	kind   string
}

// Troubles lists all kinds of trouble, with the people who have each.
func (p *Plan) Troubles() []Trouble {
	const askOfficers = "`strongroom connect directory list` prepares the list for the officers"
	return []Trouble{
		{"people have two accounts, and can't sign in: " + askOfficers, p.TwoAccounts, kindTwoAccounts},
		{"people's accounts have no id, and stay open if they are deleted or leave the group: " + askOfficers, p.Unlinked, kindUnlinked},
		{
			"unlinked accounts have the names of users who had left before the upgrade, and still work. Add service " +
				"accounts to exempt_accounts, and suspend the rest with `strongroom connect directory run --allow-matches NUMBER`",
			p.Unconfirmed, kindUnconfirmed,
		},
		{"people get no invitation: their entry lacks an address or an account's name, or their mail has failed", p.Uninvited, kindUninvited},
	}
}

// Examples are the first few logins.
func (t Trouble) Examples() []string { return t.Logins[:min(len(t.Logins), 10)] }
