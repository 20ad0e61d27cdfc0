package tpm_test

import (
	"crypto/ecdh"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"
	"github.com/google/go-tpm/tpm2/transport/linuxudstpm"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/otp"
	"strongroom.internal/hsm/tpm"
)

var commandsOfACode = swtpm.SignInCommands["code"]

// sharedNode is a node's module with one seed, on a TPM that other programs use too.
type sharedNode struct {
	*devices
	hsmtest.Module
	t        *testing.T
	config   tpm.Config
	keys     []hsm.SealedKey
	seed     hsm.SealedSeed
	neighbor transport.TPM // reaches the chip, and isn't counted

	directFault atomic.Uint32 // the command that the direct device refuses
}

func startSharedNode(t *testing.T, changes ...func(*tpm.Config)) *sharedNode {
	tpm.SkipWaits(t)
	chip, n := swtpm.New(t), &sharedNode{t: t}
	direct := chip.Refusing(t, func(command tpm2.TPMCC) tpm2.TPMRC {
		if uint32(command) == n.directFault.Load() {
			return tpm2.TPMRCDisabled
		}
		return tpm2.TPMRCSuccess
	})
	n.devices = installDevices(t, direct, chip.As(t, quick("Infineon")))

	var err error
	n.neighbor, err = linuxudstpm.Open(chip.Path)
	check(t, err)
	n.config = tpm.Config{Path: managedPath, Borrows: true, Approval: &officer.PublicKey}
	for _, change := range changes {
		change(&n.config)
	}

	n.start()
	check(t, n.CreateWrappingKey(t.Context(), 1))
	pepper, err := n.GenerateClusterKey(t.Context(), hsm.KeyPepper, 1)
	check(t, err)
	n.keys = []hsm.SealedKey{pepper}
	check(t, n.InstallClusterKeys(t.Context(), n.keys))
	n.seed, err = n.ImportSeed(t.Context(), home, hsm.SHA1, hsm.NewSecret([]byte("12345678901234567890")))
	check(t, err)
	return n
}

// start opens the module, as a new process does.
func (n *sharedNode) start() {
	n.t.Helper()
	backend, err := tpm.Open(n.t.Context(), n.config)
	check(n.t, err)
	n.Module = hsmtest.Start(n.t, hsmtest.Rig{}, backend, hsm.PoolConfig{PingEvery: time.Hour})
	check(n.t, n.InstallClusterKeys(n.t.Context(), n.keys))
}

// verifyCode checks a correct code, and returns the commands that each device has got for it.
func (n *sharedNode) verifyCode() (direct, managed []tpm2.TPMCC) {
	n.t.Helper()
	code, err := otp.ParseCode("254676") // RFC 4226, step 5
	check(n.t, err)
	record := hsm.RecordWindow{
		Credential: home.Credential, Version: home.Version, Seed: n.seed, Steps: []otp.Step{4, 5, 6},
		Params: otp.Params{Mode: otp.TOTP, Hash: otp.SHA1, Digits: 6, Period: 30},
	}
	attempt := &hsm.Attempt{
		Tenant: home.Tenant, Account: home.Account, Codes: []otp.Code{code}, Records: []hsm.RecordWindow{record},
	}

	_, _ = n.direct.Commands(), n.managed.Commands()
	matched, err := n.Match(n.t.Context(), attempt)
	if err != nil || len(matched.Records) != 1 {
		n.t.Fatalf("a correct code gives %+v, %v", matched, err)
	}
	return n.direct.Commands(), n.managed.Commands()
}

func (n *sharedNode) enrolDevice() error {
	device, err := ecdh.P256().GenerateKey(rand.Reader)
	check(n.t, err)
	_, _, err = n.GenerateSeed(n.t.Context(), home, hsm.SHA1, device.PublicKey())
	return err
}

