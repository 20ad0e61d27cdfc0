package safe

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// custodyPath is the file with the machine.Custody of this safe and of its copies, as CBOR. Safes of release 1.11 have none.
func (s *Safe) custodyPath() string { return strings.TrimSuffix(s.Path, ".toml") + ".custody" }

func (s *Safe) readCustody() (all []machine.Custody, err error) {
	content, err := os.ReadFile(s.custodyPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = machine.Decode(content, &all)
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w. Replace it with a copy", s.custodyPath(), err)
	}
	return all, nil
}

// OwnCustody returns what the safe's folder says about who has it. It is the zero value if the folder says nothing.
func (s *Safe) OwnCustody() (machine.Custody, error) {
	all, err := s.readCustody()
	if own := machine.FindCustody(all, s.readPublicKey()); own != nil {
		return *own, err
	}
	return machine.Custody{}, err
}

func (s *Safe) keepCustody(next machine.Custody) error {
	all, err := s.readCustody()
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(old machine.Custody) bool { return bytes.Equal(old.Safe, next.Safe) })
	all = append(all, next)
	return durable.WriteFile(s.custodyPath(), machine.Encode(all[max(0, len(all)-machine.MaxSafes):]), 0o600)
}

// signCustody has the open safe sign a record with its present passphrase, and keeps it. The record's time is the last one's.
func (s *Safe) signCustody(ctx context.Context, q *machine.Custody) error {
	known, err := s.ReadRoster()
	if err != nil || known == nil {
		return err
	}
	if q.Passphrase, err = s.hashApprovalKey(); err != nil {
		return err
	}

	q.Time = max(q.Time+1, account.Time(time.Now().UnixMilli())) // the safe's machine may have no clock
	if q.Signature, err = node.SignText(ctx, s.pool, q.Text(known.ClusterID)); err != nil {
		return err
	}
	return s.keepCustody(*q)
}

// hashApprovalKey returns nil for an HSM.
func (s *Safe) hashApprovalKey() ([]byte, error) {
	if s.config.Module.Kind != config.TPM {
		return nil, nil
	}
	encrypted, err := textfile.Read(s.PrivateApprovalKeyPath(), textfile.Small)
	sum := sha256.Sum256(encrypted)
	return sum[:], err
}

// RecordCustodians has the open safe sign that Custodians have it.
func (s *Safe) RecordCustodians(ctx context.Context) error {
	return s.changeOwnCustody(ctx, func(q *machine.Custody) { q.Custodians = s.Custodians })
}

func (s *Safe) changeOwnCustody(ctx context.Context, change func(*machine.Custody)) error {
	own, err := s.OwnCustody()
	if err != nil {
		return err
	}
	if own.Safe, err = module.IdentityKey(ctx, s.pool); err != nil {
		return err
	}
	change(&own)
	return s.signCustody(ctx, &own)
}

// noteNewPassphrase updates the open safe's record if somebody has changed its passphrase with ssh-keygen.
func (s *Safe) noteNewPassphrase(ctx context.Context) error {
	own, err := s.OwnCustody()
	if err != nil || own.Safe == nil {
		return err
	}
	present, missing := s.hashApprovalKey() // the safe's statement reports a missing key
	if missing != nil || bytes.Equal(present, own.Passphrase) {
		return nil
	}
	return s.signCustody(ctx, &own)
}

// callHolder says once who has to type the secrets, if that isn't the keeper.
func (s *Safe) callHolder() {
	custodians := s.Custodians
	if custodians.Holder == "" {
		own, _ := s.OwnCustody() // whoever needs the file reports its damage
		custodians = own.Custodians
	}

	if custodians.Holder != "" && !custodians.IsSingle() && !s.isHolderPresent && term.IsTerminal(s.In) {
		s.isHolderPresent = true
		s.Say("now %s takes the keyboard for the safe's secrets. %s must not watch", custodians.Holder, custodians.Keeper)
	}
}

// RenewSecrets gives the open safe a new passphrase and a new state key, and records that next have it now. If it stops
// halfway, each secret is the old one or the new one, and it can be repeated.
func (s *Safe) RenewSecrets(ctx context.Context, next machine.Custodians) error {
	if s.software != nil {
		if err := s.checkCanHandOutStateKey(); err != nil {
			return err
		}
	}
	if s.config.Module.Kind == config.TPM {
		if s.pin == nil {
			s.Say("first type the passphrase that the safe has had until now")
		}
		if err := s.AskOfficer(); err != nil {
			return err
		}
	}

	s.Custodians, s.isHolderPresent = next, false
	if err := s.renewOfficersSecret(ctx); err != nil {
		return err
	}
	if err := s.renewStateKey(ctx); err != nil {
		return err
	}
	if err := s.Open(ctx); err != nil {
		return err
	}
	return s.changeOwnCustody(ctx, func(q *machine.Custody) {
		q.Custodians, q.Renewals = next, q.Renewals+1
	})
}

