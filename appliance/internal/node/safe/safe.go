// Package safe works with the offline HSM that alone can pass the wrapping keys on.
//
// The safe doesn't trust the nodes. TrustedRoster is its policy: it decides from the signatures of operators and nodes, and
// needs no terminal, file or module. Safe.Ceremony carries out what the policy allows.
package safe

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// Safe is the token that can pass the wrapping keys on.
type Safe struct {
	*term.Terminal
	Path string      // of its configuration
	pin  *hsm.Secret // of its security officer; nil until somebody has typed it
	pool *hsm.Pool   // nil while a cluster is created: then this process works with the token of the node

	config   *config.Config // nil until it is loaded
	software *softwareTPM   // nil unless this process runs a safe in software

	// DestroysWithoutBackup is the keeper's consent to destroy a retired version that all known backups need.
	DestroysWithoutBackup bool

	// Custodians are the people who get a safe that is being made, or given new secrets.
	Custodians machine.Custodians
	// isHolderPresent says that the holder of the secrets has been called to the keyboard.
	isHolderPresent bool

	own ownModule // known in a ceremony
}

// Open logs in to the safe as its user, unless it is open already.
func (s *Safe) Open(ctx context.Context) error {
	if s.pool != nil {
		return nil
	}

	cfg, err := s.loadConfigAndHarden(ctx)
	if err != nil {
		return err
	}
	s.pool, err = module.Open(ctx, cfg, cfg.CommandLogger(s.Err))
	if errors.Is(err, hsm.ErrPIN) && cfg.Module.Kind == config.TPM && cfg.Module.PINFile == "" { // only a node's TPM has a PIN
		return s.errorForFormerNode()
	}
	if err == nil && s.pool.Info().Warning != "" {
		s.Say("Warning about the safe: %s.", s.pool.Info().Warning)
	}
	return err
}

// nShieldSingleProcessEnv is 1 by default. Then nShield's library doesn't see the key that the officer's process has made.
const nShieldSingleProcessEnv = "CKNFAST_ASSUME_SINGLE_PROCESS"

// loadConfigAndHarden must be called before the safe's library is loaded.
func (s *Safe) loadConfigAndHarden(ctx context.Context) (*config.Config, error) {
	if err := module.Harden(); err != nil {
		s.Say("this process could not be hardened: %v", err)
	}
	cfg, err := s.loadConfig(ctx)
	if err != nil {
		return nil, err
	}
	s.Warn(config.Warnings(s.Path)...)
	if err := s.ConfirmPIN(cfg.PINWarning()); err != nil {
		return nil, err
	}
	return cfg, os.Setenv(nShieldSingleProcessEnv, "0")
}

// loadConfig also starts a safe in software, unless it runs already. Then it asks for the state key.
func (s *Safe) loadConfig(ctx context.Context) (_ *config.Config, err error) {
	if s.config, err = config.LoadSafe(s.Path); err != nil || s.config.SoftwareState == "" {
		return s.config, err
	}
	if socket := os.Getenv(socketEnv); socket != "" {
		s.config.Module.Path = socket
		return s.config, nil
	}
	if s.software == nil {
		if err := s.startWithStateKey(ctx); err != nil {
			return nil, err
		}
	}
	s.config.Module.Path = s.software.socket()
	return s.config, nil
}

// newSubprocess returns a hidden command of this program that works with the safe. Pass the error of running it
// to exit.FromChild, which recognises a refused PIN.
func (s *Safe) newSubprocess(ctx context.Context, command string, args ...string) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("finding this program: %w", err)
	}
	cfg, err := s.loadConfig(ctx)
	if err != nil {
		return nil, err
	}
	if command == CheckCommand && s.SecretsDir != "" { // the others get their secrets on stdin
		args = append(args, "--secrets-dir", s.SecretsDir)
	}
	c := exec.CommandContext(ctx, self, append([]string{command, "--safe", s.Path}, args...)...)
	if cfg.SoftwareState != "" {
		c.Env = append(os.Environ(), socketEnv+"="+cfg.Module.Path)
	}
	exit.AskForPINCodes(c)
	return c, nil
}

