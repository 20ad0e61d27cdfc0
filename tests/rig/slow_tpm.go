package rig

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-tpm/tpm2"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/swtpm"
)

// SlowTPM is a TPM of a rack that is as slow as a real chip.
type SlowTPM struct {
	hook   atomic.Pointer[func(tpm2.TPMCC)]
	timing atomic.Pointer[swtpm.Timing]
}

// SetSpeed gives the TPM the timings of another chip at its slowest: for a node that can't borrow /dev/tpm0. The zero value
// is as fast as swtpm.
func (s *SlowTPM) SetSpeed(speed swtpm.Speed) {
	s.SetTiming(swtpm.Timing{Speed: speed, IsManaged: true})
}

// SetTiming is SetSpeed for any use of the two devices.
func (s *SlowTPM) SetTiming(timing swtpm.Timing) { s.timing.Store(&timing) }

// BeforeEachCommand replaces the function that sees each command first. While it blocks, the TPM hangs.
func (s *SlowTPM) BeforeEachCommand(hook func(tpm2.TPMCC)) { s.hook.Store(&hook) }

// FindSpeed returns the timings of a chip in swtpm.Speeds or swtpm.SlowSpeeds.
func FindSpeed(t testing.TB, chip string) swtpm.Speed {
	t.Helper()
	all := slices.Concat(swtpm.Speeds, swtpm.SlowSpeeds)
	at := slices.IndexFunc(all, func(s swtpm.Speed) bool { return s.Chip == chip })
	if at < 0 {
		t.Fatalf("there are no timings of %q", chip)
	}
	return all[at]
}

// BorrowsDirectDevice reports whether the nodes of a program borrow /dev/tpm0 by default. A proxy can't see that, because
// a socket has no second device.
func BorrowsDirectDevice(t testing.TB, program string) bool {
	t.Helper()
	return strings.Contains(Shell(t, "", fmt.Sprintf("%q config example", program)), "never_borrow")
}

// SlowDownTPM starts a proxy for the TPM of a chassis or a safe, and names it in their configuration.
func SlowDownTPM(t testing.TB, configFile string, speed swtpm.Speed) *SlowTPM {
	t.Helper()
	config, err := os.ReadFile(configFile)
	Check(t, err)
	fast, slow := filepath.Dir(configFile)+"/tpm.sock", filepath.Dir(configFile)+"/slow.sock"
	if !strings.Contains(string(config), fast) {
		t.Fatalf("%s doesn't name %s", configFile, fast)
	}
	Write(t, configFile, strings.ReplaceAll(string(config), fast, slow))

	proxy, err := net.Listen("unix", slow)
	Check(t, err)
	t.Cleanup(func() { Check(t, proxy.Close()) })

	chip := &SlowTPM{}
	chip.SetSpeed(speed)
	go swtpm.ServeWithTiming(proxy, fast, func(command tpm2.TPMCC) swtpm.Timing {
		if hook := chip.hook.Load(); hook != nil {
			(*hook)(command)
		}
		return *chip.timing.Load()
	})
	return chip
}

// CreateOnSlowTPMs creates a cluster on three TPMs that are slow from their first command on. prepare can change the
// configuration of each node before that.
func CreateOnSlowTPMs(t testing.TB, speed swtpm.Speed, prepare ...func(*firmwaresim.Chassis)) (*Rack, []*SlowTPM) {
	t.Helper()
	ctx := Deadline(t, 2*powerUpTimeout)
	config := firmwaresim.Config{Dir: t.TempDir(), Binary: Binary(t), Hardware: firmwaresim.TPM}
	empty, err := firmwaresim.Create(ctx, config)
	Check(t, err)

	var chips []*SlowTPM
	for _, c := range empty.Chassis {
		chips = append(chips, SlowDownTPM(t, c.ConfigFile(), speed))
		for _, change := range prepare {
			change(c)
		}
	}

	rack, err := up(ctx, empty)
	Check(t, err)
	t.Cleanup(func() { Check(t, rack.Close()) })
	return rack, chips
}
