package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/clustertest"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/otp"
)

// fill grows the state of a founded node that is off by n accounts with an authenticator each. It is a fast path of the
// bench's own: the commands go straight to the node's engine, run in this process, and the seeds are random bytes that
// no module sealed. Nobody verifies these accounts; they are there to be in the way.
func fill(ctx context.Context, c *firmwaresim.Chassis, n int) error {
	authority := clustertest.NewAuthority()
	config := engineConfig(authority, c.ID(), filepath.Join(c.DataDir(), "cluster"), &machine.Machine{})
	config.Listen, config.Advertise = c.ClusterAddr(), c.ClusterAddr()
	node, err := engine.Open(ctx, config)
	if err != nil {
		return fmt.Errorf("opening the engine of %s: %w", c.ID(), err)
	}
	if err := awaitLeader(ctx, node); err != nil {
		return err
	}
	var level machine.Level
	err = node.View(func(r engine.Reader) (err error) {
		level, err = machine.State{Reader: r}.Level()
		return err
	})
	if err != nil {
		return err
	}
	var next atomic.Int64
	start := time.Now()
	group, groupCtx := errgroup.WithContext(ctx)
	for range 512 {
		group.Go(func() error {
			for {
				i := next.Add(1) - 1
				if i >= int64(n) || groupCtx.Err() != nil {
					return groupCtx.Err()
				}
				if i > 0 && i%200_000 == 0 {
					fmt.Printf("  %d accounts after %s\n", i, time.Since(start).Round(time.Second))
				}
				if err := fillOne(groupCtx, node, i, level.Number >= levelEnrolCreatesAccount); err != nil {
					return err
				}
			}
		})
	}
	if err := group.Wait(); err != nil {
		return fmt.Errorf("filling: %w", err)
	}
	fmt.Printf("  %d accounts in %s (fast path: straight into the engine, seeds of random bytes)\n",
		n, time.Since(start).Round(time.Second))
	return node.Close(ctx)
}

// levelEnrolCreatesAccount is the feature level from which one command makes an account with its credential.
const levelEnrolCreatesAccount = 4

func fillOne(ctx context.Context, node *engine.Raft, i int64, isOneCommand bool) error {
	command := account.Command{
		Time: account.Time(time.Now().UnixMilli()), Tenant: benchTenant, Account: fmt.Sprintf("f%07d", i),
		Actor: "spiffe://" + benchDomain + "/operator/bench", Salt: random(account.SaltSize), Node: "n1", Module: "none",
	}
	if !isOneCommand {
		create := command
		create.Create = &account.Create{}
		if err := commitOrFail(ctx, node, &create); err != nil {
			return err
		}
	}
	command.Enrol = &account.Enrol{Door: account.SealedDoor, CreateAccount: isOneCommand, Credential: account.Credential{
		ID: "filler", Kind: account.Device, SeedVersion: 1, KeyVersion: 1, Seed: random(110), PublicKey: random(91),
		Params: otp.Params{Mode: otp.TOTP, Hash: otp.SHA1, Digits: 6, Period: 30},
	}}
	return commitOrFail(ctx, node, &command)
}

// commitOrFail commits a command. Any other outcome than Done is an error.
func commitOrFail(ctx context.Context, node *engine.Raft, command *account.Command) error {
	committed, err := node.Propose(ctx, machine.EncodeAccount(command))
	var result account.Result
	if err == nil {
		err = machine.Decode(committed.Data, &result)
	}
	if err == nil && result.Outcome != account.Done {
		err = fmt.Errorf("account %s: the outcome is %v", command.Account, result.Outcome)
	}
	return err
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}
