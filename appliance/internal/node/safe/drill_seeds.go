package safe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// A drill tries a random sample of a large backup's seeds, because a slow TPM would need a day for all of them.
const (
	MaxDrillSeeds = 20_000           // under each version of the wrapping key
	DrillSeedTime = 45 * time.Second // for all versions together

	maxNamedSeeds = 10 // damaged ones
)

// seedSample is a uniform sample of a backup's seeds (reservoir sampling), by the version that has sealed them.
type seedSample struct {
	seeds  map[uint32][]sampledSeed
	counts map[uint32]int64
	err    error // of a record that can't be read
}

type sampledSeed struct {
	place  hsm.Binding
	sealed hsm.SealedSeed
}

func (x *seedSample) addRecord(key, value []byte) {
	if x.seeds == nil {
		x.seeds, x.counts = map[uint32][]sampledSeed{}, map[uint32]int64{}
	}
	found, err := machine.ListSeeds(key, value)
	x.err = cmp.Or(x.err, err)

	for _, placed := range found {
		seed := sampledSeed{place: placed.Binding}
		_ = machine.Decode(placed.Record, &seed.sealed) // then the safe refuses it

		version := placed.KeyVersion
		x.counts[version]++
		if len(x.seeds[version]) < MaxDrillSeeds {
			x.seeds[version] = append(x.seeds[version], seed)
		} else if i := rand.N(x.counts[version]); i < MaxDrillSeeds {
			x.seeds[version][i] = seed
		}
	}
}

var errDamagedSeeds = errors.New("the safe can't use some of the backup's seeds")

// trySeeds unwraps seeds of each version in use, and computes with them.
func (s *Safe) trySeeds(ctx context.Context, sample *seedSample, inUse []uint32) (total, tried int64, err error) {
	if sample.err != nil {
		return 0, 0, fmt.Errorf("%w: %w", errDamagedSeeds, sample.err)
	}
	for version, count := range sample.counts {
		if total += count; !slices.Contains(inUse, version) {
			s.Warn(fmt.Sprintf("%d seeds were given up before this backup, and no restore brings them back", count))
		}
	}

	damaged, said := 0, time.Now()
	for _, version := range inUse {
		seeds, until := sample.seeds[version], time.Now().Add(DrillSeedTime/time.Duration(len(inUse)))
		for _, i := range rand.Perm(len(seeds)) {
			place := seeds[i].place
			if err := s.pool.TrySeed(ctx, place, seeds[i].sealed); err != nil {
				if err := node.ModuleError("trying a seed in the safe", err); errors.Is(err, node.ErrUnavailable) {
					return total, tried, err
				}
				if damaged++; damaged <= maxNamedSeeds {
					s.Say("tenant %q, account %q, credential %q: %v", place.Tenant, place.Account, place.Credential, err)
				}
			}

			if tried++; time.Since(said) > 2*time.Second {
				s.Say("tried %d of %d seeds", tried, total)
				said = time.Now()
			}
			if time.Now().After(until) {
				break
			}
		}
	}

	if damaged > 0 {
		err = fmt.Errorf("%w: %d of the %d that it has tried. A restore would bring back the others. Remove these credentials, "+
			"make a new backup, and run this command again", errDamagedSeeds, damaged, tried)
	}
	return total, tried, err
}