// abandonLoadedSeed does what a process does that is killed during a code.
func (n *sharedNode) abandonLoadedSeed() {
	n.t.Helper()
	killed, err := tpm.Open(n.t.Context(), n.config)
	check(n.t, err)
	s, err := killed.OpenSession(n.t.Context())
	check(n.t, err)
	seed, err := s.Load(home, n.seed)
	check(n.t, err)

	_, err = s.MAC(seed, hsm.SHA1, [][]byte{{1}})
	check(n.t, err)
	n.isDirectOpen.Store(false)
}

func (n *sharedNode) loadForeignObject() tpm2.TPMHandle {
	n.t.Helper()
	made, err := tpm2.CreatePrimary{PrimaryHandle: tpm2.TPMRHOwner, InPublic: tpm2.New2B(tpm2.ECCSRKTemplate)}.Execute(n.neighbor)
	check(n.t, err)
	return made.ObjectHandle
}

func (n *sharedNode) expectLoadedObjects(want ...tpm2.TPMHandle) {
	n.t.Helper()
	listed, err := tpm2.GetCapability{Capability: tpm2.TPMCapHandles, Property: 0x80000000, PropertyCount: 8}.Execute(n.neighbor)
	check(n.t, err)
	handles, err := listed.CapabilityData.Data.Handles()
	check(n.t, err)
	if !slices.Equal(handles.Handle, want) {
		n.t.Errorf("the loaded objects are %x, want %x", handles.Handle, want)
	}
}

// expectWarning runs a health check. An empty text expects no warning.
func (n *sharedNode) expectWarning(text string) {
	n.t.Helper()
	check(n.t, n.CheckNow(n.t.Context()))
	if warning := n.Info().Warning; !strings.Contains(warning, text) || (warning == "") != (text == "") {
		n.t.Errorf("the warning is %q, want %q", warning, text)
	}
	if state := n.State(); state.Status != hsm.Ready {
		n.t.Errorf("the module is %v: %s", state.Status, state.Reason)
	}
}

func TestCodeBorrowsTheDirectDeviceAndGivesItBack(t *testing.T) {
	n := startSharedNode(t)

	if direct, managed := n.verifyCode(); !slices.Equal(direct, commandsOfACode) || managed != nil {
		t.Errorf("the direct device got %x, and the resource manager %x", direct, managed)
	}
	if n.isDirectOpen.Load() {
		t.Error("the node has kept the device")
	}
	n.expectLoadedObjects()
	n.expectWarning("")
}

func TestCodeUsesTheResourceManagerIfItCannotBorrow(t *testing.T) {
	for cure, obstacle := range map[string]func(*devices) *atomic.Bool{
		"Stop the program":          func(d *devices) *atomic.Bool { return &d.isDirectOpen },
		"Give the module's service": func(d *devices) *atomic.Bool { return &d.isDirectForbidden },
	} {
		t.Run(cure, func(t *testing.T) {
			n := startSharedNode(t)

			obstacle(n.devices).Store(true)
			if direct, managed := n.verifyCode(); direct != nil || !slices.Equal(managed, commandsOfACode) {
				t.Errorf("the direct device got %x, and the resource manager %x", direct, managed)
			}
			if failures := n.State().BorrowFailures; failures != 1 {
				t.Errorf("%d failures are counted, want 1", failures)
			}
			n.expectWarning(cure)

			obstacle(n.devices).Store(false)
			n.expectWarning("")
		})
	}
}

func TestBackendThatDoesNotBorrowLeavesTheDirectDeviceAlone(t *testing.T) {
	n := startSharedNode(t, func(c *tpm.Config) { c.Borrows = false })
	n.expectWarning("")

	if sent := n.direct.Commands(); sent != nil {
		t.Errorf("the direct device got %x", sent)
	}
}

