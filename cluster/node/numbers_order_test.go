package node

import (
	"slices"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

func TestNumberIsFirstTriedUnderThePepperOfItsTime(t *testing.T) {
	sets := machine.KeySets{{Version: 1}, {Version: 3, Activated: 100}, {Version: 4, Activated: 200}}
	for added, want := range map[account.Time][]uint32{
		0: {1, 3, 4}, 99: {1, 3, 4}, 100: {3, 4, 1}, 199: {3, 4, 1}, 200: {4, 3, 1},
	} {
		if got := orderPepperVersions(sets, added); !slices.Equal(got, want) {
			t.Errorf("a number of the time %d: %v, want %v", added, got, want)
		}
	}
}
