//go:build cgo

package pkcs11

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"strings"

	"github.com/miekg/pkcs11"
	"golang.org/x/sys/unix"

	"strongroom.internal/hsm"
)

// probe tests a module's functions and protections, with temporary objects. Later trials use what earlier ones made.
type probe struct {
	*session
	p           *cryptoki
	features    *moduleFeatures
	mainSession pkcs11.SessionHandle // owns the objects that trials share

	kindKnown          bool                // the kind of secrets is known
	knownSeed          []byte              // a seed that the host knows
	seed               pkcs11.ObjectHandle // the same in the module, as one that may be sealed
	wrapping           pkcs11.ObjectHandle
	hasClusterTemplate bool   // the wrapping key was made as that of a cluster
	blob               []byte // the sealed seed
	signerBlob         []byte // a sealed P-256 key
	keysNamed          uint32 // how many keys a rehearsal has named
}

func newProbe(s *session, p *cryptoki) *probe {
	t := &probe{session: s, p: p, features: &s.backend.features, knownSeed: make([]byte, hsm.SHA1.BlockSize())}
	t.mainSession = s.handle
	_, _ = rand.Read(t.knownSeed)
	return t
}

type trial struct {
	what, need string
	try        trialFunc
}

type trialFunc func(*probe) (how string, err error)

// useScratchSession moves the following calls to a new session, until end is called. That destroys the objects that
// they have made, also half-made ones. Otherwise a module with room for few objects would fail later trials.
func (s *session) useScratchSession(p *cryptoki) (end func()) {
	scratch, err := p.OpenSession(s.login.slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
	if err != nil {
		return func() {} // the module may have no session to spare
	}

	before := s.handle
	s.handle = scratch
	return func() {
		_ = p.CloseSession(scratch)
		s.handle = before
	}
}

func (t *probe) runInScratchSession(try trialFunc) (string, error) {
	defer t.useScratchSession(t.p)()
	return try(t)
}

// keepObjects marks a trial that makes objects for later trials. It runs in the main session.
func keepObjects(try trialFunc) trialFunc {
	return func(t *probe) (string, error) {
		t.handle = t.mainSession
		return try(t)
	}
}

// trials are the tests that Open runs. Their order matters, because later ones use the results of earlier ones.
var trials = []trial{
	{"HMAC-SHA-1", "codes", (*probe).tryHMACSHA1},
	{"HMAC-SHA-256", "codes, and tags of sealed seeds", (*probe).tryHMACSHA256},
	{"HMAC-SHA-512", "codes", (*probe).tryHMACSHA512},
	{"an AES key with CKA_UNWRAP_TEMPLATE", "sealing seeds", keepObjects((*probe).tryWrappingKey)},
	{"RFC 5649 (AES key wrap with padding)", "sealing seeds", keepObjects((*probe).trySealing)},
	{"using a sealed seed", "codes", (*probe).tryUnsealing},
	{"CKA_SENSITIVE is enforced", "keeping seeds in the module", (*probe).checkSensitiveEnforced},
	{"CKA_UNWRAP_TEMPLATE is enforced", "keeping seeds in the module", (*probe).checkUnwrapTemplateEnforced},
	{"CKA_COPYABLE=false is enforced", "keeping seeds in the module", (*probe).checkNotCopyable},
	{"CKA_MODIFIABLE=false is enforced", "keeping seeds in the module", (*probe).checkNotModifiable},
	{"CKA_WRAP_WITH_TRUSTED is enforced", "keeping the wrapping key in the module", (*probe).checkWrapWithTrustedEnforced},
	{"P-256 signatures", "the node's identity", (*probe).tryP256Signature},
	{"P-256 keys sealed by RFC 5649", "the cluster's certificates", (*probe).trySealingSigner},
	{"Ed25519 signatures", "signing the log", (*probe).tryEd25519Signature},
	{"sealing a seed to a P-256 key", "trusted devices", (*probe).findEnvelopeFormat},
	{"agreeing on a secret (ECDH)", "settings that can be restored for some days", (*probe).tryDayKey},
	{"wrapping a key with RSA-OAEP", "joining", (*probe).findOAEPHash},
	{"a template in CKA_UNWRAP_TEMPLATE", "safer joins", (*probe).tryNestedTemplate},
	{"CKA_ALLOWED_MECHANISMS", "limiting each key to its mechanism", keepObjects((*probe).tryLimitingMechanisms)},
	{"CKA_ALLOWED_MECHANISMS in CKA_UNWRAP_TEMPLATE", "safer joins", (*probe).tryForcingMechanisms},
}

// runTrials tests how the module works, and which required functions or protections it lacks. It goes on after a
// failure. It tries each operation, because a module's list of mechanisms is unreliable.
func (b *Backend) runTrials(trials []trial) (results []Trial, err error) {
	err = b.withSession(func(s *session, p *cryptoki) error {
		t := newProbe(s, p)
		for _, q := range trials {
			how, err := t.runInScratchSession(q.try)
			if err != nil {
				how = err.Error()
			}
			known, _ := errors.AsType[curableError](err)
			results = append(results, Trial{What: q.what, For: q.need, OK: err == nil, How: how, Cure: known.cure})
		}
		return nil
	})
	if err == nil && errorIfUnfit(results) != nil {
		err = b.ping() // a module that went away meanwhile fails everything, and is not unfit
	}
	return results, err
}

func (b *Backend) ping() error {
	s, err := b.OpenSession(context.Background())
	if err != nil {
		return err
	}
	return errors.Join(s.Ping(), s.Close())
}

// isInProcessSoftware reports whether the module is software that runs on the calling thread. It checks whether a ping
// can finish without the thread sleeping, which is impossible with a device, a server or a daemon. Software can sleep
// too, for a lock or the disk, so it gets several tries.
func (b *Backend) isInProcessSoftware() bool {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for range 5 {
		var before, after unix.Rusage
		err := errors.Join(unix.Getrusage(unix.RUSAGE_THREAD, &before), b.ping(), unix.Getrusage(unix.RUSAGE_THREAD, &after))
		if err == nil && after.Nvcsw == before.Nvcsw {
			return true
		}
	}
	return false
}

// errorIfUnfit returns nil if the module has passed all tests. Otherwise it returns hsm.ErrUnfit, with a list of the
// failed ones.
func errorIfUnfit(results []Trial) error {
	var broken strings.Builder
	for _, r := range results {
		if !r.OK {
			fmt.Fprintf(&broken, "\n  %s (for %s): %s", r.What, r.For, r.How)
		}
		if r.Cure != "" {
			fmt.Fprintf(&broken, "\n    %s", r.Cure)
		}
	}
	if broken.Len() == 0 {
		return nil
	}
	return fmt.Errorf("%w: it fails these required checks:%s", hsm.ErrUnfit, broken.String())
}

// errUntried is the result of a trial that was skipped, because one that it depends on has failed.
var errUntried = errors.New("not tried, because an earlier check failed")

// failedWays is an error that lists the alternatives that a test tried on a module, and why each failed. Those that
// fail alike are listed together.
type failedWays struct{ ways, reasons []string }

func (f *failedWays) add(way string, err error) {
	if n := len(f.reasons) - 1; n >= 0 && f.reasons[n] == err.Error() {
		f.ways[n] += ", " + way
		return
	}
	f.ways, f.reasons = append(f.ways, way), append(f.reasons, err.Error())
}

func (f *failedWays) Error() string {
	list := make([]string, len(f.ways))
	for i := range list {
		list[i] = f.ways[i] + ": " + f.reasons[i]
	}
	return strings.Join(list, "; ")
}
