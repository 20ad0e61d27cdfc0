package safe

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// OfficerCommand is what this program calls itself with; see Safe.AsOfficer.
const OfficerCommand = "as-officer"

// AsOfficer has the security officer mark a transport key (PKIX DER) trusted, in a process of its own: a process can't be logged in
// as officer and as user. To create a cluster, or to restore it, that process also wraps the keys (FirstKeys, CBOR): SoftHSM
// reads its configuration once, so a process can't work with the tokens of the safe and of a node.
func (s *Safe) AsOfficer(ctx context.Context, transport []byte, give string) ([]byte, error) {
	c, err := s.newSubprocess(ctx, OfficerCommand, "--give", give)
	if err != nil {
		return nil, err
	}
	if err := s.askOfficerPIN(); err != nil {
		return nil, err
	}
	var wrapped bytes.Buffer
	said := subprocessMessages{progress: s.Err}
	c.Stdout, c.Stderr = &wrapped, &said
	stdin, err := c.StdinPipe() // takes all before it is read; a Reader would leave copies of the PIN in memory
	if err != nil {
		return nil, err
	}
	for _, part := range [][]byte{s.pin.Reveal(), []byte("\n"), transport} {
		if _, err := stdin.Write(part); err != nil {
			return nil, errors.Join(err, stdin.Close())
		}
	}
	if err := errors.Join(stdin.Close(), exit.FromChild(s.runWithoutPings(c.Run))); err != nil {
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%w; run this command again to go on", ctx.Err())
		}
		why := cmp.Or(strings.TrimPrefix(strings.TrimSpace(said.String()), "strongroom: "), err.Error())
		if errors.Is(err, hsm.ErrPIN) {
			why += "\n  Check the PIN before you try again: a few refusals lock the token."
		}
		failure := &subprocessError{message: why, cause: err}
		return nil, term.WithExit(term.ExitFailure, fmt.Errorf("asking the safe as its security officer: %w", failure))
	}
	return wrapped.Bytes(), s.software.sync() // keys leave the safe only after this call
}

// runWithoutPings keeps pings away while another process writes to the safe's token. SoftHSM can take a file that is being written for
// a damaged one, and then doesn't find the officer's key.
func (s *Safe) runWithoutPings(run func() error) error {
	if s.pool == nil {
		return run()
	}
	return s.pool.Unwatched(run)
}

// askOfficerPIN reads the security officer's secret, unless it was typed already. It doesn't try it.
func (s *Safe) askOfficerPIN() (err error) {
	if s.pin != nil {
		return nil
	}
	prompt := "PIN of the safe's security officer"
	if s.config.Module.Kind == config.TPM {
		prompt = "Passphrase of the safe"
	}
	s.callHolder()
	s.pin, err = s.SecretOr(term.SafePassphraseFile, s.PIN, prompt)
	return err
}

// The process of the security officer can give these too.
const (
	giveNothing = ""
	GiveNew     = "new" // the keys of a new cluster
	GiveAll     = "all" // those that the safe has
)

// maxPKIX bounds a transport key in bytes: RSA-4096 takes 550.
const maxPKIX = 4096

// RunOfficer is the process that AsOfficer starts. It reads the PIN and the transport key from stdin, and writes keys to stdout.
func (s *Safe) RunOfficer(ctx context.Context, give string) error {
	cfg, err := s.loadConfig(ctx)
	if err != nil {
		return err
	}
	if err := module.Harden(); err != nil {
		return err
	}
	pin, err := s.Secret("PIN of the security officer")
	if err != nil {
		return err
	}
	defer pin.Destroy()
	pkix, err := io.ReadAll(io.LimitReader(s.In, maxPKIX+1))
	if err != nil || len(pkix) == 0 || len(pkix) > maxPKIX {
		return errors.Join(err, fmt.Errorf("reading the transport key: %d bytes are not a PKIX public key", len(pkix)))
	}
	if err := module.TrustTransportKey(ctx, cfg, pin, pkix); err != nil {
		return term.WithExit(term.ExitFailure, err) // without advice, which is about the user's PIN
	}
	if give == giveNothing {
		return nil
	}
	keys, err := wrapKeys(ctx, cfg, pkix, give == GiveNew)
	if err != nil {
		return err
	}
	_, err = s.Out.Write(machine.Encode(keys))
	return err
}

// FirstKeys are what the safe gives when a cluster is created or restored.
type FirstKeys struct {
	Wrapped []byte `cbor:"1,keyasint"` // hsm.KeyPackage, CBOR
	Safe    []byte `cbor:"2,keyasint"` // the key with which it signs, PKIX DER
}

// wrapKeys wraps the keys of the safe to a trusted transport key. For a new cluster, it makes the first one.
func wrapKeys(ctx context.Context, cfg *config.Config, pkix []byte, make bool) (keys FirstKeys, err error) {
	pool, err := module.Open(ctx, cfg, cfg.CommandLogger(os.Stderr))
	if err != nil {
		return keys, err
	}
	defer func() { err = errors.Join(err, pool.Close()) }()
	if make {
		if err := module.CheckUnused(ctx, pool); err != nil {
			return keys, err
		}
		if err := CheckHasNoLeaks("the safe", machine.DescribeModule(pool.Info())); err != nil {
			return keys, err
		}
		if err := pool.CreateWrappingKey(ctx, 1); err != nil {
			return keys, err
		}
	}
	pack, err := pool.ExportTo(ctx, pkix, hsm.AllKeys)
	if errors.Is(err, hsm.ErrNoKey) {
		err = fmt.Errorf("this safe has no keys of a cluster: use the right one (%w)", err)
	}
	if err != nil {
		return keys, err
	}
	keys.Wrapped = machine.Encode(pack)
	keys.Safe, err = module.IdentityKey(ctx, pool)
	return keys, err
}
