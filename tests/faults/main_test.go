//go:build e2e

// Package faults breaks nodes: it kills them, pulls their tokens and changes their disks. The tests share one rack, one
// after the other, and each finds it whole.
package faults

import (
	"os"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

// Short names for what every test has.
var (
	secret  = wire.NewSecret
	problem = rig.Problem
)
