package server

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"

	"strongroom.internal/cluster/node/nodetest"
)

// http2Preface is what a client of HTTP/2 sends first: the greeting and an empty SETTINGS frame (RFC 9113, 3.4).
const http2Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

func TestClientThatConnectsDuringTheShutdownDoesNotMakeItFail(t *testing.T) {
	t.Parallel()
	r, stop, err := serve(newRig(t).Node)
	if err != nil {
		t.Fatal(err)
	}

	stopped := make(chan error, 1)
	checkRefusal := func() error {
		if probe, err := net.Dial("tcp", r.addr); err == nil {
			return errors.Join(errors.New("the server still listens"), probe.Close())
		}
		return nil
	}

	config := r.tls(t, "")
	config.NextProtos = []string{"h2"}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		go func() { stopped <- stop() }()
		nodetest.Eventually(t, checkRefusal)
		return &tls.Certificate{}, nil
	}

	late, err := tls.Dial("tcp", r.addr, config)
	if err != nil {
		t.Fatal(err)
	}
	defer late.Close()
	_, _ = io.WriteString(late, http2Preface) // on a busy machine, the server may have closed the connection

	if err := <-stopped; err != nil {
		t.Errorf("the server ended with %v", err)
	}
}
