package server

import (
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

func (a *API) startLogDeletion(ctx context.Context, c *call, r *wire.NewLogDeletion) (*wire.Proposal, error) {
	act := &machine.StartDeleting{KeepDays: r.KeepDays}
	for _, k := range r.Keepers {
		key, err := hex.DecodeString(k.Key)
		if err != nil || len(key) != ed25519.PublicKeySize {
			return nil, invalidField("keepers.key", "must be 64 hexadecimal digits")
		}
		act.Keepers = append(act.Keepers, machine.Keeper{Name: k.Name, Key: [ed25519.PublicKeySize]byte(key)})
	}
	if err := act.Validate(); err != nil {
		return nil, invalidField("keepers", err.Error())
	}

	return a.proposeToOperators(ctx, c, machine.Command{StartDeleting: act})
}

func (a *API) stopLogDeletion(ctx context.Context, c *call, _ *none) (*wire.Proposal, error) {
	return a.proposeToOperators(ctx, c, machine.Command{StopDeleting: &machine.StopDeleting{}})
}

func (a *API) recordLogCopy(ctx context.Context, c *call, r *wire.LogCopy) (none, error) {
	statement, err := parseLogCopy(r)
	if err != nil {
		return none{}, err
	}
	if err := a.node.Sync(ctx); err != nil { // the keeper may have its checkpoint from another node
		return none{}, err
	}

	return none{}, a.node.WithTreeRetention(ctx, r.Tree, func(t *machine.TreeRetention) error {
		record, err := a.node.ProveCopy(statement, t)
		if err != nil {
			return err
		}
		if reason := t.CheckCopy(record, a.node.Time()); reason != nil {
			return detailedError{node.ErrPolicy, reason.Error()}
		}
		if err := a.auditorLimit.chargeEntry(c.Identity, a.node.Now()); err != nil {
			return err
		}

		_, err = a.commitClusterCommand(ctx, c, machine.Command{RecordCopy: record})
		return err
	})
}

func parseLogCopy(r *wire.LogCopy) (machine.LogCopy, error) {
	c := machine.LogCopy{Tree: r.Tree, From: r.From, Size: r.Size, Verified: account.Time(r.VerifiedMS)}
	switch {
	case len(r.Key) != ed25519.PublicKeySize:
		return c, invalidField("key", "must have 32 bytes")
	case len(r.Root) != audit.HashSize:
		return c, invalidField("root", "must have 32 bytes")
	case len(r.Signature) != ed25519.SignatureSize:
		return c, invalidField("signature", "must have 64 bytes")
	}

	copy(c.Keeper[:], r.Key)
	copy(c.Root[:], r.Root)
	copy(c.Signature[:], r.Signature)
	return c, nil
}

// describeDeletion adds to an answer whether old log entries are deleted automatically, and which machines keep copies
// of the log.
func describeDeletion(s machine.State, w *wire.Log) error {
	_, state, errDeletion := s.Deletion()
	keepers, errKeepers := s.KeeperStatuses()

	w.Deletion = string(state)
	for _, k := range keepers {
		w.Keepers = append(w.Keepers, describeKeeper(k))
	}
	return errors.Join(errDeletion, errKeepers)
}

func describeKeeper(k machine.KeeperStatus) wire.LogKeeper {
	w := wire.LogKeeper{
		Name: k.Name, Key: hex.EncodeToString(k.Key[:]), Copy: string(k.Copy),
		VerifiedAt: node.Moment(k.Signed), CheckedAt: node.Moment(k.Report.Checked),
	}
	if k.UnbrokenFrom != 0 {
		w.UnbrokenFrom = node.Moment(k.UnbrokenFrom).UTC().Format(time.DateOnly)
	}
	if k.KeepFrom != 0 {
		w.KeepFrom = node.Moment(k.KeepFrom).UTC().Format(time.DateOnly)
	}
	if k.Report.Storage != (machine.StorageID{}) {
		w.Storage = hex.EncodeToString(k.Report.Storage[:])
	}
	return w
}
