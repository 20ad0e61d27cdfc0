package rig

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-tpm/tpm2"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/swtpm"
)

// SlowTPM is a TPM of a rack that is as slow as a real chip behind /dev/tpmrm0.
type SlowTPM struct {
	hook  atomic.Pointer[func(tpm2.TPMCC)]
	speed atomic.Pointer[swtpm.Speed]
}

// SetSpeed gives the TPM the timings of another chip. The zero value is as fast as swtpm.
func (s *SlowTPM) SetSpeed(speed swtpm.Speed) { s.speed.Store(&speed) }

// BeforeEachCommand replaces the function that sees each command first. While it blocks, the TPM hangs.
func (s *SlowTPM) BeforeEachCommand(hook func(tpm2.TPMCC)) { s.hook.Store(&hook) }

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
		return swtpm.Timing{Speed: *chip.speed.Load(), IsManaged: true}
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
