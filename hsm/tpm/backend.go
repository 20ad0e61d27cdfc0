// Package tpm is the hsm.Backend for TPM 2.0 chips. DESIGN.md says how it keeps the contract, and where it differs from
// PKCS#11.
//
// A TPM has little room: three loaded objects and three sessions. So an object is loaded for one call only, and all calls
// wait for each other. Everything that has to last is in the TPM's own memory, at the handles below.
//
// This package is a part of Strongroom's own programs, and isn't meant for import by others.
package tpm

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/internal/activity"
)

// The TPM handles at which Strongroom stores its keys and data, in the ranges that the TCG leaves to a TPM's owner.
const (
	bindingHandle   tpm2.TPMHandle = 0x81530000 // the binding key; version N of the wrapping key is N further on
	maxVersion                     = 0xFFFF
	identityHandle  tpm2.TPMHandle = 0x81540001
	logHandle       tpm2.TPMHandle = 0x81540002
	transportHandle tpm2.TPMHandle = 0x81540003
	approvalHandle  tpm2.TPMHandle = 0x01530000 // NV index: the approval of one recipient; those of the days follow
)

// The handles from which a TPM lists what is in its working memory.
const (
	firstLoadedObject  tpm2.TPMHandle = 0x80000000
	firstLoadedSession tpm2.TPMHandle = 0x02000000
	firstSavedSession  tpm2.TPMHandle = 0x03000000
)

// Config says which TPM to use.
type Config struct {
	// Path is that of the device: /dev/tpmrm0, which several programs can use at once. A Unix socket leads to a TPM in
	// software.
	Path string
	// Borrows makes MACs use /dev/tpm0 whenever that is free, if Path is /dev/tpmrm0. Set it only for a service that is
	// restarted: a process that is killed leaves a key loaded, and the next one unloads it.
	Borrows bool
	// Approval is the public key (P-256) that signs to whom the cluster's keys may go. It has to be the same on all nodes.
	Approval *ecdsa.PublicKey
	// PIN reads the PIN that protects imported wrapping keys, and so everything under them. If it is nil, access to the
	// TPM is enough. The caller seals it to the boot.
	PIN func() (*hsm.Secret, error)
	// OwnerPassword reads the password of the owner hierarchy; nil: there is none. Health checks call it again.
	OwnerPassword func() (*hsm.Secret, error)
}

// Validate reports everything that is wrong.
func (c Config) Validate() error {
	var problems []error
	if !filepath.IsAbs(c.Path) {
		problems = append(problems, errors.New("the TPM's path must be absolute"))
	}
	if c.Approval == nil || c.Approval.Curve != elliptic.P256() {
		problems = append(problems, errors.New("the approval key must be P-256"))
	}
	return errors.Join(problems...)
}

// Backend is one TPM.
type Backend struct {
	config         Config
	info           hsm.Info
	policy         []byte // under which the cluster's keys and seeds move
	pin            []byte // its hash is the authorization value of wrapping keys; nil: there is none
	legacyPIN      []byte // the same with its zero bytes, for keys of earlier releases
	officer        tpm2.TPMTPublic
	sealingVersion atomic.Uint32          // version of the wrapping key that seals; 0: not chosen
	ownerWarning   atomic.Pointer[string] // nil: there is none
	meter          activity.Meter
	borrowing      borrowing
	sessions       sessionWatch

	mu         sync.Mutex // one conversation with the TPM
	tpm        link
	keyCache   map[tpm2.TPMHandle]object
	entries    map[tpm2.TPMHandle]dayIndex // see readCalendar
	held       *heldKey
	seeds      map[hsm.Handle]loadedSeed
	lastHandle hsm.Handle
	installed  map[hsm.KeyName]clusterKey
	resealing  *resealingState

	ownerCheckedAt time.Time // under mu
}

