package health

import (
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/machine"
)

func TestRefusedKeyWithASuspendedClientsNameIsNotToBeAdmitted(t *testing.T) {
	desk := clientFacts{state: machine.ClientSuspended}
	desk.Suspended = true
	desk.Identity = "spiffe://strongroom.example/tenant/acme/helpdesk/desk"
	now := time.Now()
	f := &facts{now: now, clients: []clientFacts{desk}, refused: []refusedKey{{key: [32]byte{1}, name: "desk", at: now}}}

	found := findRefusedClients(f)
	if len(found) != 1 || !strings.Contains(found[0].Fix, "suspended client "+desk.Identity) {
		t.Errorf("got %+v", found)
	}
}
