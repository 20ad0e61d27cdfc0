package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/softhsm"
)

// inTurns does the same work at each product, round after round, and prints how the first one compares with the others.
func inTurns(o options, title string, products []*product, work func(p *product, round int) (*measurement, error)) error {
	all := make([]series, len(products))
	for round := range o.rounds {
		for turn := range products {
			i := (turn + round) % len(products) // they take turns in going first
			m, err := work(products[i], round)
			if err != nil {
				return fmt.Errorf("%s: %s: %w", title, products[i].name, err)
			}
			all[i] = append(all[i], m)
		}
	}
	section(title)
	for i, p := range products {
		all[i].report(p.name)
	}
	for i, p := range products[1:] {
		all[0].reportAgainst(all[i+1], products[0].name+" / "+p.name)
	}
	return nil
}

// measureBesideVault runs the same workloads on Strongroom and, if they are given, on Vault and an earlier Strongroom.
func measureBesideVault(ctx context.Context, o options, dir string) (err error) {
	var products []*product
	for _, v := range o.versions() {
		rack, err := newRack(ctx, firmwaresim.Config{Dir: filepath.Join(dir, v.name), Binary: v.binary}, 0)
		if err != nil {
			return err
		}
		defer rack.Close()
		p, err := startRack(ctx, v.name, rack)
		if err != nil {
			return err
		}
		for _, c := range rack.Chassis {
			p.metrics = append(p.metrics, c.MetricsAddr())
		}
		products = append(products, p)
	}

	v := &vault{dir: dir}
	if o.vault != "" {
		if v.program, err = exec.LookPath(o.vault); err == nil {
			v.program, err = filepath.Abs(v.program)
		}
		if err != nil {
			return fmt.Errorf("%w. Install it with `micromamba create -p DIR -c conda-forge vault` and pass -vault DIR/bin/vault, "+
				"or leave it out with -vault=", err)
		}
		defer v.stop()
		if err := v.start(ctx); err != nil {
			return err
		}
		products = append(products, &v.product)
	}

	if err := compareOnSharedCores(ctx, o, products); err != nil {
		return err
	}
	if err := compareWithQuotas(ctx, o, products); err != nil || o.vault == "" {
		return err
	}
	if err := v.disableAuditFile(); err != nil {
		return err
	}
	return coldCodes(ctx, o, "Right codes, cold seeds", 64, products)
}

// compareOnSharedCores compares new accounts and their first codes, while each process may use all cores.
func compareOnSharedCores(ctx context.Context, o options, products []*product) error {
	n, few := o.accounts, o.accounts/6
	many := func(p *product, round int) (*measurement, error) {
		return p.rightCodes(ctx, 64, p.accounts[round*(n+few):][:n])
	}
	if err := inTurns(o, "Create an account with a token", products, func(p *product, _ int) (*measurement, error) {
		return p.create(ctx, 16, n+few, timed)
	}); err != nil {
		return err
	}
	if err := inTurns(o, "Right codes, cold seeds", products, many); err != nil {
		return err
	}
	return inTurns(o, "Right codes, cold seeds, one caller", products, func(p *product, round int) (*measurement, error) {
		return p.rightCodes(ctx, 1, p.accounts[round*(n+few)+n:][:few])
	})
}

// coldCodes creates accounts at each product, and compares their first codes.
func coldCodes(ctx context.Context, o options, title string, callers int, products []*product) error {
	if err := createAccounts(ctx, o, callers, products); err != nil {
		return err
	}
	return compareFirstCodes(ctx, o, title, callers, products)
}

// createAccounts gives each product new accounts for all rounds of compareFirstCodes.
func createAccounts(ctx context.Context, o options, callers int, products []*product) error {
	for _, p := range products {
		if _, err := p.create(ctx, callers, o.rounds*o.accounts, timed); err != nil {
			return err
		}
	}
	return nil
}

func compareFirstCodes(ctx context.Context, o options, title string, callers int, products []*product) error {
	return inTurns(o, title, products, func(p *product, round int) (*measurement, error) {
		newest := p.accounts[len(p.accounts)-o.rounds*o.accounts:]
		return p.rightCodes(ctx, callers, newest[round*o.accounts:][:o.accounts])
	})
}

// measureLarge compares a large state with one of about 10,000 accounts.
func measureLarge(ctx context.Context, o options, dir string) error {
	var products []*product
	var racks []*firmwaresim.Rack
	for _, fillers := range []int{o.large, 1000} {
		name := fmt.Sprint(fillers+o.rounds*o.accounts, " accounts")
		rack, err := newRack(ctx, firmwaresim.Config{Dir: filepath.Join(dir, fmt.Sprint(len(racks))), Binary: o.binary}, fillers)
		if err != nil {
			return err
		}
		defer rack.Close()
		p, err := startRack(ctx, name, rack)
		if err == nil {
			err = p.processes.awaitIdle(ctx) // new nodes index their log first
		}
		if err != nil {
			return err
		}
		products, racks = append(products, p), append(racks, rack)
	}
	if err := coldCodes(ctx, o, "Right codes, cold seeds", 64, products); err != nil {
		return err
	}
	for i, rack := range racks {
		fmt.Printf("  %s: the most memory of each node since it started, in MB:", products[i].name)
		for _, c := range rack.Chassis {
			peak, err := peakMemory(c)
			if err != nil {
				return err
			}
			fmt.Printf(" %d", peak)
		}
		fmt.Println()
	}
	return nil
}

// measureSlowModule compares three nodes with one, when each call of a module takes 5 ms, as that of an HSM in a network may.
func measureSlowModule(ctx context.Context, o options, dir string) error {
	shim, err := softhsm.BuildShim(ctx, dir)
	if err != nil {
		return err
	}

	var products []*product
	for _, v := range o.versions() {
		for _, nodes := range []int{3, 1} {
			folder := filepath.Join(dir, fmt.Sprint(len(products)))
			rack, err := newRack(ctx, firmwaresim.Config{Dir: folder, Binary: v.binary, Nodes: nodes}, 0)
			if err != nil {
				return err
			}
			defer rack.Close()

			if err := slowModulesDown(rack, shim, o.sessions); err != nil {
				return err
			}
			p, err := startRack(ctx, fmt.Sprintf("%s, %d × %d sessions", v.name, nodes, o.sessions), rack)
			if err != nil {
				return err
			}
			products = append(products, p)
		}
	}
	return coldCodes(ctx, o, "Right codes, cold seeds, 5 ms for each call of a module", 128, products)
}

// slowModulesDown has each node load the shim, which delays its calls to SoftHSM.
func slowModulesDown(rack *firmwaresim.Rack, shim string, sessions int) error {
	for _, c := range rack.Chassis {
		config, err := os.ReadFile(c.ConfigFile())
		config = bytes.Replace(config, []byte(softhsm.Library), []byte(shim), 1)
		config = bytes.Replace(config, []byte("[module]\n"), fmt.Appendf(nil, "[module]\nsessions = %d\n", sessions), 1)
		if err = errors.Join(err, os.WriteFile(c.ConfigFile(), config, 0o600)); err != nil {
			return err
		}
		c.SetEnv("STRONGROOM_DELAY=5000")
	}
	return nil
}
