package swtpm

import (
	"cmp"
	"net"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"
)

// Speed is how long a chip takes for a command, in milliseconds. Any is the least that a command takes.
type Speed struct {
	Chip                    string
	Any, HMAC, Create, Sign float64
	// Swap is what /dev/tpmrm0 adds to a command for each loaded object or session; 0: it is estimated from the above.
	Swap float64
}

// Speeds are medians of 137 chips, from https://github.com/crocs-muni/tpmscan-dataset: TPM2_GetRandom, TPM2_HMAC with
// SHA-256, TPM2_Create of an HMAC key, and TPM2_Sign with P-256.
var Speeds = []Speed{
	{Chip: "AMD", Any: 3.0, HMAC: 3.0, Create: 12.5, Sign: 6.0},
	{Chip: "Intel", Any: 1.9, HMAC: 2.9, Create: 8.3, Sign: 105.4},
	{Chip: "Nuvoton", Any: 4.0, HMAC: 5.0, Create: 16.9, Sign: 194.0},
	{Chip: "STMicro", Any: 2.5, HMAC: 8.6, Create: 22.8, Sign: 49.5},
	{Chip: "Infineon", Any: 4.0, HMAC: 14.6, Create: 56.1, Sign: 71.1},
}

// SlowSpeeds are Speeds with a higher cost of swapping. In the survey's records of AMD 6.24, Nuvoton 7.2.3.1, STMicro
// 1.769 and Infineon 5.61, the time of a command rises with the number of loaded objects. We infer that these used
// /dev/tpmrm0; the records don't say. Intel has no such record, and keeps its estimate.
var SlowSpeeds = withSwapCosts(map[string]float64{"AMD": 100, "Nuvoton": 47, "STMicro": 75, "Infineon": 184})

func withSwapCosts(millisByChip map[string]float64) (speeds []Speed) {
	for _, s := range Speeds {
		s.Chip, s.Swap = s.Chip+"-slow", millisByChip[s.Chip]
		speeds = append(speeds, s)
	}
	return speeds
}

// swapMillis returns the time to load, save and flush one context. The estimate gives the first two the time of an HMAC.
func (s Speed) swapMillis() float64 { return cmp.Or(s.Swap, 2*s.HMAC+s.Any) }

// commandMillis returns how long the chip takes for a command. Unmeasured ones are estimated: loading a key takes as
// long as an HMAC, and everything with P-256 as long as a signature.
func (s Speed) commandMillis(code tpm2.TPMCC) float64 {
	switch code {
	case tpm2.TPMCCHMAC, tpm2.TPMCCLoad:
		return s.HMAC
	case tpm2.TPMCCCreate:
		return s.Create
	case tpm2.TPMCCSign, tpm2.TPMCCVerifySignature, tpm2.TPMCCECDHZGen, tpm2.TPMCCDuplicate, tpm2.TPMCCImport,
		tpm2.TPMCCCreatePrimary:
		return s.Sign
	}
	return s.Any
}

// Takes is how long a chip needs for these commands. If it is managed, it is as slow as /dev/tpmrm0: after each command,
// Linux takes all objects and sessions out of the chip, and puts them back before the next one. Takes counts only the
// objects of TPM2_Load. The proxies count everything. For a sign-in at a node that borrows /dev/tpm0, managed is false.
func (s Speed) Takes(commands []tpm2.TPMCC, managed bool) (took time.Duration) {
	c := clock{Timing: Timing{Speed: s, IsManaged: managed}}
	for _, code := range commands {
		loaded := c.loaded
		switch code {
		case tpm2.TPMCCLoad:
			loaded++
		case tpm2.TPMCCFlushContext:
			loaded = max(0, loaded-1)
		}
		took += c.advance(code, loaded)
	}
	return took
}

// Timing is a chip behind one of Linux's two devices. The zero value is as fast as swtpm.
type Timing struct {
	Speed
	IsManaged bool // /dev/tpmrm0 instead of /dev/tpm0
	// Borrows spares a managed chip the swaps of MACs under a single key, for which a node borrows /dev/tpm0.
	Borrows bool
}

