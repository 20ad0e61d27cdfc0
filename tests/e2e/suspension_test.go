//go:build e2e

package e2e

import (
	"testing"

	"strongroom.internal/api/wire"
)

// TestASuspensionCountsOnAllNodesWithTheNextRequest, whichever node it was sent to; and so does its end.
func TestASuspensionCountsOnAllNodesWithTheNextRequest(t *testing.T) {
	x := tenant(t, func(p *wire.Policy) { p.AllowAppPasswords = true })
	alice := x.Person()
	phone := alice.Device()
	b := trustBrowser(t, alice, phone)
	mail := alice.Proved(phone).Add(0, wire.NewCredential{AppPassword: &wire.AppPassword{}})
	for asked, credential := range []string{"", mail.Issued.Credential, ""} {
		for _, want := range []string{wire.Wrong, wire.Accepted} {
			change := wire.AccountSuspension{Suspended: want == wire.Wrong, Credential: credential}
			ctx := t.Context()
			if credential != "" && !change.Suspended {
				ctx = alice.Proved(phone).Context()
			}
			if _, err := x.At(asked).PutSuspension(ctx, alice.Account, change); err != nil {
				t.Fatal(err)
			}
			for i := range 3 {
				node := (asked + 1 + i) % 3
				if v := alice.Verify(node, wire.Verification{AppPassword: mail.Issued.Password}); v.Outcome != want {
					t.Errorf("after %+v on node %d, node %d says %s", change, asked, node, v.Outcome)
				}
				if b.opens(alice, node) != (credential != "" || !change.Suspended) {
					t.Errorf("after %+v on node %d, node %d is wrong about the browser", change, asked, node)
				}
			}
		}
	}
	told := alice.ToldOf(func(n wire.Notice) bool { return n.Type == wire.NoticeSuspensionStarted })
	if len(told.Devices) != 1 || told.Devices[0] != phone.ID {
		t.Errorf("the phone isn't told: %+v", told)
	}
}
