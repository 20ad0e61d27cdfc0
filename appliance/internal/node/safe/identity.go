package safe

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// ModuleIdentity is what an open module reports about itself. Paths say nothing: a link or a second library leads to the same module.
type ModuleIdentity struct {
	Info hsm.Info `cbor:"1,keyasint"`
	Key  []byte   `cbor:"2,keyasint,omitempty"` // a token's identity key, PKIX DER; nil if it has none yet, and for a TPM
	// IsNode says that it has a log key. Only a node makes one, also while it waits for pairing.
	IsNode bool `cbor:"3,keyasint,omitempty"`
}

// hasLogKey also knows a key that needs a node's PIN.
func hasLogKey(ctx context.Context, pool *hsm.Pool) (bool, error) {
	switch _, err := pool.Signer(ctx, hsm.KeyLog); {
	case err == nil || errors.Is(err, hsm.ErrPIN):
		return true, nil
	case errors.Is(err, hsm.ErrNoKey):
		return false, nil
	default:
		return false, err
	}
}

// errorForFormerNode refuses a new safe.
func (s *Safe) errorForFormerNode() error {
	return term.WithExit(term.ExitFailure, fmt.Errorf("the module of %s has the keys of a node, and a node must not be able to pass the "+
		"wrapping key on; nothing was done. Use a module that no node has. "+
		"If that node is gone, clear the TPM, or initialise the token again. "+
		"Clearing also destroys other programs' keys, such as those of encrypted disks", s.Path))
}

// CheckIsNoNode refuses a new safe, which is open, if it is or was any node's module.
func (s *Safe) CheckIsNoNode(ctx context.Context) error {
	isNode, err := hasLogKey(ctx, s.pool)
	if isNode {
		return s.errorForFormerNode()
	}
	return err
}

// identifier reads a module's identity. With makeKey, a token that has no identity key gets one.
type identifier func(ctx context.Context, makeKey bool) (ModuleIdentity, error)

// identifyPool is the identifier of a module that this process has open.
func identifyPool(pool *hsm.Pool) identifier {
	return func(ctx context.Context, makeKey bool) (id ModuleIdentity, err error) {
		if id.Info = pool.Info(); id.Info.Kind == config.TPM {
			return id, nil
		}
		if makeKey {
			id.Key, err = module.IdentityKey(ctx, pool)
			return id, err
		}
		signer, err := pool.Signer(ctx, hsm.KeyIdentity)
		if errors.Is(err, hsm.ErrNoKey) {
			return id, nil
		}
		if err == nil {
			id.Key, err = x509.MarshalPKIXPublicKey(signer.Public())
		}
		return id, err
	}
}

// IdentifyCommand is what this program calls itself with; see identifyInProcess.
const IdentifyCommand = "identify-module"

// identifyInProcess is the identifier of a module that this process hasn't opened. It opens it in a process of its own, as AsOfficer does.
func (s *Safe) identifyInProcess() identifier {
	return func(ctx context.Context, makeKey bool) (id ModuleIdentity, err error) {
		c, err := s.newSubprocess(ctx, IdentifyCommand, fmt.Sprint("--make-key=", makeKey))
		if err != nil {
			return id, err
		}
		var out bytes.Buffer
		said := subprocessMessages{progress: s.Err}
		c.Stdout, c.Stderr = &out, &said
		if err := exit.FromChild(c.Run()); err != nil {
			why := strings.TrimSpace(said.String())
			if i := strings.LastIndex("\n"+why, "\nstrongroom: "); i >= 0 { // without the warnings before it
				why = strings.TrimPrefix(why[i:], "strongroom: ")
			}
			failure := &subprocessError{message: cmp.Or(why, err.Error()), cause: err}
			return id, term.WithExit(term.ExitFailure, fmt.Errorf("identifying the module of %s: %w", s.Path, failure))
		}
		return id, machine.Decode(out.Bytes(), &id)
	}
}

