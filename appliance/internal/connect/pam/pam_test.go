package pam

import (
	"fmt"
	"testing"

	"strongroom.internal/api/client"
)

func TestOverloadIsNeverCalledAWrongCode(t *testing.T) {
	refused := fmt.Errorf("%w: %w", client.ErrOverloaded, client.ErrUnavailable)
	cutOff := fmt.Errorf("%w: %w", client.ErrOverloaded, client.ErrUnknownOutcome)
	for name, c := range map[string]struct {
		err         error
		hasSentCode bool
		want        string
	}{
		"a refused code":                  {refused, true, "unavailable\nbusy\n"},
		"a code that may be spent":        {cutOff, true, "unavailable\nunknown\n"},
		"an app password, which never is": {cutOff, false, "unavailable\nbusy\n"},
		"a cluster that can't be reached": {client.ErrUnavailable, true, "unavailable\n"},
	} {
		l := &Login{hasSentCode: c.hasSentCode}
		if got := verdictLine(c.err) + l.causeLine(c.err); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
