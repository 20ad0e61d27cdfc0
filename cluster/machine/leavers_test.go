package machine

import (
	"testing"

	"strongroom.internal/cluster/account"
)

// The restored cluster doesn't know whether somebody took the deletion back after the backup.
func TestLeaversAreNotErasedInTheWeekAfterARestore(t *testing.T) {
	restored := account.Epoch{Number: 2, Gap: 3 * dayLength}
	for _, c := range []struct {
		name  string
		epoch account.Epoch
		now   account.Time
		isDue bool
	}{
		{"before the date", account.Epoch{}, 2*dayLength - 1, false},
		{"without a restore", account.Epoch{}, 2 * dayLength, true},
		{"at the restore", restored, 3 * dayLength, false},
		{"at the end of the week", restored, 10*dayLength - 1, false},
		{"after the week", restored, 10 * dayLength, true},
		{"after a restore with a clock far ahead", account.Epoch{Number: 2, Gap: 999 * dayLength}, 3 * dayLength, true},
	} {
		m := newState()
		m.Set([]byte(epochRecord), Encode(c.epoch))
		m.Set(dueKey(leaverPrefix, 2*dayLength, &account.Command{Tenant: "acme", Account: "ann"}), []byte{})

		isDue := false
		err := State{m}.DueLeavers(c.now, func(tenant, name string) bool {
			isDue = tenant == "acme" && name == "ann"
			return true
		})
		if err != nil || isDue != c.isDue {
			t.Errorf("%s: due is %v, want %v; error %v", c.name, isDue, c.isDue, err)
		}
	}
}
