package machine

import (
	"fmt"
	"testing"
)

func TestConnectorReportsAreKeptOnlyForClientsAtTheirLevel(t *testing.T) {
	for _, c := range []struct {
		level  uint32
		client string
		want   int
	}{
		{LevelConnectors, web, maxConnectorsOfClient},
		{LevelConnectors, "spiffe://test/auditor/nobody", 0},
		{LevelConnectors - 1, web, 0},
	} {
		m, _ := foundedAtLevel(t, c.level)
		m.Set(clientKey([32]byte{}), Encode(Client{Identity: web}))
		for i := range 2 * maxConnectorsOfClient {
			m.report(t, ReportCommand{Time: 1000, Connector: &ConnectorReport{Client: c.client, Kind: fmt.Sprint("kind", i)}})
		}

		if got := len(must(State{m}.Connectors(c.client))); got != c.want {
			t.Errorf("level %d, %s: %d connectors are kept, want %d", c.level, c.client, got, c.want)
		}
	}
}

func TestConnectorReportWithControlCharactersIsRefused(t *testing.T) {
	for _, report := range []ConnectorReport{{Kind: "radius", Problem: "\x1b[2J"}, {Kind: "a b"}, {}} {
		if (&ReportCommand{Connector: &report}).check() == nil {
			t.Errorf("%+v passes", report)
		}
	}
}
