package tpm

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
)

// Trial is one thing that a TPM has to do, and its result.
type Trial struct {
	What string `json:"what"`
	For  string `json:"for"`
	OK   bool   `json:"ok"`
	// How is what was measured, or why the trial has failed.
	How string `json:"how,omitzero"`
	// Cure says what to change after a failure, if that is known.
	Cure string `json:"cure,omitzero"`
	// IsWarning says that the trial has passed, but How describes a problem.
	IsWarning bool `json:"is_warning,omitzero"`
}

// trialWarning is the error of a trial that has found a problem with which a node still runs.
type trialWarning string

func (w trialWarning) Error() string { return string(w) }

// trial defines one test that Check runs on a TPM: its name, its purpose, advice for a failure, and its function.
type trial struct {
	what, purpose, cure string
	try                 func(*session) (how string, err error)
}

const (
	anotherTPM   = "look for a setting in the machine's firmware that disables it, or use another TPM"
	firmwareCure = "update the firmware of the TPM"
)

// basicTrials are for every TPM, whether it is a node's or a safe.
var basicTrials = []trial{
	{"firmware without a known leak", "all signatures", firmwareCure, func(s *session) (string, error) {
		if warning := describePhysicalLeak(s.info); warning != "" {
			return "", trialWarning(warning)
		}
		return "", checkFirmwareLeak(s.info)
	}},
	{"the needed commands", "everything", anotherTPM, func(s *session) (string, error) { return "", s.tpm.checkRequiredCommands() }},
	{"HMAC-SHA-1", "codes", anotherTPM, func(s *session) (string, error) { return "", s.tryCode(hsm.SHA1) }},
	{"HMAC-SHA-256", "codes", anotherTPM, func(s *session) (string, error) { return "", s.tryCode(hsm.SHA256) }},
	{"sealing a seed for a device", "enrolment, joining", anotherTPM, func(s *session) (string, error) { return "", s.tryDevice() }},
	{"P-256 signatures", "TLS, the log", anotherTPM, func(s *session) (string, error) { return "", s.trySignature() }},
}

var (
	pinTrial = trial{"recognising the PIN", "a node with a PIN", anotherTPM, func(s *session) (string, error) {
		return "", s.tryPIN()
	}}
	nodeRoomTrial    = trial{"room for 6 persistent keys", "joining, key changes", roomCure, (*session).tryRoomForNode}
	safeRoomTrial    = trial{"room for 6 persistent keys", "ceremonies", roomCure, (*session).tryRoomForSafe}
	endorsementTrial = trial{"the endorsement key", "showing the TPM's maker", anotherTPM, (*session).tryEndorsement}
)

// Check tries a TPM more thoroughly than Open does, and leaves nothing in it. It can take two minutes, because some
// chips need that long for their endorsement key. If a trial fails, Check returns all trials and hsm.ErrUnfit.
func Check(ctx context.Context, c Config) (_ hsm.Info, results []Trial, err error) {
	return connectAndRunTrials(ctx, c, pinTrial, nodeRoomTrial, endorsementTrial)
}

// CheckSafe is Check for the safe, which needs no PIN, no endorsement key, and only one NV index.
func CheckSafe(ctx context.Context, c Config) (hsm.Info, []Trial, error) {
	return connectAndRunTrials(ctx, c, safeRoomTrial)
}

// CheckNewNode runs those trials of Check that a node with this configuration must pass, and calls onStart before the
// first. It runs none on a TPM that has a cluster's keys, because such a node must keep working.
func CheckNewNode(ctx context.Context, c Config, onStart func()) (_ []Trial, err error) {
	b, err := newBackend(c)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	if b.info, err = b.connect(); err != nil {
		return nil, err
	}
	if versions, err := b.wrappingVersions(); err != nil || len(versions) > 0 {
		return nil, err
	}

	onStart()
	if c.PIN == nil {
		return b.runTrials(ctx, nodeRoomTrial)
	}
	return b.runTrials(ctx, pinTrial, nodeRoomTrial)
}

