package server

import (
	"context"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"strconv"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

func (a *API) nextCeremonyStep(ctx context.Context, c *call, r *wire.SafeReport) (*wire.SafeTask, error) {
	setWorkClass(ctx, node.BulkWork)
	report := node.SafeReport{Roster: r.Roster, Versions: r.Versions, Signature: r.Signature, Refused: r.Refused, Label: nodeSafeLabel(r.Label)}
	if r.Wrapped != nil {
		report.Wrapped = (*node.WrappedKeys)(r.Wrapped)
	}
	if report.EndSignature = r.EndSignature; r.KeySet != nil {
		report.KeySet = &machine.DeliverKeySet{}
		if machine.Decode(r.KeySet, report.KeySet) != nil || report.KeySet.Validate() != nil {
			return nil, invalidField("key_set", "must be the safe's output, unchanged")
		}
	}

	for _, b := range r.Resealed {
		if len(b.Was) != sha256.Size {
			return nil, invalidField("resealed.was", "must be a SHA-256")
		}
		report.Resealed = append(report.Resealed, node.ResealedBlob{Was: [sha256.Size]byte(b.Was), Blob: b.Blob})
	}

	task, err := a.node.Ceremony(ctx, c.Identity, report)
	if err != nil {
		return nil, err
	}

	answer := &wire.SafeTask{SeedsLeft: task.Left, Behind: task.Behind}
	if task.Order != nil {
		answer.Order = machine.Encode(task.Order)
	}
	if task.Offer != nil {
		answer.Offer = machine.Encode(task.Offer)
	}
	for _, h := range task.Held {
		answer.Held = append(answer.Held, machine.Encode(h))
	}

	for _, b := range task.Reseal {
		answer.Reseal = append(answer.Reseal, wire.SealedBlob(b))
	}
	return answer, nil
}

// rotateKey proposes a new version of the wrapping key, for all current members.
func (a *API) rotateKey(ctx context.Context, c *call, r *wire.NewVersion) (*wire.Proposal, error) {
	if key, err := x509.ParsePKIXPublicKey(r.SafeKey); err != nil {
		return nil, invalidField("safe_key", "must be a public key as PKIX DER")
	} else if _, ok := key.(*ecdsa.PublicKey); !ok {
		return nil, invalidField("safe_key", "must be a P-256 key")
	}
	if err := a.node.Sync(ctx); err != nil { // a node may have been removed a moment ago
		return nil, err
	}

	act, err := node.View(a.node, func(s machine.State) (*machine.RotateKey, error) {
		w, err := s.Wrapping()
		if err != nil {
			return nil, err
		}
		was, err := s.Safe()
		if err != nil {
			return nil, err
		}
		nodes, err := s.KeyHolders()
		return &machine.RotateKey{Version: w.Newest() + 1, Safe: r.SafeKey, Nodes: nodes, Was: was}, err
	})
	if err != nil {
		return nil, err
	}

	if err := act.CheckNewSafe(); err != nil {
		return nil, invalidField("safe_key", "must belong to a module that no node uses: "+err.Error())
	}
	if err := a.addKeySetToRotation(act, r); err != nil {
		return nil, err
	}
	return a.proposeToOperators(ctx, c, machine.Command{RotateKey: act})
}

func (a *API) retireKey(ctx context.Context, c *call, q *wire.Retirement) (*wire.Proposal, error) {
	if c.pathValue("version") == string(hsm.KeyAuthority) {
		return a.retireAuthority(ctx, c, q)
	}
	if q.CutOff {
		return nil, invalidField("cut_off", "is only for the authority")
	}

	version, err := strconv.ParseUint(c.pathValue("version"), 10, 32)
	if err != nil {
		return nil, detailedError{node.ErrNotFound, "a version of the wrapping key is a number. `strongroom cluster status` shows the versions"}
	}

	act := machine.RetireKey{Version: uint32(version), Lose: q.Lose}
	var w machine.Wrapping
	outcome, err := node.View(a.node, func(s machine.State) (_ account.Outcome, err error) {
		if w, err = s.Wrapping(); err != nil {
			return 0, err
		}
		return s.Retirable(act)
	})
	if err != nil {
		return nil, err
	}

	switch outcome {
	case account.NotFound:
		return nil, detailedError{node.ErrNotFound, explainNotRetirable(&w, act.Version)}
	case account.TooSoon:
		return nil, errSealed
	}
	return a.proposeToOperators(ctx, c, machine.Command{RetireKey: &act})
}

// explainNotRetirable says why a version of the wrapping key can't be retired: it is unknown, already retired, in use,
// or not active yet.
func explainNotRetirable(w *machine.Wrapping, version uint32) string {
	switch {
	case version == 0 || version > w.Newest():
		return fmt.Sprintf("the wrapping key has no version %d; the active one is %d", version, w.Active)
	case version < w.Active:
		return fmt.Sprintf("version %d of the wrapping key is retired already. If the safe still has it, run `strongroom ceremony`", version)
	case version == w.Active && w.Next != 0:
		return fmt.Sprintf("version %d of the wrapping key is in use until all nodes have version %d, and only an old version can be "+
			"retired. Run `strongroom ceremony` first: it names the nodes that it waits for", version, w.Next)
	case version == w.Active:
		return fmt.Sprintf("version %d of the wrapping key is in use, and only an old version can be retired. Run `strongroom key "+
			"rotate` and `strongroom ceremony` first", version)
	}
	return fmt.Sprintf("version %d of the wrapping key isn't active yet, and only an old version can be retired. Run `strongroom "+
		"ceremony`, and then retire version %d", version, w.Active)
}
