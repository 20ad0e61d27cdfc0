package bootstrap

import (
	"context"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/fence"
)

// checkFormerMembers refuses a restore that would make a second cluster: most former members run, or another restore
// has stopped this node.
func (o *Restore) checkFormerMembers(ctx context.Context, from *restoreSource) error {
	guard, err := fence.Open(o.cfg, o.log)
	if err != nil {
		return err
	}
	if err := guard.CheckNotStopped(); err != nil {
		return term.WithExit(term.ExitRefused, err)
	}

	return fence.CheckFormerMajorityIsOff(ctx, &from.act, from.members)
}
