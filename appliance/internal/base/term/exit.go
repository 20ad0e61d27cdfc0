package term

import "strongroom.internal/appliance/internal/base/exit"

// Exit codes. Package exit says what each means.
const (
	ExitOK         = exit.OK
	ExitFailure    = exit.Failure
	ExitUsage      = exit.Usage
	ExitNoQuorum   = exit.NoQuorum
	ExitRefused    = exit.Refused
	ExitDiffers    = exit.Differs
	ExitNotChecked = exit.NotChecked
	ExitFatal      = exit.Fatal
	ExitConfig     = exit.Config
)

// WithExit makes an error that ends the program with one of the exit codes.
func WithExit(code int, err error) error { return exit.With(code, err) }

// ExitCode is the code with which an error ends the program.
func ExitCode(err error) int { return exit.Code(err) }
