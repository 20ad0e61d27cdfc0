package connect

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/people/directory"
)

// serviceConfig has the settings of all connectors that have a key.
type serviceConfig struct {
	ClientConfig
	// The connector renews its key. Turn it off for [replicas](agent.md#replicas), which only read their folder.
	Renew bool `toml:"renew" default:"true"`
	monitoringSettings
}

type monitoringSettings struct {
	// The address of `/metrics`, `/livez` and `/readyz`, over plain HTTP. Keep it on an internal network. Default: off.
	// Limits: HOST:PORT.
	MetricsListen string `toml:"metrics_listen"`
}

// service has what all connectors share: the client, the renewal of its key, metrics and the health check.
type service struct {
	*monitor
	config   serviceConfig
	cluster  *client.Client
	cleanups []func()
	access   accessSettings

	directory      *directory.Directory // nil without [ldap]
	names          typed.NameRules
	advisoryProbes []func(context.Context) []error
	requiredProbe  func(context.Context) error      // Try fails unless it passes; nil: there is none
	tryPortal      func(Trial) (PortalTrial, error) // nil for other connectors
	probeCluster   func(context.Context) error      // nil without a key
	uncheckedPeers []string                         // the servers that Try doesn't contact
}

// Check reads the configuration and the files that it names. It listens nowhere, and asks nobody.
func (k Connector) Check(path string, log hclog.Logger) error {
	s := &service{monitor: newMonitor(k.Name, log)}
	defer s.close()
	if _, err := k.warnAndOpen(s, path); err != nil {
		return term.WithExit(term.ExitConfig, err)
	}
	return nil
}

// stopTimeout is how long a connector may take to end. That is more than its listeners give the requests under way.
const stopTimeout = 20 * time.Second

// Run serves until ctx ends. It then waits for nothing that hangs.
func (k Connector) Run(ctx context.Context, path string, log hclog.Logger) error {
	ended := make(chan error, 1)
	go func() { ended <- k.openAndServe(ctx, path, log) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}

	select {
	case err := <-ended:
		return err
	case <-time.After(stopTimeout):
		log.Warn("ending without waiting for a background task that hangs")
		return nil
	}
}

func (k Connector) openAndServe(ctx context.Context, path string, log hclog.Logger) error {
	s := &service{monitor: newMonitor(k.Name, log)}
	defer s.close()
	serve, err := k.warnAndOpen(s, path)
	if err != nil {
		return term.WithExit(term.ExitConfig, errors.Join(err, k.checkServiceAccess(path)))
	}
	if s.directory != nil {
		s.directory.RecordGroups()
		s.watchServers(s.directory)
		go s.directory.KeepProbing(ctx)
	}
	if s.directory != nil || s.access.gate != nil {
		s.startWatchingGroups(ctx)
	}
	if len(s.access.applications) > 0 {
		s.startWatchingClosures(ctx)
	}
	if !k.Keyless {
		s.startWatchingCluster(ctx)
	}
	folder := client.Folder(s.config.Credentials)
	if s.config.MetricsListen != "" {
		stop, err := s.serveMonitoring(s.config.MetricsListen, folder)
		if err != nil {
			return fmt.Errorf("listening for monitoring (metrics_listen): %w", err)
		}
		defer stop()
	}
	if k.Keyless {
		return serve(ctx)
	}
	go s.keepKeyCurrent(ctx, folder, s.cluster)
	defer s.startReporting(ctx, k.Name)()
	return serve(ctx)
}

// keepKeyCurrent renews a key until ctx ends, or follows the renewals of somebody else.
func (s *service) keepKeyCurrent(ctx context.Context, key client.Folder, cluster *client.Client) {
	if !s.renewsKey(key) {
		key.FollowRenewals(ctx, cluster, func(err error) {
			s.log.Error("no key of this connector is confirmed; will try again", "folder", key, "error", err)
		})
		return
	}
	key.KeepRenewed(ctx, cluster, func(err error) {
		s.log.Error("the key of this connector is not renewed; will try again", "folder", key, "error", err)
	})
}

func (s *service) renewsKey(key client.Folder) bool { return s.config.Renew && !key.IsShared() }

// warnAndOpen logs the warnings about a configuration, and opens the connector.
// The warnings come first, because they may explain an error.
func (k Connector) warnAndOpen(s *service, path string) (serve func(context.Context) error, err error) {
	for _, warning := range Warnings(path) {
		s.log.Warn(warning)
	}

	s.collectors = append(s.collectors, s.newCertificateCollector(findOwnCertificates(path)))
	return k.open(s, path)
}

// createClusterClient makes s.cluster. probe is the health check: a cheap question that needs the key and the role of the
// connector.
func (s *service) createClusterClient(c serviceConfig, probe func(*client.Client, context.Context) error) error {
	if err := c.checkMetricsListen(); err != nil {
		return err
	}
	if c.Credentials == "" {
		return errors.New("credentials: is needed, a folder")
	}
	s.config = c
	var err error
	if s.cluster, err = s.createClientWithKey(client.Folder(c.Credentials)); err != nil {
		return err
	}
	s.probeCluster = func(ctx context.Context) error { return probe(s.cluster, ctx) }
	s.addHealthCheck(checkCluster, s.probeCluster)
	return nil
}

// createClientWithKey makes a client for the nodes of s.config. Only the key of s.cluster is renewed by itself.
func (s *service) createClientWithKey(key client.Folder) (*client.Client, error) {
	credentials, err := key.TLS()
	if err != nil {
		return nil, err
	}
	if s.renewsKey(key) && platform.CheckAccess(string(key), platform.Write) != nil {
		s.log.Warn(`the key will expire, because this connector can't write its folder. See "Replicas" in agent.md`, "folder", key)
	}
	cluster, err := client.New(client.Config{Nodes: s.config.Nodes, TLS: credentials, KnownAccountsOnly: true})
	if err == nil {
		s.onClose(cluster.Close)
	}
	return cluster, err
}

func (c monitoringSettings) checkMetricsListen() error {
	if c.MetricsListen != "" {
		_, port, _ := net.SplitHostPort(c.MetricsListen)
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return fmt.Errorf(`metrics_listen: %q must be HOST:PORT, such as "127.0.0.1:7303"`, c.MetricsListen)
		}
	}
	return nil
}

// onClose has f called when the connector has ended, or could not be opened.
func (s *service) onClose(f func()) { s.cleanups = append(s.cleanups, f) }

func (s *service) close() {
	for _, f := range slices.Backward(s.cleanups) {
		f()
	}
}
