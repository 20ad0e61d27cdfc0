package engine_test

import (
	"crypto"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/cluster/engine"
)

// slowSigner is a key in a chip that makes one signature at a time. Like a module's signer, it gives up after a while,
// but doesn't notice when a handshake is abandoned.
type slowSigner struct {
	crypto.Signer
	chip    chan struct{}
	takes   time.Duration
	testEnd <-chan struct{}
}

func (s slowSigner) Sign(random io.Reader, digest []byte, options crypto.SignerOpts) ([]byte, error) {
	select {
	case s.chip <- struct{}{}:
		defer func() { <-s.chip }()
	case <-time.After(5 * time.Second):
		return nil, errors.New("the chip is busy")
	}

	select {
	case <-time.After(s.takes):
	case <-s.testEnd:
	}
	return s.Signer.Sign(random, digest, options)
}

// Each round of an election opens connections, and each of those needs a signature at both ends. If the rounds came
// faster than the signatures, no handshake would ever end in time.
func TestNodesWithSlowChipsElectALeaderAfterAPowerCut(t *testing.T) {
	for nodes, takes := range map[int]time.Duration{5: time.Second, 7: 600 * time.Millisecond} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			inBubble(t, func(t *testing.T) { restartWithSlowChips(t, nodes, takes) })
		})
	}
}

func restartWithSlowChips(t *testing.T, nodes int, takes time.Duration) {
	var isSlow atomic.Bool
	c := startCluster(t, nodes, Machine{}, func(cfg *engine.Config) {
		if steady(cfg); isSlow.Load() {
			fast, _ := cfg.Certificate()
			slow := *fast
			slow.PrivateKey = slowSigner{fast.PrivateKey.(crypto.Signer), make(chan struct{}, 1), takes, t.Context().Done()}
			cfg.Certificate = func() (*tls.Certificate, error) { return &slow, nil }
		}
	})

	isSlow.Store(true)
	for i := range nodes {
		c.crash(i)
	}
	began := time.Now()
	for i := range nodes {
		c.start(i)
	}
	for i := range nodes {
		c.must(t, i, Add(id(i), "x", 1))
	}
	t.Logf("each node has committed a command after %v", time.Since(began))
}