// Open opens the TPM. It returns hsm.ErrUnfit if the TPM lacks a required function or protection, and hsm.ErrGone if it
// doesn't answer.
func Open(_ context.Context, c Config) (*Backend, error) {
	b, err := newBackend(c)
	if err != nil {
		return nil, err
	}
	b.info, err = b.connect()
	if err == nil {
		err = errors.Join(b.refuseOrWarnOfFirmware(), b.warnOfKeyWithoutPIN(), b.tpm.checkRequiredCommands())
	}
	if err == nil {
		err = b.checkCodes()
	}
	if err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// checkCodes refuses a TPM that can't compute HMAC-SHA-1. It leaves nothing in the TPM.
func (b *Backend) checkCodes() error {
	versions, err := b.wrappingVersions()
	if err != nil {
		return err
	}
	s := &session{b}
	defer func() { _ = s.Close() }()

	if len(versions) == 0 {
		err = s.tryCode(hsm.SHA1)
	} else if err = s.tryCodeUnder(versions[0], hsm.SHA1); !errors.Is(err, tpm2.TPMRCHash) {
		return nil // another fault may end, so the node starts, and its pool waits for that
	}
	if err == nil || errors.Is(err, hsm.ErrGone) || b.IsOutOfRoom(err) {
		return err
	}
	return fmt.Errorf("%w: the TPM can't compute HMAC-SHA-1, which codes need (%w): %s", hsm.ErrUnfit, err, anotherTPM)
}

// IsOutOfRoom says whether the TPM has refused a command because other programs use its memory. An hsm.Pool doesn't take
// that for a broken key.
func (b *Backend) IsOutOfRoom(err error) bool {
	return errors.Is(err, tpm2.TPMRCObjectMemory) || errors.Is(err, tpm2.TPMRCMemory) || IsSessionRefused(err)
}

func newBackend(c Config) (b *Backend, err error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	b = &Backend{config: c, seeds: make(map[hsm.Handle]loadedSeed)}
	if c.Borrows {
		b.borrowing.device, _ = DirectDevice(c.Path)
	}
	b.officer, b.policy, err = approvalPolicy(c.Approval)
	return b, err
}

// connect connects to the TPM, and asks which one it is.
func (b *Backend) connect() (hsm.Info, error) {
	b.flushHeldKey()
	_ = b.tpm.Close()

	b.borrowing.mayHaveLeftover = true
	if direct := b.borrowDirectDevice(); direct != nil { // that unloads the key of a killed process
		_ = direct.Close()
	}
	err := b.makeRoomAndReadPIN()
	if err != nil {
		return hsm.Info{}, err
	}
	if b.tpm, err = dial(b.config.Path); err != nil {
		return hsm.Info{}, err
	}
	b.tpm.meter, b.tpm.wasSessionRefused = &b.meter, &b.sessions.wasRefused
	b.keyCache, b.installed, b.resealing = make(map[tpm2.TPMHandle]object), make(map[hsm.KeyName]clusterKey), nil
	b.entries = nil
	if err := b.tpm.flushLeftovers(); err != nil {
		return hsm.Info{}, err
	}
	if err := b.tpm.loadOwnerPassword(b.config.OwnerPassword); err != nil {
		return hsm.Info{}, err
	}
	b.ownerCheckedAt = time.Now()
	b.ownerWarning.Store(nil)
	if _, err := b.wrappingVersions(); err != nil { // finds out whether they have another PIN
		return hsm.Info{}, err
	}
	return b.tpm.readInfo()
}

// makeRoomAndReadPIN reads the PIN while the TPM is empty and not open. The PIN may be sealed in the same TPM, and
// unsealing needs the room that the objects of a killed process would take.
func (b *Backend) makeRoomAndReadPIN() error {
	if b.config.PIN == nil {
		return nil
	}
	defer b.meter.Begin(activity.Lengthy).End()

	if l, err := dial(b.config.Path); err == nil {
		_ = errors.Join(l.flushLeftovers(), l.Close()) // connect meets the same errors, and reports them
	}

	err := b.readPIN()
	if b.pin != nil && b.IsOutOfRoom(err) { // a recovery keeps the PIN that it has: other programs must not stop codes
		return nil
	}
	return err
}

// flushLeftovers unloads the objects and sessions that a killed process left. /dev/tpmrm0 does that itself. The loaded
// sessions that it lists belong to the kernel, or to a node that has /dev/tpm0 open.
func (l link) flushLeftovers() error {
	if l.isManaged {
		return nil
	}

	for _, from := range []tpm2.TPMHandle{firstLoadedObject, firstLoadedSession} {
		left, err := l.listHandles(from)
		if err != nil {
			return err
		}
		for _, h := range left {
			// An object that stays takes room from later work, which would then be blamed on other programs.
			_, err := tpm2.FlushContext{FlushHandle: h}.Execute(l)
			if err != nil && from == firstLoadedObject && !errors.Is(err, tpm2.TPMRCHandle) {
				return fmt.Errorf("unloading an object that was left in the TPM: %w", err)
			}
		}
	}
	return nil
}

// readInfo returns the TPM's maker, model, firmware and serial. A TPM has no serial number, so a hash of its storage
// key stands in. That stays the same until the TPM is cleared, which destroys all keys too.
func (l link) readInfo() (hsm.Info, error) {
	info, err := l.readMaker()
	if err != nil {
		return hsm.Info{}, err
	}
	storage, err := l.createPrimary(rootKeyTemplate)
	if err != nil {
		return hsm.Info{}, err
	}
	l.flush(storage.handle)
	info.Serial = hex.EncodeToString(storage.name.Buffer[2:10])
	return info, nil
}

// readMaker is readInfo without the serial number, which needs the owner's password.
func (l link) readMaker() (hsm.Info, error) {
	r, err := tpm2.GetCapability{
		Capability: tpm2.TPMCapTPMProperties, Property: uint32(tpm2.TPMPTManufacturer), PropertyCount: 8,
	}.Execute(l)
	if err != nil {
		return hsm.Info{}, fmt.Errorf("asking for the TPM's maker: %w", err)
	}
	properties, err := r.CapabilityData.Data.TPMProperties()
	if err != nil {
		return hsm.Info{}, fmt.Errorf("asking for the TPM's maker: %w", err)
	}
	values := make(map[tpm2.TPMPT]uint32)
	for _, p := range properties.TPMProperty {
		values[p.Property] = p.Value
	}
	text := func(from tpm2.TPMPT, n uint32) string {
		var b []byte
		for i := range n {
			b = binary.BigEndian.AppendUint32(b, values[from+tpm2.TPMPT(i)])
		}
		return strings.TrimRight(string(b), " \x00")
	}

	one, two := values[tpm2.TPMPTFirmwareVersion1], values[tpm2.TPMPTFirmwareVersion2]
	return hsm.Info{
		Kind: "tpm", Manufacturer: text(tpm2.TPMPTManufacturer, 1), Model: text(tpm2.TPMPTVendorString1, 4),
		Firmware:       fmt.Sprintf("%d.%d.%d.%d", one>>16, one&0xFFFF, two>>16, two&0xFFFF),
		KeepsTransport: true,
	}, nil
}

// requiredCommands are the commands that not every TPM has.
var requiredCommands = map[tpm2.TPMCC]string{
	tpm2.TPMCCHMAC: "HMAC", tpm2.TPMCCHMACStart: "HMAC_Start", tpm2.TPMCCDuplicate: "Duplicate", tpm2.TPMCCImport: "Import",
	tpm2.TPMCCPolicyAuthorize: "PolicyAuthorize", tpm2.TPMCCPolicyDuplicationSelect: "PolicyDuplicationSelect",
	tpm2.TPMCCPolicyNV: "PolicyNV", tpm2.TPMCCECDHZGen: "ECDH_ZGen",
}

// checkRequiredCommands refuses a TPM that lacks a command.
func (l link) checkRequiredCommands() error {
	for code, name := range requiredCommands {
		r, err := tpm2.GetCapability{Capability: tpm2.TPMCapCommands, Property: uint32(code), PropertyCount: 1}.Execute(l)
		if err != nil {
			return fmt.Errorf("asking for the TPM's commands: %w", err)
		}
		list, err := r.CapabilityData.Data.Command()
		if err != nil {
			return fmt.Errorf("asking for the TPM's commands: %w", err)
		}
		if len(list.CommandAttributes) == 0 || list.CommandAttributes[0].CommandIndex != uint16(code) {
			return fmt.Errorf("the TPM has no TPM2_%s: %w", name, hsm.ErrUnfit)
		}
	}
	return nil
}

// Info describes the TPM. Its warning can change while the TPM is open.
func (b *Backend) Info() hsm.Info {
	var warnings []string
	for _, warning := range []*string{
		b.sessions.warning.Load(), b.ownerWarning.Load(), &b.info.Warning, new(b.borrowing.describeFailure()),
	} {
		if warning != nil && *warning != "" {
			warnings = append(warnings, *warning)
		}
	}

	info := b.info
	info.Warning = strings.Join(warnings, "; ")
	return info
}

// Limits allows one session for calls and one for pings: interleaved calls would unload each other's seeds. It allows
// many loaded seeds, because each is only a record on the host.
func (b *Backend) Limits() hsm.Limits { return hsm.Limits{Sessions: 2, Resident: 1 << 20} }

// OpenSession opens a session.
func (b *Backend) OpenSession(context.Context) (hsm.Session, error) { return &session{b}, nil }

// Recover opens the TPM again.
func (b *Backend) Recover(context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	info, err := b.connect()
	if err == nil && info.Serial != b.info.Serial {
		err = fmt.Errorf("%w: the TPM's storage root key has changed: %w", hsm.ErrGone, hsm.ErrReplaced)
	}
	return err
}

// SealUnder chooses the version of the wrapping key that seals new records.
func (b *Backend) SealUnder(version uint32) { b.sealingVersion.Store(version) }

// Close closes the connection to the TPM.
func (b *Backend) Close() error {
	b.lockAndFlush()
	defer b.mu.Unlock()
	return b.tpm.Close()
}

// findKeyCached is link.findOwnKey with a cache: each use of a key needs its name.
func (b *Backend) findKeyCached(handle tpm2.TPMHandle) (object, error) {
	if o, known := b.keyCache[handle]; known {
		return o, nil
	}
	o, err := b.tpm.findOwnKey(handle)
	if err == nil {
		err = b.selectKeyPIN(&o)
	}
	if err == nil {
		b.keyCache[handle] = o
	}
	return o, err
}

// destroyKey destroys a persistent key, and drops it from the cache.
func (b *Backend) destroyKey(handle tpm2.TPMHandle) error {
	delete(b.keyCache, handle)
	return b.tpm.destroyOwnKey(handle)
}

// createPersistentKey makes a key under the TPM's storage key and has the TPM keep it.
func (b *Backend) createPersistentKey(handle tpm2.TPMHandle, template tpm2.TPMTPublic) (object, error) {
	parent, err := b.tpm.createPrimary(rootKeyTemplate)
	if err != nil {
		return object{}, err
	}
	defer b.tpm.flush(parent.handle)
	made, err := b.tpm.createObject(parent, template, nil, nil)
	if err == nil && (handle == identityHandle || handle == logHandle || handle == transportHandle) {
		made, err = b.protectWithPIN(parent, made)
	}
	if err != nil {
		return object{}, err
	}
	return b.tpm.persist(parent, made, handle)
}
