package exit

import (
	"errors"
	"os"
	"os/exec"

	"strongroom.internal/hsm"
)

// pinCodesEnv is set for a child process whose parent has to know whether a PIN was refused. Without it, commands keep
// their documented exit codes.
const pinCodesEnv = "STRONGROOM_PIN_EXIT_CODES"

// Exit codes that only such a parent sees.
const (
	refusedPIN = 80 // hsm.ErrPIN
	anotherPIN = 81 // hsm.ErrAnotherPIN
)

// AskForPINCodes makes a command of the program strongroom report a refused PIN by its exit code. FromChild reads that.
func AskForPINCodes(child *exec.Cmd) {
	child.Env = append(child.Environ(), pinCodesEnv+"=1")
}

// CodeForParent is like Code, but reports a refused PIN if the parent process has called AskForPINCodes.
func CodeForParent(err error) int {
	switch {
	case os.Getenv(pinCodesEnv) == "":
		return Code(err)
	case errors.Is(err, hsm.ErrAnotherPIN):
		return anotherPIN
	case errors.Is(err, hsm.ErrPIN):
		return refusedPIN
	}
	return Code(err)
}

// FromChild translates the error of running a child process. If the child has reported a refused PIN, the result is
// hsm.ErrPIN or hsm.ErrAnotherPIN, and gets no advice, because the child has given it. Other errors stay as they are.
func FromChild(err error) error {
	ended, hasEnded := errors.AsType[*exec.ExitError](err)
	if !hasEnded {
		return err
	}

	switch ended.ExitCode() {
	case anotherPIN:
		return With(Failure, hsm.ErrAnotherPIN)
	case refusedPIN:
		return With(Failure, hsm.ErrPIN)
	}
	return err
}
