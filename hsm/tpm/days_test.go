package tpm_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

// A new node may get today's key before those of earlier days. Root has kept a copy of each record, and puts it back.
func TestARecordThatIsPutBackOpensNothing(t *testing.T) {
	k := swtpm.New(t)
	m, _, err := startNode(t, k)
	check(t, err)
	sealed := map[uint32][]byte{}
	for _, day := range []uint32{firstDay + 14, firstDay, firstDay + 5, firstDay + 15} {
		key, err := m.CreateDayKey(t.Context(), day)
		check(t, err)
		sealed[day], err = key.Seal([]byte("settings"))
		check(t, err)
	}
	days, err := m.DayKeys(t.Context())
	check(t, err)
	putBack := m.Backend.(*tpm.Backend).CopyRecords(t)
	for i, day := range days {
		check(t, m.DestroyDayKey(t.Context(), day))
		putBack()
		if err := m.Backend.(*tpm.Backend).OpenWithoutLooking(day, sealed[day]); !errors.Is(err, tpm2.TPMRCPolicy) {
			t.Errorf("day %d after its end: %v, want that the TPM refuses", day-firstDay, err)
		}
		for _, later := range days[i+1:] {
			_, err := m.OpenDay(t.Context(), later, sealed[later])
			check(t, err)
		}
	}
}

// The earlier release has used all 8 counters. Its keys go on working, and the first that ends makes room for all new ones.
func TestKeysOfAnEarlierReleaseMakeRoom(t *testing.T) {
	raw := swtpm.New(t)
	f := thiefAt(t, raw)
	for day := range tpm2.TPMHandle(8) {
		counter := f.plantIndex(0x01900000+firstDay-8+day, tpm2.TPMNTCounter)
		_, err := tpm2.NVIncrement{AuthHandle: tpm2.TPMRHOwner, NVIndex: counter}.Execute(f.tpm)
		check(t, err)
	}
	m, _, err := startNode(t, raw.As(t, quick("Infineon")))
	check(t, err)
	key, err := m.CreateDayKey(t.Context(), firstDay-1)
	check(t, err)
	sealed, err := key.Seal([]byte("settings"))
	check(t, err)
	if _, err := m.CreateDayKey(t.Context(), firstDay); err == nil || !strings.Contains(err.Error(), "no room for another NV counter") {
		t.Errorf("without a free counter: %v", err)
	}
	check(t, m.DestroyDayKey(t.Context(), firstDay-8))
	check(t, keepDays(t, m, 14))
	_, err = m.OpenDay(t.Context(), firstDay-1, sealed)
	check(t, err)
	if days, err := m.DayKeys(t.Context()); err != nil || len(days) != 15 || slices.Min(days) != firstDay-1 {
		t.Errorf("the keys of %v are there, %v", days, err)
	}
}

func TestADeviceThatOpensOnce(t *testing.T) {
	k := swtpm.New(t)
	device := provideDevices(t, k, k)
	m, c, err := startNode(t, device)
	check(t, err)
	key, err := m.CreateTransportKey(t.Context())
	check(t, err)
	m.Trust(t, key)
	_, err = tpm.TransportKey(c)
	check(t, err)
	if _, _, err := startNode(t, device); !errors.Is(err, hsm.ErrGone) || !strings.Contains(fmt.Sprint(err), "one program at a time") {
		t.Errorf("a second node: %v", err)
	}
}
