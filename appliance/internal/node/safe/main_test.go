package safe_test

import (
	"context"
	"os"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/cli"
	"strongroom.internal/hsm/hsmtest/softhsm"
)

// TestMain also acts as the program strongroom, because a Safe starts its own program with a hidden command.
func TestMain(m *testing.M) {
	if isCommand := len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-"); isCommand {
		program := cli.Program{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
		os.Exit(program.Run(context.Background(), os.Args[1:]))
	}
	os.Exit(softhsm.Run(m))
}
