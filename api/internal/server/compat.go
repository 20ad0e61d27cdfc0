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

// isOfLastRelease reports whether the request may come from the Go client of release 1.11. That release's connectors
// need what wire.KnownAccountsOnlyHeader asks for, and can't send it. They have Go's default User-Agent, but so have new
// programs, so a client that was admitted after the upgrade never counts.
func (a *API) isOfLastRelease(c *call) (bool, error) {
	if !strings.HasPrefix(c.r.UserAgent(), "Go-http-client/") {
		return false, nil
	}

	client, err := a.readClientOfCaller(c)
	return client.Admitted == 0, err
}
