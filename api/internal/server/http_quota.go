package server

import (
	"cmp"

	"strongroom.internal/api/internal/limit"
	"strongroom.internal/api/quota"
	"strongroom.internal/cluster/node"
)

// quotaFor returns the quota that an operation's requests share.
func (a *API) quotaFor(o *operation) *quota.Quota {
	switch {
	case o.allowed == anybody:
		return &a.anonymousQuota
	case o.maxWait != 0:
		return &a.longPollQuota
	}
	return &a.requestQuota
}

// quotaParty returns whose quota a request uses: that of a tenant, of all strangers, or of one operator, auditor or node.
func (e *exchange) quotaParty() string {
	if !e.identified {
		return "(strangers)" // no tenant's name has parentheses
	}
	return quotaPartyOf(e.caller)
}

func quotaPartyOf(c node.Caller) string { return cmp.Or(c.Tenant, c.Identity) }

// connectionLimits returns the limits on connections, as a share of the files that the process may open. The rest is
// left for the state, the log, the module and the other nodes.
func connectionLimits(openFiles int) limit.Connections {
	return limit.Connections{
		Clients: min(maxConnections, openFiles/4), Strangers: min(maxStrangers, openFiles/8), StrangerTimeout: strangerTimeout,
	}
}
