package client

import (
	"context"
	"net/netip"
	"time"

	"strongroom.internal/api/wire"
)

// refusalTimeout is short, because a person waits to be told of the refusal.
const refusalTimeout = 2 * time.Second

// LogRefusal is ReportRefusal for a connector, which refuses the person whether or not the cluster logs it. So it
// returns no error. The reason is one of wire.Refusal.
func (c *Client) LogRefusal(ctx context.Context, who Prompt, reason string) {
	ctx, cancel := context.WithTimeout(ctx, refusalTimeout)
	defer cancel()

	refusal := wire.Refusal{Reason: reason, Service: who.Service, Address: normalizeAddress(who.Address)}
	_, _ = c.ReportRefusal(ctx, who.Account, refusal)
}

// normalizeAddress returns an IP address as the API takes it, or "" for any other text.
func normalizeAddress(text string) string {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return ""
	}
	return address.Unmap().WithZone("").String()
}
