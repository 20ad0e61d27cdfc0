package connect

import (
	"context"
	"crypto/tls"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync/atomic"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/certfile"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/connect/siem"
)

//go:embed siem.example.toml
var siemExample string

// SIEM sends each entry of the key-usage log to a SIEM.
var SIEM = Connector{
	Name: "siem", Role: "auditor", Example: siemExample, open: openSIEM,
	Short: "Forward the audit log to a SIEM",
	Long: `Sends each entry as a JSON event over syslog (RFC 5424, TLS), or appends it to a file: in order, and at least once. While
the SIEM is unreachable, the events wait in the log. strongroom audit compare finds the events that a SIEM has lost.`,
}

// siemSettings is the TOML file of `strongroom connect siem`.
type siemSettings struct {
	serviceConfig
	// The file to which events are appended. Limits: give either this or `syslog`.
	File string `toml:"file" path:""`
	// The receiver of syslog over TLS. Limits: HOST:PORT; give either this or `file`.
	Syslog string `toml:"syslog"`
	// The CA of the receiver's certificate, in PEM, DER or PKCS #7. Default: those of the system.
	Authority string `toml:"syslog_authority" path:""`
	// The client certificate for a receiver that asks for one, in PEM, DER or PKCS #7. Limits: needs `syslog_key`.
	Certificate string `toml:"syslog_certificate" path:""`
	// That certificate's private key, in PEM or DER. Limits: needs `syslog_certificate`.
	Key string `toml:"syslog_key" path:""`
}

func openSIEM(s *service, path string) (func(context.Context) error, error) {
	var cfg siemSettings
	if err := config.ReadInto(path, &cfg); err != nil {
		return nil, err
	}
	sink, err := cfg.newSink()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if err := s.createClusterClient(cfg.serviceConfig, checkLogAccess); err != nil {
		return nil, err
	}
	var last atomic.Pointer[error] // of the last attempt
	last.Store(new(error))
	s.uncheckedPeers = append(s.uncheckedPeers, "the SIEM")
	s.addHealthCheck("siem", func(context.Context) error { return *last.Load() })
	watchedSink := func(ctx context.Context, events []siem.Event) error {
		end := s.tasks.begin("forwarding events", stallLimit)
		defer end(nil) // the health check reports a failure
		return sink(ctx, events)
	}
	positionFile := filepath.Join(cfg.Credentials, "siem-position.json")
	f := siem.Forwarder{Cluster: s.cluster, Sink: watchedSink, PositionFile: positionFile, Log: s.log}
	f.Report = func(sent int, err error) {
		last.Store(&err)
		if s.countRequests(outcomeDone, sent); err != nil {
			s.countRequests(outcomeFailed, 1)
		}
	}
	return f.Run, nil
}

func checkLogAccess(c *client.Client, ctx context.Context) error {
	_, err := c.GetLog(ctx)
	return err
}

func (c *siemSettings) newSink() (siem.Sink, error) {
	if (c.File == "") == (c.Syslog == "") {
		return nil, errors.New("give either syslog or file")
	}
	if c.File != "" {
		return siem.File(c.File), nil
	}
	if _, _, err := net.SplitHostPort(c.Syslog); err != nil {
		return nil, fmt.Errorf("syslog: %q must be HOST:PORT", c.Syslog)
	}
	config := &tls.Config{}
	if c.Authority != "" {
		authorities, err := certfile.Read(c.Authority)
		if err != nil {
			return nil, fmt.Errorf("syslog_authority: %w", err)
		}
		config.RootCAs = authorities.Pool()
	}
	if c.Certificate != "" || c.Key != "" {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { // each time: it may be renewed
			pair, err := certfile.PairFiles{Certificates: c.Certificate, Key: c.Key}.Read()
			if err != nil {
				return nil, err
			}
			return pair.TLS(), nil
		}
		if _, err := config.GetClientCertificate(nil); err != nil {
			return nil, fmt.Errorf("syslog_certificate and syslog_key: %w", err)
		}
	}
	return siem.Syslog(c.Syslog, config), nil
}
