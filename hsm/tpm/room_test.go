package tpm_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

// smallestChip has exactly the room that a node needs.
var smallestChip = quick("AMD", func(c *swtpm.Chip) { c.Handles, c.Indexes, c.Counters, c.SharedSlots = 6, 18, 1, 24 })

func isWrite(code tpm2.TPMCC) bool {
	return code == tpm2.TPMCCEvictControl || code == tpm2.TPMCCNVDefineSpace || code == tpm2.TPMCCNVUndefineSpace
}

func checkNewNode(t *testing.T, k *swtpm.TPM) (warnings string, _ error) {
	trials, err := tpm.CheckNewNode(t.Context(), configOf(k), func() {})
	return joinWarnings(trials), err
}

func joinWarnings(trials []tpm.Trial) (warnings string) {
	for _, trial := range trials {
		if trial.IsWarning {
			warnings += trial.How
		}
	}
	return warnings
}

func wantFit(t *testing.T, k *swtpm.TPM) {
	t.Helper()
	if warnings, err := checkNewNode(t, k); warnings != "" || err != nil {
		t.Errorf("the check warns %q, and returns %v", warnings, err)
	}
}

func TestRoomIsFoundByTrying(t *testing.T) {
	for name, c := range map[string]struct {
		shrink  func(*swtpm.Chip)
		isUnfit bool
		says    string
	}{
		"four keys":                 {func(c *swtpm.Chip) { c.Handles = 4 }, true, "only 4 fit"},
		"five keys":                 {func(c *swtpm.Chip) { c.Handles = 5 }, true, "never rotate"},
		"indexes take a key's room": {func(c *swtpm.Chip) { c.SharedSlots = 23 }, true, "never rotate"},
		"three indexes":             {func(c *swtpm.Chip) { c.Indexes = 3 }, false, "only 3 of the 18"},
		"one index too few":         {func(c *swtpm.Chip) { c.Indexes = 17 }, false, "only 17 of the 18"},
		"no counter":                {func(c *swtpm.Chip) { c.Counters = 0 }, false, "only 0 of the 18"},
	} {
		t.Run(name, func(t *testing.T) {
			raw, chip := swtpm.New(t), smallestChip
			c.shrink(&chip)
			k := raw.As(t, chip)

			warnings, err := checkNewNode(t, k)
			if errors.Is(err, hsm.ErrUnfit) != c.isUnfit || !strings.Contains(fmt.Sprint(warnings, err), c.says) {
				t.Errorf("the check warns %q, and returns %v; want %q", warnings, err, c.says)
			}
			if left := thiefAt(t, raw).contents(); len(left) > 0 {
				t.Errorf("the check has left %v", left)
			}
			if !c.isUnfit {
				check(t, live(t, k, 0))
			}
		})
	}
}

// killCheck runs a check that loses its TPM after some writes.
func killCheck(t *testing.T, k *swtpm.TPM, afterWrites int32) {
	t.Helper()
	var writes atomic.Int32
	dying := k.Refusing(t, func(code tpm2.TPMCC) tpm2.TPMRC {
		if writes.Load() == afterWrites {
			return tpm2.TPMRCFailure
		}
		if isWrite(code) {
			writes.Add(1)
		}
		return tpm2.TPMRCSuccess
	})
	if _, err := checkNewNode(t, dying); !errors.Is(err, hsm.ErrGone) {
		t.Fatalf("the killed check: %v, want ErrGone", err)
	}
}

func TestLeftoversOfAKilledCheckDoNotCount(t *testing.T) {
	for _, writes := range []int32{1, 10, 24, 45} {
		raw := swtpm.New(t)
		k := raw.As(t, smallestChip)
		killCheck(t, k, writes)

		wantFit(t, k)
		if left := thiefAt(t, raw).contents(); len(left) > 0 {
			t.Errorf("after %d writes, the next check has left %v", writes, left)
		}
	}
}

func TestLeftoversOfAKilledCheckGiveWayToANode(t *testing.T) {
	for _, handles := range []uint32{6, 12} { // with 12, an index is the first thing that doesn't fit
		k := swtpm.New(t).As(t, quick("AMD", func(c *swtpm.Chip) { c.Handles, c.Indexes = handles, 18 }))
		killCheck(t, k, 24)
		check(t, live(t, k, 2))
	}
}

