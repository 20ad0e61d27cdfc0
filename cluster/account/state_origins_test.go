package account

import (
	"strconv"
	"testing"
)

func TestOriginsAreBoundedAndFloodsDisplaceOnlyThemselves(t *testing.T) {
	var origins Origins
	var entry int64
	add := func(browser string, hasFailed bool) {
		entry++
		origins.Add(SignInOrigin{Origin{Browser: browser}, hasFailed}, entry, start)
	}
	expect := func(after string, size int, hasFirst, hasEvicted bool) {
		t.Helper()
		all := origins.ByEntry()
		if len(all) != size || (all[1].Browser == "first") != hasFirst || (origins.LastEvicted != 0) != hasEvicted {
			t.Fatalf("after %s: %d origins, the first is %+v, evicted %d", after, len(all), all[1], origins.LastEvicted)
		}
	}

	add("first", false)
	for i := range 2 * MaxOriginEntries {
		add(strconv.Itoa(i), true)
	}
	expect("failures", 1+MaxOriginGroups, true, false)

	for range 2 * MaxOriginEntries {
		add("mail client", false)
	}
	origins.DropExpired(start + HistoryPeriod)
	expect("a busy client", MaxOriginEntries+MaxOriginGroups, true, true)

	for i := range MaxOriginGroups {
		add(strconv.Itoa(i), false)
	}
	expect("many browsers", 2*MaxOriginGroups, false, true)

	origins.DropExpired(origins.ErasureTime())
	expect("their expiry", 0, false, true)
}
