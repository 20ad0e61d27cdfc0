package portal

import (
	"net/http"

	"strongroom.internal/api/wire"
)

// tenantPolicy is what the tenant's policy lets this portal offer.
type tenantPolicy struct {
	Passkeys passkeyPolicy
	Offers   wire.Offers
	// StatesOffers is false below feature level 5. Then Offers is empty, and the nodes may refuse the fields of that level.
	StatesOffers bool
}

// fetchTenantPolicy asks the cluster each time, so that a new policy holds at once.
func (p *site) fetchTenantPolicy(r *http.Request) (tenantPolicy, error) {
	e, err := p.Cluster.GetEligibility(r.Context(), wire.EligibilityQuery{Platform: "none"})
	if err != nil {
		return tenantPolicy{}, err
	}
	policy := tenantPolicy{Passkeys: p.interpretPasskeyPolicy(e.Passkeys)}
	if e.Offers != nil {
		policy.Offers, policy.StatesOffers = *e.Offers, true
	}
	return policy, nil
}

// offersAuthenticators is true below feature level 5, unless codes sign nobody in.
func (t tenantPolicy) offersAuthenticators() bool {
	return !t.Passkeys.Required && (t.Offers.Authenticators || !t.StatesOffers)
}
