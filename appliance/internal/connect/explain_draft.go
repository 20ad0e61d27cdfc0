package connect

import (
	"context"
	"crypto/x509"
	"fmt"
	"path"
	"slices"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
)

// Draft returns the list that a tenant would have after a change that isn't signed yet. Each of its groups is a
// directory.NormalGroup. The exemptions are nil if they stay as they are.
type Draft func(stored wire.AccessRules) (_ *wire.AccessRules, exemptions []string, _ error)

// applyDraft returns the list that the cluster would give this connector.
func (s *service) applyDraft(
	ctx context.Context, draft Draft, stored *wire.AccessRules, application access.Application,
) (*wire.AccessRules, error) {
	list, exemptions, err := draft(*stored)
	if err != nil || !application.CanBeExempt {
		return list, err
	}

	identity, err := s.findOwnIdentity(ctx)
	if err != nil {
		return nil, fmt.Errorf("finding this connector's name, to look for it in rule_exemptions: %w", err)
	}

	name := path.Base(identity)
	switch {
	case slices.Contains(list.RuleClients, name):
		list.BindsCaller = true
	case exemptions != nil:
		list.BindsCaller = !slices.Contains(exemptions, name)
	case stored.Version == wire.NoRules: // without rules, the cluster doesn't say. Few clients are exempt then
		list.BindsCaller = true
	}
	return list, nil
}

// findOwnIdentity reads the identity from the connector's certificate. If that has none, as for a new key, it asks
// the cluster.
func (s *service) findOwnIdentity(ctx context.Context) (string, error) {
	keys := client.Folder(s.config.Credentials)
	config, err := keys.TLS()
	if err != nil {
		return "", err
	}
	pair, err := config.GetClientCertificate(nil)
	if err != nil {
		return "", err
	}
	if leaf, err := x509.ParseCertificate(pair.Certificate[0]); err == nil && len(leaf.URIs) == 1 {
		return leaf.URIs[0].String(), nil
	}

	state, err := keys.Describe(ctx, s.cluster)
	if err != nil {
		return "", err
	}
	return state.Identity, nil
}
