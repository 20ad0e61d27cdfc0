package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	firmwaresim "strongroom.internal/firmware-sim"
)

const (
	pairAccounts = 12_000 // the modules keep all their seeds loaded
	pairTurn     = 1000   // requests, before the other rack is asked
	pairRounds   = 3
	pairCallers  = 64
)

// build is a strongroom program to compare.
type build struct {
	name, binary string
}

// compareVersions compares an earlier strongroom program with this version.
func compareVersions(ctx context.Context, before string) error {
	return inTemporary(func(dir string) error {
		now, err := firmwaresim.Build(ctx, dir)
		if err != nil {
			return err
		}
		return comparePair(ctx, dir, [2]build{{"before", before}, {"now", now}})
	})
}

func inTemporary(do func(dir string) error) error {
	dir, err := os.MkdirTemp("", "strongroom-bench")
	if err != nil {
		return err
	}
	return errors.Join(do(dir), os.RemoveAll(dir))
}

// comparePair powers two racks up and asks them in turn, so that other load on the machine hits both. It counts only
// the CPU time of the nodes.
func comparePair(ctx context.Context, dir string, pair [2]build) error {
	var racks [2]*bencher
	for i, b := range pair {
		rack, err := firmwaresim.Create(ctx, firmwaresim.Config{
			Dir: filepath.Join(dir, fmt.Sprint("rack", i)), Binary: b.binary, TrustDomain: benchDomain,
		})
		if err != nil {
			return err
		}
		defer func() { _ = rack.Close() }()
		if err := rack.AllowGuesses(ctx); err != nil {
			return err
		}
		if err := powerUp(ctx, rack); err != nil {
			return fmt.Errorf("%s: %w", b.name, err)
		}
		if racks[i], err = newBencher(ctx, rack); err != nil {
			return err
		}
		delete(racks[i].processes, "client")
	}
	return measurePair(ctx, pair, racks)
}

// measurePair sends a wrong and a right code for each account, in several rounds.
func measurePair(ctx context.Context, pair [2]build, racks [2]*bencher) error {
	var creating errgroup.Group // at the same time: the rack that has waited for the other one would be 3 % slower at first
	for _, b := range racks {
		creating.Go(func() error { return b.create(ctx, pairAccounts, timed) })
	}
	if err := creating.Wait(); err != nil {
		return err
	}
	var cold, wrong, right [2]measurement
	if err := inTurns(ctx, racks, wrongCode, &cold); err != nil {
		return err
	}
	var nextStep time.Time // a code works once
	for range pairRounds {
		if err := inTurns(ctx, racks, wrongCode, &wrong); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(nextStep)):
		}
		if err := inTurns(ctx, racks, rightCode, &right); err != nil {
			return err
		}
		nextStep = time.Now().Truncate(30 * time.Second).Add(30 * time.Second)
	}
	reportPair("right codes, hot seeds", pair, right)
	reportPair("wrong codes, hot seeds", pair, wrong)
	reportPair("wrong codes, cold seeds", pair, cold)
	return nil
}

// inTurns sends a code for each account of both racks, and adds the measurements to sum. CPU time also counts between the
// turns of a rack, because nodes sign and index the log after they have answered.
func inTurns(ctx context.Context, racks [2]*bencher, typed typing, sum *[2]measurement) (err error) {
	var conns [2][][]*conn
	var before [2]map[string]time.Duration
	for i, b := range racks {
		conns[i], err = b.connect(pairCallers)
		defer closeAll(conns[i])
		if err != nil {
			return err
		}
	}
	for i, b := range racks {
		if before[i], err = b.processes.read(); err != nil {
			return err
		}
	}
	for from := 0; from < pairAccounts; from += pairTurn {
		for turn := range racks {
			i := (turn + from/pairTurn) % 2 // they take turns in going first
			m, err := racks[i].send(ctx, conns[i], racks[i].accounts[from:from+pairTurn], typed)
			if err != nil {
				return err
			}
			m.cpu = nil
			sum[i].add(m)
		}
	}
	for i, b := range racks {
		used, err := b.processes.since(before[i])
		if err != nil {
			return err
		}
		sum[i].add(&measurement{cpu: used})
	}
	return nil
}

func reportPair(title string, pair [2]build, m [2]measurement) {
	fmt.Printf("\n%s, %d callers\n", title, pairCallers)
	for i, b := range pair {
		fmt.Printf("  %-16s %7.0f/s  %7s of CPU time for each in the nodes%s\n",
			b.name, m[i].rate(), round(m[i].totalCPU()), details(&m[i]))
	}
	fmt.Printf("  %s against %s: rate × %.2f, CPU time × %.2f\n", pair[1].name, pair[0].name,
		m[1].rate()/m[0].rate(), float64(m[1].totalCPU())/float64(m[0].totalCPU()))
}

// powerUp founds a cluster of all chassis. Unlike Rack.Up, it also works with earlier versions, whose API names the
// nodes differently.
func powerUp(ctx context.Context, rack *firmwaresim.Rack) error {
	for i, c := range rack.Chassis {
		enter := rack.Join
		if i == 0 {
			enter = rack.Init
		}
		if err := enter(ctx, c); err != nil {
			return err
		}
		if err := c.PowerOn(ctx); err != nil {
			return err
		}
		if err := c.AwaitReady(ctx); err != nil {
			return err
		}
	}
	operator, err := rack.Operator().TLS()
	if err != nil {
		return err
	}
	for {
		answer, err := ask(rack.Chassis[0].APIAddr(), operator, "GET", "/v1/cluster", nil)
		if err == nil && strings.Count(string(answer), `"voter":true`) == len(rack.Chassis) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for all nodes to vote: %w", errors.Join(ctx.Err(), err))
		case <-time.After(50 * time.Millisecond):
		}
	}
}
