package connect

import (
	"context"
	_ "embed"
	"fmt"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/httpserver"
	"strongroom.internal/appliance/internal/connect/agent"
)

//go:embed agent.example.toml
var agentExample string

// Agent gives a front-end on the same machine the API without TLS.
var Agent = Connector{
	Name: "agent", Role: "verifier, enroller or frontend", Example: agentExample, open: openAgent,
	Short: "Serve the API as plain HTTP to your own sign-in service",
	Long:  "Answers on a Unix socket, or on loopback with a token. It handles TLS, failover and retries for a front-end.",
}

// agentSettings is the TOML file of `strongroom connect agent`.
type agentSettings struct {
	serviceConfig
	// The Unix socket on which the agent answers. It gets the mode 0660. Give this, `listen`, or both. Limits: up to 107 bytes.
	Socket string `toml:"socket" path:""`
	// The address on which the agent answers callers that have the token. Outside a pod, keep the port below 1024.
	// Limits: IP:PORT on loopback; needs `token_file`.
	Listen string `toml:"listen"`
	// The file with the bearer token for `listen`. Limits: one line of 32 to 253 bytes, mode 600 or 440.
	TokenFile string `toml:"token_file" path:""`
}

// agentStopTime lets a verification finish that has to try all nodes.
const agentStopTime = 15 * time.Second

func openAgent(s *service, path string) (func(context.Context) error, error) {
	var settings agentSettings
	report, err := decodeSettings("agent", path, &settings)
	if err != nil {
		return nil, err
	}
	settings.normaliseNodes(report)
	token := settings.checkListeners(report)
	if err := report.Err(); err != nil {
		return nil, err
	}
	if err := s.createClusterClient(settings.serviceConfig, probeAsFrontEnd); err != nil {
		return nil, err
	}
	s.requiredProbe = func(ctx context.Context) error { return probeAsFrontEnd(s.cluster, ctx) }
	s.collectors = append(s.collectors, s.newExpiryCollector())
	return func(ctx context.Context) error { return settings.serve(ctx, s, token) }, nil
}

// checkListeners validates the settings socket, listen and token_file. It returns the token, if the agent needs one.
func (a agentSettings) checkListeners(report config.Report) (token wire.Secret) {
	if len(a.Socket) > maxSocketPath {
		report.Addf("socket: %s is longer than %d bytes, the limit of Linux; choose a folder such as /run", a.Socket, maxSocketPath)
	}
	switch {
	case a.Listen != "":
		if err := checkLoopback(a.Listen); err != nil {
			report.Addf("%w", err)
		}
		file := secretFile{key: "token_file", path: a.TokenFile, what: "the agent's token", least: 32, most: maxSharedSecret}
		return moveToWireSecret(file.readTrimmed(report))
	case a.Socket == "":
		report.Addf("socket: is needed, or listen and token_file")
	case a.TokenFile != "":
		report.Addf("token_file: can only be used with listen; the socket's group decides who can use the socket")
	}
	return token
}

// probeAsFrontEnd is the agent's health check.
// It passes if the cluster is ready and the key is that of a verifier or an enroller.
func probeAsFrontEnd(cluster *client.Client, ctx context.Context) error {
	if _, err := cluster.GetEligibility(ctx, wire.EligibilityQuery{Platform: "none"}); err != nil {
		return err
	}
	if err := refuseHelpdeskKey(ctx, cluster); err != nil {
		return err
	}
	return cluster.Readyz(ctx)
}

// refuseHelpdeskKey fails for the key of a help desk, which can read accounts, but can neither verify nor enrol. It
// asks for a receipt, which only verifiers and enrollers may do.
func refuseHelpdeskKey(ctx context.Context, cluster *client.Client) error {
	if _, err := cluster.GetReceipt(ctx, "health-check", "none"); !client.IsRejection(err) {
		return err
	}
	return nil
}

func (a agentSettings) serve(ctx context.Context, s *service, token wire.Secret) error {
	health := httpserver.NewHealthHandler(http.NotFoundHandler(), s.runHealthChecks)
	handler := agent.NewHandler(s.cluster, health)
	handlers := map[net.Listener]http.Handler{}
	if a.Socket != "" {
		socket, err := listenUnix(a.Socket)
		if err != nil {
			return fmt.Errorf("socket: %w", err)
		}
		defer socket.Close()
		handlers[socket] = handler
	}
	if a.Listen != "" {
		socket, err := ListenLoopback(a.Listen)
		if err != nil {
			return err
		}
		handlers[socket] = agent.RequireToken([]byte(token.Reveal()), handler)
	}
	servers, ctx := errgroup.WithContext(ctx)
	for socket, h := range handlers {
		server := httpserver.Server{
			Handler: s.withRequestCounting(h), Limits: httpserver.ConnectorLimits(), StopTime: agentStopTime,
			OnRefusal: s.refusals.newRecorder(mainListener),
		}
		s.log.Info("listening", "address", socket.Addr().String())
		servers.Go(func() error { return server.Serve(ctx, socket) })
	}
	return servers.Wait()
}
