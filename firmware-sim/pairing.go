package firmwaresim

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"strongroom.internal/api/wire"
)

// maxFirstNodes is the most nodes that `cluster create` takes. Further chassis join.
const maxFirstNodes = 7

// Pair has a chassis that is off show its pairing code, and wait for an operator. paired receives nil when the node is in a cluster, or
// else the error. Power it on afterwards.
func (r *Rack) Pair(ctx context.Context, c *Chassis) (code string, paired <-chan error, err error) {
	r.printProgress("%s shows its pairing code", c.ID())
	if err := c.SetUp(ctx); err != nil {
		return "", nil, fmt.Errorf("pairing %s: %w", c.ID(), err)
	}
	shown, ended := make(chan string, 1), make(chan error, 1)
	go func() {
		err := r.runForCode(ctx, "", func(code string) { shown <- code }, "pair", "--config", c.ConfigFile())
		if err != nil {
			err = fmt.Errorf("pairing %s: %w", c.ID(), err)
		}
		ended <- err
		close(shown)
	}()
	if code = <-shown; code == "" {
		return "", nil, errors.Join(fmt.Errorf("%s shows no pairing code", c.ID()), <-ended)
	}
	return code, ended, nil
}

// runForCode runs a command that prints a code and then waits. It passes that code on at once.
func (r *Rack) runForCode(ctx context.Context, stdin string, useCode func(string), args ...string) error {
	screen, stdout := io.Pipe()
	ended := make(chan error, 1)
	go func() { ended <- errors.Join(r.runTo(ctx, stdin, stdout, args...), stdout.Close()) }()
	if line, err := bufio.NewReader(screen).ReadString('\n'); err == nil && strings.HasPrefix(line, "sr") {
		useCode(strings.TrimSpace(line))
	}
	_, _ = io.Copy(io.Discard, screen) // until the command has ended
	return <-ended
}

// operatorFlags keep an operator's commands away from the configuration of the person who runs the rack.
func (r *Rack) operatorFlags(name string) []string {
	dir := r.OperatorNamed(name).Dir
	return []string{"--credentials", dir, "--client-config", filepath.Join(dir, "client.toml")}
}

// createByPairing creates the cluster as "Create a cluster" in install.md does, and leaves its nodes on. The safe is the TPM of the first
// operator's machine.
func (r *Rack) createByPairing(ctx context.Context, chassis []*Chassis) error {
	command := []string{"cluster", "create", "--trust-domain", r.trustDomain, "--safe-kind", "tpm", "--safe-tpm", r.Safe.chip.socketPath()}
	command = append(command, r.listCustodyFlags(ctx)...)
	for _, name := range Operators {
		code, err := r.Run(ctx, "", append([]string{"operators", "key", name, "--no-passphrase"}, r.operatorFlags(name)...)...)
		if err != nil {
			return fmt.Errorf("making the key of operator %s: %w", name, err)
		}
		command = append(command, strings.TrimSpace(code))
	}
	if err := r.launchCluster(ctx, chassis, command); err != nil {
		return fmt.Errorf("creating the cluster: %w", err)
	}
	return r.connectOperators(ctx)
}

// listCustodyFlags says that the rack has both the safe and its secrets, unless the program is too old for that flag.
func (r *Rack) listCustodyFlags(ctx context.Context) []string {
	const flag = "--single-custodian"
	if help, _ := r.Run(ctx, "", "cluster", "create", "--help"); !strings.Contains(help, flag) {
		return nil
	}
	return []string{flag}
}

// restoreByPairing restores backups on a new chassis, and leaves it off. args are those of `strongroom restore`: backups, and flags.
func (r *Rack) restoreByPairing(ctx context.Context, c *Chassis, args []string) error {
	command := []string{"cluster", "restore"}
	for i, arg := range args {
		isFlagValue := i > 0 && strings.HasPrefix(args[i-1], "-") && !strings.Contains(args[i-1], "=")
		if !strings.HasPrefix(arg, "-") && !isFlagValue {
			command = append(command, "--backup")
		}
		command = append(command, arg)
	}
	return errors.Join(r.launchCluster(ctx, []*Chassis{c}, command), c.PowerOff())
}

