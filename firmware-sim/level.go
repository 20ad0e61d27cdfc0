package firmwaresim

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
)

// levelTimeout bounds the wait for the feature level. The leader raises it within seconds of hearing from every member.
const levelTimeout = time.Minute

// awaitLevel returns when every chassis has the highest feature level that all of them know. A rack of an earlier release is ready
// before its level rises, and until then it refuses the requests that need the new level.
func (r *Rack) awaitLevel(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, levelTimeout)
	defer cancel()
	announced := false
	err := poll(ctx, neverFatal, func(ctx context.Context) error {
		var seen *wire.Cluster
		var level, known uint32 = math.MaxUint32, math.MaxUint32
		for _, c := range r.Chassis {
			var err error
			if seen, err = r.Cluster(ctx, c); err != nil {
				return fmt.Errorf("asking %s: %w", c.ID(), err)
			}
			level, known = min(level, seen.FeatureLevel), min(known, seen.KnownLevel)
		}
		if level >= known {
			return nil
		}
		if !announced {
			r.printProgress("waiting for the feature level to rise from %d to %d", level, known)
			announced = true
		}
		return r.explainLowLevel(seen.Nodes, level, known)
	})
	if err != nil {
		return fmt.Errorf("waiting for the feature level: %w", err)
	}
	return nil
}

// explainLowLevel says what holds the feature level back, and what to do.
func (r *Rack) explainLowLevel(members []wire.Node, level, known uint32) error {
	var absent []string
	for _, m := range members {
		if !slices.ContainsFunc(r.Chassis, func(c *Chassis) bool { return c.ID() == m.ID }) {
			absent = append(absent, m.ID)
		}
	}
	problem := fmt.Sprintf("it is %d and not yet %d, because the leader must hear from every member first", level, known)
	if len(absent) > 0 {
		return fmt.Errorf("%s. These members don't run in this rack: %s. Remove them with `strongroom node remove`, or delete %s to start anew",
			problem, strings.Join(absent, ", "), r.dir)
	}
	return errors.New(problem + ". The nodes' logs in " + r.dir + " say why it hasn't")
}
