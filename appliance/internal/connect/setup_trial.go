package connect

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/base/config"
)

// The servers that TryForSetup asks. Its error wraps one of these if that server is at fault.
var (
	ErrDirectoryTrial = errors.New("trying the directory failed")
	ErrMailTrial      = errors.New("trying the mail server failed")
)

// SetupTrial is what TryForSetup has found.
type SetupTrial struct {
	Members  int // of the synchronisation: how many people get an account
	Warnings []string
}

// SetupSkips names the servers that TryForSetup leaves out, because their settings haven't changed.
type SetupSkips struct{ Directory, Mail bool }

// TryForSetup checks a configuration whose key the cluster may not know yet. Unlike Try, it also asks the mail server and no push
// service, and its error keeps the cause.
func (k Connector) TryForSetup(ctx context.Context, path string, skips SetupSkips) (trial SetupTrial, err error) {
	s := &service{monitor: newMonitor(k.Name, hclog.NewNullLogger())}
	defer s.close()
	if _, err := k.open(s, path); err != nil {
		return trial, err
	}
	var settings struct {
		Group string        `toml:"group"`
		LDAP  *ldapSettings `toml:"ldap"`
		SMTP  *smtpSettings `toml:"smtp"`
	}
	report, err := config.Decode(path, &settings) // open has read the other keys, and reported all problems
	if err != nil {
		return trial, err
	}
	people := settings.LDAP.newDirectory(report)
	if people != nil && !skips.Directory {
		for _, server := range people.CheckServers(ctx) {
			if server.Err != nil {
				return trial, fmt.Errorf("%w at %s: %w", ErrDirectoryTrial, server.Address, server.Err)
			}
			if server.Slowness != nil {
				trial.Warnings = append(trial.Warnings, fmt.Sprintf("ldap: %s: %v", server.Address, server.Slowness))
			}
		}
		if err := people.CheckDetectedKind(); err != nil {
			return trial, err
		}
	}
	if skips.Mail {
		settings.SMTP = nil
	}
	if server := settings.SMTP.newServer(report); server != nil {
		defer server.Close()
		if err := server.Ready(ctx); err != nil {
			return trial, fmt.Errorf("%w: %w", ErrMailTrial, err)
		}
		if err := server.CheckRelay(ctx); err != nil {
			trial.Warnings = append(trial.Warnings, err.Error())
		}
	}
	if skips.Directory {
		return trial, nil
	}
	if k.Name != Directory.Name {
		return trial, s.checkGroupsExist(ctx, path)
	}
	listed, err := people.Members(ctx, settings.Group)
	if err != nil {
		return trial, fmt.Errorf("%w: %w", ErrDirectoryTrial, err)
	}
	for _, p := range listed {
		if !p.HasLeft() && p.Account != "" {
			trial.Members++
		}
	}
	return trial, s.checkGroupsExist(ctx, path)
}

// checkGroupsExist reports a missing group as a problem of the configuration.
func (s *service) checkGroupsExist(ctx context.Context, path string) error {
	if s.directory == nil {
		return nil
	}
	missing, err := s.directory.FindMissingGroups(ctx, s.access.listGroupSettings())
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDirectoryTrial, err)
	}
	if len(missing) > 0 {
		return &config.Error{Path: path, Problems: missing}
	}
	return nil
}