// Beside two objects, systemd-creds and tpm2-tools would fail.
func TestWorkWithASessionOrASecondObjectDoesNotBorrow(t *testing.T) {
	n := startSharedNode(t)
	check(t, n.enrolDevice())
	_, err := n.Pepper(t.Context(), [][]byte{{1}, make([]byte, 3000), {2}})
	check(t, err)

	loaded := 0
	for _, command := range n.direct.Commands() {
		switch command {
		case tpm2.TPMCCLoad:
			loaded++
		case tpm2.TPMCCFlushContext:
			loaded--
		case tpm2.TPMCCHMAC, tpm2.TPMCCGetCapability:
		default:
			t.Errorf("the direct device got the command %#x", command)
		}
		if loaded > 1 {
			t.Fatal("two objects were loaded through the direct device")
		}
	}
}

func TestStartUnloadsTheKeyOfAKilledProcessAndNothingElse(t *testing.T) {
	n := startSharedNode(t)
	n.abandonLoadedSeed()
	foreign := n.loadForeignObject()
	_, flushSession, err := tpm2.PolicySession(n.neighbor, tpm2.TPMAlgSHA256, 16)
	check(t, err)

	n.config.PIN = func() (*hsm.Secret, error) {
		n.expectLoadedObjects(foreign) // unsealing needs the other two slots
		return hsm.NewSecret([]byte("0123456789abcdef")), nil
	}
	n.start()

	n.expectLoadedObjects(foreign)
	if err := flushSession(); err != nil {
		t.Errorf("the other program's session is gone: %v", err)
	}
}

func TestLeftoverIsUnloadedOnceTheDirectDeviceIsFree(t *testing.T) {
	n := startSharedNode(t)
	n.abandonLoadedSeed()
	n.isDirectOpen.Store(true)
	n.start()

	n.isDirectOpen.Store(false)
	n.verifyCode()
	n.expectLoadedObjects()
}

func TestLeftoverIsUnloadedWhenALoadFindsNoRoom(t *testing.T) {
	n := startSharedNode(t)
	n.abandonLoadedSeed()
	foreign := n.loadForeignObject()

	n.verifyCode()
	n.expectLoadedObjects(foreign)
}

func TestKeyThatCouldNotBeUnloadedGoesWithTheNextCode(t *testing.T) {
	n := startSharedNode(t)
	n.directFault.Store(uint32(tpm2.TPMCCFlushContext))
	n.verifyCode()

	n.directFault.Store(0)
	n.verifyCode()
	n.expectLoadedObjects()
}

func TestTrialsKeepBorrowersOut(t *testing.T) {
	chip := swtpm.New(t)
	var d *devices
	d = installDevices(t, chip, chip.Refusing(t, func(command tpm2.TPMCC) tpm2.TPMRC {
		if command == tpm2.TPMCCDuplicate && !d.isDirectOpen.Load() { // it has three objects loaded
			return tpm2.TPMRCObjectMemory
		}
		return tpm2.TPMRCSuccess
	}))

	_, err := tpm.CheckNewNode(t.Context(), configOf(&swtpm.TPM{Path: managedPath}), func() {})
	check(t, err)
	if d.isDirectOpen.Load() {
		t.Error("the trials have kept the device")
	}
}

func TestMeasureTimesTheDeviceThatTheNodeWouldUse(t *testing.T) {
	n := startSharedNode(t)
	for _, c := range []struct {
		name                 string
		borrows, isForbidden bool
		want                 string
	}{
		{"a borrower", true, false, directPath},
		{"a node that never borrows", false, false, managedPath},
		{"without permission", true, true, managedPath},
	} {
		n.config.Borrows = c.borrows
		n.isDirectForbidden.Store(c.isForbidden)
		m, err := tpm.Measure(t.Context(), n.config)
		check(t, err)

		if m.Verification == 0 || m.Verification != m.Codes[c.want] || (m.DirectDeviceError != nil) != c.isForbidden {
			t.Errorf("%s: %+v, want the time of %s", c.name, m, c.want)
		}
		n.expectLoadedObjects()
	}
}

