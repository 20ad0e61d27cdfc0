package portal

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
)

// tenantPolicy is what the tenant's policy lets this portal offer.
type tenantPolicy struct {
	Passkeys passkeyPolicy
	Offers   wire.Offers
}

// fetchTenantPolicy returns what the policy lets the portal offer.
// It asks the cluster each time, so that a new policy applies immediately.
func (p *site) fetchTenantPolicy(r *http.Request) (tenantPolicy, error) {
	e, err := p.Cluster.GetEligibility(r.Context(), wire.EligibilityQuery{Platform: "none"})
	if err != nil {
		return tenantPolicy{}, err
	}
	policy := tenantPolicy{Passkeys: p.interpretPasskeyPolicy(e.Passkeys)}
	if e.Offers != nil {
		policy.Offers = *e.Offers
	}
	return policy, nil
}

// passkeyPolicy is what the tenant's policy means for this portal. The zero value is a tenant without passkeys.
type passkeyPolicy struct {
	Offered  bool
	Astray   bool // the tenant has passkeys, but not at this portal's origin
	Required bool
	Origin   string // for a sign-in to name
}

func (p *site) fetchPasskeyPolicy(r *http.Request) (passkeyPolicy, error) {
	policy, err := p.fetchTenantPolicy(r)
	return policy.Passkeys, err
}

func (p *site) interpretPasskeyPolicy(policy *wire.PasskeyPolicy) passkeyPolicy {
	if policy == nil {
		return passkeyPolicy{}
	}
	origin := p.origin()
	listed := slices.Contains(policy.Origins, origin)
	if period := time.Now().Unix() / 600; !listed && p.originWarningPeriod.Swap(period) != period {
		p.Log.Warn("passkeys don't work on this portal: add its origin to passkey_origins with `strongroom policy set`",
			"origin", origin, "passkey_origins", policy.Origins)
	}
	return passkeyPolicy{Offered: listed, Astray: !listed, Required: policy.Required, Origin: origin}
}

// origin is the portal's URL as browsers write it.
func (p *site) origin() string { return originOfURL(p.URL) }

func originOfURL(url string) string {
	origin := strings.TrimSuffix(strings.ToLower(url), "/")
	if strings.HasPrefix(origin, "https:") {
		return strings.TrimSuffix(origin, ":443")
	}
	return origin
}
