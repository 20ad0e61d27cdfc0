package main

import (
	"context"
	"os"
	"os/exec"

	firmwaresim "strongroom.internal/firmware-sim"
)

// measureSignIns runs the benchmarks that compare what whole sign-ins cost a TPM with an earlier version. Their rigs exist
// only in tests. Without -before, they build the last release.
func measureSignIns(ctx context.Context, o options, _ string) error {
	benchmarks := exec.CommandContext(ctx, "go", "test", "-tags", "e2e", "-p", "1", "-run", "^$", "-benchtime", "1x", "-timeout", "0",
		"-bench", "^Benchmark(SignInCosts|Passkeys)$", "./appliance/tests/models", "./tests/overload")
	benchmarks.Env = append(os.Environ(), firmwaresim.BinaryVariable+"="+o.binary, "STRONGROOM_BENCH_BEFORE="+o.before)
	benchmarks.Stdout, benchmarks.Stderr = os.Stdout, os.Stderr
	return benchmarks.Run()
}
