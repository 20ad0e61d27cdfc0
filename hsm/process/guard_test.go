package process

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// try compares a code with some records of alice.
func (r *rig) try(t testing.TB, code otp.Code, records ...hsm.RecordWindow) (hsm.Matched, error) {
	return r.Match(t.Context(), &hsm.Attempt{Tenant: "t", Account: "alice", Codes: []otp.Code{code}, Records: records})
}

func TestARightCodeGivesItsCredentialsGuessesBackOnce(t *testing.T) {
	r, seed := newRig(t), []byte("the seed of her phone")
	phone, drawer := r.record(t, "alice", "phone", seed), r.record(t, "alice", "token in a drawer", []byte("the seed of her token"))
	typos := func(n int) {
		t.Helper()
		for i := range n {
			_, err := r.try(t, codeOf(seed, otp.Step(i)), drawer, phone)
			check(t, err)
		}
	}
	for _, step := range phone.Steps { // the token has no guess left after the second round
		typos(maxGuesses - 10)
		m, err := r.try(t, codeOf(seed, step), drawer, phone)
		if err != nil || !slices.Equal(m.Records, []hsm.StepMatch{{Record: 1, Step: step}}) {
			t.Fatalf("a right code after typos: %+v, %v", m, err)
		}
	}
	if _, err := r.try(t, codeOf(seed, 0), drawer); !errors.Is(err, hsm.ErrGuesses) {
		t.Errorf("the phone's codes have given the token's guesses back: %v", err)
	}
	typos(maxGuesses - 1)
	_, err := r.try(t, codeOf(seed, phone.Steps[2]), phone) // the same code again
	check(t, err)
	typos(1)
	m, err := r.try(t, codeOf(seed, 0), phone)
	if want := r.clock.Load()/1000*1000 + refillEvery.Milliseconds(); !errors.Is(err, hsm.ErrGuesses) || m.RetryAt != want {
		t.Errorf("got %+v, %v; want a refusal until %d", m, err, want)
	}
}

func TestACredentialGivesNoGuessesOfAnotherOneInItsSlotBack(t *testing.T) {
	g, err := OpenGuard(filepath.Join(t.TempDir(), "guesses"))
	check(t, err)
	defer g.Close()
	record := &hsm.RecordWindow{Credential: "phone", Params: params}
	victim := g.bucketFor(&hsm.Attempt{}, record)
	other := victim
	other.tag += 2
	const now = 1_800_000_000
	other.takeGuess(now)
	victim.takeGuess(now)
	if other.refillForRightCode(record, now/30, now); victim.get(fullAtField) != now+2*victim.cost {
		t.Errorf("the guesses are back at %d", victim.get(fullAtField))
	}
}

func TestGuessesAtFourStepsHaveNoBetterChance(t *testing.T) {
	r, seed := newRig(t), []byte("the seed of her phone")
	phone := r.record(t, "alice", "phone", seed)
	phone.Steps = append(phone.Steps, phone.Steps[0]-4)
	compared := 0
	for n := range otp.Step(maxGuesses) {
		if _, err := r.try(t, codeOf(seed, n), phone); err == nil {
			compared += len(phone.Steps)
		}
	}
	if compared != maxGuesses*maxSteps {
		t.Errorf("%d codes were ruled out, want %d", compared, maxGuesses*maxSteps)
	}
}

func TestAStepOfTheClockMovesTheCodesAndGivesNoGuessBack(t *testing.T) {
	r, seed := newRig(t), []byte("the seed of her phone")
	phone, stolen := r.record(t, "alice", "phone", seed), r.record(t, "alice", "stolen", seed)
	for n := range otp.Step(maxGuesses) {
		_, err := r.try(t, codeOf(seed, n), stolen)
		check(t, err)
	}
	// The rig steps only the module's clock, so the client ends the calls that are under way when it hears of it.
	try := func(code otp.Code, record hsm.RecordWindow) (m hsm.Matched, err error) {
		for range 3 {
			if m, err = r.try(t, code, record); !errors.Is(err, hsm.ErrGone) {
				break
			}
		}
		return m, err
	}
	yesterday := phone
	for _, ahead := range []time.Duration{2 * time.Second, 24 * time.Hour} {
		r.clock.stepped.Store(int64(ahead))
		now := r.clock.now().UnixMilli()
		step := otp.StepAt(now, 30)
		phone.Steps, stolen.Steps = otp.Window(step-1, step+1), otp.Window(step-1, step+1)
		if m, err := try(codeOf(seed, step), phone); err != nil || len(m.Records) != 1 {
			t.Errorf("a right code after a step of %v: %+v, %v", ahead, m, err)
		}
		m, err := try(codeOf(seed, 0), stolen)
		if want := now/1000*1000 + refillEvery.Milliseconds(); !errors.Is(err, hsm.ErrGuesses) || m.RetryAt != want {
			t.Errorf("a guess after a step of %v: %+v, %v; want a refusal until %d", ahead, m, err, want)
		}
	}
	if _, err := try(codeOf(seed, yesterday.Steps[1]), yesterday); !errors.Is(err, hsm.ErrStep) {
		t.Errorf("a code of the time before the step: %v", err)
	}
}
