package safe

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/boot"
	"strongroom.internal/hsm/tpm"
)

// Summary is what a ceremony has done.
type Summary struct {
	Nodes    []string `json:"nodes,omitzero"` // that have got keys
	Made     []uint32 `json:"made,omitzero"`  // versions of the wrapping key
	Resealed int      `json:"resealed,omitzero"`
	Retired  []uint32 `json:"retired,omitzero"`
	// Kept are retired versions that the safe hasn't destroyed, because backups need them.
	Kept []uint32 `json:"kept,omitzero"`
	// MadeOtherKeys is the version of the new authority, device-trust key, code key and pepper.
	MadeOtherKeys uint32 `json:"made_other_keys,omitzero"`
	EndedOldRoots bool   `json:"ended_old_roots,omitzero"`
}

func (d *Summary) hasChanges() bool {
	return len(d.Nodes)+len(d.Made)+len(d.Retired)+len(d.Kept)+d.Resealed > 0 || d.MadeOtherKeys != 0 || d.EndedOldRoots
}

// Ceremony does one task after the other. The cluster's state has the progress, so it can be killed at any point.
// While it waits for nodes, it calls explainWait now and then.
func (s *Safe) Ceremony(
	ctx context.Context, cluster *client.Client, until time.Time, explainWait func(context.Context, *wire.Cluster),
) (*Summary, error) {
	var err error
	if s.own.key, err = s.ShowKey(ctx); err != nil {
		return nil, err
	}
	s.own.tpmSerial = machine.NewSafeLabel(s.pool.Info()).TPMSerial
	seen, err := cluster.GetCluster(ctx)
	if err != nil {
		return nil, err
	}
	s.WarnIfOnNode(ctx, seen.Nodes)
	if err := s.CheckIsCurrent(ctx, cluster, seen); err != nil {
		return nil, err
	}
	known, err := s.catchUpWithCluster(ctx, cluster, seen)
	if err != nil {
		return nil, err
	}

	var refusals error // to destroy a version; they don't hold up the other tasks
	done := &Summary{}
	report := wire.SafeReport{}
	if report.Label, err = s.signLabel(ctx, known); err != nil {
		return nil, err
	}
	said, busy, waited := time.Now(), time.Now(), false
	batchSize := firstBatchSize
	for {
		if report.Versions, err = s.wrappingKeyVersions(ctx); err != nil {
			return nil, err
		}
		// Otherwise, the node would ask again to destroy them.
		report.Versions = slices.DeleteFunc(report.Versions, func(v uint32) bool { return slices.Contains(done.Kept, v) })
		report.Roster = known.Number
		if err := s.signReport(ctx, known, &report); err != nil {
			return nil, err
		}
		asked := time.Now()
		task, err := cluster.Ceremony(ctx, report)
		if len(report.Resealed) > 0 {
			batchSize = nextBatchSize(len(report.Resealed), time.Since(asked))
		}
		if isAnswerLost(err) && ctx.Err() == nil && time.Since(busy) < nodeWaitTimeout {
			report.Resealed = report.Resealed[:min(batchSize, len(report.Resealed))]
			continue // saying the same twice is harmless
		}
		if err != nil {
			return nil, err
		}
		for _, b := range report.Resealed {
			if len(b.Blob) > 0 {
				done.Resealed++
			}
		}
		report.Wrapped, report.Resealed, report.KeySet, report.EndSignature = nil, nil, nil, nil
		switch {
		case task.Order != nil:
			err := s.executeOrder(ctx, cluster, known, task, &report, done)
			if version := findRetiredVersion(task.Order); err != nil && slices.Contains(report.Versions, version) {
				done.Kept = append(done.Kept, version)
				if errors.Is(err, errTooFewHaveDestroyed) || errors.Is(err, errSignersForgotten) {
					s.Warn(err.Error())
				} else {
					refusals = errors.Join(refusals, err)
				}
			} else if err != nil {
				return nil, errors.Join(refusals, err)
			}
		case task.Offer != nil:
			if report.Wrapped, err = s.wrapForMember(ctx, known, task.Offer); err != nil {
				return nil, err
			}
			done.Nodes = append(done.Nodes, report.Wrapped.Node)
		case len(task.Reseal) > 0:
			if time.Since(said) > 2*time.Second {
				s.Say("sealed %d seeds again; about %d are left", done.Resealed, task.SeedsLeft)
				said = time.Now()
			}
			if err := s.resealBlobs(ctx, task.Reseal[:min(batchSize, len(task.Reseal))], &report); err != nil {
				return nil, err
			}
		default:
			seen, err := cluster.GetCluster(ctx)
			if err != nil {
				return nil, err
			}
			key := seen.WrappingKey
			spreading := key.Next != 0 || len(key.Retirable) < len(key.Old) && key.SeedsDamaged == 0 || len(task.Held) > 0 || IsSwitchingRoots(seen)
			switch {
			case !spreading && (done.hasChanges() || time.Now().After(until)):
				if key.SeedsDamaged > 0 {
					s.Say("%d seeds are damaged and can't be sealed again. The log of a node names them. Remove their "+
						"credentials, or give them up with `strongroom key retire VERSION --lose %[1]d`", key.SeedsDamaged)
				}
				s.Say("nothing waits for the safe")
				return done, errors.Join(refusals, s.signAndReport(ctx, cluster, seen))
			case spreading && time.Since(busy) > nodeWaitTimeout && time.Now().After(until):
				unfinished := fmt.Errorf("stopped waiting for %s. If a node is only down, start it. "+
					"If it is stolen or lost, remove it with `strongroom node remove ID`. Then run this command again. "+
					"If a stolen node may have got the new version, rotate the key once more",
					describeAwaited(task, seen))
				if len(task.Held) > 0 {
					s.Say("the safe still has a retired version of the wrapping key. Only another ceremony destroys it")
				}
				return done, errors.Join(unfinished, refusals, s.signAndReport(ctx, cluster, seen))
			case time.Since(busy) > 2*time.Second && (!waited || time.Since(said) > 10*time.Second):
				what := "an approved act"
				if spreading {
					what = describeAwaited(task, seen)
				}
				s.Say("waiting for %s", what)
				if spreading {
					explainWait(ctx, seen)
				}
				said, waited = time.Now(), true
			}
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(time.Second / 4):
			}
			continue
		}
		busy = time.Now()
	}
}

