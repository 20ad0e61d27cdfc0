//go:build e2e

// Package overload gives real nodes and connectors more work than their TPMs can do. The TPMs are swtpm behind a proxy
// with the timings of a real chip. The tests count and compare no times; the benchmark reports them.
package overload

import (
	"os"
	"testing"

	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }
