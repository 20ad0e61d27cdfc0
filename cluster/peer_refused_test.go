package cluster

import (
	"bytes"
	"crypto/tls"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

// The error of a handshake quotes the protocols that the other side has asked for.
func TestStrangersDontFillTheLogOfANode(t *testing.T) {
	var log bytes.Buffer
	l, err := listen(&Config{Listen: "127.0.0.1:0", Logger: hclog.New(&hclog.LoggerOptions{Output: &log})})
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	l.served.Go(l.serve)
	for range 20 {
		junk := &tls.Config{NextProtos: slices.Repeat([]string{strings.Repeat("x", 250)}, 60)}
		if _, err := tls.Dial("tcp", l.advertise, junk); err == nil {
			t.Error("a stranger was let in")
		}
	}
	l.close()
	l.served.Wait()
	if most := 1000 * (1 + int(time.Since(began).Seconds())); log.Len() == 0 || log.Len() > most {
		t.Errorf("the log has %d bytes, want 1 to %d", log.Len(), most)
	}
}
