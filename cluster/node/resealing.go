package node

import (
	"context"
	"crypto/sha256"
	"errors"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// SealedBlob is a sealed seed or cluster key that the safe has to seal again.
type SealedBlob struct {
	Version uint32
	Blob    []byte
	Placed  []byte // machine.PlacedSeed, CBOR. It names an account, so only the safe gets it
}

// ResealedBlob is what a blob or a placed seed became under the newest version; see machine.NewResealed.
type ResealedBlob struct {
	Was  [sha256.Size]byte
	Blob []byte
}

// resealedRecords lists what the safe has signed.
func (r *SafeReport) resealedRecords() (all []machine.Resealed) {
	for _, b := range r.Resealed {
		all = append(all, machine.NewResealed(b.Was, b.Blob))
	}
	return all
}

// isSignedBySafe says whether the safe has signed the report.
func (r *SafeReport) isSignedBySafe(s machine.State, version uint32) (bool, error) {
	info, _, err := s.Cluster()
	if err != nil {
		return false, err
	}
	safe, err := s.Safe()
	return err == nil && machine.Signed(safe, machine.ResealedText(info.ID, version, r.resealedRecords()), r.Signature), err
}

// oldSeal is a record that an old version has sealed: a cluster key, or a seed with its place.
type oldSeal struct {
	key           hsm.SealedKey
	binding       hsm.Binding
	seed          hsm.SealedSeed
	raw           []byte // the seed's record
	isWebhookSeed bool   // the seed is that of a webhook
}

func (o *oldSeal) sealedBlob() SealedBlob {
	if o.raw == nil {
		return SealedBlob{Version: o.key.KeyVersion, Blob: o.key.Blob}
	}
	return SealedBlob{Version: o.seed.KeyVersion, Blob: o.seed.Blob}
}

func (o *oldSeal) placedSeed() machine.PlacedSeed {
	return machine.PlacedSeed{Binding: o.binding, Record: o.raw}
}

// findResealedBlob finds the blob that the safe has made of it. For a seed, the safe has to make the whole record.
func (o *oldSeal) findResealedBlob(made map[[sha256.Size]byte][]byte) (blob []byte, found bool, err error) {
	blob, found = made[sha256.Sum256(o.sealedBlob().Blob)]
	if o.raw == nil {
		return blob, found, nil
	}
	var next hsm.SealedSeed
	record, whole := made[o.placedSeed().Hash()]
	if found && !whole || len(record) > 0 && machine.Decode(record, &next) != nil {
		return nil, false, &InvalidError{
			Field: "resealed", Reason: "must have whole records: run strongroom ceremony again, with the release that the nodes have",
		}
	}
	return next.Blob, whole, nil
}

// maxResealBytes is how many bytes of blobs the safe gets at once. A request in JSON has at most 64 KiB, and a TPM seals a
// seed in several times as many bytes as a token.
const maxResealBytes = 16 << 10

// listOldSeals lists the next records that old versions have sealed.
func listOldSeals(s machine.State, w *machine.Wrapping) (old []oldSeal, err error) {
	size := 0
	seed := func(b hsm.Binding, raw []byte, ofHook bool) {
		o := oldSeal{binding: b, raw: raw, isWebhookSeed: ofHook}
		if machine.Decode(raw, &o.seed) != nil {
			o.seed = hsm.SealedSeed{KeyVersion: w.Old[0], Blob: raw} // which no module opens
		}
		old = append(old, o)
		// The command has either a new blob, or the names of a damaged seed.
		size += max(len(o.seed.Blob), len(b.Tenant)+len(b.Account)+len(b.Credential)+sha256.Size) + sha256.Size
	}
	_, keys, err := s.ResealedKeys(w)
	if err != nil {
		return nil, err
	}
	for _, k := range keys {
		old = append(old, oldSeal{key: k})
	}
	err = s.OldWebhooks(w, func(tenant string, d machine.Destination, hook machine.Webhook) {
		if size < maxResealBytes {
			seed(machine.WebhookBinding(tenant, d, hook.Version), hook.Seed, true)
		}
	})
	if err != nil {
		return nil, err
	}
	_, err = s.OldAccounts(w, func(tenant, name string, state *account.State) bool {
		for i := range state.Credentials {
			if k := &state.Credentials[i]; w.Outdated(tenant, name, k) {
				seed(machine.Binding(tenant, name, k), k.Seed, false)
			}
		}
		return size < maxResealBytes
	})
	return old, err
}

// nextBlobsToReseal lists what the safe seals again next.
func nextBlobsToReseal(s machine.State, w *machine.Wrapping, r *SafeReport) (blobs []SealedBlob, err error) {
	isFromSafe, err := r.isSignedBySafe(s, w.Active)
	if err != nil {
		return nil, err
	}
	old, err := listOldSeals(s, w)
	for _, o := range old {
		b := o.sealedBlob()
		if isFromSafe && o.raw != nil {
			b.Placed = machine.Encode(o.placedSeed())
		}
		blobs = append(blobs, b)
	}
	return blobs, err
}

// applySafeReport has the module compare what the safe has sealed with the old records, and commits what is the same. It
// lists a seed as damaged if the module can't compare it. An attacker can plant such a seed, and it must not hold up the others.
func (n *Node) applySafeReport(ctx context.Context, actor string, r *SafeReport) error {
	blobs := make(map[[sha256.Size]byte][]byte, len(r.Resealed))
	q := machine.ReplaceSeals{Resealed: r.resealedRecords(), Signature: r.Signature}
	for _, b := range r.Resealed {
		blobs[b.Was] = b.Blob
	}
	var w machine.Wrapping
	old, err := View(n, func(s machine.State) (old []oldSeal, err error) {
		if w, err = s.Wrapping(); err == nil {
			old, err = listOldSeals(s, &w)
		}
		return old, err
	})
	if err != nil {
		return err
	}
	n.Pool.SealUnder(w.Active)
	q.Version = w.Active
	if err := n.checkReportSignature(r, w.Active); err != nil {
		return err
	}
	for _, o := range old {
		blob, ok, err := o.findResealedBlob(blobs)
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		if o.raw == nil {
			key, err := n.Pool.ReplaceClusterKey(ctx, o.key, blob)
			if err != nil {
				return resealComparisonError("the "+string(o.key.Name)+" key", err)
			}
			q.Keys = append(q.Keys, key)
			continue
		}
		seed, err := n.Pool.ReplaceSeed(ctx, o.binding, o.seed, blob)
		lasts := err != nil && !errors.Is(ModuleError("comparing a seed", err), ErrUnavailable)
		swapped := len(blob) > 0 && errors.Is(err, hsm.ErrAnotherKey)
		if lasts && !swapped && !o.isWebhookSeed {
			at := o.binding
			n.Log.Error("a seed is damaged and can't be sealed again: remove its credential",
				"tenant", at.Tenant, "account", at.Account, "credential", at.Credential, "error", err)
			q.Damaged = append(q.Damaged, machine.DamagedSeed{
				Tenant: at.Tenant, Account: at.Account, Credential: at.Credential, Seed: sha256.Sum256(o.raw),
			})
			continue
		}
		if err != nil {
			return resealComparisonError("the seed of credential "+o.binding.Credential, err)
		}
		q.Seeds = append(q.Seeds, machine.ReplacementSeed{Was: sha256.Sum256(o.raw), Seed: machine.Encode(seed)})
	}
	failpoint.Hit("seeds-compared")
	if _, err = n.CommitCluster(ctx, machine.Command{Actor: actor, ReplaceSeals: &q}); errors.Is(err, ErrSignature) {
		return &InvalidError{Field: "signature", Reason: reasonWrongSafe}
	} else if err != nil {
		return err
	}
	failpoint.Hit("seeds-replaced")
	n.sealsLeft.Add(-int64(len(q.Seeds)))
	return nil
}

// checkReportSignature refuses a report that the safe hasn't signed, before the hardware is asked. The core checks the signature
// again.
func (n *Node) checkReportSignature(r *SafeReport, version uint32) error {
	bySafe, err := View(n, func(s machine.State) (bool, error) {
		if safe, err := s.Safe(); safe == nil { // an earlier release has made the version
			return true, err
		}
		return r.isSignedBySafe(s, version)
	})
	if err == nil && !bySafe && len(r.Resealed) > 0 {
		return &InvalidError{Field: "signature", Reason: reasonWrongSafe}
	}
	return err
}

func resealComparisonError(what string, err error) error {
	if errors.Is(err, hsm.ErrAnotherKey) {
		return &InvalidError{Field: "resealed", Reason: "must be the same seeds and keys as before, under the active version"}
	}
	return ModuleError("comparing "+what+" with what the safe has sealed", err)
}

// countOldSeals counts the seeds that old versions have sealed, for the status.
func (n *Node) countOldSeals(ctx context.Context) error {
	if n.Now().Before(n.nextSealCount) {
		return nil
	}
	began, left := time.Now(), int64(0)
	w, err := View(n, machine.State.Wrapping)
	for err == nil && w.Cursor != nil && ctx.Err() == nil {
		w.Cursor, err = View(n, func(s machine.State) ([]byte, error) {
			return s.OldAccounts(&w, func(tenant, name string, state *account.State) bool {
				for i := range state.Credentials {
					if w.Outdated(tenant, name, &state.Credentials[i]) {
						left++
					}
				}
				return true
			})
		})
	}
	if err == nil {
		n.sealsLeft.Store(left)
	}
	n.nextSealCount = n.Now().Add(20 * time.Since(began)) // it takes a twentieth of a core at most
	return err
}
