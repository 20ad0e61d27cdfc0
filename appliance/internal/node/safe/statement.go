package safe

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"strongroom.internal/api"
	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// name is the end of the path of the safe's folder, by which people know it.
func (s *Safe) name() string {
	dir, err := filepath.Abs(filepath.Dir(s.Path))
	if err != nil {
		return ""
	}

	name := filepath.Join(filepath.Base(filepath.Dir(dir)), filepath.Base(dir)) // two sticks often have folders of one name
	return strings.ToValidUTF8(name[max(0, len(name)-machine.MaxSafeName):], "")
}

// signStatement has the open safe sign which keys it has, which operators it trusts, and its newest epoch.
func (s *Safe) signStatement(ctx context.Context, r request) (q machine.SafeStatement, err error) {
	q.Name, q.Time = s.name(), account.Time(time.Now().UnixMilli())
	q.Roster, q.Epoch = *r.Sign, r.Epoch
	q.LacksApprovalKey = s.CheckApprovalKey() != nil
	q.Recipients = s.listRecipients()

	if q.Safe, err = module.IdentityKey(ctx, s.pool); err != nil {
		return q, err
	}
	if q.Keys, err = s.KeyChecks(ctx); err != nil {
		return q, err
	}
	if q.Signature, err = node.SignText(ctx, s.pool, q.Text(r.ClusterID)); err != nil {
		return q, err
	}
	return q, durable.WriteFile(s.publicKeyPath(), q.Safe, 0o600)
}

// publicKeyPath is the file with the safe's public key, PKIX DER. It tells which safe has failed, when that can't sign.
func (s *Safe) publicKeyPath() string { return strings.TrimSuffix(s.Path, ".toml") + ".id" }

// readPublicKey returns the key in the safe's folder, or nil if it is missing or damaged.
func (s *Safe) readPublicKey() []byte {
	key, _ := os.ReadFile(s.publicKeyPath())
	if _, err := x509.ParsePKIXPublicKey(key); err != nil {
		return nil
	}
	return key
}

// HasReported reports whether the safe has ever signed a statement, which it does once it has keys.
func (s *Safe) HasReported() bool { return s.readPublicKey() != nil }

// SignRoster has the open safe sign the operators in its file. They must be those that the caller knows to be right.
func (s *Safe) SignRoster(ctx context.Context, right *machine.Roster) error {
	known, err := s.ReadRoster()
	if err != nil || known == nil {
		return err
	}
	if present, err := known.Present(); err != nil || !present.Equal(right) {
		return fmt.Errorf("the operators in %s are not those of the cluster (%s). %s", RosterFile, right, replaceFileAdvice)
	}

	next, err := s.signStatement(ctx, request{ClusterID: known.ClusterID, Sign: right, Epoch: known.Epoch})
	if err != nil {
		return err
	}
	if old := machine.FindStatement(known.Safes, next.Safe); old != nil {
		next.Voucher = old.Voucher
	}
	known.keepStatement(next)
	return s.KeepRoster(known)
}

// signAndReport ends a ceremony.
func (s *Safe) signAndReport(ctx context.Context, cluster *client.Client, seen *wire.Cluster) error {
	roster, err := api.Roster(&wire.Roster{Operators: seen.Operators, Approvals: seen.Approvals})
	if err != nil {
		return err
	}
	roster.Number = seen.Roster

	errKeys := s.ProvideRecoveryKeys(ctx, cluster, seen) // first, because the statement names the recipient
	if err := s.SignRoster(ctx, roster); err != nil {
		return errors.Join(err, errKeys)
	}
	return errors.Join(s.Report(ctx, cluster, seen), errKeys)
}

// Report gives the cluster the statements in the safe's file. If the safe is open, a node also compares its keys.
func (s *Safe) Report(ctx context.Context, cluster *client.Client, seen *wire.Cluster) error {
	known, err := s.ReadRoster()
	if err != nil {
		return err
	}

	var statements []machine.SafeStatement
	if known != nil {
		statements = known.Safes
	}
	var keys []hsm.KeyCheck
	if s.pool != nil {
		if keys, err = s.KeyChecks(ctx); err != nil {
			return err
		}
		if err := s.noteNewPassphrase(ctx); err != nil {
			return err
		}
	}
	custody, err := s.readCustody()
	if err != nil {
		return err
	}

	// A node's module may be busy making its transport key. Saying the same twice is harmless.
	report := wire.SafeStatements{Keys: machine.Encode(keys), Statements: machine.Encode(statements)}
	if custody != nil && seen.FeatureLevel >= machine.LevelCustody {
		report.Custody = machine.Encode(custody)
	}
	for began := time.Now(); ; {
		err := cluster.ReportSafes(ctx, report)
		if !isAnswerLost(err) || ctx.Err() != nil || time.Since(began) > nodeWaitTimeout {
			return err
		}
	}
}

// isAnswerLost reports whether a request has failed because a node has died, or is slow.
func isAnswerLost(err error) bool {
	return errors.Is(err, client.ErrUnknownOutcome) || errors.Is(err, client.ErrUnavailable)
}

// vouchFor has a second safe sign the operators, and signs that it has got this safe's keys.
func (s *Safe) vouchFor(ctx context.Context, second *Safe, known *TrustedRoster) error {
	present, err := known.Present()
	if err != nil {
		return err
	}

	var theirs machine.SafeStatement
	if err := s.runWithoutPings(func() error {
		return second.askSubprocess(ctx, request{ClusterID: known.ClusterID, Sign: present, Epoch: known.Epoch}, &theirs)
	}); err != nil {
		return err
	}

	if theirs.Voucher, err = node.SignText(ctx, s.pool, theirs.VoucherText(known.ClusterID)); err != nil {
		return err
	}
	known.keepStatement(theirs)

	// This safe's own file takes only the statement: it has checked nothing else of the second safe's file.
	own, err := s.ReadRoster()
	if err != nil || own == nil {
		return err
	}
	own.keepStatement(theirs)
	return s.KeepRoster(own)
}
