package tpm

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
)

// Measurement is what Measure has found out about a TPM.
type Measurement struct {
	Timings
	Limits Limits

	// Codes has the time of a correct code on each device that could be opened, by its path.
	Codes map[string]time.Duration
	// Commands were timed on CommandDevice. That is the direct device, unless DirectDeviceError says why not.
	Commands          []CommandTiming
	CommandDevice     string
	DirectDeviceError error
}

// Timings say how long a TPM takes for the operations that a node performs most often, on the device that it uses for each.
type Timings struct {
	// Verification is for a correct code of the current time step.
	Verification time.Duration
	// FurtherMAC is for one more MAC under a key that is loaded.
	FurtherMAC time.Duration
	// Enrolment is for making a seed, and sealing it for a device.
	Enrolment time.Duration
	// Signature is for one P-256 signature, as in a TLS handshake.
	Signature time.Duration
}

// Limits are the numbers that decide how well a TPM can be shared.
type Limits struct {
	ObjectSlots           uint32 `json:"object_slots"`
	FreePersistentHandles uint32 `json:"free_persistent_handles"`
	// ContextGap is how many saves of sessions an idle one allows. SavedSessions counts those of other programs.
	ContextGap    uint32 `json:"context_gap"`
	SavedSessions int    `json:"saved_sessions"`
}

// CommandTiming is how long one kind of command has taken.
type CommandTiming struct {
	Command         string
	Median, Longest time.Duration
}

// The values of CommandTiming.Command, and the names of two longer operations.
const (
	timedLoad, timedMAC, timedFlush, timedSignature = "load", "MAC", "flush", "signature"
	timedContextSave, timedContextLoad              = "context save", "context load"
	timedCode, timedEnrolment                       = "code", "enrolment"
)

// timingRounds is how often Measure repeats each operation.
const timingRounds = 5

// Measure times a TPM with the commands that a node sends, and leaves nothing in it.
func Measure(ctx context.Context, c Config) (_ *Measurement, err error) {
	m := &Measurement{Codes: map[string]time.Duration{}, CommandDevice: c.Path}
	var direct link
	if device, hasDirectDevice := DirectDevice(c.Path); hasDirectDevice {
		if direct, m.DirectDeviceError = awaitDirectDevice(device); m.DirectDeviceError == nil {
			m.CommandDevice = device
		}
	}
	defer func() { err = errors.Join(err, direct.Close()) }()

	nodeBorrows := c.Borrows
	c.Borrows = false // this function has the device
	b, err := Open(ctx, c)
	if err != nil {
		return nil, err
	}
	defer func() {
		_, removeErr := b.tpm.removePlaceholders()
		err = errors.Join(err, removeErr, b.Close())
	}()

	if m.Limits, err = b.tpm.readLimits(); err != nil {
		return nil, err
	}
	timer, err := prepareTimer(ctx, &session{b})
	if err != nil {
		return nil, err
	}

	ofNode, err := timer.timeCodes(ctx, b.tpm)
	if err != nil {
		return nil, err
	}
	m.Codes[c.Path] = ofNode.median(timedCode)

	commandLink, ofCommands := b.tpm, ofNode
	if direct.transport != nil {
		commandLink = direct
		if ofCommands, err = timer.timeCodes(ctx, direct); err != nil {
			return nil, err
		}
		m.Codes[m.CommandDevice] = ofCommands.median(timedCode)
	}
	if nodeBorrows {
		ofNode = ofCommands
	}

	if err := timer.timeOtherCommands(ctx, commandLink, ofCommands); err != nil {
		return nil, err
	}
	for _, name := range []string{timedLoad, timedMAC, timedFlush, timedSignature, timedContextSave, timedContextLoad} {
		m.Commands = append(m.Commands, CommandTiming{name, ofCommands.median(name), slices.Max(ofCommands[name])})
	}
	m.Timings = Timings{
		Verification: ofNode.median(timedCode), FurtherMAC: ofNode.median(timedMAC),
		Enrolment: timer.enrolment, Signature: ofCommands.median(timedSignature),
	}
	return m, nil
}

func (l link) readLimits() (limits Limits, err error) {
	for property, value := range map[tpm2.TPMPT]*uint32{
		tpm2.TPMPTHRTransientMin:    &limits.ObjectSlots,
		tpm2.TPMPTHRPersistentAvail: &limits.FreePersistentHandles,
		tpm2.TPMPTContextGapMax:     &limits.ContextGap,
	} {
		if *value, err = l.readProperty(property); err != nil {
			return limits, err
		}
	}

	saved, err := l.listHandles(firstSavedSession)
	limits.SavedSessions = len(saved)
	return limits, err
}

// samples has the durations of operations, by their names.
type samples map[string][]time.Duration

func (s samples) take(name string, operation func() error) error {
	began := time.Now()
	err := operation()
	s[name] = append(s[name], time.Since(began))
	return err
}

