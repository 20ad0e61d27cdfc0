package connect

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect/pam"
	"strongroom.internal/appliance/internal/connect/pamcheck"
	"strongroom.internal/appliance/internal/people/access"
)

// DescribePAM returns a Connector for the check of some PAM services, and for explanations. It can't be run.
func DescribePAM(services ...string) Connector {
	var applications []access.Application
	for _, name := range services {
		applications = append(applications, pam.DescribeService(name))
	}
	return describePAMApplications(applications)
}

// TryPAM is Connector.Try for the PAM services of a machine. It also judges their stacks, and sshd.
func TryPAM(ctx context.Context, machine pamcheck.Machine, log hclog.Logger) (*TrialResult, error) {
	report := machine.Inspect(ctx)
	var applications []access.Application
	for _, name := range report.Services {
		application := pam.DescribeService(name)
		application.IgnoresAddress = application.IgnoresAddress || slices.Contains(report.WithoutAddress, name)
		applications = append(applications, application)
	}

	result, err := describePAMApplications(applications).Try(ctx, Trial{Config: machine.Config}, log)
	if result == nil {
		return nil, err
	}
	for _, note := range report.Notes {
		log.Warn(note)
	}
	result.NotChecked = slices.Concat(result.NotChecked, report.Unjudged, report.OutOfScope)

	switch {
	case len(report.Faults) > 0:
		result.OK = Fails
		if term.ExitCode(err) == term.ExitNotChecked {
			err = nil
		}
		return result, errors.Join(append(report.Faults, err)...)
	case err == nil && len(report.Unjudged) > 0:
		result.OK = NotChecked
		return result, term.WithExit(term.ExitNotChecked, errors.New("not checked: "+strings.Join(report.Unjudged, "; ")))
	}
	return result, err
}

func describePAMApplications(applications []access.Application) Connector {
	open := func(s *service, path string) (func(context.Context) error, error) {
		var file ClientFile
		report, err := config.Decode(path, &file)
		if err != nil {
			return nil, err
		}
		people, names := file.LDAP.newDirectory(report), typed.NameRules(file.nameSettings)
		report.Add(names.CheckDomains())
		file.Nodes, err = NodeAddresses(file.Nodes)
		if report.Add(err); report.Err() != nil {
			return nil, report.Err()
		}

		settings := serviceConfig{ClientConfig: file.ClientConfig}
		if err := s.createClusterClient(settings, (*client.Client).CanVerify); err != nil {
			return nil, err
		}
		s.requiredProbe = s.cluster.CanVerify
		s.useDirectory(people)
		s.names = names
		s.openGate()
		s.access.mayServeOthers = true
		s.access.applications = applications
		return nil, nil
	}
	return Connector{Name: pamName, Role: "verifier", open: open}
}

const pamName = "pam"

// warnOfUncheckedServices names the applications that rules have, and that the check wasn't asked about.
func (s *service) warnOfUncheckedServices(list *wire.AccessRules) {
	unchecked := map[string]bool{}
	for _, rule := range list.Rules {
		for _, name := range rule.Applications {
			unchecked[name] = true
		}
	}
	delete(unchecked, wire.MyAccount)
	for _, checked := range s.access.applications {
		delete(unchecked, checked.Name)
	}

	if len(unchecked) > 0 {
		const text = "the rules for %+q aren't checked: add those that are PAM services of this machine to --service"
		s.log.Warn(fmt.Sprintf(text, slices.Sorted(maps.Keys(unchecked))))
	}
}
