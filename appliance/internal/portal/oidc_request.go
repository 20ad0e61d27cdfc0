package portal

import (
	"strongroom.internal/appliance/internal/portal/oidc"
)

// oidcRequests answers or refuses the OpenID request that a browser has brought.
type oidcRequests struct {
	*site
	secondFactor *secondFactor

	OIDC *oidc.Provider
}
