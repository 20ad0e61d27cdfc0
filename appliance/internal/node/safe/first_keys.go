package safe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/failpoint"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// The methods in this file are for an open safe that gives keys to the first nodes of a cluster, or of an epoch.

// Info describes the safe's module.
func (s *Safe) Info() hsm.Info { return s.pool.Info() }

// KeyChecks returns the check values of the safe's keys; none if it belongs to no cluster.
func (s *Safe) KeyChecks(ctx context.Context) ([]hsm.KeyCheck, error) {
	checks, err := s.pool.KeyChecks(ctx)
	if errors.Is(err, hsm.ErrNoKey) {
		return nil, nil
	}
	return checks, err
}

// ApprovalKey returns the public approval key as a line of its file; empty for a token.
func (s *Safe) ApprovalKey() (string, error) {
	if s.config.Module.Kind != config.TPM {
		return "", nil
	}
	line, err := textfile.ReadSSHKey(s.config.Module.ApprovalKey)
	return string(line), err
}

// PrivateApprovalKeyPath is where the private approval key is expected; empty for a token.
func (s *Safe) PrivateApprovalKeyPath() string {
	return strings.TrimSuffix(s.config.Module.ApprovalKey, ".pub")
}

// CheckApprovalKey returns an error if a TPM's private approval key is missing, damaged, or a different key, as far as
// that shows without its passphrase.
func (s *Safe) CheckApprovalKey() error {
	line, err := s.ApprovalKey()
	if err != nil || line == "" {
		return err
	}
	public, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
	if err != nil {
		return err
	}

	path := s.PrivateApprovalKeyPath()
	raw, err := textfile.Read(path, textfile.Small)
	if err != nil {
		return err
	}
	defer clear(raw)

	_, err = ssh.ParseRawPrivateKey(raw)
	locked, isLocked := errors.AsType[*ssh.PassphraseMissingError](err)
	if !isLocked || locked.PublicKey != nil && !bytes.Equal(locked.PublicKey.Marshal(), public.Marshal()) {
		return fmt.Errorf("%s is not the encrypted private key of %[1]s.pub", path)
	}
	return nil
}

// AskOfficer asks for the security officer's secret now, so that nobody has to stay while operators sign. It can only check the
// passphrase of an approval key: a wrong PIN would cost a token one of its tries.
func (s *Safe) AskOfficer() error {
	if err := s.askOfficerPIN(); err != nil || s.config.Module.Kind != config.TPM {
		return err
	}
	_, err := s.config.Approver(s.pin)
	if errors.Is(err, config.ErrWrongPassphrase) {
		return fmt.Errorf("that isn't the passphrase of the safe's approval key, %s", s.PrivateApprovalKeyPath())
	}
	return err
}

// MakeFirstKey makes the keys of a new cluster, unless an interrupted run has made them.
func (s *Safe) MakeFirstKey(ctx context.Context) error {
	checks, err := s.KeyChecks(ctx)
	if err != nil || len(checks) > 0 {
		return err
	}
	s.Say("making the wrapping key in the safe")
	err = s.pool.CreateWrappingKey(ctx, 1)
	failpoint.Hit("safe-made")
	return err
}

// WrapForFirstNode wraps all keys for the node with this index in an order. The operators in RosterFile must have signed it.
func (s *Safe) WrapForFirstNode(ctx context.Context, order *machine.Proposal, index int) (*wire.WrappedKeys, error) {
	known, err := s.ReadRoster()
	if err != nil || known == nil {
		return nil, errors.Join(err, fmt.Errorf("the safe needs its %s, the file that lists the operators", RosterFile))
	}
	if _, err := known.verifyOrder(machine.Encode(order)); err != nil {
		return nil, err
	}
	n := order.FirstNodes()[index]
	known.recordJoinedNode(n.Member.Holder())
	if err := s.KeepRoster(known); err != nil {
		return nil, err
	}
	return s.wrapKeysFor(ctx, known, recipient{n.Member.ID, n.Transport, hsm.AllKeys, n.Boot, n.Member.Transport})
}
