package health

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// A connector reports every ten seconds.
const (
	// readyReportLife is how long a replica's report that it is ready outweighs another one's problem.
	readyReportLife = 25 * time.Second
	// connectorSilence is how long a connector may take to restart.
	connectorSilence = 45 * time.Second
	// connectorMemory is how long a connector counts as silent. Then it is taken to be gone.
	connectorMemory = 30 * oneDay

	maxConnectors = 1000
)

// signInKinds are the kinds of connectors that users sign in through.
var signInKinds = []string{"agent", "lemonldap", "portal", "privacyidea", "radius"}

// connectorFacts is a connector with its state.
type connectorFacts struct {
	wire.Connector
	tenant string
}

// judgeConnector returns a connector's state. hearingSince is the time since which the cluster could take reports
// without a break. An earlier silence is not the connector's fault.
func judgeConnector(c *machine.Connector, now, hearingSince time.Time) string {
	isWithin := func(t account.Time, period time.Duration) bool { return now.Sub(node.Moment(t)).Abs() < period }

	switch {
	case isWithin(c.ReadyAt, readyReportLife):
		return wire.ConnectorReady
	case c.ProblemAt > c.ReadyAt && isWithin(c.ProblemAt, connectorSilence):
		return wire.ConnectorNotReady
	case isWithin(c.ReadyAt, connectorSilence):
		return wire.ConnectorReady
	case now.Sub(hearingSince) < connectorSilence, !isWithin(c.HeardAt(), connectorMemory):
		return wire.ConnectorNotChecked
	}
	return wire.ConnectorSilent
}

// Connectors lists each connector that has reported, and then the other clients of tenants.
func (m *Monitor) Connectors() (all []wire.Connector, err error) {
	found, err := node.View(m.node, m.readConnectors)
	for _, c := range found[:min(len(found), maxConnectors)] {
		all = append(all, c.Connector)
	}
	return all, err
}

// readConnectors leaves suspended clients out, because that is how a server is removed.
func (m *Monitor) readConnectors(s machine.State) (all []connectorFacts, err error) {
	clients, err := s.Clients()
	if err != nil {
		return nil, err
	}
	now := m.node.Now().Round(0)
	hearingSince, err := m.findHearingSince(s, now)
	if err != nil {
		return nil, err
	}

	for _, client := range clients {
		state, err := s.ClientState(&client, account.Time(now.UnixMilli()))
		if err != nil {
			return nil, err
		}
		if state == machine.ClientSuspended || state == machine.ClientReplaced {
			continue
		}
		reported, err := s.Connectors(client.Identity)
		if err != nil {
			return nil, err
		}
		all = append(all, describeConnectors(&client, reported, now, hearingSince)...)
	}

	slices.SortFunc(all, func(a, b connectorFacts) int {
		return cmp.Or(boolToInt(a.Kind == "")-boolToInt(b.Kind == ""), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Client, b.Client))
	})
	return all, nil
}

func describeConnectors(client *machine.Client, reported []machine.Connector, now, hearingSince time.Time) (all []connectorFacts) {
	for _, c := range reported {
		if c.HeardAt() < client.Admitted { // the name now belongs to another key
			continue
		}
		found := wire.Connector{
			Client: client.Identity, Kind: c.Kind, State: judgeConnector(&c, now, hearingSince),
			HeardAt: node.Moment(c.HeardAt()).Truncate(time.Second),
		}
		if found.State == wire.ConnectorNotReady {
			found.Problem = c.Problem
		}
		all = append(all, connectorFacts{found, client.Tenant()})
	}

	if all == nil && client.Tenant() != "" {
		return []connectorFacts{{wire.Connector{Client: client.Identity, State: wire.ConnectorNotChecked}, client.Tenant()}}
	}
	return all
}

// findHearingSince returns the last start of this node, end of an outage, or step of the clock.
func (m *Monitor) findHearingSince(s machine.State, now time.Time) (time.Time, error) {
	since := m.clock.noteReading(now, time.Now())
	if !m.node.Members.HearsLeader() {
		return now, nil
	}

	uptime, err := s.Uptime()
	if len(uptime.Outages) > 0 {
		if end := node.Moment(uptime.Outages[len(uptime.Outages)-1].To); end.After(since) && !end.After(now) {
			since = end
		}
	}
	return since, err
}

