package term

import "errors"

// Exit codes.
const (
	ExitOK       = 0
	ExitFailure  = 1
	ExitUsage    = 2
	ExitNoQuorum = 3  // cluster status and health: no quorum, or a node is not ready
	ExitRefused  = 4  // the outcome is not accepted, done or sent; audit: the evidence is wrong
	ExitDiffers  = 5  // connect plan: apply would change something
	ExitFatal    = 70 // serve: the node must not continue (EX_SOFTWARE), as package cluster ends it
	ExitConfig   = 78 // serve: starting it again can't help (EX_CONFIG); for RestartPreventExitStatus=
)

// exitError ends the program with a code of its own.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }

func (e *exitError) Unwrap() error { return e.err }

// WithExit makes an error that ends the program with one of the exit codes.
func WithExit(code int, err error) error { return &exitError{code: code, err: err} }

// ExitCode is the code with which an error ends the program.
func ExitCode(err error) int {
	if err == nil {
		return ExitOK
	}
	if coded, is := errors.AsType[*exitError](err); is {
		return coded.code
	}
	return ExitFailure
}
