package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/daemon"
	"strongroom.internal/appliance/internal/node/datadir"
)

// inspector asks single nodes about themselves, and doesn't repeat a question. It keeps its connections, because each new one
// costs the node a signature in its module.
type inspector struct {
	cluster   *client.Client // for questions that any node can answer; nil on a node, without a key
	nodes     []string       // API addresses, from the flags or the client's configuration
	transport *http.Transport
}

// nodeQueryTimeout bounds the question to one node, so that a dead one doesn't hold up the table.
const nodeQueryTimeout = 3 * time.Second

// nodeConnectTimeout ends sooner, so that the error says whether DNS or the node is silent.
const nodeConnectTimeout = nodeQueryTimeout - 200*time.Millisecond

func (o *connection) newInspector() (*inspector, error) {
	cluster, settings, err := o.connect()
	if err != nil {
		return nil, err
	}
	return &inspector{cluster, settings.Nodes, &http.Transport{
		TLSClientConfig: settings.TLS.Clone(), ForceAttemptHTTP2: true, TLSHandshakeTimeout: nodeQueryTimeout,
		DialContext: client.Dialer{Timeout: nodeConnectTimeout}.DialContext,
		HTTP2:       &http.HTTP2Config{SendPingTimeout: nodeQueryTimeout, PingTimeout: nodeQueryTimeout},
	}}, nil
}

// newInspectorAnywhere is newInspector, but on a node it needs no key. path is the node's configuration, if a flag names one.
func (o *connection) newInspectorAnywhere(path string) (*inspector, error) {
	path = o.chooseNodeConfig(path)
	if path == "" {
		return o.newInspector()
	}
	cfg, err := config.Read(path)
	if err != nil {
		return nil, err
	}

	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return daemon.DialLocal(ctx, cfg) }
	return &inspector{nodes: []string{cfg.APIAddress()}, transport: &http.Transport{DialTLSContext: dial}}, nil
}

// chooseNodeConfig returns the configuration of the node on this machine, or "" if the command is to use a key.
func (o *connection) chooseNodeConfig(named string) string {
	if named != "" || len(o.listKnownNodes()) > 0 || o.credentials != "" || o.configPath != "" {
		return named
	}
	if _, err := os.Stat(datadir.DefaultConfig); err != nil {
		return ""
	}
	return datadir.DefaultConfig
}

const nodeConfigHelp = "Configuration of the node on this machine, which root asks without a key " +
	"(default: " + datadir.DefaultConfig + ", if no nodes are configured)"

// describeCluster returns the cluster as the first node that answers sees it.
func (in *inspector) describeCluster(ctx context.Context) (*wire.Cluster, error) {
	if in.cluster != nil {
		seen, err := in.cluster.GetCluster(ctx)
		if err != nil {
			return nil, explainNoNodeAnswers(err)
		}
		return seen, nil
	}

	seen := new(wire.Cluster)
	if err := in.getJSON(ctx, in.nodes[0], "/v1/cluster", seen); err != nil {
		return nil, fmt.Errorf("%w\n  Run this as root. If the node is down, `strongroom health` and "+
			"`journalctl -u strongroom -u strongroom-module` say why, and another node has the status", err)
	}
	return seen, nil
}

func (in *inspector) close() {
	if in.cluster != nil {
		in.cluster.Close()
	}
	in.transport.CloseIdleConnections()
}

// get returns the answer of a node, or its *wire.Problem.
func (in *inspector) get(ctx context.Context, address, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, nodeQueryTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+path, nil)
	if err != nil {
		return nil, fmt.Errorf("asking %s: %w", address, err)
	}
	answer, err := in.transport.RoundTrip(r)
	if err != nil {
		if strings.Contains(err.Error(), "tls: internal error") {
			err = errors.New("it can't use its module, so it can't open connections; its log says why")
		}
		return nil, fmt.Errorf("asking %s: %w", address, err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, 4<<20))
	if p := new(wire.Problem); err == nil && answer.StatusCode >= 300 {
		if err = wire.Unmarshal(body, p); err == nil {
			return nil, p
		}
	}
	if err != nil {
		return nil, fmt.Errorf("reading the answer of %s: %w", address, err)
	}
	return body, nil
}

// getJSON is get for an answer in JSON.
func (in *inspector) getJSON(ctx context.Context, address, path string, answer any) error {
	body, err := in.get(ctx, address, path)
	if err != nil {
		return err
	}
	return wire.Unmarshal(body, answer)
}

// fetchFailedChecks returns the readiness checks that a node fails.
func (in *inspector) fetchFailedChecks(ctx context.Context, address string) ([]wire.FieldError, error) {
	_, err := in.get(ctx, address, "/readyz")
	if p, is := errors.AsType[*wire.Problem](err); is && len(p.Errors) > 0 {
		return p.Errors, nil
	}
	return nil, err
}

// fetchTenantsFromLeader reads tenants from the leader, which alone knows why a webhook fails. If the leader is out of
// reach, any node answers.
func (in *inspector) fetchTenantsFromLeader(ctx context.Context, names ...string) ([]*wire.Tenant, error) {
	seen, err := in.cluster.GetCluster(ctx)
	if err != nil {
		return nil, err
	}
	leader := slices.IndexFunc(seen.Nodes, func(n wire.Node) bool { return n.Leader })

	var all []*wire.Tenant
	for _, name := range names {
		t := &wire.Tenant{}
		if leader < 0 || in.getJSON(ctx, seen.Nodes[leader].APIAddress, "/v1/tenants/"+name, t) != nil {
			leader = -1
			if t, err = in.cluster.GetTenant(ctx, name); err != nil {
				return nil, err
			}
		}
		all = append(all, t)
	}
	return all, nil
}
