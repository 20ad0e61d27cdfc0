package siem

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// The receiver does what Netty does on TLS 1.3: it takes close_notify as a half close (RFC 8446, 6.1), and closes when TCP ends.
// tests/interop has Netty itself.
func TestSyslogEndsWithAReceiverThatStaysHalfOpen(t *testing.T) {
	keys := httptest.NewTLSServer(nil) // only for its certificate
	keys.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	got := make(chan []byte, 1)
	go func() {
		if c, err := l.Accept(); err == nil {
			defer c.Close()
			text, _ := io.ReadAll(tls.Server(c, keys.TLS))
			got <- text
			_, _ = io.Copy(io.Discard, c)
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if err := Syslog(l.Addr().String(), keys.Client().Transport.(*http.Transport).TLSClientConfig)(ctx, []Event{event(1), event(2)}); err != nil {
		t.Fatal(err)
	}
	if text := string(<-got); strings.Count(text, "<110>1 ") != 2 {
		t.Errorf("it has got %q", text)
	}
}

func TestBatchesFollowTheSpeedOfTheReceiver(t *testing.T) {
	batch := maxBatch
	rounds := func(perSecond int) (failures int) {
		for range 20 {
			var err error
			took := minReceiverLinger + time.Duration(batch)*time.Second/time.Duration(perSecond)
			if took > syslogTimeout {
				took, err, failures = syslogTimeout, errors.New("too slow"), failures+1
			}
			batch = nextBatchSize(batch, batch, took, err)
		}
		return failures
	}
	if failures := rounds(50); failures != 3 || batch != 1250 {
		t.Errorf("at 50 events a second: %d failures, and batches of %d", failures, batch)
	}
	if batch = nextBatchSize(batch, 1, 0, errors.New("away")); batch != 1 {
		t.Errorf("after one event has failed: batches of %d", batch)
	}
	if failures := rounds(100_000); failures != 0 || batch != maxBatch {
		t.Errorf("with a fast receiver: %d failures, and batches of %d", failures, batch)
	}
}
