package health

import (
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

func TestConnectorStateFollowsItsReports(t *testing.T) {
	now := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	ago := func(seconds int) account.Time { return account.Time(now.UnixMilli() - 1000*int64(seconds)) }
	const long = 3600

	for name, c := range map[string]struct {
		ready, problem, hearing int // seconds ago
		want                    string
	}{
		"a report":                  {5, long, long, wire.ConnectorReady},
		"a restart":                 {40, long, long, wire.ConnectorReady},
		"a stop":                    {50, long, long, wire.ConnectorSilent},
		"a problem":                 {30, 5, long, wire.ConnectorNotReady},
		"one replica of two":        {8, 5, long, wire.ConnectorReady},
		"a problem, then a stop":    {long, 50, long, wire.ConnectorSilent},
		"the cluster has been down": {long, long, 20, wire.ConnectorNotChecked},
		"a month of silence":        {31 * 24 * long, 31 * 24 * long, long, wire.ConnectorNotChecked},
	} {
		reported := &machine.Connector{ReadyAt: ago(c.ready), ProblemAt: ago(c.problem)}
		if got := judgeConnector(reported, now, now.Add(-time.Duration(c.hearing)*time.Second)); got != c.want {
			t.Errorf("%s: the state is %q, want %q", name, got, c.want)
		}
	}
}

func TestServiceIsCriticalOnlyWithoutAReadyServer(t *testing.T) {
	connector := func(tenant, name, kind, state string) connectorFacts {
		return connectorFacts{wire.Connector{Client: "spiffe://td/" + name, Kind: kind, State: state, Problem: `"down"`}, tenant}
	}
	f := &facts{connectors: []connectorFacts{
		connector("acme", "vpn-1", "radius", wire.ConnectorNotReady), connector("acme", "vpn-2", "radius", wire.ConnectorSilent),
		connector("shop", "vpn-3", "radius", wire.ConnectorReady), connector("shop", "vpn-4", "radius", wire.ConnectorSilent),
		connector("acme", "web-1", "portal", wire.ConnectorReady), connector("acme", "pam-1", "", wire.ConnectorNotChecked),
	}}

	down, failing := findDownServices(f), findFailingConnectors(f)
	const want = `radius of tenant acme has no ready server: vpn-1 is not ready, and says "\"down\""; vpn-2 is silent`
	if len(down) != 1 || !down[0].StopsSignIns || !strings.HasPrefix(down[0].Text, want) {
		t.Errorf("the services that are down: %+v", down)
	}
	if len(failing) != 1 || failing[0].Severity != wire.SeverityWarning || !strings.Contains(failing[0].Text, "vpn-4") {
		t.Errorf("the connectors that fail: %+v", failing)
	}
}

func TestStepOfTheClockRestartsTheWaitForReports(t *testing.T) {
	var w stepWatch
	start := time.Unix(1e9, 0)
	w.noteReading(start, start)

	if got := w.noteReading(start.Add(time.Hour), start.Add(time.Hour)); !got.Equal(start) {
		t.Errorf("without a step, the clock is steady since %v", got)
	}
	if got := w.noteReading(start.Add(oneDay), start.Add(2*time.Hour)); !got.Equal(start.Add(oneDay)) {
		t.Errorf("after a step, the clock is steady since %v", got)
	}
}
