package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
)

// newDeprecatedRadiusCommand is `strongroom radius`, which units and scripts of earlier releases call.
func newDeprecatedRadiusCommand(t *term.Terminal) *cobra.Command {
	c := newConnectorCommand(t, connect.RADIUS)
	c.Deprecated = "use `strongroom connect radius`"
	c.ResetCommands()
	c.Hidden = true
	return c
}

// listTenants lists the tenants. A node of an earlier release has no such route, and counts as having none.
func listTenants(q request) (*wire.Tenants, error) {
	known, err := q.GetTenants(q.ctx)
	if isUnknownRoute(err) {
		return &wire.Tenants{}, nil
	}
	return known, err
}

func isUnknownRoute(err error) bool {
	p, isProblem := errors.AsType[*client.Problem](err)
	return isProblem && p.Named("no-route")
}
