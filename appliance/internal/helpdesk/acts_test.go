package helpdesk

import (
	"testing"

	"strongroom.internal/api/wire"
)

func TestRemovalIsNotShownAsAReset(t *testing.T) {
	removal := &wire.Resets{Remove: true, Accounts: []wire.Reset{{Account: "ann", Credentials: []string{"fob"}}}}

	if a, _ := findAct(nameOfProposal(removal)); a.Title != "Remove a factor" {
		t.Errorf("officers see the title %q", a.Title)
	}
	if hasHandover(removal) {
		t.Error("the desk looks for a link to hand over")
	}
}
