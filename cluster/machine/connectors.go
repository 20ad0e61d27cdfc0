package machine

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
)

// LevelConnectors is the feature level from which the cluster records what connectors report, and admits monitors.
const LevelConnectors = account.LevelSafeDefaults

// Limits of the reports of connectors.
const (
	MaxConnectorKind    = 32  // bytes
	MaxConnectorProblem = 300 // bytes

	maxConnectorsOfClient = 8 // kinds that share a key; more push out the one that has reported longest ago
	// minConnectorReportGap bounds the commands that the replicas of one connector can cause.
	minConnectorReportGap account.Time = 5000
)

// ConnectorReport is a running connector's word on whether it is ready. Its texts are untrusted.
type ConnectorReport struct {
	Client  string `cbor:"1,keyasint"` // SPIFFE ID
	Kind    string `cbor:"2,keyasint"`
	Problem string `cbor:"3,keyasint,omitempty"` // empty: it is ready
}

// Connector is what the cluster has heard from the connectors of one kind that share a client's key.
type Connector struct {
	Kind      string       `cbor:"1,keyasint"`
	ReadyAt   account.Time `cbor:"2,keyasint,omitempty"` // of the last report without a problem
	ProblemAt account.Time `cbor:"3,keyasint,omitempty"`
	Problem   string       `cbor:"4,keyasint,omitempty"`
}

// HeardAt returns the time of the last report.
func (c *Connector) HeardAt() account.Time { return max(c.ReadyAt, c.ProblemAt) }

// Connectors returns what the connectors with a client's key have reported.
func (s State) Connectors(client string) ([]Connector, error) {
	return readOrZero[[]Connector](s, connectorsPrefix+client)
}

// Validate refuses a report that is too long, or has other characters than printable ASCII.
func (r *ConnectorReport) Validate() error {
	isUnprintable := func(c rune) bool { return c < ' ' || c > '~' }
	if len(r.Kind) > MaxConnectorKind || !isValidOperatorName(r.Kind) {
		return errors.New("a connector's kind must be a short name")
	}
	if len(r.Problem) > MaxConnectorProblem || strings.ContainsFunc(r.Problem, isUnprintable) {
		return errors.New("a connector's problem must be a short line of printable ASCII")
	}
	return nil
}

// IsNews reports whether the report has to be recorded: none like it was in the last seconds.
func (r *ConnectorReport) IsNews(s State, now account.Time) (bool, error) {
	all, err := s.Connectors(r.Client)
	if err != nil {
		return false, err
	}

	isRecent := func(t account.Time) bool { return t <= now && now-t < minConnectorReportGap }
	i := slices.IndexFunc(all, func(c Connector) bool { return c.Kind == r.Kind })
	switch {
	case i < 0:
		return !slices.ContainsFunc(all, func(c Connector) bool {
			return len(all) == maxConnectorsOfClient && isRecent(c.HeardAt())
		}), nil
	case r.Problem == "":
		return !isRecent(all[i].ReadyAt) || all[i].ReadyAt < all[i].ProblemAt, nil
	}
	return !isRecent(all[i].ProblemAt), nil
}

func (r *ConnectorReport) record(tx Tx, now account.Time) error {
	state := State{tx}
	isKnown, errLevel := state.AtLeast(LevelConnectors)
	clients, errClients := state.Clients()
	all, errAll := state.Connectors(r.Client)
	if err := errors.Join(errLevel, errClients, errAll); err != nil {
		return err
	}
	if !isKnown || !slices.ContainsFunc(clients, func(c Client) bool { return c.Identity == r.Client }) {
		return nil
	}

	next := Connector{Kind: r.Kind}
	if i := slices.IndexFunc(all, func(c Connector) bool { return c.Kind == r.Kind }); i >= 0 {
		next = all[i]
		all = slices.Delete(all, i, i+1)
	}
	if next.HeardAt() > now+minConnectorReportGap { // the clocks were ahead
		next = Connector{Kind: r.Kind}
	}
	if r.Problem == "" {
		next.ReadyAt = now
	} else {
		next.ProblemAt, next.Problem = now, r.Problem
	}

	all = append(all, next)
	slices.SortStableFunc(all, func(a, b Connector) int { return cmp.Compare(b.HeardAt(), a.HeardAt()) })
	tx.Set([]byte(connectorsPrefix+r.Client), Encode(all[:min(len(all), maxConnectorsOfClient)]))
	return nil
}

// Tenant returns the client's tenant, or "" for an auditor or a monitor.
func (c *Client) Tenant() string {
	tenant, _ := c.tenantAndRole()
	return tenant
}
