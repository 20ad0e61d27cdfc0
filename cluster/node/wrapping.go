package node

import (
	"bytes"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// SignText signs a text with the module's identity key; machine.Signed verifies it. TLS uses the same key. That is safe, because
// a text that begins with "strongroom" can't be a handshake (RFC 8446, Section 4.4.3).
func SignText(ctx context.Context, pool Module, text string) ([]byte, error) {
	key, err := pool.Signer(ctx, hsm.KeyIdentity)
	if err != nil {
		return nil, ModuleError("signing", err)
	}
	digest := sha256.Sum256([]byte(text))
	return key.Sign(rand.Reader, digest[:], crypto.SHA256)
}

// maintainWrappingKeys is a node's part in the life of the wrapping key: it takes in new versions, and destroys those that were
// retired. The leader also makes a version active. Each step can be repeated.
func (n *Node) maintainWrappingKeys(ctx context.Context) error {
	info := n.cluster.Load()
	if info == nil {
		return nil
	}
	w, err := View(n, machine.State.Wrapping)
	if err != nil {
		return err
	}
	n.Pool.SealUnder(w.Active)
	if err := n.activateNextVersionIfHeld(ctx, &w); err != nil {
		return err
	}
	if w.Newest() == 1 || bytes.Equal(n.versionsKept, machine.Encode(w)) {
		return nil
	}
	have, err := n.listHeldWrappingVersions(ctx)
	if err != nil {
		return err
	}
	// A newer version counts too, because a new node replays states whose active version was retired before it joined.
	n.lacksActiveKey.Store(!slices.ContainsFunc(have, func(v uint32) bool { return v >= w.Active }))

	lacksNewest := !slices.Contains(have, w.Newest())
	hasRetired := slices.ContainsFunc(have, func(v uint32) bool { return !slices.Contains(w.Versions(), v) })
	switch {
	case lacksNewest && hasRetired && slices.Contains(have, w.Active): // a small TPM needs the retired version's room
		return errors.Join(n.destroyRetiredVersions(ctx, &w, have), n.importOrRequestWrappingKey(ctx, info))
	case lacksNewest:
		return n.importOrRequestWrappingKey(ctx, info)
	case hasRetired:
		return n.destroyRetiredVersions(ctx, &w, have)
	}
	hold := machine.HoldKeys{Node: n.NodeID, Versions: have}
	// Another node may have spoilt the keys that were sealed again. Only the next version mends that, so it must not wait for them.
	var spoilt error
	if hold.Opened, spoilt = n.installResealedKeys(ctx, &w); errors.Is(spoilt, ErrUnavailable) {
		return spoilt
	}
	if isReady, err := n.openNextKeySet(ctx, &w); !isReady {
		return err
	}
	var me machine.KeyHolder
	held, err := View(n, func(s machine.State) (held machine.HoldKeys, err error) {
		if me, err = s.Holder(n.NodeID); err != nil {
			return held, err
		}
		return s.Held(n.NodeID)
	})
	if err != nil {
		return err
	}
	hold.Signature = held.Signature
	if !machine.Signed(me.Key, hold.Text(info.ID), held.Signature) {
		if hold.Signature, err = SignText(ctx, n.Pool, hold.Text(info.ID)); err != nil {
			return err
		}
	}
	if !bytes.Equal(machine.Encode(held), machine.Encode(hold)) {
		failpoint.Hit("key-imported")
		if _, err := n.CommitCluster(ctx, machine.Command{HoldKeys: &hold}); err != nil {
			return err
		}
		failpoint.Hit("key-held")
	}
	if hold.Opened == w.Active {
		n.versionsKept = machine.Encode(w)
	}
	return spoilt
}

// installResealedKeys installs the cluster's keys as the active version has sealed them, and returns this version; 0 if the safe
// has not sealed all of them yet.
func (n *Node) installResealedKeys(ctx context.Context, w *machine.Wrapping) (uint32, error) {
	var missing []hsm.SealedKey
	err := n.installKeys(ctx, func(s machine.State) (keys []hsm.SealedKey, err error) {
		if keys, missing, err = s.ResealedKeys(w); len(missing) > 0 {
			return nil, err
		}
		return keys, err
	})
	if err != nil || len(missing) > 0 {
		return 0, err
	}
	return w.Active, nil
}

func (n *Node) listHeldWrappingVersions(ctx context.Context) (have []uint32, err error) {
	checks, err := n.Pool.KeyChecks(ctx)
	if err != nil {
		return nil, ModuleError("looking for versions of the wrapping key", err)
	}
	for _, c := range checks {
		if c.Name == hsm.KeyWrapping {
			have = append(have, c.Version)
		}
	}
	return have, nil
}

// activateNextVersionIfHeld runs on the leader. It makes the next version of the wrapping key active once all members hold it.
func (n *Node) activateNextVersionIfHeld(ctx context.Context, w *machine.Wrapping) error {
	if w.Next == 0 || !n.isLeader() {
		return nil
	}
	ready, err := View(n, func(s machine.State) (bool, error) {
		return s.All(func(held machine.HoldKeys) bool { return slices.Contains(held.Versions, w.Next) })
	})
	if err != nil || !ready {
		return err
	}
	_, err = n.CommitCluster(ctx, machine.Command{Activate: &machine.Activate{Version: w.Next}})
	failpoint.Hit("key-activated")
	return err
}

// importOrRequestWrappingKey takes in the keys that the safe has wrapped for this node, or says to which transport key it may
// wrap them. A state that is behind doesn't have this node's last offer: then each call would make another key, and what the safe
// wraps would always be for an older one.
func (n *Node) importOrRequestWrappingKey(ctx context.Context, info *machine.Cluster) error {
	if err := n.Sync(ctx); err != nil {
		return err
	}
	var w machine.Wrapping
	var me machine.KeyHolder
	var offered bool
	var keys, signature, safe []byte
	offer, err := View(n, func(s machine.State) (offer machine.OfferKey, err error) {
		if w, err = s.Wrapping(); err != nil {
			return offer, err
		}
		if me, err = s.Holder(n.NodeID); err != nil {
			return offer, err
		}
		if offer, offered, err = s.Offer(n.NodeID); err != nil || !offered {
			return offer, err
		}
		if safe, err = s.Safe(); err == nil {
			keys, signature, err = s.Delivered(n.NodeID, offer.Transport)
		}
		return offer, err
	})
	if err != nil {
		return err
	}
	lost := false
	if keys != nil && !machine.Signed(safe, machine.DeliveryText(info.ID, n.NodeID, keys), signature) {
		return errors.New("the new wrapping key is not signed by the safe that operators have approved")
	}
	if keys != nil {
		if err = TakeKeys(ctx, n.Pool, keys); err == nil || errors.Is(err, ErrUnavailable) || n.Pool.Info().KeepsTransport {
			return err // the next round tells the others, or tries again
		}
		n.Log.Warn("the new wrapping key did not arrive; asking for it again", "error", err)
		lost = true
	}
	if offered && !lost && offer.Version == w.Newest() {
		return nil // the safe has to wrap the keys
	}
	offer = machine.OfferKey{Node: n.NodeID, Version: w.Newest()}
	if offer.Transport, err = n.Pool.CreateTransportKey(ctx); err != nil {
		return ModuleError("making a transport key", err)
	}
	if !me.Takes(offer.Transport) {
		return errors.New("the module has lost the transport key with which this node has joined: remove this node, " +
			"and let it join again")
	}
	if offer.Signature, err = SignText(ctx, n.Pool, offer.Text(info.ID)); err != nil {
		return err
	}
	failpoint.Hit("key-asked")
	_, err = n.CommitCluster(ctx, machine.Command{OfferKey: &offer})
	return err
}

// destroyRetiredVersions destroys the versions that operators have retired. The cluster's keys are sealed under another one by now.
func (n *Node) destroyRetiredVersions(ctx context.Context, w *machine.Wrapping, have []uint32) error {
	if err := n.installKeys(ctx, machine.State.Keys); err != nil {
		return err
	}
	for _, v := range have {
		if slices.Contains(w.Versions(), v) {
			continue
		}
		if _, retired, err := n.findRetireOrder(v); err != nil || !retired {
			return errors.Join(err, fmt.Errorf("the module has version %d of the wrapping key, which nobody has approved", v))
		}
		if err := n.Pool.DestroyWrappingKey(ctx, v); err != nil {
			return ModuleError("destroying a retired wrapping key", err)
		}
		failpoint.Hit("key-destroyed")
		n.Log.Info("destroyed a retired wrapping key", "version", v)
	}
	return nil
}

func (n *Node) findRetireOrder(version uint32) (p machine.Proposal, retired bool, err error) {
	p, err = View(n, func(s machine.State) (p machine.Proposal, err error) {
		p, retired, err = s.RetireOrder(version)
		return p, err
	})
	return p, retired, err
}
