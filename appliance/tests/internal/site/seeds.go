package site

import (
	"os"
	"strconv"
	"testing"

	"strongroom.internal/tests/rig"
)

// SeedVariable names the environment variable that runs one history alone.
const SeedVariable = "STRONGROOM_SEED"

// ListSeeds returns the first seeds, or the one that SeedVariable names.
func ListSeeds(t *testing.T, count int) (seeds []uint64) {
	if text := os.Getenv(SeedVariable); text != "" {
		seed, err := strconv.ParseUint(text, 10, 64)
		rig.Check(t, err)
		return []uint64{seed}
	}
	for seed := range count {
		seeds = append(seeds, uint64(seed))
	}
	return seeds
}

// Filter returns the elements for which keep is true.
func Filter[T any](list []T, keep func(T) bool) (kept []T) {
	for _, element := range list {
		if keep(element) {
			kept = append(kept, element)
		}
	}
	return kept
}
