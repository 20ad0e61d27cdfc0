package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	firmwaresim "strongroom.internal/firmware-sim"
)

// measureRepairs measures what operators do with a large state: nodes join, a backup is made and restored.
func measureRepairs(ctx context.Context, o options, dir string) error {
	rack, err := newRack(ctx, firmwaresim.Config{Dir: filepath.Join(dir, "rack"), Binary: o.binary}, o.large)
	if err != nil {
		return err
	}
	defer rack.Close()
	fmt.Printf("\nNodes join one that has %d accounts\n", o.large)
	if err := measureJoin(ctx, rack); err != nil {
		return err
	}
	return measureBackup(ctx, rack)
}

// compareJoins measures the joins of this version, and then those of an earlier one if it is given. The clusters don't run at once,
// because the first node of one would still be indexing its log while the other's nodes join.
func compareJoins(ctx context.Context, o options, dir string) error {
	for _, v := range o.versions() {
		rack, err := newRack(ctx, firmwaresim.Config{Dir: filepath.Join(dir, v.name), Binary: v.binary}, o.large)
		if err != nil {
			return err
		}
		fmt.Printf("\n%s: nodes join one that has %d accounts\n", v.name, o.large)
		if err := errors.Join(measureJoin(ctx, rack), rack.Close()); err != nil {
			return err
		}
	}
	return nil
}

// measureJoin has two nodes join the first, one after the other. It says how long each takes until it votes, and the most
// memory that it and the first node had.
func measureJoin(ctx context.Context, rack *firmwaresim.Rack) error {
	all := rack.Chassis
	defer func() { rack.Chassis = all }()
	for n := range all {
		rack.Chassis = all[:n+1]
		start := time.Now()
		if err := rack.Up(ctx); err != nil {
			return err
		}
		took := time.Since(start).Round(100 * time.Millisecond)
		memory, err := peakMemory(all[n])
		if err != nil {
			return err
		}
		first, err := peakMemory(all[0])
		if err != nil {
			return err
		}
		fmt.Printf("  %s: votes after %v, with at most %d MB of memory; %s had %d MB\n",
			all[n].ID(), took, memory, all[0].ID(), first)
	}
	return nil
}

// peakMemory is the most that a node has had in memory, in MB.
func peakMemory(c *firmwaresim.Chassis) (int, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.PID()))
	if err != nil {
		return 0, err
	}
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kib int
	_, err = fmt.Sscan(peak, &kib)
	return kib * 1024 / 1e6, err
}
