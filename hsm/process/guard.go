package process

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/message"
	"strongroom.internal/hsm/otp"
)

// Limits on the code guesses that the module's process accepts from its node. They are above those of the cluster's own
// rules. An attacker who has taken over the node finds the code of a given credential with a chance of 1 in 2,400 a
// day, and of 1 in 8,300 more each time its owner uses it.
const (
	// maxGuesses is the size of a credential's token bucket for wrong codes. It regains one guess in each refillEvery.
	maxGuesses  = 40
	refillEvery = 15 * time.Minute

	// maxDrift is how many steps a code may be from now: ten for the clock of a device, one for its window, and one for
	// clocks that differ by a second.
	maxDrift = 12
	// maxSteps (TOTP) and maxCounters (HOTP) limit how many codes of one seed an attempt is compared with. The limits
	// are higher for two consecutive codes.
	maxSteps, maxStepsForTwoCodes       = 3, 2*maxDrift + 1
	maxCounters, maxCountersForTwoCodes = 6, 102
	// maxStepsWithDrift allows one more step for a device with a drift: the one that a correct clock would give. Such a
	// guess costs a third more.
	maxStepsWithDrift = maxSteps + 1
)

// The layout of the Guard's file: a hash table with slotCount counters for credentials, and then a secret. If two share
// a slot, they share their guesses. That is rare: only credentials with wrong codes in the last hours take one. A
// random secret at the end of the file decides which credentials do. Otherwise anybody could compute names that share
// the guesses of a given account, and lock it.
const (
	slotCount  = 1 << 19
	slotSize   = 16
	secretSize = 32
	fileSize   = slotSize*slotCount + secretSize
)

// Guard rate-limits guesses at codes inside the module's process, so that a compromised node can't search for them. It
// only allows time steps near the system clock, which the node's process can't set. Guesses are refilled by monotonic
// time, which changes of that clock don't affect.
type Guard struct {
	now     func() time.Time     // the system clock
	elapsed func() time.Duration // since the process started
	// origin is when elapsed was zero, by the system clock at the first comparison. A node compares nothing until it believes that
	// clock, which may be wrong when this process starts.
	origin func() time.Time

	mappingMu sync.RWMutex     // held for reading while mapping is in use
	slotLocks [4096]sync.Mutex // each guards some slots: the attempts of a credential take turns
	// mapping has the slots, and then the secret. It is the memory of a file, so it outlasts the process, and no write has to be
	// waited for.
	mapping []byte
}

// OpenGuard opens the file with the counts of wrong codes, and creates it if necessary.
func OpenGuard(path string) (*Guard, error) {
	started := time.Now()
	return openGuard(path, time.Now, func() time.Duration { return time.Since(started) })
}

func openGuard(path string, now func() time.Time, elapsed func() time.Duration) (*Guard, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("opening the file that counts wrong codes: %w", err)
	}
	defer file.Close()
	isIntact, err := hasIntactCounts(file)
	// It is written now, so that a full disk is noticed here. The shorter file of an earlier release has counts of whole
	// accounts, which are dropped.
	if err == nil && !isIntact {
		empty := make([]byte, fileSize)
		_, _ = rand.Read(empty[fileSize-secretSize:])
		if _, err = file.WriteAt(empty, 0); err == nil {
			err = file.Sync() // a power cut could leave zeros, which are no secret
		}
	}
	if err != nil {
		return nil, fmt.Errorf("creating the file that counts wrong codes: %w", err)
	}

	g := &Guard{now: now, elapsed: elapsed, origin: sync.OnceValue(func() time.Time { return now().Round(0).Add(-elapsed()) })}
	g.mapping, err = mapCounts(file)
	if err != nil {
		return nil, fmt.Errorf("reading the file that counts wrong codes: %w", err)
	}
	return g, nil
}