func TestCheckLeavesForeignObjectsAtItsHandles(t *testing.T) {
	k := swtpm.New(t)
	other := thiefAt(t, k)
	other.plantKey(0x81540100)
	other.plantIndex(0x01530101, tpm2.TPMNTOrdinary)
	before := other.contents()

	wantFit(t, k)
	if after := other.contents(); !slices.Equal(before, after) {
		t.Errorf("the TPM had %v, and has %v", before, after)
	}
}

func TestCheckWaitsForATPMThatDelaysWrites(t *testing.T) {
	var writes atomic.Int32
	wantFit(t, swtpm.New(t).Refusing(t, func(code tpm2.TPMCC) tpm2.TPMRC {
		if isWrite(code) && writes.Add(1)%15 == 2 {
			return tpm2.TPMRCNVRate
		}
		return tpm2.TPMRCSuccess
	}))
}

func TestCheckGivesNoVerdictIfAnotherProcessTakesItsRoom(t *testing.T) {
	k := swtpm.New(t).As(t, smallestChip)
	other, _, err := startNode(t, k)
	check(t, err)

	var writes atomic.Int32
	_, err = checkNewNode(t, k.Refusing(t, func(code tpm2.TPMCC) tpm2.TPMRC {
		if isWrite(code) && writes.Add(1) == 10 {
			if _, err := other.CreateDayKey(t.Context(), firstDay); err != nil {
				t.Errorf("the other process: %v", err)
			}
		}
		return tpm2.TPMRCSuccess
	}))
	if errors.Is(err, hsm.ErrUnfit) || !strings.Contains(fmt.Sprint(err), "try again") {
		t.Errorf("the check: %v", err)
	}
}

func TestTPMWithKeysIsNeitherRefusedNorWritten(t *testing.T) {
	k := swtpm.New(t).As(t, quick("AMD", func(c *swtpm.Chip) { c.Handles = 3 }))
	node := hsmtest.Start(t, rigOf(k), open(t, k), hsm.PoolConfig{})
	_, err := node.CreateNodeKey(t.Context(), hsm.KeyIdentity)
	check(t, errors.Join(err, node.CreateWrappingKey(t.Context(), 1), node.Close()))
	k.Commands()

	wantFit(t, k)
	_, trials, err := tpm.Check(t.Context(), configOf(k))
	if err != nil || !strings.Contains(joinWarnings(trials), "rotation may not finish") {
		t.Errorf("the whole check: %v, %v", trials, err)
	}
	_, err = tpm.Measure(t.Context(), configOf(k))
	check(t, err)
	if slices.ContainsFunc(k.Commands(), isWrite) {
		t.Error("a check has written to the TPM")
	}
}

func TestSafeNeedsOneIndex(t *testing.T) {
	k := swtpm.New(t).As(t, quick("AMD", func(c *swtpm.Chip) { c.Indexes, c.Counters = 1, 0 }))
	_, _, err := tpm.CheckSafe(t.Context(), configOf(k))
	check(t, err)

	thiefAt(t, k).plantIndex(0x01000001, tpm2.TPMNTOrdinary)
	if _, _, err := tpm.CheckSafe(t.Context(), configOf(k)); !errors.Is(err, hsm.ErrUnfit) {
		t.Errorf("without a free index: %v, want ErrUnfit", err)
	}
}

func TestMeasureSendsTheCommandsOfANodeAndLeavesNothing(t *testing.T) {
	raw := swtpm.New(t)
	k := raw.As(t, smallestChip)
	_, err := tpm.Measure(t.Context(), configOf(k))
	check(t, err)

	codes := slices.Repeat([]tpm2.TPMCC{tpm2.TPMCCLoad, tpm2.TPMCCHMAC, tpm2.TPMCCFlushContext}, 5)
	sent := k.Commands()
	if end := slices.Index(sent, tpm2.TPMCCSign); !slices.Equal(sent[end-len(codes):end], codes) {
		t.Errorf("the commands are %x, want %x before the signatures", sent, codes)
	}
	if left := thiefAt(t, raw).contents(); len(left) > 0 {
		t.Errorf("it has left %v", left)
	}
}