// errTooFewHaveDestroyed fails no ceremony, because it is ordinary after a restore: the safe still counts the lost nodes.
var errTooFewHaveDestroyed = errors.New("most of the nodes that the safe knows have not signed that they have " +
	"destroyed their copy of this key. " +
	"If nodes were replaced or restored, or " + RosterFile + " was lost, run `strongroom key rotate`, " +
	"and then this again. Otherwise, investigate the node that answers")

// findRetiredVersion returns the version that an order retires, or 0 if it does something else.
func findRetiredVersion(order []byte) uint32 {
	var p machine.Proposal
	if machine.Decode(order, &p) != nil || p.Act.RetireKey == nil {
		return 0
	}
	return p.Act.RetireKey.Version
}

// IsSwitchingRoots reports whether the old roots have ended, and the node that answers doesn't tell clients yet.
func IsSwitchingRoots(seen *wire.Cluster) bool {
	k := &seen.Keys
	return k.Rotation != nil && k.Rotation.Authority > 1 && len(k.Roots) > 0 && k.Roots[0].EndSignature == nil
}

func describeAwaited(task *wire.SafeTask, seen *wire.Cluster) string {
	if IsSwitchingRoots(seen) {
		return "node " + seen.Node + " to get a certificate under the new root"
	}
	return describeAwaitedNodes(task, seen.WrappingKey)
}

// describeAwaitedNodes says which nodes have to do what.
func describeAwaitedNodes(task *wire.SafeTask, key wire.WrappingKey) string {
	who := "all nodes"
	if len(task.Behind) > 0 {
		who = "node " + strings.Join(task.Behind, " and node ")
	}
	if key.Next == 0 && len(task.Held) > 0 {
		return who + " to destroy the retired version of the wrapping key"
	}
	return fmt.Sprintf("%s to confirm version %d of the wrapping key", who, max(key.Active, key.Next))
}

// nodeWaitTimeout is how long a ceremony waits for nodes that take in a new version. They do it within seconds, or are down.
const nodeWaitTimeout = time.Minute

