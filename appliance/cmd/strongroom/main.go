// Command strongroom is Strongroom's program. It creates and joins clusters, runs a node, and is the command line for
// operators, auditors and front-ends.
//
// Data goes to stdout, and everything else to stderr. Secrets are never in flags or in the environment: the program
// reads them from a file, from stdin, or from the terminal without echo.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"strongroom.internal/appliance/internal/cli"
	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/machine"
)

// version is set by the linker.
var version = sourceVersion

func main() {
	machine.Known = failpoint.Known(machine.Known)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the program at once
	program := cli.Program{Version: version, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	code := program.Run(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}