func connectAndRunTrials(ctx context.Context, c Config, more ...trial) (_ hsm.Info, results []Trial, err error) {
	b, err := newBackend(c)
	if err != nil {
		return hsm.Info{}, nil, err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	if b.info, err = b.connect(); errors.Is(err, errOwnerPassword) {
		return b.info, []Trial{{What: "access to the owner hierarchy", For: "everything", How: "it needs a password", Cure: ownerCure}}, err
	} else if err != nil {
		return b.info, nil, err
	}

	results, err = b.runTrials(ctx, more...)
	return b.info, results, err
}

// runTrials runs basicTrials, and then some more. Its error has all reasons and their fixes in one line, because the
// image's console shows no more.
func (b *Backend) runTrials(ctx context.Context, more ...trial) (results []Trial, _ error) {
	if err := checkFirmwareSupport(b.info); err != nil {
		return []Trial{{What: "supported firmware", For: "everything", How: unfitReason(err), Cure: firmwareCure}}, err
	}

	defer pauseBorrowers(b.config.Path)()
	defer b.tpm.useResourceManager(b.config.Path)()
	var failed []string
	for _, t := range slices.Concat(basicTrials, more) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}

		how, err := t.try(&session{b})
		result := Trial{What: t.what, For: t.purpose, OK: true, How: how}
		switch {
		case errors.Is(err, hsm.ErrGone), errors.Is(err, errDisturbed), b.IsOutOfRoom(err):
			return nil, err // this says nothing about the chip
		case errors.As(err, new(trialWarning)):
			result.How, result.IsWarning = err.Error(), true
		case err != nil:
			result.OK, result.How, result.Cure = false, unfitReason(err), t.cure
			failed = append(failed, fmt.Sprintf("%s (%s): %s", t.what, result.How, t.cure))
		}
		results = append(results, result)
	}

	if failed != nil {
		return results, fmt.Errorf("%w: the TPM lacks %s", hsm.ErrUnfit, strings.Join(failed, ". It also lacks "))
	}
	return results, nil
}

// loadTrialKey makes a temporary key, which the caller flushes. It has an authorization value of the size of a node's,
// so that it takes as much memory.
func (s *session) loadTrialKey(template tpm2.TPMTPublic) (object, error) {
	parent, err := s.tpm.createPrimary(rootKeyTemplate)
	if err != nil {
		return object{}, err
	}
	defer s.tpm.flush(parent.handle)

	pin := bytes.Repeat([]byte{1}, sha256.Size)
	made, err := s.tpm.createObject(parent, template, pin, nil)
	if err != nil {
		return object{}, err
	}
	key, err := s.tpm.loadObject(parent, made)
	key.pin = pin
	return key, err
}

// withTrialKey runs fn with a temporary wrapping key, which is never made persistent.
func (s *session) withTrialKey(fn func() error) error {
	key, err := s.loadTrialKey(storageKeyTemplate(s.policy, tpm2.TPMSECCPoint{}))
	if err != nil {
		return err
	}
	defer s.tpm.flush(key.handle)
	defer s.Rest()
	s.keyCache[bindingHandle+maxVersion] = key
	defer delete(s.keyCache, bindingHandle+maxVersion)
	defer s.SealUnder(s.sealingVersion.Swap(maxVersion))
	return fn()
}

var trialBinding = hsm.Binding{Account: "trial", Credential: "trial", Version: 1}

func (s *session) tryCode(h hsm.Hash) error {
	return s.withTrialKey(func() error { return s.tryCodeUnder(maxVersion, h) })
}

// tryCodeUnder seals a seed under a version of the wrapping key, and computes a code with it.
func (s *session) tryCodeUnder(version uint32, h hsm.Hash) error {
	defer s.SealUnder(s.sealingVersion.Swap(version))
	sealed, seed, err := s.RevealSeed(trialBinding, h)
	if err != nil {
		return err
	}
	return s.compareMACWithHost(sealed, seed)
}

