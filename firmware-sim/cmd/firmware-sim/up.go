package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/firmware-sim/internal/company"
)

// upTimeout bounds the way to three ready nodes and the demo.
const upTimeout = 3 * time.Minute

type upOptions struct {
	dir      string
	binary   string
	nodes    int
	hardware string
	measured bool
	demo     bool
}

func newUpCommand(dir *string) *cobra.Command {
	var o upOptions
	c := &cobra.Command{
		Use:   "up",
		Short: "Run the rack until Ctrl-C",
		Long: `The first time, it makes the rack, creates a cluster, and has all nodes join. Later, it continues with the same
cluster. It puts back tokens that were pulled, and replaces a node whose disk was wiped. A second Ctrl-C ends everything
at once.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			o.dir = *dir
			if o.binary == "" {
				own, err := os.Executable()
				if err != nil {
					return fmt.Errorf("finding strongroom: %w", err)
				}
				o.binary = filepath.Join(filepath.Dir(own), "strongroom")
			}
			return runRack(c, o)
		},
	}
	c.Flags().StringVar(&o.binary, "binary", "", "program strongroom (default: the one next to this program)")
	c.Flags().IntVar(&o.nodes, "nodes", 3, "number of chassis in a new rack")
	c.Flags().StringVar(&o.hardware, "hardware", "", "tokens of a new rack: softhsm (default), or tpm")
	c.Flags().BoolVar(&o.measured, "measured", false, "seal the PINs of a new rack to what its chassis boot")
	c.Flags().BoolVar(&o.demo, "demo", false, "run the portal with a directory of made-up people, and print what to try")
	return c
}

func runRack(c *cobra.Command, o upOptions) (err error) {
	ctx := c.Context()
	unlock, err := lockRackDir(o.dir)
	if err != nil {
		return err
	}
	defer unlock()
	if err := removeGuides(o.dir); err != nil {
		return err
	}
	progress := &progressWriter{to: c.ErrOrStderr()}
	if o.demo {
		progress.beginDots()
	}
	starting, cancel := context.WithTimeout(ctx, upTimeout)
	defer cancel()
	rack, err := firmwaresim.OpenOrCreate(starting, firmwaresim.Config{
		Dir: o.dir, Binary: o.binary, Nodes: o.nodes, Spare: o.demo, Hardware: firmwaresim.Hardware(o.hardware),
		Measured: o.measured || o.hardware == string(firmwaresim.TPM), Progress: progress,
	})
	if err != nil {
		progress.endDots(err)
		return err
	}
	defer func() {
		progress.endDots(err)
		fmt.Fprintln(c.ErrOrStderr(), "firmware-sim: powering off")
		err = errors.Join(err, rack.Close())
	}()
	control, err := startControlServer(rack)
	if err != nil {
		return err
	}
	defer control.close()
	if o.demo {
		if err := rack.WritePlacesWithLoopback(); err != nil {
			return err
		}
	}
	if err := rack.Up(starting); err != nil {
		if ctx.Err() != nil {
			return nil // told to end while it started
		}
		return err
	}
	progress.endDots(nil)
	if o.demo {
		stop, err := startDemo(starting, c, rack)
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		defer stop()
	}

	// Each node was ready when it started. But the joins, a rise of the feature level and the demo came after that.
	for _, chassis := range rack.Chassis {
		if err := chassis.AwaitReady(starting); ctx.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}
	}

	fmt.Fprintln(c.OutOrStdout(), "Strongroom is ready. Ctrl-C takes it down; the same command finds it as it was.")
	<-ctx.Done()
	return nil
}

// startDemo starts all that runs beside the nodes, and prints the way in. With the rest of `make run`, that fits 25 lines.
func startDemo(ctx context.Context, c *cobra.Command, rack *firmwaresim.Rack) (stop func(), err error) {
	if err := rack.NameOperators(ctx); err != nil {
		return nil, err
	}
	d, err := newDemo(ctx, rack)
	if err != nil {
		return nil, err
	}
	out, log := c.OutOrStdout(), slog.New(slog.NewTextHandler(c.ErrOrStderr(), nil))
	sim, err := d.simCommand()
	if err != nil {
		return nil, err
	}
	var tour, logins bytes.Buffer
	if err := d.printTour(&tour); err != nil {
		return nil, err
	}
	stopAgent, err := d.startAgent(ctx, &tour)
	if err != nil {
		return nil, fmt.Errorf("starting the agent: %w", err)
	}
	defer func() {
		if err != nil {
			stopAgent()
		}
	}()
	stopGateway, err := d.startGateway(ctx, out)
	if err != nil {
		return nil, fmt.Errorf("starting the gateway of the tenant %s: %w", demoTenant, err)
	}
	acme, err := company.Start(ctx, rack, out)
	if err != nil {
		stopGateway()
		return nil, err
	}
	stop = func() {
		stopAgent()
		stopGateway()
		acme.Close()
	}
	if err := d.backUpAndDrill(ctx); err != nil { // the demo works without, and the console says what is missing
		log.Warn("the demo has no tested backup", "error", err)
	}
	err = errors.Join(acme.PrintInstructions(ctx, &logins), d.prepareAudit(ctx, &logins))
	if err == nil {
		err = errors.Join(tourGuide.save(rack.Dir(), tour.Bytes()), loginsGuide.save(rack.Dir(), logins.Bytes()))
	}
	if err != nil {
		stop()
		return nil, err
	}

	fmt.Fprint(out, &logins)
	fmt.Fprintf(out, "To try the API with curl, and to break nodes, run `%s tour` in another terminal.\n", sim)
	fmt.Fprintf(out, "SMS and emails appear here. `%s logins` prints the links and passwords again.\n", sim)
	return stop, nil
}

// lockRackDir keeps a second program from powering the same rack up.
func lockRackDir(dir string) (unlock func(), err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("making the rack's directory: %w", err)
	}
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("locking the rack: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		_ = f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("the rack in %s is up already; `firmware-sim status --rack %[1]s` shows it", dir)
		}
		return nil, fmt.Errorf("locking the rack: %w", err)
	}
	return func() { _ = f.Close() }, nil
}
