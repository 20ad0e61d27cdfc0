package portal

import (
	"bytes"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
)

var errRefusedAsBusy = fmt.Errorf("%w: %w", client.ErrOverloaded, client.ErrUnavailable)

func TestOverloadIsNeverCalledAWrongCode(t *testing.T) {
	p := &site{Log: hclog.NewNullLogger()}
	for want, err := range map[string]error{
		"error.busy":           errRefusedAsBusy,
		"code.unknown-outcome": fmt.Errorf("%w: %w", client.ErrOverloaded, client.ErrUnknownOutcome),
		"error.unavailable":    client.ErrUnavailable,
	} {
		said, status := p.logAndExplainError("checking a code", err)
		if said = adviseNextCode(said, err); !reflect.DeepEqual(said, errorFlash(want)) || status != http.StatusServiceUnavailable {
			t.Errorf("%v: %d, %+v, want %s", err, status, said, want)
		}
	}
}

func TestOverloadTakesOneLogLineAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		p := &site{Log: hclog.New(&hclog.LoggerOptions{Output: &log})}
		for range 120 {
			p.logAndExplainError("checking a code", errRefusedAsBusy)
			<-time.After(time.Second)
		}
		if lines := strings.Count(log.String(), "\n"); lines != 2 {
			t.Errorf("two minutes take %d lines", lines)
		}
	})
}