// renewOfficersSecret changes a TPM's passphrase. Only the vendor's tool changes an HSM's PINs, so it just tries the new one.
func (s *Safe) renewOfficersSecret(ctx context.Context) error {
	if s.config.Module.Kind != config.TPM {
		s.Say("not checked: that you have changed this token's PINs with the vendor's tool. Only the present ones are tried")
		return s.TryOfficer(ctx)
	}

	s.callHolder()
	next, err := s.NewPassphraseOr(term.NewSafePassphraseFile, "New passphrase of the safe")
	if err != nil {
		return err
	}
	if err := s.encryptApprovalKey(next); err != nil {
		next.Destroy()
		return err
	}
	s.pin.Destroy()
	s.pin = next
	s.Say("the safe has its new passphrase")
	return nil
}

func (s *Safe) encryptApprovalKey(passphrase *hsm.Secret) error {
	if bytes.Equal(passphrase.Reveal(), s.pin.Reveal()) {
		return errors.New("the new passphrase is the old one; nothing was changed")
	}
	key, err := s.config.Approver(s.pin)
	if err != nil {
		return err
	}
	encrypted, err := ssh.MarshalPrivateKeyWithPassphrase(key, "", passphrase.Reveal())
	if err != nil {
		return err
	}
	return durable.WriteFile(s.PrivateApprovalKeyPath(), pem.EncodeToMemory(encrypted), 0o600)
}

// CheckHasPresentSecrets refuses a copy of a safe's folder from before that safe got new secrets. A drill with it would
// prove nothing about the secrets that today's custodians have.
func (s *Safe) CheckHasPresentSecrets(seen *wire.Cluster) error {
	own, err := s.OwnCustody()
	if err != nil || seen.Recovery == nil {
		return nil // whoever needs the file reports its damage
	}

	key := sha256.Sum256(s.readPublicKey())
	for _, known := range seen.Recovery.Safes {
		if strings.HasPrefix(hex.EncodeToString(key[:]), known.Key) && own.Renewals < known.Renewals {
			return fmt.Errorf("%s is an old copy of the safe %q, which has got new secrets since; nothing was done. Use the "+
				"present folder, and destroy this one, because the former secrets still open it. If the present folder is lost, "+
				"run `strongroom ceremony --renew-secrets` with this one", filepath.Dir(s.Path), known.Name)
		}
	}
	return nil
}

// checkHasNoNewerSecrets refuses a copy that would give a safe the passphrase from before a renewal.
func (s *Safe) checkHasNoNewerSecrets(second *Safe) error {
	ours, errOurs := s.OwnCustody()
	theirs, errTheirs := second.OwnCustody()
	if err := errors.Join(errOurs, errTheirs); err != nil {
		return err
	}
	if theirs.Renewals > ours.Renewals {
		return fmt.Errorf("%s has newer secrets than this safe; nothing was done. Copy in the other direction first, "+
			"or run `strongroom ceremony --renew-secrets` with this safe", second.Path)
	}
	return nil
}

// PassCustodyOn ends a copy. It gives the second safe a new state key if others may know its present one, and signs that
// its Custodians have it, with this safe's secrets.
func (s *Safe) PassCustodyOn(ctx context.Context, second *Safe, isNew bool) error {
	key := second.readPublicKey()
	if key == nil { // it hasn't signed a statement, so the status doesn't list it
		return nil
	}
	if err := s.changeOwnCustody(ctx, func(*machine.Custody) {}); err != nil {
		return err
	}
	ours, errOurs := s.OwnCustody()
	theirs, errTheirs := second.OwnCustody()
	if err := errors.Join(errOurs, errTheirs); err != nil {
		return err
	}

	if !isNew && (theirs.Renewals != ours.Renewals || theirs.Custodians != second.Custodians) {
		if err := second.renewStateKey(ctx); err != nil {
			return err
		}
	}
	theirs.Safe, theirs.Custodians, theirs.Renewals = key, second.Custodians, ours.Renewals
	if err := s.signCustody(ctx, &theirs); err != nil {
		return err
	}
	return second.keepCustody(theirs)
}
