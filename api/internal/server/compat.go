package server

import (
	"context"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
)

// This file has what only the data of an earlier release needs, or the clients of the last one.

// commitWithoutApproval carries out a privileged operation at once, without M-of-N approval. It is for clusters that
// were created before operators had signing keys. Until such a cluster gets a list of operators, one operator's
// certificate is enough.
func (a *API) commitWithoutApproval(ctx context.Context, c *call, act machine.Command) (*wire.Proposal, error) {
	_, err := a.commitClusterCommand(ctx, c, act)
	return &wire.Proposal{State: "done"}, err
}

// isOfLastRelease reports whether the request comes from the Go client of release 1.11. That release's connectors and
// commands need what wire.KnownAccountsOnlyHeader asks for, and can't send it.
func (c *call) isOfLastRelease() bool { return strings.HasPrefix(c.r.UserAgent(), "Go-http-client/") }
