//go:build e2e || !race

// Package e2e shows what people are promised, through the public API of three running nodes. Nothing breaks here: what
// happens when nodes die is in tests/faults.
//
// signin_test.go needs no tag, so that "make test" also signs in through real processes.
package e2e

import (
	"os"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

// tenant makes a tenant for a test, which runs beside others.
func tenant(t *testing.T, change ...func(*wire.Policy)) *rig.Tenant {
	t.Helper()
	if testing.Short() {
		t.Skip("starts three nodes: make test runs it")
	}
	t.Parallel()
	return rig.Power(t).Tenant(t, change...)
}

// Short names for what every test has.
var (
	secret  = wire.NewSecret
	problem = rig.Problem
)
