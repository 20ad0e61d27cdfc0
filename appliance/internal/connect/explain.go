package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/connect/pam"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
)

// Question asks whether somebody gets into an application.
type Question struct {
	Name        string // as they would type it
	Application string
	Gateway     int        // of those with this service, from 1; 0: the first
	Address     netip.Addr // invalid: unknown
	Draft       Draft      // nil: the tenant's rules hold as they are
	// DraftPolicy changes the other settings as a policy that isn't signed yet would; may be nil.
	DraftPolicy func(*access.Policy)
}

// Explainer answers questions with the configurations of the connectors that apply rules.
type Explainer struct {
	services []*service
	isPAM    bool // its one configuration is that of PAM, which serves any application
}

// OpenExplainer reads one configuration or, with an empty path, those of the package. It listens nowhere.
func OpenExplainer(path string, log hclog.Logger) (*Explainer, error) {
	paths := []string{path}
	if path == "" {
		paths = nil
		for _, k := range []Connector{Portal, RADIUS, PrivacyIDEA, LemonLDAP} {
			if _, err := os.Stat(k.PackagedConfig()); !errors.Is(err, fs.ErrNotExist) {
				paths = append(paths, k.PackagedConfig())
			}
		}
	}
	if len(paths) == 0 {
		const text = "this machine has neither a portal nor a RADIUS server: run this on one, or give --config"
		return nil, term.WithExit(term.ExitUsage, errors.New(text))
	}

	e := &Explainer{}
	for _, path := range paths {
		k := guessConnector(path)
		e.isPAM = k.Name == pamName
		s := &service{monitor: newMonitor(k.Name, log)}
		e.services = append(e.services, s)
		if _, err := k.open(s, path); err != nil {
			e.Close()
			return nil, term.WithExit(term.ExitConfig, err)
		}
	}
	return e, nil
}

// guessConnector infers from a file's keys which connector it configures.
// It ignores errors in the file, because the connector reports them.
func guessConnector(path string) Connector {
	text, _ := textfile.ReadPublic(path, textfile.Small)
	keys, _ := config.ParseTOML(text)
	switch {
	case keys["url"] != nil || len(keys) == 0:
		return Portal
	case keys["listen"] == nil:
		return DescribePAM()
	case keys["service"] != nil:
		return LemonLDAP
	case keys["clients"] == nil:
		return Portal
	}

	var plugins privacyIDEASettings
	if _, _ = config.Decode(path, &plugins); len(plugins.Clients) > 0 && len(plugins.Clients[0].Networks) > 0 {
		return PrivacyIDEA
	}
	return RADIUS
}

// Close ends its connections.
func (e *Explainer) Close() {
	for _, s := range e.services {
		s.close()
	}
}

// Explain asks the directory and the cluster, and changes nothing.
func (e *Explainer) Explain(ctx context.Context, q Question) (*access.Explanation, error) {
	if e.isPAM {
		return e.services[0].explain(ctx, pam.DescribeService(q.Application), q)
	}

	var names []string
	found := 0
	for _, s := range e.services {
		for _, application := range s.access.applications {
			if names = append(names, application.Name); application.Name != q.Application {
				continue
			}
			if found++; found == cmp.Or(q.Gateway, 1) {
				return s.explain(ctx, application, q)
			}
		}
	}
	if found > 0 {
		return nil, term.WithExit(term.ExitUsage, fmt.Errorf("--gateway must be 1 to %d", found))
	}
	return nil, term.WithExit(term.ExitUsage, fmt.Errorf("--application must be one of %+q; for another application, "+
		"run this command on the server of its connector", slices.Compact(names)))
}

func (s *service) explain(ctx context.Context, application access.Application, q Question) (*access.Explanation, error) {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	list, err := s.access.gate.FetchRules(ctx)
	if err != nil {
		return nil, err
	}
	if q.Draft != nil {
		if list, err = s.applyDraft(ctx, q.Draft, list, application); err != nil {
			return nil, err
		}
	}

	policy, err := s.access.gate.FetchPolicy(ctx)
	if err != nil {
		return nil, err
	}
	if q.DraftPolicy != nil {
		q.DraftPolicy(&policy)
	}

	request, account := access.Request{Application: application, Address: q.Address}, s.names.AccountOf(q.Name)
	if s.directory != nil {
		request.Person, account, err = s.directory.FindWithAccount(ctx, s.cluster, q.Name, s.names.StripDomains...)
	}
	switch {
	case directory.RefusalOf(err) != "" || errors.Is(err, directory.ErrNoGroup):
		return &access.Explanation{Application: application.Name, Why: err.Error()}, nil
	case err != nil:
		return nil, errors.New(err.Error()) // as in tryServers
	}
	return s.access.gate.Explain(ctx, list, policy, request, account)
}