func (s *session) tryDevice() error {
	return s.withTrialKey(func() error {
		device, err := ecdh.P256().GenerateKey(rand.Reader)
		if err != nil {
			return err
		}
		sealed, envelope, err := s.GenerateSeed(trialBinding, hsm.SHA256, device.PublicKey())
		if err != nil {
			return err
		}
		seed, err := hsm.OpenEnvelope(device, trialBinding, *envelope)
		if err != nil {
			return err
		}
		return s.compareMACWithHost(sealed, seed)
	})
}

// compareMACWithHost computes a MAC in the TPM and on the host.
func (s *session) compareMACWithHost(sealed hsm.SealedSeed, seed *hsm.Secret) error {
	defer seed.Destroy()
	handle, err := s.Load(trialBinding, sealed)
	if err != nil {
		return err
	}
	message := make([]byte, 8)
	macs, err := s.MAC(handle, sealed.Hash, [][]byte{message})
	if err != nil {
		return err
	}
	right := hmac.New(sealed.Hash.Crypto().New, seed.Reveal())
	right.Write(message)
	if !bytes.Equal(macs[0], right.Sum(nil)) {
		return errors.New("the TPM computes wrong codes")
	}
	return nil
}

// trialDigest is what trials sign.
var trialDigest = sha256.Sum256([]byte("strongroom/trial"))

func (s *session) trySignature() error {
	key, err := s.tpm.createPrimary(signingKeyTemplate(nil))
	if err != nil {
		return err
	}
	defer s.tpm.flush(key.handle)
	public, err := key.publicKey()
	if err != nil {
		return err
	}
	signature, err := s.tpm.sign(key, trialDigest[:])
	if err == nil && !ecdsa.VerifyASN1(public, trialDigest[:], signature) {
		err = errors.New("the TPM makes wrong signatures")
	}
	return err
}

// Where the TCG's EK Credential Profile puts the endorsement key (RSA-2048), and the certificates (RSA-2048, P-256).
const (
	endorsementHandle    tpm2.TPMHandle = 0x81010001
	rsaCertificateHandle tpm2.TPMHandle = 0x01C00002
	eccCertificateHandle tpm2.TPMHandle = 0x01C0000A
)

// tryEndorsement times the creation of the endorsement key, the slowest step of a join. A node that can't make the key
// joins without a certificate.
func (s *session) tryEndorsement() (string, error) {
	if versions, err := s.wrappingVersions(); err != nil || len(versions) > 0 {
		return "not tried: the TPM is in a cluster, and its node would have to wait", err
	}
	indexes, err := s.tpm.listHandles(rsaCertificateHandle)
	if err != nil {
		return "", err
	}

	certified := slices.Contains(indexes, rsaCertificateHandle) || slices.Contains(indexes, eccCertificateHandle)
	how := "the TPM has its maker's certificate"
	if !certified {
		how = "the TPM has no certificate of its maker"
	}
	template := tpm2.RSAEKTemplate
	if _, err := s.tpm.findPersistentKey(endorsementHandle); err == nil {
		how, template = "it is stored; "+how, tpm2.ECCEKTemplate // quick, and needs the same authorization
	}

	began := time.Now()
	r, err := tpm2.CreatePrimary{
		PrimaryHandle: tpm2.AuthHandle{Handle: tpm2.TPMRHEndorsement, Auth: tpm2.PasswordAuth(nil)}, InPublic: tpm2.New2B(template),
	}.Execute(s.tpm)
	switch {
	case errors.Is(err, hsm.ErrGone):
		return "", fmt.Errorf("making the endorsement key: %w", err)
	case certified && errors.Is(err, tpm2.TPMRCBadAuth):
		return "the node will join without its maker's certificate, unless you remove the password of the endorsement hierarchy: " +
			"`tpm2_changeauth -c endorsement -p PASSWORD`", nil
	case certified && err != nil:
		return fmt.Sprintf("the node will join without its maker's certificate: %v", err), nil
	case err != nil:
		return "not needed: " + how, nil
	}
	s.tpm.flush(r.ObjectHandle)
	if template.Type == tpm2.TPMAlgRSA {
		how = fmt.Sprintf("making it takes %.1f s; %s", time.Since(began).Seconds(), how)
	}
	return how, nil
}
