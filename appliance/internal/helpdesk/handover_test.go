package helpdesk

import (
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func newDeskWithSecret(secret string) *Desk {
	return New(Config{Secret: wire.NewSecret(secret)}, "acme")
}

func TestHandoverIsFoundAgainOnlyWithTheSecretAndItsAddress(t *testing.T) {
	for _, q := range []wire.Resets{{}, {Invite: true}, {PassHours: 24}} {
		drawn := handover{act: nameOfProposal(&q), account: "ann", requester: "hal", address: "ann@acme.example", drawnAt: noon}
		q.Accounts = []wire.Reset{{Account: "ann"}}
		newDeskWithSecret("ours").putHashes(drawn, &q.Accounts[0])
		p := &wire.Proposal{Resets: &q, RequestedBy: "hal", OpenedAt: noon.Add(-90500 * time.Millisecond)}

		found, isFound := newDeskWithSecret("ours").recoverHandover(p, drawn.address)
		if !isFound || found.address != drawn.address || found.drawnAt.Unix() != noon.Unix() {
			t.Errorf("%s: another desk finds %+v, %v", drawn.act, found, isFound)
		}
		if _, isFound := newDeskWithSecret("theirs").recoverHandover(p, drawn.address); isFound {
			t.Errorf("%s is found with another secret", drawn.act)
		}
		if _, isFound := newDeskWithSecret("ours").recoverHandover(p, "eve@acme.example"); isFound {
			t.Errorf("%s goes to another address", drawn.act)
		}
	}
}

// Desks of two releases run side by side during an upgrade. The value is from Python's hashlib.shake_256.
func TestLinkIsDerivedAsEver(t *testing.T) {
	link := newDeskWithSecret("ours").deriveLink(handover{act: actReset, account: "ann", requester: "hal", drawnAt: noon})
	if got := link.Token.Reveal(); got != "40e347889098b33a8add3211989822fd" {
		t.Errorf("the token is %s", got)
	}
}
