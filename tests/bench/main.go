// Bench measures what one verification costs. It asks three real nodes on this machine over mutual TLS; each is a
// process with a SoftHSM token of its own. In the same run it measures SoftHSM and Raft alone, which is the floor.
//
// The load generator shares the machine with the nodes, so it does little: it keeps connections open and writes its
// requests by hand (wire.go). Compare numbers only within one run.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
)

// options are the command line's.
type options struct {
	accounts int
	large    int
	only     string
	before   string
	keep     bool
}

func main() { os.Exit(mainCode()) }

func mainCode() int {
	var o options
	flag.IntVar(&o.accounts, "accounts", 24_000, "accounts that are verified, a third on each node")
	flag.IntVar(&o.large, "large", 1_000_000, "accounts of the large state; 0 leaves it out")
	flag.StringVar(&o.only, "only", "", "measure only this part: floor, small, large or repairs")
	flag.StringVar(&o.before, "before", "", "compare only with this strongroom program, of an earlier version")
	flag.BoolVar(&o.keep, "keep", false, "keep the racks' directories")
	flag.Parse()
	switch {
	case flag.NArg() > 0, o.accounts < 1000, o.large < 0:
		fmt.Fprintln(os.Stderr, "bench: -accounts must be at least 1000, -large not negative, and nothing may follow the flags")
		return 2
	case !slices.Contains([]string{"", "floor", "small", "large", "repairs"}, o.only):
		fmt.Fprintln(os.Stderr, "bench: -only must be floor, small, large or repairs")
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := bench(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}
	return 0
}

func bench(ctx context.Context, o options) error {
	if o.before != "" {
		return compareVersions(ctx, o.before)
	}
	wanted := func(part string) bool { return o.only == "" || o.only == part }
	if wanted("floor") {
		if err := floor(ctx); err != nil {
			return err
		}
	}
	var small, large []row
	var err error
	if wanted("small") {
		if small, err = measureRack(ctx, o, 0); err != nil {
			return err
		}
	}
	if wanted("large") && o.large > 0 {
		if large, err = measureRack(ctx, o, o.large); err != nil {
			return err
		}
	}
	compare(small, large)
	if wanted("repairs") && o.large > 0 {
		return measureRepairs(ctx, o)
	}
	return nil
}
