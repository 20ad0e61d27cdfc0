// Command firmware-sim runs a rack of virtual Strongroom appliances, and breaks them: it kills and pauses nodes, and
// pulls their tokens.
//
// `firmware-sim up` runs in the foreground, and the nodes end with it. The other commands talk to it over a socket in
// the folder of the rack. Data goes to stdout, and messages to stderr.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

// version repeats the one in appliance/internal/base/release, which only appliance may import. The linker can replace it.
var version = "1.12.0"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// After the first signal the next one ends the program at once, and the nodes with it.
	context.AfterFunc(ctx, stop)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run is the program, without the process around it.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	root := newRootCommand()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	if err := root.ExecuteContext(ctx); err != nil {
		fmt.Fprintf(stderr, "firmware-sim: %v\n", err)
		return 1
	}
	return 0
}

func newRootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "firmware-sim",
		Short: "Run a rack of virtual Strongroom appliances on this machine",
		Long: `Each chassis has its own token, disk, configuration and addresses, in a folder of the rack. The token is one of
SoftHSM or a TPM in software. "up" runs the rack until Ctrl-C. Use the other commands in another terminal while it runs.
N is 1, 2, ... or the id of a node.

Virtual hardware protects nothing: the PINs are next to the tokens.`,
		Version:           version,
		SilenceUsage:      true,
		SilenceErrors:     true,
		DisableAutoGenTag: true,
	}
	var dir string
	root.PersistentFlags().StringVar(&dir, "rack", "run", "folder of the rack")
	root.AddCommand(newUpCommand(&dir), newStatusCommand(&dir), newLeaderCommand(&dir), tourGuide.newCommand(&dir), loginsGuide.newCommand(&dir))
	for _, verb := range verbs {
		root.AddCommand(newChassisCommand(&dir, verb))
	}
	return root
}
