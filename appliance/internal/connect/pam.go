package connect

import (
	"context"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/connect/pam"
)

// DescribePAM returns a Connector for the check of some PAM services, and for explanations. It can't be run.
func DescribePAM(services ...string) Connector {
	open := func(s *service, path string) (func(context.Context) error, error) {
		var file ClientFile
		report, err := config.Decode(path, &file)
		if err != nil {
			return nil, err
		}
		people := file.LDAP.newDirectory(report)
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
		s.openGate()
		for _, name := range services {
			s.access.applications = append(s.access.applications, pam.DescribeService(name))
		}
		return nil, nil
	}
	return Connector{Name: pamName, open: open}
}

const pamName = "pam"
