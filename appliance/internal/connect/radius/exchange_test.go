package radius

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// failingDirectory fails each look-up with one error.
type failingDirectory struct {
	Directory
	cause error
}

func (d failingDirectory) Find(context.Context, string) (Person, error) {
	return Person{}, fmt.Errorf("finding the account: %w", d.cause)
}

func TestLogSaysWhetherTheClusterOrTheDirectoryFailedInALookUp(t *testing.T) {
	for cause, want := range map[error]string{
		os.ErrDeadlineExceeded:                      reasonNoDirectory,
		client.ErrUnavailable:                       reasonNoCluster,
		client.ErrUnknownOutcome:                    reasonNoCluster,
		&wire.Problem{Status: http.StatusForbidden}: reasonKeyRefused,
	} {
		var log bytes.Buffer
		x := exchange{Server: &Server{directory: failingDirectory{cause: cause}}}
		x.drops.log = hclog.New(&hclog.LoggerOptions{Output: &log})

		answer := x.decideInput(t.Context(), attempt{name: "alice"}, parsedInput{})
		x.drops.flush()

		if answer.code != 0 || !strings.Contains(log.String(), want) {
			t.Errorf("after %v, the answer is %v, and the log says %q; want no answer, and %q",
				cause, answer.code, &log, want)
		}
	}
}