// hasIntactCounts is false for a file that is too short, or has values that a Guard never writes. Garbage would count as
// wrong codes, and lock most credentials.
func hasIntactCounts(file io.ReaderAt) (bool, error) {
	var secret [secretSize]byte
	_, err := file.ReadAt(secret[:], fileSize-secretSize)
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	if err != nil || secret == [secretSize]byte{} {
		return false, err
	}

	part := make([]byte, 4096*slotSize)
	for at := 0; at < slotCount*slotSize; at += len(part) {
		if _, err := file.ReadAt(part, int64(at)); err != nil {
			return false, err
		}
		if bytes.Count(part, []byte{0}) == len(part) {
			continue
		}
		for s := range slices.Chunk(slot(part), slotSize) {
			if owner := s.get(ownerField); owner != 0 && owner%2 == 0 || s.get(fullAtField) == math.MaxUint32 {
				return false, nil
			}
		}
	}
	return true, nil
}

// Close unmaps the file. It doesn't wait for a comparison, which may hang: then the file stays until the process ends.
func (g *Guard) Close() error {
	if !g.mappingMu.TryLock() {
		return nil
	}
	defer g.mappingMu.Unlock()
	full := g.mapping
	g.mapping = nil
	return unmapCounts(full)
}

// slot is one credential's record in the Guard's file: four big-endian numbers of four bytes.
type slot []byte

// Byte offsets of the fields in a slot, the record that rate-limits guesses at one credential.
const (
	fullAtField      = 0  // when all guesses are back: seconds since 1970
	ownerField       = 4  // a tag of the credential whose guesses are missing; 0: those of several are
	lastTimeField    = 8  // the time of the newest code that gave guesses back
	lastCounterField = 12 // the same for HOTP: its counter, plus one
)

func (s slot) get(field int) uint32    { return binary.BigEndian.Uint32(s[field:]) }
func (s slot) set(field int, n uint32) { binary.BigEndian.PutUint32(s[field:], n) }

// guessBucket is the token bucket that limits the guesses at one credential.
type guessBucket struct {
	slot
	lockIndex uint32
	tag       uint32 // odd, and so never 0
	cost      uint32 // what a guess takes, in seconds
}

func (g *Guard) bucketFor(a *hsm.Attempt, r *hsm.RecordWindow) guessBucket {
	secret := string(g.mapping[slotSize*slotCount:])
	sum := sha256.Sum256(message.New("strongroom/guesses/v3", secret, a.Tenant, a.Account, r.Credential))
	n := binary.BigEndian.Uint32(sum[:]) % slotCount
	c := guessBucket{
		slot: g.mapping[slotSize*n:][:slotSize], lockIndex: n % uint32(len(g.slotLocks)), tag: binary.BigEndian.Uint32(sum[4:]) | 1,
		cost: uint32(refillEvery / time.Second),
	}
	if r.Params.Mode == otp.TOTP && a.Next.Digits() == 0 && len(r.Steps) == maxStepsWithDrift {
		c.cost = c.cost * maxStepsWithDrift / maxSteps
	}
	return c
}

// takeGuess takes one guess from the bucket, and returns 0. If the bucket is empty, it returns when the next guess is
// available.
func (c guessBucket) takeGuess(now uint32) (retryAt uint32) {
	const all = maxGuesses * uint32(refillEvery/time.Second)
	was := min(c.get(fullAtField), now+all) // a clock that was ahead doesn't lock a credential for longer
	full := max(was, now) + c.cost
	if full > now+all {
		c.set(fullAtField, was)
		return full - all
	}
	if was <= now {
		c.set(ownerField, c.tag)
	} else if c.get(ownerField) != c.tag {
		c.set(ownerField, 0)
	}
	c.set(fullAtField, full)
	return 0
}

// refillForRightCode refills the credential's bucket of guesses after a right code. Otherwise occasional typos would
// add up, however many right codes came between them.
//
// Two rules stop a compromised node from abusing this. It sees the codes that people type and could replay them, so
// each code refills the bucket only once. It can also import seeds until one shares its victim's bucket, so only the
// credential that used up the guesses can refill them.
func (c guessBucket) refillForRightCode(r *hsm.RecordWindow, step otp.Step, now uint32) {
	field, mark := lastTimeField, uint32(step)*uint32(r.Params.Period)
	if r.Params.Mode == otp.HOTP {
		field, mark = lastCounterField, uint32(step)+1
	}
	if c.get(fullAtField) > now && c.get(ownerField) == c.tag && mark > c.get(field) {
		c.set(field, mark)
		c.set(fullAtField, now)
	}
}

