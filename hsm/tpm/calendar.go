package tpm

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
)

// The range of NV indexes for the keys that a node makes for each day. Their shared counter and their records take the
// first free ones.
const (
	firstIndex = approvalHandle + 1
	lastIndex  = approvalHandle + 0xFF
)

// The range of NV indexes in which earlier releases kept a counter for each day's key: day N at legacyBaseHandle + N.
// Nothing marks those counters as ours, so only the days of 2024 to 2052 count.
const (
	legacyBaseHandle  tpm2.TPMHandle = 0x01900000
	firstLegacyHandle                = legacyBaseHandle + 20_000
	lastLegacyHandle                 = legacyBaseHandle + 30_000
)

// The layout of the NV record from which a day's key is derived: the day (4 bytes), the counter value at which the key
// stops working (8 bytes), and a salt.
const (
	saltOffset = 12
	recordSize = saltOffset + 16
)

// dayIndex is an NV index in the ranges for day keys (see hsm.DayKey), with its role: for example, the record of one
// day's key, or the counter that those keys share.
type dayIndex struct {
	kind  entryKind
	index tpm2.TPMSNVPublic
	day   uint32
	limit uint64 // of a record: its key works while the counter is lower
}

type entryKind uint8

const (
	foreignEntry entryKind = iota
	counterEntry
	recordEntry
	emptyEntry // a record that a crash left unwritten
	legacyEntry
)

func (e dayIndex) isDay() bool { return e.kind == recordEntry || e.kind == legacyEntry }

// calendar lists the NV indexes in the ranges for day keys, in the order of their handles.
type calendar []dayIndex

// readCalendar lists the NV indexes in the ranges for day keys. A node asks every few seconds, so it caches them, and
// needs only one TPM command unless there are new ones.
func (b *Backend) readCalendar() (calendar, error) {
	handles, err := b.tpm.listHandles(firstIndex)
	if err != nil {
		return nil, err
	}
	var c calendar
	known := make(map[tpm2.TPMHandle]dayIndex)
	for _, h := range handles {
		if h > lastIndex && (h < firstLegacyHandle || h > lastLegacyHandle) {
			continue
		}
		e, ok := b.entries[h]
		if !ok {
			if e, err = b.tpm.readDayIndex(h); err != nil {
				return nil, err
			}
		}
		c, known[h] = append(c, e), e
	}
	b.entries = known
	return c, nil
}

func (l link) readDayIndex(h tpm2.TPMHandle) (dayIndex, error) {
	x, err := l.findAnyIndex(h)
	e := dayIndex{index: x.public}
	switch {
	case err != nil:
	case h > lastIndex:
		if x.matchesTemplate(legacyCounterIndex(h)) {
			e.kind, e.day = legacyEntry, uint32(h-legacyBaseHandle)
		}
	case x.matchesTemplate(counterIndex(h)):
		e.kind = counterEntry
	case x.matchesTemplate(recordIndex(h)) && !x.written:
		e.kind = emptyEntry
	case x.matchesTemplate(recordIndex(h)):
		var record []byte
		if _, record, err = l.readIndex(x.public); err == nil {
			e.kind, e.day, e.limit = recordEntry, binary.BigEndian.Uint32(record), binary.BigEndian.Uint64(record[4:])
		}
	}
	return e, err
}

// entriesOfDay lists the NV indexes that define one day's key (see hsm.DayKey). A day has two if the node was
// downgraded to an earlier release. The index in that release's format comes first, because its key is the one that the
// node published last.
func (c calendar) entriesOfDay(day uint32) calendar {
	c = slices.DeleteFunc(slices.Clone(c), func(e dayIndex) bool { return !e.isDay() || e.day != day })
	slices.Reverse(c)
	return c
}

// findCounter returns the NV counter that all day keys share, or hsm.ErrNoKey if there is none.
func (c calendar) findCounter() (tpm2.TPMSNVPublic, error) {
	if i := slices.IndexFunc(c, func(e dayIndex) bool { return e.kind == counterEntry }); i >= 0 {
		return c[i].index, nil
	}
	return tpm2.TPMSNVPublic{}, hsm.ErrNoKey
}

func (c calendar) firstFreeHandle() (tpm2.TPMHandle, error) {
	for h := firstIndex; h <= lastIndex; h++ {
		if !slices.ContainsFunc(c, func(e dayIndex) bool { return e.index.NVIndex == h }) {
			return h, nil
		}
	}
	return 0, errors.New("all NV indexes from 0x1530001 to 0x15300ff are in use. " + seeFullTPM)
}

// daysKept is how many keys of days a node has at a time.
const daysKept = 16

// chooseCounterLimit chooses a new day key's limit: the value of the TPM's counter at which the key stops working.
// Limits rise by one with each day, so that an increment ends the oldest key. The first one leaves room for the earlier
// days that a new node gets later.
func (c calendar) chooseCounterLimit(day uint32, counter uint64) uint64 {
	var before, after *dayIndex
	for _, e := range c {
		switch {
		case e.kind != recordEntry || e.limit <= counter:
		case e.day < day && (before == nil || e.day > before.day):
			before = &e
		case e.day > day && (after == nil || e.day < after.day):
			after = &e
		}
	}
	switch {
	case before != nil && after != nil:
		return min(before.limit+uint64(day-before.day), max(before.limit, after.limit-1))
	case before != nil:
		return before.limit + uint64(min(day-before.day, daysKept))
	case after != nil:
		return after.limit - min(uint64(after.day-day), after.limit-counter-1)
	}
	return counter + daysKept
}

// counterAfterDestroying returns the value to which the TPM's counter is raised to destroy a day's key. That is the
// value at which the key stops working, or a lower one if that would destroy another key too.
func (c calendar) counterAfterDestroying(key dayIndex, counter uint64) uint64 {
	end := key.limit
	for _, e := range c {
		if e.kind == recordEntry && e.day != key.day && e.limit > counter {
			end = min(end, e.limit-1)
		}
	}
	return end
}
