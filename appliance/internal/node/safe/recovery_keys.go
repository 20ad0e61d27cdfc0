package safe

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/appliance/internal/node/recoverykey"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// FindRecoveryKey computes the recovery key of a node from the code on its console. The safe must be open.
func (s *Safe) FindRecoveryKey(ctx context.Context, code recoverykey.Code) (key typed.RecoveryKey, err error) {
	if s.config.Module.Kind != config.TPM {
		return key, errors.New("this safe is a token, but recovery keys are for nodes that run the appliance image, " +
			"whose cluster has TPMs. Use that cluster's safe")
	}
	ring, err := s.openRecoveryKeyring(ctx)
	if err != nil {
		return key, err
	}

	key, found := code.FindKey(ring.all)
	if !found {
		return key, errors.Join(ring.failures, fmt.Errorf("this safe can't give that key (the node's recovery key): "+
			"it has missed a rotation, its %s is missing or old, or it belongs to another cluster. "+
			"Use the safe of the last ceremony", RecoveryFile))
	}
	return key, nil
}

// PrepareRecoveryKeys gives a new safe its key pair for recovery keys, so that its first statement names that.
// It does nothing if it would have to ask for the passphrase.
func (s *Safe) PrepareRecoveryKeys(ctx context.Context) error {
	if s.config.Module.Kind != config.TPM || s.pin == nil {
		return nil
	}

	_, err := s.renewRecoverySeed(ctx)
	return err
}

// ProvideRecoveryKeys lets nodes on the image make recovery keys that the open safe can give, also those that join later.
// It asks for the passphrase only if such a node needs a key.
func (s *Safe) ProvideRecoveryKeys(ctx context.Context, cluster *client.Client, seen *wire.Cluster) error {
	if s.config.Module.Kind != config.TPM {
		return nil
	}

	for began := time.Now(); ; {
		err := s.publishRecipient(ctx, cluster, seen)
		if !isAnswerLost(err) || ctx.Err() != nil || time.Since(began) > nodeWaitTimeout {
			return err
		}
	}
}

// publishRecipient gives the cluster the public half of the safe's current key pair, unless it has that already.
func (s *Safe) publishRecipient(ctx context.Context, cluster *client.Client, seen *wire.Cluster) error {
	history, errHistory := fetchHistory(ctx, cluster)
	own, errOwn := module.IdentityKey(ctx, s.pool)
	seeds, errSeeds := s.readRecoverySeeds()
	if err := errors.Join(errHistory, errOwn, errSeeds); err != nil {
		return err
	}

	keys := history.RecoveryKeys
	hasImageNodes := len(keys.Nodes) > 0 || seen.Image.Running != ""
	isNeeded := hasImageNodes && !slices.ContainsFunc(seeds, func(r recoverySeed) bool { return r.gives(keys.Recipient.Key) })
	isApproved := bytes.Equal(own, keys.Safe)
	if isNeeded && !isApproved {
		s.Warn("this safe can't give the nodes' recovery keys. " + recoveryKeysAdvice)
	}
	if !isApproved || !isNeeded && s.pin == nil {
		return nil
	}

	ring, err := s.renewRecoverySeed(ctx)
	if err != nil || bytes.Equal(ring.current.PublicKey().Bytes(), keys.Recipient.Key) {
		return err
	}
	recipient, err := s.signRecipient(ctx, ring, &keys.Recipient)
	if err == nil {
		err = cluster.SetRecoveryRecipient(ctx, wire.RecoveryRecipient{Recipient: machine.Encode(recipient)})
	}
	if err != nil {
		return fmt.Errorf("letting nodes on the image make recovery keys: %w", err)
	}

	if hasImageNodes {
		s.Say("nodes on the image make new recovery keys now. A second safe gives them only after `strongroom key copy`")
	}
	return nil
}

const recoveryKeysAdvice = "Hold a ceremony with the approved safe, and then run `strongroom key copy`. " +
	"If that safe is lost, run `strongroom key rotate`"

// signRecipient signs the keyring's current public key as the successor of the cluster's present one.
func (s *Safe) signRecipient(
	ctx context.Context, ring *recoveryKeyring, present *machine.RecoveryRecipient,
) (*machine.RecoveryRecipient, error) {
	known, err := s.ReadRoster()
	if err != nil || known == nil {
		return nil, errors.Join(err, fmt.Errorf("the safe needs its %s, the file that lists the operators", RosterFile))
	}

	next := &machine.RecoveryRecipient{Key: ring.current.PublicKey().Bytes(), Version: ring.version}
	if present.Version == next.Version {
		next.Number = present.Number + 1
	}

	text := next.Text(known.ClusterID)
	digest := sha256.Sum256([]byte(text))
	if next.Approval, err = ecdsa.SignASN1(rand.Reader, ring.approver, digest[:]); err != nil {
		return nil, err
	}
	next.Signature, err = node.SignText(ctx, s.pool, text)
	return next, err
}

// tryRecoveryKeys opens the recovery seeds in a drill, and returns the recipients whose keys the safe can give.
// It warns of each of the backup's nodes that has another one.
func (s *Safe) tryRecoveryKeys(ctx context.Context, nodes []machine.NodeRecoveryKey) (recipients [][]byte) {
	if s.config.Module.Kind != config.TPM {
		return nil
	}
	ring, err := s.openRecoveryKeyring(ctx)
	if err != nil {
		s.Warn(fmt.Sprintf("this safe gives no recovery keys of nodes: %v", err))
		return nil
	}

	for _, key := range ring.all {
		recipients = append(recipients, key.PublicKey().Bytes())
	}
	for _, n := range nodes {
		if !slices.ContainsFunc(recipients, func(key []byte) bool { return bytes.Equal(key, n.Recipient) }) {
			s.Warn(fmt.Sprintf("by this backup, the safe can't give a recovery key for node %s. %s", n.Node, recoveryKeysAdvice))
		}
	}
	return recipients
}