// compareWithRateLimit calls compare, and enforces each credential's limit on guesses. It takes one guess from each
// credential, and gives it back unless the comparison showed the code to be wrong for that credential. A credential
// with no guess left isn't compared at all: an error, the timing of the answer, or a crash could reveal whether the
// code was right. If nothing is left to compare, only RetryAt is set in the result.
func (g *Guard) compareWithRateLimit(a hsm.Attempt, compare func(*hsm.Attempt) (hsm.Matched, error)) (hsm.Matched, error) {
	g.mappingMu.RLock()
	defer g.mappingMu.RUnlock()
	if g.mapping == nil {
		return hsm.Matched{}, hsm.ErrGone
	}

	records := a.Records
	counts, turns, before := make([]guessBucket, len(records)), make([]uint32, len(records)), make([][slotSize]byte, len(records))
	for i := range records {
		counts[i] = g.bucketFor(&a, &records[i])
		turns[i] = counts[i].lockIndex
	}
	slices.Sort(turns)
	for _, n := range slices.Compact(turns) {
		g.slotLocks[n].Lock()
		defer g.slotLocks[n].Unlock()
	}

	steady := g.origin().Add(g.elapsed())
	now, retryAt := uint32(steady.Unix()), uint32(math.MaxUint32)
	var taken []int // indices of records
	a.Records = nil
	for i, c := range counts {
		before[i] = [slotSize]byte(c.slot)
		if at := c.takeGuess(now); at != 0 {
			retryAt = min(retryAt, at)
		} else {
			taken, a.Records = append(taken, i), append(a.Records, records[i])
		}
	}
	if len(records) > 0 && len(taken)+len(a.Sent) == 0 {
		stepped := g.now().Sub(steady).Round(time.Second)
		return hsm.Matched{RetryAt: int64(retryAt)*1000 + stepped.Milliseconds()}, nil
	}

	m, err := compare(&a)
	for _, i := range slices.Backward(taken) {
		copy(counts[i].slot, before[i][:])
	}
	for i := range m.Records {
		m.Records[i].Record = taken[m.Records[i].Record]
	}

	right := hsm.StepMatch{Record: len(records)} // Match ends at a right code that isn't spent
	if n := len(m.Records); err == nil && n > 0 && m.Records[n-1].Step > records[m.Records[n-1].Record].Spent {
		right = m.Records[n-1]
	}
	for _, i := range taken {
		if m.Ruled && i < right.Record && !slices.ContainsFunc(m.Records, func(x hsm.StepMatch) bool { return x.Record == i }) {
			counts[i].takeGuess(now)
		}
	}
	if i := right.Record; i < len(records) {
		counts[i].refillForRightCode(&records[i], right.Step, now)
	}
	return m, err
}

// validateAttempt refuses an attempt with invalid parameters, a repeated credential, too many steps, or steps outside
// the allowed window.
func (g *Guard) validateAttempt(a *hsm.Attempt) error {
	two, now := a.Next.Digits() != 0, g.now().UnixMilli()
	for i := range a.Records {
		r := &a.Records[i]
		if err := r.Params.Validate(); err != nil {
			return err
		}
		for _, other := range a.Records[:i] {
			if other.Credential == r.Credential {
				return fmt.Errorf("%w: the request lists the same credential twice", hsm.ErrStep)
			}
		}

		first, last, most := otp.Step(0), hsm.LastCounter, maxCounters
		if two {
			most = maxCountersForTwoCodes
		}
		if r.Params.Mode == otp.TOTP {
			step := otp.StepAt(now, r.Params.Period)
			first, last, most = step-maxDrift, step+maxDrift, maxStepsWithDrift
			if two {
				most = maxStepsForTwoCodes
			}
		}

		if len(r.Steps) > most {
			return fmt.Errorf("%w: the request tries %d time steps, which is over the limit", hsm.ErrStep, len(r.Steps))
		}
		for n, step := range r.Steps {
			if step < first || step > last || two && step != r.Steps[0]+otp.Step(n) {
				return hsm.ErrStep
			}
		}
	}
	return nil
}