// maxMadeUp limits how much a command's delay is shortened to make up for an earlier overrun. Otherwise a chip would be
// faster after this process has stalled.
const maxMadeUp = 2 * time.Millisecond

// clock simulates a chip's timing. It counts the loaded objects, because they slow down a managed TPM.
type clock struct {
	Timing
	loaded int           // objects and sessions
	late   time.Duration // how much too long the last command took
}

// advance returns the time of a command that leaves so many objects and sessions loaded.
func (c *clock) advance(code tpm2.TPMCC, loaded int) time.Duration {
	took := c.commandMillis(code)
	isOfMAC := code == tpm2.TPMCCLoad || code == tpm2.TPMCCHMAC || code == tpm2.TPMCCFlushContext
	isBorrowed := c.Borrows && isOfMAC && max(c.loaded, loaded) <= 1
	if c.IsManaged && !isBorrowed { // half of a swap comes before the command, and half after it
		took += float64(c.loaded+loaded) * c.swapMillis() / 2
	}
	c.loaded = loaded
	return time.Duration(took * float64(time.Millisecond))
}

// countLoaded asks the TPM how many objects and sessions it has loaded.
func (s socket) countLoaded() (count int) {
	const firstObject, firstSession = 0x80000000, 0x02000000
	for _, first := range []uint32{firstObject, firstSession} {
		r, err := tpm2.GetCapability{Capability: tpm2.TPMCapHandles, Property: first, PropertyCount: 64}.Execute(s)
		if err != nil {
			return 0 // it has lost its power
		}
		if list, err := r.CapabilityData.Data.Handles(); err == nil {
			count += len(list.Handle)
		}
	}
	return count
}

// forward has the TPM at a socket answer a command, and takes as long as the chip. A sleep lasts about a millisecond too long, so
// the next one is that much shorter.
func (c *clock) forward(to socket, command []byte) ([]byte, error) {
	began := time.Now()
	answer, err := to.Send(command)
	if err != nil {
		return nil, err
	}

	loaded := 0
	if c.IsManaged {
		loaded = to.countLoaded()
	}
	want := c.advance(commandCode(command), loaded) - c.late
	time.Sleep(want - time.Since(began))
	c.late = min(time.Since(began)-want, maxMadeUp)
	return answer, nil
}

// At returns a proxy for the TPM that is as slow as a real chip: see Speed.Takes.
func (k *TPM) At(t testing.TB, s Speed, managed bool) *TPM {
	t.Helper()
	c := clock{Timing: Timing{Speed: s, IsManaged: managed}}
	return k.newProxy(t, "-slow", func(command []byte) ([]byte, error) { return c.forward(socket(k.Path), command) })
}

// ServeWithTiming runs the proxy of TPM.At on a listener, for the swtpm at a path. It asks for the timing with each
// command, and returns when the listener is closed. While timingOf blocks, the TPM hangs.
func ServeWithTiming(l net.Listener, path string, timingOf func(tpm2.TPMCC) Timing) {
	var c clock
	serve(l, func(command []byte) ([]byte, error) {
		c.Timing = timingOf(commandCode(command))
		return c.forward(socket(path), command)
	})
}

// CodesPerSecond is how often a chip can run the commands of a code. It leaves out what a busy node needs for itself: two
// signatures for each checkpoint, one for its position in Raft's log, and a health check every 2 seconds.
func (s Speed) CodesPerSecond(commands []tpm2.TPMCC, managed bool) float64 {
	signature := s.Takes([]tpm2.TPMCC{tpm2.TPMCCSign}, managed)
	ping := []tpm2.TPMCC{tpm2.TPMCCGetCapability, tpm2.TPMCCLoad, tpm2.TPMCCHMAC, tpm2.TPMCCFlushContext}
	left := 1 - signingShare(2*signature) - signingShare(signature) - s.Takes(ping, managed).Seconds()/2
	return left / s.Takes(commands, managed).Seconds()
}

// signingShare is the part of a chip's time that a repeated round of signatures takes, as cluster/internal/pace spaces them.
func signingShare(round time.Duration) float64 {
	return round.Seconds() / min(max(1, 10*round.Seconds()), 5)
}
