package safe

import (
	"context"
	"fmt"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// ownModule is how a ceremony recognises a node whose module is the safe, whatever operators have signed.
type ownModule struct {
	key       []byte // PKIX DER
	tpmSerial string
}

// signLabel returns what the safe says about itself in a ceremony.
func (s *Safe) signLabel(ctx context.Context, known *TrustedRoster) (*wire.SafeLabel, error) {
	label := machine.NewSafeLabel(s.pool.Info())
	label.EverInSoftware = label.EverInSoftware || known.EverInSoftware
	signature, err := node.SignText(ctx, s.pool, label.Text(known.ClusterID))
	return &wire.SafeLabel{Kind: string(label.Kind), EverInSoftware: label.EverInSoftware, TPMSerial: label.TPMSerial, Signature: signature}, err
}

// CheckApartFromSafe refuses a second safe that doesn't open, or is this one. This one must be open.
func (s *Safe) CheckApartFromSafe(ctx context.Context, second *Safe) error {
	_, err := s.identifyOtherSafe(ctx, second)
	return err
}

func (s *Safe) identifyOtherSafe(ctx context.Context, second *Safe) (ModuleIdentity, error) {
	isSame, other, err := compareWithPool(ctx, s.pool, second)
	if err == nil && isSame {
		err = fmt.Errorf("%s and %s name one module, or copies of one; nothing was done: use another token or TPM", s.Path, second.Path)
	}
	if err == nil && other.IsNode {
		err = second.errorForFormerNode()
	}
	return other, err
}

// CopyKeysAndRoster gives a second safe the wrapping keys and the RosterFile of this one, which must be open.
func (s *Safe) CopyKeysAndRoster(ctx context.Context, second *Safe) error {
	known, err := s.ReadRoster()
	if err != nil {
		return err
	}
	other, err := s.identifyOtherSafe(ctx, second)
	if err != nil {
		return err
	}
	if err := s.checkHasNoNewerSecrets(second); err != nil {
		return err
	}
	inSoftware := machine.KindOfModule(s.pool.Info()) == machine.KindSoftware || machine.KindOfModule(other.Info) == machine.KindSoftware
	if inSoftware {
		s.Warn("one of these safes is software or virtual, so it can be copied without going missing. The cluster's status will say so for good")
	}
	if known == nil {
		if inSoftware {
			s.Warn("without " + RosterFile + ", only a ceremony with the safe in software tells the cluster of it")
		}
		return s.copyKeysTo(ctx, second, func() error { return nil })
	}

	key, err := module.IdentityKey(ctx, s.pool)
	if err != nil {
		return err
	}
	isSigned, err := known.verifyChain(key)
	if err != nil {
		return err
	}
	old, _ := second.ReadRoster() // a file that can't be read is replaced
	if old != nil && old.ClusterID != known.ClusterID {
		return fmt.Errorf("according to its %s, %s is the safe of the cluster %s; nothing was done: "+
			"use another module and a new folder",
			RosterFile, second.Path, old.ClusterID)
	}
	inSoftware = inSoftware || old != nil && old.EverInSoftware

	if err := s.copyKeysTo(ctx, second, func() error {
		if !inSoftware || known.EverInSoftware {
			return nil
		}
		known.EverInSoftware = true
		return s.KeepRoster(known)
	}); err != nil {
		return err
	}

	if old != nil && !known.mergeNewer(old) {
		s.Say("the second safe keeps its %s, which has newer operators. Hold a ceremony with each safe", RosterFile)
		old.mergeNewer(known)
		old.EverInSoftware = known.EverInSoftware
		return second.KeepRoster(old)
	}
	if !isSigned {
		s.Say("the status lists the second safe only if you copy again after this safe's next ceremony")
	} else if err := s.vouchFor(ctx, second, known); err != nil {
		return err
	}
	return second.KeepRoster(known)
}
