package peer

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

// refusingKey is a key whose queue has no turn.
type refusingKey struct{ crypto.Signer }

func (refusingKey) Sign(io.Reader, []byte, crypto.SignerOpts) ([]byte, error) {
	return nil, errors.New("busy")
}

func TestAcceptedHandshakesQueueAsMembersOrStrangers(t *testing.T) {
	borrowed := httptest.NewTLSServer(nil) // for its certificate
	defer borrowed.Close()
	var log bytes.Buffer
	asMember := make(chan bool, 1)
	l, err := Listen(Config{
		Listen: "127.0.0.1:0", Logger: hclog.New(&hclog.LoggerOptions{Output: &log}),
		Certificate: func() (*tls.Certificate, error) { return &borrowed.TLS.Certificates[0], nil },
		QueueHandshake: func(_ net.Conn, key crypto.Signer, isMember bool, _ time.Time) crypto.Signer {
			asMember <- isMember
			return refusingKey{key}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	l.memberIPs["n2"], l.sourceIPs["n3"] = netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.3")
	l.Start()

	for from, want := range map[string]bool{"127.0.0.2": true, "127.0.0.3": true, "127.0.0.4": false} {
		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		if _, err := tls.DialWithDialer(dialer, "tcp", l.advertise, &tls.Config{InsecureSkipVerify: true}); err == nil {
			t.Errorf("%s has got a signature without a turn", from)
		}
		if got := <-asMember; got != want {
			t.Errorf("%s queues as a member: %v, want %v", from, got, want)
		}
	}

	l.Close()
	if l.Refusals() > 0 || log.Len() > 0 {
		t.Errorf("the other end is blamed %d times: %s", l.Refusals(), &log)
	}
}