// WriteIdentity is the process that identifyInProcess starts. The module must be open.
func (s *Safe) WriteIdentity(ctx context.Context, makeKey bool) error {
	id, err := identifyPool(s.pool)(ctx, makeKey)
	if err == nil {
		id.IsNode, err = hasLogKey(ctx, s.pool)
	}
	if err == nil {
		_, err = s.Out.Write(machine.Encode(id))
	}
	return err
}

// compareModules reports whether two modules are one, or copies of one, and returns what the second one is.
//
// A TPM's serial decides. The partitions of an HSM can have one serial, so for tokens the identity key decides. If two such tokens have
// none yet, the first one gets it now: it needs one as a node and as a safe. Nothing else is made.
func compareModules(ctx context.Context, first, second identifier) (isSame bool, b ModuleIdentity, err error) {
	a, err := first(ctx, false)
	if err != nil {
		return false, b, err
	}
	if b, err = second(ctx, false); err != nil || a.Info.Kind != b.Info.Kind {
		return false, b, err
	}
	if a.Info.Kind == config.TPM {
		return a.Info.Serial == b.Info.Serial, b, nil
	}
	if a.Info.Serial == b.Info.Serial && a.Key == nil && b.Key == nil {
		if a, err = first(ctx, true); err == nil {
			b, err = second(ctx, false)
		}
	}
	return err == nil && a.Key != nil && bytes.Equal(a.Key, b.Key), b, err
}

// compareWithPool is compareModules for a module that is open and one that a configuration names. The pool sends no pings meanwhile:
// the other process may be working with the same module.
func compareWithPool(ctx context.Context, pool *hsm.Pool, s *Safe) (isSame bool, other ModuleIdentity, err error) {
	return compareModules(ctx, identifyPool(pool), func(ctx context.Context, makeKey bool) (id ModuleIdentity, err error) {
		err = pool.Unwatched(func() error {
			id, err = s.identifyInProcess()(ctx, makeKey)
			return err
		})
		return id, err
	})
}

// ErrIsNode refuses a safe. It follows the path of the safe's configuration in a message.
var ErrIsNode = errors.New("names the module of this node, or a copy of it, and a node must not be able to pass the wrapping key on; " +
	"nothing was done: use another token or TPM as the safe")

func (s *Safe) errorForNodesModule() error { return fmt.Errorf("%s %w", s.Path, ErrIsNode) }

// CheckApartFromNode refuses a safe that is the node's module, which is open. It returns the safe's label.
func (s *Safe) CheckApartFromNode(ctx context.Context, node *hsm.Pool) (*machine.SafeLabel, error) {
	isSame, own, err := compareWithPool(ctx, node, s)
	if err != nil {
		return nil, err
	}
	if isSame {
		return nil, s.errorForNodesModule()
	}
	label := machine.NewSafeLabel(own.Info)
	return &label, nil
}

// CheckApartBeforeTrials is CheckApartFromNode for `module check`, whose process must not have opened a module yet. People who have
// only one token to try give the same file twice.
func (s *Safe) CheckApartBeforeTrials(ctx context.Context, nodePath string) error {
	cfg, err := config.LoadSafe(s.Path)
	if err != nil {
		return err
	}
	if isSameFile(s.Path, nodePath) {
		s.Say("one module is tried as the node and as the safe. A cluster needs two")
		return nil
	}
	if err := s.ConfirmPIN(cfg.PINWarning()); err != nil {
		return err
	}
	isSame, _, err := compareModules(ctx, (&Safe{Terminal: s.Terminal, Path: nodePath}).identifyInProcess(), s.identifyInProcess())
	switch {
	case isSame:
		return fmt.Errorf("%w. To try one module in both roles, give the same file twice", s.errorForNodesModule())
	case errors.Is(err, hsm.ErrPIN): // the trials would cost another try
		return err
	case err != nil: // the trials say what is wrong with a module that doesn't open
		s.Say("the safe and the node's module can't be compared, because one of them doesn't open")
	}
	return ctx.Err()
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}