// leaveIdleSession saves a session, and imitates the end of the context gap. It returns the session's handle.
func (n *sharedNode) leaveIdleSession() tpm2.TPMHandle {
	session, _, err := tpm2.PolicySession(n.neighbor, tpm2.TPMAlgSHA256, 16)
	check(n.t, err)
	_, err = tpm2.ContextSave{SaveHandle: session.Handle()}.Execute(n.neighbor)
	check(n.t, err)

	n.savesNoSession.Store(true)
	return session.Handle()
}

func TestIdleSessionStopsOnlyEnrolmentsAndIsNamed(t *testing.T) {
	n := startSharedNode(t)
	idle := n.leaveIdleSession()

	if err := n.enrolDevice(); !errors.Is(err, hsm.ErrBusy) || !tpm.IsSessionRefused(err) {
		t.Errorf("an enrolment: %v, want a refused session", err)
	}
	if _, err := n.ImportSeed(t.Context(), home, hsm.SHA1, hsm.NewSecret(make([]byte, 20))); !tpm.IsSessionRefused(err) {
		t.Errorf("an import: %v, but a user's seed must not cross the bus in clear", err)
	}
	n.expectWarning("(0x2000000) keeps the TPM from starting sessions")
	n.expectWarning("tpm2_flushcontext --saved-session")
	n.verifyCode()

	_, err := tpm2.FlushContext{FlushHandle: idle}.Execute(n.neighbor)
	check(t, err)
	n.savesNoSession.Store(false)
	n.expectWarning("")
	check(t, n.enrolDevice())
}

func TestNodeStartsWithItsSelfTestBesideAnIdleSession(t *testing.T) {
	n := startSharedNode(t)
	n.leaveIdleSession()
	n.start()
	n.verifyCode()

	n.directFault.Store(uint32(tpm2.TPMCCHMAC))
	check(t, n.CheckNow(t.Context()))
	if n.State().Status == hsm.Ready {
		t.Error("the health check hasn't noticed that the TPM computes no MACs")
	}
}

func TestRecoveryKeepsAPINThatAnIdleSessionKeepsSealed(t *testing.T) {
	var errUnseal error
	n := startSharedNode(t, func(c *tpm.Config) {
		c.PIN = func() (*hsm.Secret, error) { return hsm.NewSecret([]byte("0123456789abcdef")), errUnseal }
	})

	errUnseal = tpm2.TPMRCContextGap
	check(t, n.Backend.Recover(t.Context()))

	errUnseal = errors.New("the boot has changed")
	if err := n.Backend.Recover(t.Context()); !errors.Is(err, errUnseal) {
		t.Errorf("another error of the PIN gives %v", err)
	}
}

// Each saved session brings the end of the context gap nearer for a program that has an idle one.
func TestHealthChecksStartNoSession(t *testing.T) {
	tpm.SkipWaits(t)
	for name, lacking := range map[string]tpm2.TPMCC{"usual": 0, "without TPM2_ClockRateAdjust": tpm2.TPMCCClockRateAdjust} {
		t.Run(name, func(t *testing.T) {
			raw, password := swtpm.New(t), "first"
			f, k := thiefAt(t, raw), raw.Refusing(t, func(command tpm2.TPMCC) tpm2.TPMRC {
				return map[tpm2.TPMCC]tpm2.TPMRC{lacking: tpm2.TPMRCCommandCode}[command]
			})
			f.changeOwnerPassword("", "first")
			b, err := tpm.Open(t.Context(), configWithOwnerPassword(k, &password))
			check(t, err)
			defer b.Close()
			s, err := b.OpenSession(t.Context())
			check(t, err)

			k.Commands()
			for _, password = range []string{"wrong", "first"} {
				check(t, s.Ping())
				if warning := b.Info().Warning; (warning != "") != (password == "wrong") {
					t.Errorf("with the password %q, the warning is %q", password, warning)
				}
			}
			if slices.Contains(k.Commands(), tpm2.TPMCCStartAuthSession) {
				t.Error("a health check has started a session")
			}
		})
	}
}