// executeOrder does what operators have approved, and adds it to the next report.
func (s *Safe) executeOrder(
	ctx context.Context, cluster *client.Client, known *TrustedRoster, task *wire.SafeTask,
	report *wire.SafeReport, done *Summary,
) error {
	p, err := known.verifyOrder(task.Order)
	if errors.Is(err, errSignersForgotten) && s.DestroysWithoutBackup {
		err = nil // most nodes must still have signed that they have destroyed the version
	}
	if err != nil {
		return err
	}
	switch {
	case p.Act.SetRoster != nil:
		if err := known.followChanges([][]byte{task.Order}); err != nil {
			return err
		}
		s.Say("the operators have changed")
		return s.KeepRoster(known)
	case p.Act.ApproveNode != nil:
		admit := p.Act.ApproveNode
		if time.Now().UnixMilli() > int64(p.Until) { // nobody has signed admit.Until
			return fmt.Errorf("the approval of node %s has expired; is the clock of this machine right?", admit.Member.ID)
		}
		if !known.canAdmitNode(admit) {
			return s.refuseNode(report, admit.Member.ID, fmt.Errorf("the approval of node %s is from before version "+
				"%d of the wrapping key, which operators didn't approve for that node. If that node was removed, "+
				"investigate the node that answers, because it shows an old approval. "+
				"If that node still waits to join, give it a new node.id",
				admit.Member.ID, known.Version))
		}
		if admit.Member.HasModule(s.own.key, s.own.tpmSerial) {
			return s.refuseNode(report, admit.Member.ID, &machine.ModuleClash{Node: admit.Member.ID})
		}
		known.recordJoinedNode(admit.Member.Holder())
		if err := s.KeepRoster(known); err != nil {
			return err
		}
		to := recipient{admit.Member.ID, admit.Transport, hsm.AllKeys, admit.Boot, admit.Member.Transport}
		if report.Wrapped, err = s.wrapKeysFor(ctx, known, to); err != nil {
			return err
		}
		done.Nodes = append(done.Nodes, admit.Member.ID)
	case p.Act.RotateKey != nil:
		if key, err := module.IdentityKey(ctx, s.pool); err != nil || !bytes.Equal(key, p.Act.RotateKey.Safe) {
			return errors.Join(err, fmt.Errorf("version %d of the wrapping key is for another safe, with the key SHA-256 %x: use that one",
				p.Act.RotateKey.Version, sha256.Sum256(p.Act.RotateKey.Safe)))
		}
		if err := errors.Join(p.Act.RotateKey.CheckNewSafe(), known.checkRotationIsCurrent(p.Act.RotateKey, report.Versions)); err != nil {
			return err
		}
		if p.Act.RotateKey.All && slices.Contains(report.Versions, p.Act.RotateKey.Version) {
			done.MadeOtherKeys = p.Act.RotateKey.Version
			report.KeySet, err = s.makeKeySet(ctx, known, p.Act.RotateKey)
			return err
		}
		if err := s.TryOfficer(ctx); err != nil {
			return err
		}
		known.recordKeyRotation(p.Act.RotateKey)
		if err := s.KeepRoster(known); err != nil { // first: without it, no node could get the key
			return err
		}
		s.Say("making version %d of the wrapping key", known.Version)
		err = s.pool.CreateWrappingKey(ctx, known.Version)
		done.Made = append(done.Made, known.Version)
		failpoint.Hit("safe-made")
	case p.Act.RetireAuthority != nil:
		s.Say("ending the authority's roots before version %d", p.Act.RetireAuthority.Version)
		report.EndSignature, err = node.SignText(ctx, s.pool, machine.EndRootsText(p.Act.RetireAuthority.Root))
		done.EndedOldRoots = true
		failpoint.Hit("safe-ended-roots")
	case p.Act.RetireKey != nil:
		version := p.Act.RetireKey.Version
		if !known.isDestroyedByMajority(version, slices.Max(report.Versions), task.Held) {
			return fmt.Errorf("the safe keeps version %d of the wrapping key: %w", version, errTooFewHaveDestroyed)
		}
		if slices.Contains(done.Kept, version) {
			return fmt.Errorf("the node that answers asks again to destroy version %d of the wrapping key. "+
				"Investigate this node", version)
		}
		if can, err := s.canDestroy(ctx, cluster, version); err != nil || !can {
			done.Kept = append(done.Kept, version)
			return err
		}
		if err := s.moveRecoverySeedsFrom(ctx, version); err != nil {
			return err
		}
		s.Say("destroying version %d of the wrapping key", version)
		s.pool.SealUnder(slices.Max(report.Versions))
		err = s.pool.DestroyWrappingKey(ctx, version)
		done.Retired = append(done.Retired, version)
	default:
		err = errors.New("the cluster asks for an operation that this release doesn't support")
	}
	return err
}

