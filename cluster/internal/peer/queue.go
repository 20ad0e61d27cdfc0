package peer

import (
	"crypto"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"
)

// errNoTurn says that a handshake has ended in the module's queue. The other end has done nothing wrong.
var errNoTurn = errors.New("the module had no time for the handshake")

// queuedSignature is the node's signature in one accepted handshake. It notes how far that has come, because crypto/tls
// reports a signer's error only as text.
type queuedSignature struct {
	crypto.Signer     // the node's key
	isQueued, hadTurn bool
}

// queueSignature makes the server's configuration for one connection sign through Config.QueueHandshake.
func (l *Link) queueSignature(conf *tls.Config, raw net.Conn) *queuedSignature {
	s := &queuedSignature{}
	if l.cfg.QueueHandshake == nil {
		return s
	}

	l.mu.Lock()
	isMember := l.isMemberIP(remoteIP(raw))
	l.mu.Unlock()
	deadline := time.Now().Add(strangerWait)
	if isMember {
		deadline = time.Now().Add(handshakeTimeout)
	}

	getCertificate := conf.GetCertificate
	conf.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		certificate, err := getCertificate(hello)
		if err != nil || certificate == nil {
			return certificate, err
		}

		queued := *certificate
		if key, isSigner := queued.PrivateKey.(crypto.Signer); isSigner {
			s.Signer, s.isQueued = key, true
			queued.PrivateKey = l.cfg.QueueHandshake(raw, s, isMember, deadline)
		}
		return &queued, nil
	}
	return s
}

func (s *queuedSignature) Sign(random io.Reader, digest []byte, options crypto.SignerOpts) ([]byte, error) {
	s.hadTurn = true
	return s.Signer.Sign(random, digest, options)
}

// explainFailure returns errNoTurn in the place of a handshake's error, if the queue has caused it.
func (s *queuedSignature) explainFailure(err error) error {
	if s.isQueued && !s.hadTurn {
		return errNoTurn
	}
	return err
}
