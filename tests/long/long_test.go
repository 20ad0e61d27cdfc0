package long_test

import (
	"testing"

	"pgregory.net/rapid"

	"strongroom.internal/tests/long"
)

func TestChecksHoldForOneTest(t *testing.T) {
	if testing.Short() {
		t.Skip("rapid tries fewer cases with -short: make test runs it")
	}
	count := func(t *testing.T) (n int) {
		rapid.Check(t, func(t *rapid.T) {
			rapid.Bool().Draw(t, "any")
			n++
		})
		return n
	}
	all := count(t)
	t.Run("short", func(t *testing.T) {
		long.Checks(t, 7)
		if n := count(t); n != long.Times(7, all) {
			t.Errorf("%d cases were tried", n)
		}
	})
	if n := count(t); n != all {
		t.Errorf("afterwards %d cases are tried, not %d", n, all)
	}
}
