package module

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/appliance/internal/base/logqueue"
	"strongroom.internal/appliance/internal/base/platform"
)

// programName is the name of the small program that holds the PIN.
const programName = "strongroom-module"

const programHelp = `Opens the hardware module of this node, and answers the node on the Unix socket module.socket.
Only this process has the PIN, and it can't open connections or start programs.

Usage:
  strongroom-module [flags]

Flags:
      --config string   Configuration of the node (TOML) (default "` + config.DefaultPath + `")
  -h, --help            Show this help
      --version         Show the release
`

// RunProgram is the main function of strongroom-module. It returns the exit code.
func RunProgram(version string, args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the program at once

	stderr := logqueue.Install(os.Stderr)
	defer stderr.Flush()

	err := runCommandLine(ctx, version, args)
	if err != nil {
		exit.Say(stderr, exit.Explain(err, exit.Advice(err)))
	}
	return exit.Code(err)
}

func runCommandLine(ctx context.Context, version string, args []string) error {
	if err := exit.CheckStart(args); err != nil {
		return err
	}

	var service Service
	flags := flag.NewFlagSet(programName, flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVar(&service.ConfigPath, "config", config.DefaultPath, "")
	flags.BoolVar(&service.IsInherited, "inherited", false, "")
	wantsVersion := flags.Bool("version", false, "")

	err := flags.Parse(args)
	if err == nil && flags.NArg() > 0 {
		err = fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}

	switch {
	case errors.Is(err, flag.ErrHelp):
		_, err = fmt.Print(programHelp)
		return err
	case err != nil:
		return exit.With(exit.Usage, fmt.Errorf("%w; see `%s --help`", err, programName))
	case *wantsVersion:
		_, err = fmt.Print(formatVersion(version))
		return err
	}
	return service.Run(ctx, logqueue.OfProcess())
}

func formatVersion(version string) string { return programName + " version " + version + "\n" }

// findProgram returns the path of the strongroom-module that was installed with the program at self: it has the same
// folder, owner and version. Otherwise, another user could get the PIN with a file in a shared folder, and an upgrade
// by hand could leave an earlier release in charge of the keys.
func findProgram(ctx context.Context, self, version string) (string, error) {
	path := filepath.Join(filepath.Dir(self), programName)
	found, errFound := os.Lstat(path)
	own, errOwn := os.Stat(self)
	if err := errors.Join(errFound, errOwn); err != nil {
		return "", err
	}
	if platform.OwnerOf(found).UID != platform.OwnerOf(own).UID {
		return "", fmt.Errorf("%s has a different owner from %s", path, self)
	}

	printed, err := exec.CommandContext(ctx, path, "--version").Output()
	if err != nil {
		return "", fmt.Errorf("asking %s for its version: %w", path, err)
	}
	if string(printed) != formatVersion(version) {
		return "", fmt.Errorf("%s is not of release %s", path, version)
	}
	return path, nil
}