// stepWatch notices steps of the clock, after which all reports look old.
type stepWatch struct {
	mu              sync.Mutex
	wall, monotonic time.Time // of the last reading
	steadySince     time.Time
}

// noteReading returns since when the clock is known to have run steadily.
func (w *stepWatch) noteReading(wall, monotonic time.Time) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()

	step := wall.Sub(w.wall) - monotonic.Sub(w.monotonic)
	if w.wall.IsZero() || step.Abs() > connectorSilence/3 {
		w.steadySince = wall
	}
	w.wall, w.monotonic = wall, monotonic
	return w.steadySince
}

func (c *connectorFacts) isFailing() bool {
	return c.State == wire.ConnectorNotReady || c.State == wire.ConnectorSilent
}

// describeFailure quotes the connector's own words, so that they can't pass for the cluster's advice.
func (c *connectorFacts) describeFailure() string {
	if c.State == wire.ConnectorSilent {
		return fmt.Sprintf("%s is silent since %s", path.Base(c.Client), formatTime(c.HeardAt))
	}
	return fmt.Sprintf("%s is not ready, and says %q", path.Base(c.Client), c.Problem)
}

func (c *connectorFacts) describeFix() string {
	return fmt.Sprintf("On its server, run `systemctl status strongroom-connect@%[1]s` and `strongroom connect %[1]s check`. "+
		"If that server is gone for good, run `strongroom client suspend %s`.", c.Kind, c.Client)
}

// listService returns the connectors that stand in for one, with itself, and whether all of them fail.
func (f *facts) listService(of *connectorFacts) (service []connectorFacts, isDown bool) {
	isDown = true
	for _, c := range f.connectors {
		if c.Kind == of.Kind && c.tenant == of.tenant && c.State != wire.ConnectorNotChecked {
			service, isDown = append(service, c), isDown && c.isFailing()
		}
	}
	return service, isDown
}

func (c *connectorFacts) nameService() string {
	if c.tenant == "" {
		return c.Kind
	}
	return c.Kind + " of tenant " + c.tenant
}

// findDownServices reports each kind of a tenant's connectors that has no ready server left.
func findDownServices(f *facts) (all []wire.Trouble) {
	for _, c := range f.connectors {
		if !c.isFailing() {
			continue
		}
		service, isDown := f.listService(&c)
		if !isDown || service[0].Client != c.Client {
			continue
		}

		var failures []string
		for _, server := range service[:min(len(service), 3)] {
			failures = append(failures, server.describeFailure())
		}
		if more := len(service) - len(failures); more > 0 {
			failures = append(failures, fmt.Sprintf("%d more fail", more))
		}
		all = append(all, wire.Trouble{
			Severity: wire.SeverityCritical, StopsSignIns: slices.Contains(signInKinds, c.Kind), Subject: c.nameService(),
			Text: c.nameService() + " has no ready server: " + strings.Join(failures, "; "), Fix: c.describeFix(),
		})
	}
	return all
}

// findSuspendedTenants reports those whose clients would otherwise sign users in. Their keys can't be renewed, so a tenant
// that is closed for good drops out by itself.
func findSuspendedTenants(f *facts) (all []wire.Trouble) {
	var tenants []string
	for _, c := range f.clients {
		hasValidKey := !c.Replaced && f.now.Before(node.Moment(min(c.Ends, c.RenewUntil)))
		if c.isOfSuspendedTenant() && c.SignsIn() && hasValidKey && !slices.Contains(tenants, c.Tenant()) {
			tenants = append(tenants, c.Tenant())
		}
	}

	for _, tenant := range tenants {
		all = append(all, wire.Trouble{
			Severity: wire.SeverityCritical, StopsSignIns: true, Subject: "tenant " + tenant,
			Text: "the tenant " + tenant + " is suspended, so its clients are rejected",
			Fix:  "Run `strongroom tenant reopen " + tenant + "`. If it is closed for good, suspend its clients too.",
		})
	}
	return all
}

// findFailingConnectors reports those whose service has another server that is ready.
func findFailingConnectors(f *facts) (all []wire.Trouble) {
	for _, c := range f.connectors {
		if !c.isFailing() {
			continue
		}
		_, isDown := f.listService(&c)
		all = append(all, warnIf(!isDown, wire.Trouble{
			Subject: c.Kind + " " + c.Client, Text: c.nameService() + ": " + c.describeFailure(), Fix: c.describeFix(),
		})...)
	}
	return all
}
