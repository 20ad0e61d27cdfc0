package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/term"
)

// newFormerRadius is `strongroom radius`, which units and scripts of earlier releases call.
func newFormerRadius(t *term.Terminal) *cobra.Command {
	c := newConnector(t, connect.RADIUS)
	c.Deprecated = "use `strongroom connect radius`"
	c.ResetCommands()
	c.Hidden = true
	return c
}

// knownTenants lists the tenants. A node of an earlier release has no such route, and counts as having none.
func knownTenants(q question) (*wire.Tenants, error) {
	known, err := q.GetTenants(q.ctx)
	if p, is := errors.AsType[*client.Problem](err); is && p.Named("no-route") {
		return &wire.Tenants{}, nil
	}
	return known, err
}
