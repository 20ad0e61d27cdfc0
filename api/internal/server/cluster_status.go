package server

import (
	"context"
	"net/http"
	"strings"

	"github.com/prometheus/common/expfmt"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

func (a *API) reportConnector(ctx context.Context, c *call, r *wire.ConnectorReport) (none, error) {
	report := &machine.ConnectorReport{Client: c.Identity, Kind: r.Kind, Problem: cleanConnectorProblem(r.Problem)}
	if report.Validate() != nil {
		return none{}, invalidField("kind", node.NameRule)
	}
	return none{}, a.node.ReportConnector(ctx, report)
}

// cleanConnectorProblem returns a short line of printable ASCII. It has no backticks, which mark commands in the status.
func cleanConnectorProblem(problem string) string {
	line := strings.Map(func(c rune) rune {
		switch {
		case c == '`':
			return '\''
		case c == '\n':
			return ' '
		case c < ' ' || c > '~':
			return '?'
		}
		return c
	}, problem)
	return line[:min(len(line), machine.MaxConnectorProblem)]
}

// listWaitingProposals leaves out those about accounts that officers decide.
func (a *API) listWaitingProposals(s machine.State) (waiting []wire.WaitingProposal, err error) {
	all, err := s.Proposals()
	if err != nil {
		return nil, err
	}
	roster, _, err := s.Roster()

	for _, p := range all {
		if !p.Open(a.node.Time()) || p.Roster != roster.Number || p.Act.OfficersTenant() != "" {
			continue
		}
		_, rest, _ := strings.Cut(p.Text, "\nact: ")
		act, _, _ := strings.Cut(rest, "\n")
		waiting = append(waiting, wire.WaitingProposal{ID: p.ID, Act: act, ProposedBy: p.By, ExpiresAt: node.Moment(p.Expiry())})
	}
	return waiting, err
}

func (a *API) getDiagnostics(context.Context, *call, *none) (*wire.Diagnostics, error) {
	var diagnostics wire.Diagnostics
	if a.diagnose != nil {
		diagnostics = a.diagnose()
	}

	families, _ := a.registry.Gather() // a collector that fails leaves the others
	var metrics strings.Builder
	for _, family := range families {
		if _, err := expfmt.MetricFamilyToText(&metrics, family); err != nil {
			return nil, err
		}
	}
	diagnostics.Metrics = metrics.String()
	return &diagnostics, nil
}

type localCallerKey struct{}

// Local returns a handler that treats each request as a monitor's, without a certificate. The caller must know that it
// comes from root on this machine.
func (a *API) Local() http.Handler {
	caller := node.Caller{Identity: node.SPIFFE(a.trustDomain, node.Peer.String(), a.node.NodeID).String(), Role: node.Monitor}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), localCallerKey{}, caller)))
	})
}
