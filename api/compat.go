package api

import (
	"context"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
)

// This file has what only the data of an earlier release needs.

// actWithoutRoster carries an act out at once. A cluster that was created before operators had keys has no roster until they name
// one. There, one operator's certificate is enough.
func (a *API) actWithoutRoster(ctx context.Context, c *call, act machine.Command) (*wire.Proposal, error) {
	_, err := a.proposeCluster(ctx, c, act)
	return &wire.Proposal{State: "done"}, err
}
