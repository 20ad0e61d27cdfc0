package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"

	firmwaresim "strongroom.internal/firmware-sim"
)

// measureOverload runs the benchmark of tests/overload, which needs the rig of the tests for its directory and connectors.
// With an earlier version, it also runs that version's connectors: at this version's nodes, and at its own.
func measureOverload(ctx context.Context, o options, _ string) error {
	type pairing struct{ name, nodes, connectors string }
	pairings := []pairing{{"Strongroom", o.binary, o.binary}}
	if o.before != "" {
		pairings = append(pairings, pairing{"earlier connectors", o.binary, o.before}, pairing{"before", o.before, o.before})
	}

	for _, p := range pairings {
		fmt.Printf("\nOverload: %s\n", p.name)
		benchmark := exec.CommandContext(ctx, "go", "test", "-tags", "e2e", "-run", "^$", "-bench", "Overload", "-benchtime", "1x",
			"-timeout", "0", "./tests/overload")
		benchmark.Env = append(os.Environ(), firmwaresim.BinaryVariable+"="+p.nodes, "STRONGROOM_BENCH_CONNECTORS="+p.connectors,
			"STRONGROOM_BENCH_CHIPS="+cmp.Or(o.chips, "Infineon,Nuvoton"))
		benchmark.Stdout, benchmark.Stderr = os.Stdout, os.Stderr
		if err := benchmark.Run(); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return nil
}