// launchCluster has the first operator run a creation or a restore with the codes of some chassis, and the second one sign for it. Each
// chassis is powered on when it is paired.
func (r *Rack) launchCluster(ctx context.Context, chassis []*Chassis, command []string) error {
	passphrase, err := readLine(r.Safe.SOPINFile())
	if err = errors.Join(err, r.Safe.chip.powerOn(ctx)); err != nil {
		return err
	}
	var people sync.WaitGroup
	defer people.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	start := func(work func() error) {
		people.Go(func() {
			if err := work(); err != nil {
				stop(err)
			}
		})
	}
	for _, c := range chassis {
		code, paired, err := r.pairOrResume(ctx, c)
		if err != nil {
			return errors.Join(err, context.Cause(ctx))
		}
		command = append(command, code)
		start(func() error {
			if err := <-paired; err != nil || c.Power() == On {
				return err
			}
			r.printProgress("powering %s on", c.ID())
			return c.PowerOn(ctx)
		})
	}
	r.printProgress("%s runs %s %s, and %s signs too", Operators[0], command[0], command[1], Operators[1])
	command = slices.Concat(command, []string{"--safe", r.Safe.ConfigFile(), "--yes"}, r.operatorFlags(Operators[0]))
	start(func() error {
		return r.runForCode(ctx, passphrase, func(code string) {
			start(func() error { return r.connectOperator(ctx, Operators[1], code) })
		}, command...)
	})
	people.Wait()
	return context.Cause(ctx)
}

func (c *Chassis) pairingCodeFile() string { return c.path("pairing-code") }

// pairOrResume is Pair, and notes the code. A creation that was interrupted also needs the codes of the nodes that it has finished.
func (r *Rack) pairOrResume(ctx context.Context, c *Chassis) (code string, paired <-chan error, err error) {
	if c.Initialised() {
		done := make(chan error)
		close(done)
		code, err = readLine(c.pairingCodeFile())
		return code, done, err
	}
	if code, paired, err = r.Pair(ctx, c); err != nil {
		return "", nil, err
	}
	return code, paired, os.WriteFile(c.pairingCodeFile(), []byte(code+"\n"), 0o600)
}

func (r *Rack) connectOperator(ctx context.Context, name, clusterCode string) error {
	if _, err := r.Run(ctx, "", append([]string{"cluster", "connect", clusterCode, "--yes"}, r.operatorFlags(name)...)...); err != nil {
		return fmt.Errorf("connecting operator %s: %w", name, err)
	}
	return nil
}

// connectOperators connects those who don't know the cluster yet. Its nodes must run.
func (r *Rack) connectOperators(ctx context.Context) error {
	for _, name := range Operators {
		if _, err := os.Stat(r.OperatorNamed(name).AuthorityFile()); err == nil || !r.usesPairing {
			continue
		}
		code, err := r.RunAs(ctx, r.Operator(), "", "cluster", "code")
		if err == nil {
			err = r.connectOperator(ctx, name, strings.TrimSpace(code))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// joinByPairing adds a chassis as "Add a node" in nodes.md does.
func (r *Rack) joinByPairing(ctx context.Context, c *Chassis) error {
	if _, err := r.awaitReadyPeer(ctx, c); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	code, paired, err := r.Pair(ctx, c)
	if err != nil {
		return err
	}
	answer, err := r.RunAs(ctx, r.Operator(), "", "node", "admit", code, "--yes", "--output", "json")
	var p wire.Proposal
	if err == nil {
		err = wire.UnmarshalStrict([]byte(answer), &p)
	}
	if err = r.Approved(ctx)(&p, err); err == nil {
		err = r.Ceremony(ctx)
	}
	if err != nil {
		cancel()
		<-paired
		return err
	}
	return <-paired
}