// IsRunningInSoftware reports whether this process runs a safe in software.
func (s *Safe) IsRunningInSoftware() bool { return s.software != nil }

// Close forgets the PIN, and stops a safe in software. It may be called more than once.
func (s *Safe) Close() error {
	if s.pin != nil {
		s.pin.Destroy()
	}
	var err error
	if s.pool != nil {
		err = s.pool.Close()
	}
	err = errors.Join(err, s.software.stop())
	s.pin, s.pool, s.software = nil, nil, nil
	return err
}

// ShowKey returns the key with which the safe signs (PKIX DER). It also says its hash, for the people who compare it with what
// operators sign.
func (s *Safe) ShowKey(ctx context.Context) ([]byte, error) {
	key, err := module.IdentityKey(ctx, s.pool)
	if err == nil {
		s.Say("this safe has the key SHA-256 %x", sha256.Sum256(key))
	}
	return key, err
}

func (s *Safe) wrappingKeyVersions(ctx context.Context) ([]uint32, error) {
	return module.WrappingVersions(ctx, s.pool)
}

// maxEpoch keeps a wrong count of restores from overflowing the numbers that derive from it.
const maxEpoch = 1000

// ReadRoster reads RosterFile; nil if there is none.
func (s *Safe) ReadRoster() (*TrustedRoster, error) {
	var r TrustedRoster
	found, err := datadir.ReadRecord(filepath.Dir(s.Path), RosterFile, &r)
	if err == nil && r.Epoch > maxEpoch {
		err = fmt.Errorf("%s is damaged: it has the epoch %d, and no cluster is restored more than %d times",
			RosterFile, r.Epoch, maxEpoch)
	}
	if err != nil {
		return nil, fmt.Errorf("%w. %s", err, replaceFileAdvice)
	}
	if !found {
		return nil, nil
	}
	return &r, nil
}

// KeepRoster writes RosterFile.
func (s *Safe) KeepRoster(r *TrustedRoster) error {
	raw, err := wire.Marshal(r)
	if err != nil {
		return err
	}
	if err := durable.WriteFile(s.besideConfig(RosterFile), append(raw, '\n'), 0o600); err != nil {
		return fmt.Errorf("saving the list of operators: %w", err)
	}
	return nil
}

// ReserveEpoch gives an epoch a number that no other restore has got. Otherwise two nodes that were restored from the same backup could
// sign under the same one. The last node needs no safe.
func (s *Safe) ReserveEpoch(q *machine.BeginEpoch) error {
	if s.Path == "" {
		return nil
	}
	known, err := s.ReadRoster()
	if err != nil || known == nil {
		return err
	}
	if known.Epoch >= q.Number {
		next := machine.NextEpoch(account.Epoch{Number: known.Epoch})
		s.Say("earlier restores or abandoned texts have used the epochs up to %d, so HOTP counters will advance by %d",
			known.Epoch, (next-q.Number+1)*account.GapCounters)
		q.Number = next
	}
	known.Epoch = q.Number
	return s.KeepRoster(known)
}

// HasCountedEpoch reports whether ReserveEpoch can't give this number again. It is false without a safe.
func (s *Safe) HasCountedEpoch(number uint32) bool {
	if s.Path == "" {
		return false
	}
	known, err := s.ReadRoster()
	return err == nil && known != nil && known.Epoch >= number
}

// RememberNode remembers the keys of the node with which the cluster goes on, as a ceremony does for a new node.
func (s *Safe) RememberNode(n machine.KeyHolder) error {
	known, err := s.ReadRoster()
	if err != nil {
		return err
	}
	known.recordJoinedNode(n)
	return s.KeepRoster(known)
}