// median is used instead of the mean, so that one wait for another program doesn't count.
func (s samples) median(name string) time.Duration {
	sorted := slices.Sorted(slices.Values(s[name]))
	return sorted[len(sorted)/2]
}

// repeatRounds runs a round of a measurement timingRounds times.
func repeatRounds(ctx context.Context, round func() error) error {
	for range timingRounds {
		if err := errors.Join(round(), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// commandTimer has the keys whose use is timed.
type commandTimer struct {
	wrappingKey, signingKey object
	seed                    sealedObject
	enrolment               time.Duration // that making the seed has taken
}

// prepareTimer provides the persistent keys, and times the enrolment of a seed.
func prepareTimer(ctx context.Context, s *session) (*commandTimer, error) {
	versions, err := s.wrappingVersions()
	if err != nil {
		return nil, err
	}
	version := uint32(maxVersion)
	if len(versions) > 0 {
		version = slices.Max(versions)
	}
	s.SealUnder(version)

	t := new(commandTimer)
	wrappingTemplate := storageKeyTemplate(placeholderMark[:], tpm2.TPMSECCPoint{})
	if t.wrappingKey, err = s.providePersistentKey(bindingHandle+tpm2.TPMHandle(version), wrappingTemplate); err != nil {
		return nil, err
	}
	if t.signingKey, err = s.providePersistentKey(identityHandle, signingKeyTemplate(placeholderMark[:])); err != nil {
		return nil, err
	}

	device, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	var sealed hsm.SealedSeed
	enrol := func() (err error) {
		sealed, _, err = s.GenerateSeed(trialBinding, hsm.SHA1, device.PublicKey())
		return err
	}
	taken := samples{}
	if err := repeatRounds(ctx, func() error { return taken.take(timedEnrolment, enrol) }); err != nil {
		return nil, err
	}

	t.enrolment = taken.median(timedEnrolment)
	t.seed, err = parseSealedObject(sealed.Blob)
	return t, err
}

// providePersistentKey returns the key at a handle if it is usable, and otherwise lets a placeholder stand in. A key that
// is only loaded would distort the timings, because /dev/tpmrm0 would swap it around each command.
func (s *session) providePersistentKey(handle tpm2.TPMHandle, template tpm2.TPMTPublic) (object, error) {
	if key, err := s.findKeyCached(handle); err == nil {
		return key, nil
	}

	key, err := s.loadTrialKey(template)
	if err != nil {
		return object{}, err
	}
	defer s.tpm.flush(key.handle)
	s.keyCache[handle], err = s.tpm.storePlaceholderKey(key)
	return s.keyCache[handle], err
}

// timeCodes times the commands of a correct code, each alone and all together.
func (t *commandTimer) timeCodes(ctx context.Context, l link) (samples, error) {
	taken, auth := samples{}, trialBinding.Place()
	computeCode := func() error {
		var seed object
		err := taken.take(timedLoad, func() (err error) {
			seed, err = l.loadObject(t.wrappingKey, t.seed)
			return err
		})
		if err != nil {
			return err
		}

		errMAC := taken.take(timedMAC, func() error {
			_, err := l.computeHMAC(seed, auth[:], make([]byte, 8))
			return err
		})
		errFlush := taken.take(timedFlush, func() error {
			_, err := tpm2.FlushContext{FlushHandle: seed.handle}.Execute(l)
			return err
		})
		return errors.Join(errMAC, errFlush)
	}
	return taken, repeatRounds(ctx, func() error { return taken.take(timedCode, computeCode) })
}

// timeOtherCommands adds the times of a signature, and of the two commands with which Linux swaps a key.
func (t *commandTimer) timeOtherCommands(ctx context.Context, l link, taken samples) error {
	sign := func() error {
		_, err := l.sign(t.signingKey, trialDigest[:])
		return err
	}
	return repeatRounds(ctx, func() error {
		if err := taken.take(timedSignature, sign); err != nil {
			return err
		}
		return t.timeSwap(l, taken)
	})
}

func (t *commandTimer) timeSwap(l link, taken samples) error {
	seed, err := l.loadObject(t.wrappingKey, t.seed)
	if err != nil {
		return err
	}
	var saved *tpm2.ContextSaveResponse
	err = taken.take(timedContextSave, func() (err error) {
		saved, err = tpm2.ContextSave{SaveHandle: seed.handle}.Execute(l)
		return err
	})
	l.flush(seed.handle)
	if err != nil {
		return fmt.Errorf("saving a key's context: %w", err)
	}

	var loaded *tpm2.ContextLoadResponse
	err = taken.take(timedContextLoad, func() (err error) {
		loaded, err = tpm2.ContextLoad{Context: saved.Context}.Execute(l)
		return err
	})
	if err != nil {
		return fmt.Errorf("loading a key's context: %w", err)
	}
	l.flush(loaded.LoadedHandle)
	return nil
}