// makeKeySet makes the other keys of a rotation of all keys. The safe keeps none of them, so after a crash it makes new ones.
func (s *Safe) makeKeySet(ctx context.Context, known *TrustedRoster, act *machine.RotateKey) ([]byte, error) {
	s.Say("making version %d of the authority, the device-trust key, the code key and the pepper", act.Version)
	set, err := node.MakeKeySet(ctx, s.pool, known.ClusterID, act)
	if err != nil {
		return nil, err
	}
	failpoint.Hit("safe-made-set")
	return machine.Encode(set), s.software.sync() // the wrapping key must be durable before anything depends on it
}

// refuseNode says why a node gets no keys, and lets the ceremony go on. It is an error if the cluster asks for this node again.
func (s *Safe) refuseNode(report *wire.SafeReport, id string, why error) error {
	if slices.Contains(report.Refused, id) {
		return why
	}
	s.Say("%v", why)
	report.Refused = append(report.Refused, id)
	return nil
}

// wrapForMember wraps the newest version for a node that lacks it.
func (s *Safe) wrapForMember(ctx context.Context, known *TrustedRoster, raw []byte) (*wire.WrappedKeys, error) {
	var offer machine.OfferKey
	if err := machine.Decode(raw, &offer); err != nil {
		return nil, fmt.Errorf("reading a transport key: %w", err)
	}
	if !known.canWrapForOffer(&offer) {
		return nil, fmt.Errorf("operators have not approved version %d of the wrapping key for node %s with this "+
			"transport key. Investigate this node, and the one that answers", offer.Version, offer.Node)
	}
	return s.wrapKeysFor(ctx, known, recipient{offer.Node, offer.Transport, offer.Version, nil, nil})
}

// recipient is a node for which the safe wraps keys.
type recipient struct {
	id        string
	transport []byte // PKIX DER
	version   uint32 // of the wrapping key, or hsm.AllKeys
	boot      []byte // proof of a new node, or nil
	permanent []byte // of a new node: SHA-256 of the transport key that rotations will use; nil: any
}

// wrapKeysFor wraps keys to a transport key, and signs them.
func (s *Safe) wrapKeysFor(ctx context.Context, known *TrustedRoster, to recipient) (*wire.WrappedKeys, error) {
	s.Say("node %s: wrapping the keys for the transport key with the SHA-256 %x", to.id, sha256.Sum256(to.transport))
	if _, err := s.AsOfficer(ctx, to.transport, giveNothing); err != nil {
		return nil, err
	}
	pack, err := s.pool.ExportTo(ctx, to.transport, to.version)
	if err != nil {
		return nil, err
	}
	if err := lockKeysToTPM(&pack, to, s.pool.Info()); err != nil {
		return nil, err
	}
	keys := machine.Encode(pack)
	signature, err := node.SignText(ctx, s.pool, machine.DeliveryText(known.ClusterID, to.id, keys))
	failpoint.Hit("safe-wrapped")
	return &wire.WrappedKeys{Node: to.id, Keys: keys, Signature: signature}, err
}

// lockKeysToTPM encrypts the keys of the cluster for the TPM that has signed a boot proof. So a node that has made its proof in
// software can't open them. Nor can one whose module is a TPM, but whose transport key was made in software. Without a
// certificate of the TPM's maker, the keys stay as they are.
func lockKeysToTPM(pack *hsm.KeyPackage, to recipient, own hsm.Info) error {
	if to.boot == nil {
		return nil
	}
	p, err := boot.ParseProof(to.boot)
	if err != nil || p.Certificate == nil {
		return err
	}
	var others []tpm2.TPM2BName
	if own.Kind == config.TPM { // then all nodes have one
		if sum := sha256.Sum256(to.transport); !bytes.Equal(sum[:], to.permanent) {
			return fmt.Errorf("node %s claims that its TPM has no permanent transport key, so it could get the next "+
				"wrapping key in software. Treat that machine as compromised", to.id)
		}
		name, err := tpm.TransportName(to.transport)
		if err != nil {
			return err
		}
		others = append(others, *name)
	}
	for _, blob := range module.KeyBlobs(pack) {
		if *blob, err = p.Lock(*blob, others...); err != nil {
			return err
		}
	}
	return nil
}
