package daemon

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/hsm"
)

// identityRetryEvery is how often a node looks for its identity key on a token that lacks it.
const identityRetryEvery = 2 * time.Second

// awaitIdentityKey returns when the module has this node's identity key. The key decides, and not the serial: a token that was restored
// or is in a group may have another serial, and all keys. A token's keys can come back, so the node waits for them. A TPM's can't.
func (n *Node) awaitIdentityKey(ctx context.Context, system *systemdNotifier) error {
	for isFirst := true; ; isFirst = false {
		err := n.checkIdentityKey(ctx)
		switch {
		case !errors.Is(err, hsm.ErrReplaced):
			return err
		case n.config.Module.Kind == config.TPM:
			return term.WithExit(term.ExitConfig, err)
		case isFirst:
			system.notifyStatus("waiting for the module: " + err.Error())
			n.log.Error("the node can't start, and waits for its keys", "reason", err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(identityRetryEvery):
		}
	}
}

// checkIdentityKey returns hsm.ErrReplaced if the module lacks the key in the node's certificate. A module that doesn't answer passes:
// it may come back with the key.
func (n *Node) checkIdentityKey(ctx context.Context) error {
	chain, _, err := n.Identity.Certificates()
	if err != nil {
		return err
	}
	own, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return fmt.Errorf("reading the node's certificate: %w", err)
	}
	var isReplaced bool
	if signer, err := n.pool.Signer(ctx, hsm.KeyIdentity); err != nil {
		isReplaced = errors.Is(err, hsm.ErrNoKey) || hsm.IsReplacedReason(err.Error())
	} else if key, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool }); ok {
		isReplaced = !key.Equal(own.PublicKey)
	}
	if isReplaced {
		return fmt.Errorf("the identity key of node %s is gone: %w", n.Identity.NodeID, hsm.ErrReplaced)
	}
	return nil
}

// warningPollEvery is how often the node looks at the warning that the module's process has last reported.
const warningPollEvery = time.Second

// logModuleWarnings logs the module's warning and each change of it, until ctx ends.
func (n *Node) logModuleWarnings(ctx context.Context) {
	tick := time.NewTicker(warningPollEvery)
	defer tick.Stop()
	for logged := ""; ; {
		switch warning := n.pool.Info().Warning; warning {
		case logged:
		case "":
			n.log.Info("the warning about the module has ended")
			logged = ""
		default:
			n.log.Warn("a warning about the module", "reason", warning)
			logged = warning
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
