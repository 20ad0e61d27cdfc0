package module

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/hsm"
)

const (
	// maxCommandWait is how long a command or a ceremony waits for one answer of a TPM or an HSM.
	maxCommandWait = 10 * time.Minute

	firstProgressAfter = 5 * time.Second
	progressEvery      = 30 * time.Second
)

// ProgressPrefix begins each line that LimitWaits prints while it waits.
const ProgressPrefix = "waiting for the TPM or HSM"

var limitWaitsOnce sync.Once

// LimitWaits makes this process show progress whenever its hardware is silent, and exit after maxCommandWait. Only an
// exit ends a call that hangs in a driver. It is for commands, and may be called more than once.
func LimitWaits() {
	limitWaitsOnce.Do(func() {
		go hsm.ReportSilence(context.Background(), func(silence time.Duration) {
			if isOver := printWait(os.Stderr, silence); isOver {
				os.Exit(exit.Failure)
			}
		})
	})
}

// printWait prints what is due after so many whole seconds of silence, and reports whether the limit is reached.
func printWait(w io.Writer, silence time.Duration) (isOver bool) {
	switch {
	case silence >= maxCommandWait:
		fmt.Fprintf(w, "strongroom: the TPM or HSM has not answered for %.0f minutes. "+
			"Check its connection, or restart the machine. Then run this command again.\n", silence.Minutes())
		return true
	case silence == firstProgressAfter, silence%progressEvery == 0:
		fmt.Fprintf(w, "%s: no answer for %v; the limit is %.0f minutes\n",
			ProgressPrefix, silence, maxCommandWait.Minutes())
	}
	return false
}
