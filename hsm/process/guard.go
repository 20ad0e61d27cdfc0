package process

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/message"
	"strongroom.internal/hsm/otp"
)

// Bounds of what a node may ask. They are above those of the cluster's own rules, but a right code doesn't reset the
// count. An attacker who has taken over the node finds the code of a given account with a chance of 1 in 2,400 a day.
const (
	// guesses is how many wrong codes an account has, and oneEvery how long it takes until one of them is back.
	guesses  = 40
	oneEvery = 15 * time.Minute

	// drift is how many steps a code may be from now: ten for the clock of a device, one for its window, and one for
	// clocks that differ by a second.
	drift = 12
	// steps and counters are how many codes of one seed an attempt may be. With two codes in a row, it may be more.
	steps, stepsOfTwo       = 3, 2*drift + 1
	counters, countersOfTwo = 6, 102
)

// slots is how many accounts are told apart. If two share a slot, they share their guesses. That is rare: only accounts
// with wrong codes in the last hours take one. A random secret at the end of the file decides which accounts do.
// Otherwise anybody could compute names that share the guesses of a given account, and lock it.
const (
	slots      = 1 << 20
	secretSize = 32
	fileSize   = 4*slots + secretSize
)

// Guard limits what the module's process tells about codes. It has a clock of its own, which nobody can set.
type Guard struct {
	now func() time.Time

	open  sync.RWMutex     // held for reading while full is in use
	turns [4096]sync.Mutex // each guards some slots: the attempts of an account take turns
	// full is when all guesses of a slot are back: seconds since 1970, in four bytes. Then comes the secret. It is the
	// memory of a file, so it outlasts the process, and no write has to be waited for.
	full []byte
}

// OpenGuard opens the file of the counts, which is made if there is none.
func OpenGuard(path string) (*Guard, error) {
	started := time.Now()
	return openGuard(path, func() time.Time { return started.Add(time.Since(started)) })
}

func openGuard(path string, now func() time.Time) (*Guard, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("opening the counts of wrong codes: %w", err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err == nil && info.Size() < fileSize { // written now, so that a full disk is noticed here
		rest := make([]byte, fileSize-info.Size())
		_, _ = rand.Read(rest[max(0, len(rest)-secretSize):])
		if _, err = file.WriteAt(rest, info.Size()); err == nil {
			err = file.Sync() // a power cut could leave zeros, which are no secret
		}
	}
	if err != nil {
		return nil, fmt.Errorf("making the counts of wrong codes: %w", err)
	}
	g := &Guard{now: now}
	g.full, err = unix.Mmap(int(file.Fd()), 0, fileSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("reading the counts of wrong codes: %w", err)
	}
	// Linux may cache a file in pieces of megabytes, and then the first write to each page works through its whole piece.
	// This advice has it read the file again, as single pages. The counts are the same without it.
	_ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED)
	_ = unix.Madvise(g.full, unix.MADV_RANDOM)
	_ = unix.Madvise(g.full, unix.MADV_WILLNEED)
	return g, nil
}

// Close lets the file go. It doesn't wait for a comparison, which may hang: then the file stays until the process ends.
func (g *Guard) Close() error {
	if !g.open.TryLock() {
		return nil
	}
	defer g.open.Unlock()
	full := g.full
	g.full = nil
	return unix.Munmap(full)
}

// charge takes a guess of an account, calls compare, and gives the guess back unless a code was ruled out. If the account has no
// guess left, nothing is compared: an error, the time of the answer, or a crash could tell whether the code was right.
func (g *Guard) charge(tenant, account string, compare func() (ruled bool)) error {
	g.open.RLock()
	defer g.open.RUnlock()
	if g.full == nil {
		return hsm.ErrGone
	}
	sum := sha256.Sum256(message.New("strongroom/guesses/v2", string(g.full[4*slots:]), tenant, account))
	n := binary.BigEndian.Uint32(sum[:]) % slots
	slot, turn := g.full[4*n:], &g.turns[n%uint32(len(g.turns))]
	turn.Lock()
	defer turn.Unlock()
	now, one := uint32(g.now().Unix()), uint32(oneEvery/time.Second)
	was := binary.BigEndian.Uint32(slot)
	full := min(max(was, now), now+guesses*one) + one // a clock that was ahead doesn't lock an account for longer
	if full > now+guesses*one {
		return hsm.ErrGuesses
	}
	binary.BigEndian.PutUint32(slot, full)
	if !compare() {
		binary.BigEndian.PutUint32(slot, was)
	}
	return nil
}

// allow refuses an attempt that asks for more than a person can type.
func (g *Guard) allow(a *hsm.Attempt) error {
	two, now := a.Next.Digits() != 0, g.now().UnixMilli()
	for i := range a.Records {
		r := &a.Records[i]
		if err := r.Params.Validate(); err != nil {
			return err
		}
		for _, other := range a.Records[:i] {
			if other.Credential == r.Credential {
				return fmt.Errorf("%w: a credential is named twice", hsm.ErrStep)
			}
		}
		first, last, most := otp.Step(0), hsm.LastCounter, counters
		if two {
			most = countersOfTwo
		}
		if r.Params.Mode == otp.TOTP {
			step := otp.StepAt(now, r.Params.Period)
			first, last, most = step-drift, step+drift, steps
			if two {
				most = stepsOfTwo
			}
		}
		if len(r.Steps) > most {
			return fmt.Errorf("%w: %d steps are too many", hsm.ErrStep, len(r.Steps))
		}
		for n, step := range r.Steps {
			if step < first || step > last || two && step != r.Steps[0]+otp.Step(n) {
				return hsm.ErrStep
			}
		}
	}
	return nil
}
