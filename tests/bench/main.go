// Bench measures what a verification costs. It asks three real nodes on this machine over mutual TLS; each is a process with
// a SoftHSM token of its own. Whatever they are compared with runs at the same time, and gets the same requests in turns.
//
// The load generator shares the machine with the nodes, so it does little: it keeps connections open and writes its
// requests by hand (wire.go). Compare numbers only within one run.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm"
)

// options are the command line's.
type options struct {
	accounts, rounds, large, sessions int
	vault, before, chips, cgroup      string
	binary                            string // of this version
}

// version is a strongroom program, with its name in the results.
type version struct{ name, binary string }

func (o options) versions() []version {
	if o.before == "" {
		return []version{{"Strongroom", o.binary}}
	}
	return []version{{"Strongroom", o.binary}, {"before", o.before}}
}

// part is one comparison. It keeps its files in dir.
type part struct {
	name    string
	measure func(ctx context.Context, o options, dir string) error
}

var parts = []part{
	{"signins", measureSignIns},
	{"vault", measureBesideVault},
	{"agent", measureAgent},
	{"large", measureLarge},
	{"slow", measureSlowModule},
	{"rush", measureRush},
	{"overload", measureOverload},
	{"floor", floor},
	{"joins", compareJoins},
	{"repairs", measureRepairs},
}

func main() { os.Exit(mainCode()) }

func mainCode() int {
	var o options
	flag.IntVar(&o.accounts, "accounts", 3000, "accounts that are verified in each round")
	flag.IntVar(&o.rounds, "rounds", 3, "rounds; each figure is their median")
	flag.IntVar(&o.large, "large", 1_000_000, "accounts of the large state")
	flag.IntVar(&o.sessions, "sessions", hsm.DefaultSessions, "sessions of each slow module")
	flag.StringVar(&o.vault, "vault", "vault", "the program vault; empty leaves it out")
	flag.StringVar(&o.before, "before", "",
		"the strongroom program of an earlier version, which the parts signins, vault, slow, rush, overload and joins measure too")
	flag.StringVar(&o.chips, "chips", "",
		"the makers of TPMs in the parts rush and overload, with commas between them: AMD, Intel, STMicro, Nuvoton and Infineon. "+
			"AMD-slow has the slower profile, and in rush, AMD/tpmrm0 is a node that can't borrow /dev/tpm0. "+
			"Default: all for rush, the last two for overload")
	flag.StringVar(&o.cgroup, "cgroup", findOwnCgroup(), "the cgroup's folder in which each server gets a CPU quota")
	const partNames = "signins, vault, agent, large, slow, rush, overload, floor, joins and repairs"
	only := flag.String("only", "signins,vault", "the parts to measure, with commas between them: "+partNames)
	flag.Parse()
	names := strings.Split(*only, ",")
	chosen := slices.DeleteFunc(parts, func(p part) bool { return !slices.Contains(names, p.name) })
	switch {
	case flag.NArg() > 0, o.accounts < 600, o.rounds < 1, o.large < 1:
		fmt.Fprintln(os.Stderr, "bench: -accounts must be at least 600, -rounds and -large at least 1, and nothing may follow the flags")
		return 2
	case len(chosen) != len(names):
		fmt.Fprintln(os.Stderr, "bench: -only takes "+partNames+", each at most once")
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := inTemporary(func(dir string) (err error) {
		o.binary, err = firmwaresim.Build(ctx, dir)
		for _, p := range chosen {
			if err == nil {
				err = inTemporary(func(dir string) error { return p.measure(ctx, o, dir) })
			}
		}
		return err
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}
	return 0
}

func inTemporary(do func(dir string) error) error {
	dir, err := os.MkdirTemp("", "strongroom-bench")
	if err != nil {
		return err
	}
	return errors.Join(do(dir), os.RemoveAll(dir))
}
