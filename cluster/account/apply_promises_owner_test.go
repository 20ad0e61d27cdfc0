//go:build !race

package account

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// ownerModel predicts which credentials and step-ups an account has while its owner adds, suspends and removes some.
// A history is shorter than the life of a step-up.
type ownerModel struct {
	*world
	rt *rapid.T

	factors    map[string]bool
	dependants map[string]string // the factor of each
	suspended  map[string]bool
	stepUps    map[string]modelStepUp
	serial     int
}

type modelStepUp struct {
	factor  string
	purpose Purpose
}

// rapidFailures lets a world fail one random history, so that rapid can shorten it.
type rapidFailures struct {
	testing.TB
	rt *rapid.T
}

func (f rapidFailures) Fatalf(format string, args ...any) { f.rt.Fatalf(format, args...) }

func TestPromisesToAnOwner(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		for range 5 {
			m := newOwnerModel(t, rt)
			acts := []func(){
				m.signIn, m.signIn, m.trustNewBrowser, m.showNewSeed, m.showNewSeed, m.addPendingPhone,
				m.removeFactor, m.removeFactor, m.suspendAny, m.loseDevice, m.reportPassword, m.tightenPolicy,
			}

			m.signIn()
			for range 14 {
				evenly(acts).Draw(rt, "act")()
				m.checkAccount()
				m.now += 30 * second
			}
		}
	})
}

func newOwnerModel(t *testing.T, rt *rapid.T) *ownerModel {
	w := holder(rapidFailures{t, rt}, "device")
	w.phone("number", "+41445550100")
	w.want(Done, w.authenticator("fob", ImportedDoor))
	w.now += dayLength
	w.policy.CooldownSeconds = 1

	return &ownerModel{
		world: w, rt: rt, factors: map[string]bool{"device": true, "number": true, "fob": true},
		dependants: map[string]string{}, suspended: map[string]bool{}, stepUps: map[string]modelStepUp{},
	}
}

func (m *ownerModel) newID(kind string) string {
	m.serial++
	return fmt.Sprint(kind, m.serial)
}

// drawKey returns one key of a map, or "" if it is empty.
func drawKey[V any](rt *rapid.T, from map[string]V) string {
	if len(from) == 0 {
		return ""
	}
	return evenly(slices.Sorted(maps.Keys(from))).Draw(rt, "id")
}

func (m *ownerModel) listCredentials() []string {
	all := slices.AppendSeq(slices.Collect(maps.Keys(m.factors)), maps.Keys(m.dependants))
	slices.Sort(all)
	return all
}

func (m *ownerModel) checkAccount() {
	got := slices.Sorted(slices.Values(new(State).listRemovedSince(m.state)))
	if want := m.listCredentials(); !slices.Equal(got, want) {
		m.rt.Fatalf("the account has %q, want %q", got, want)
	}

	for i := range m.serial + 1 {
		id := fmt.Sprint("sign-in", i)
		if _, want := m.stepUps[id]; m.state.Fresh(id, 10*minute, m.now) != want {
			m.rt.Fatalf("%s must be a step-up: %v", id, want)
		}
	}
}

func (m *ownerModel) signIn() { m.signInFor(ForChange) }

// signInFor finishes a sign-in with any factor, and returns its id, or "" if that isn't possible.
func (m *ownerModel) signInFor(purpose Purpose) string {
	factor := drawKey(m.rt, m.factors)
	if factor == "" || m.suspended[factor] || len(m.state.SignIns) >= MaxSignIns-1 {
		return ""
	}

	id := m.newID("sign-in")
	m.beginFor(id, purpose)
	proof := m.enter(id)
	if factor != "number" {
		proof.Enter.Matches = []Match{m.current(factor)}
	} else if m.apply(m.send(id, factor)).Outcome == Done {
		proof = m.enter(id, m.live(id, PhoneChannel(factor)))
	} else {
		return "" // the number has had enough texts
	}

	m.want(Accepted, proof)
	m.stepUps[id] = modelStepUp{factor, purpose}
	if m.serial == 1 { // the first act needs a new code
		m.now += 30 * second
	}
	return id
}

func (m *ownerModel) noteDependant(id, signIn string) { m.dependants[id] = m.stepUps[signIn].factor }

func (m *ownerModel) trustNewBrowser() {
	if signIn := m.signInFor(ForBrowser); signIn != "" {
		id := m.newID("browser")
		m.want(Done, m.trustBrowser(id, id, signIn))
		m.noteDependant(id, signIn)
	}
}

func (m *ownerModel) showNewSeed() {
	id, signIn := m.newID("seed"), drawKey(m.rt, m.stepUps)
	if signIn == "" {
		return
	}

	c := m.authenticator(id, RevealedDoor)
	c.Enrol.Guarded, c.Enrol.SignIn = true, signIn
	m.want(Done, c)
	maps.DeleteFunc(m.dependants, func(id, _ string) bool { return strings.HasPrefix(id, "seed") })
	m.noteDependant(id, signIn)

	methods, _ := m.state.ListInheritedMethods(m.policy, id, m.now)
	if m.dependants[id] == "number" && len(m.factors) > 0 && !slices.Contains(methods, methodPhone) {
		m.rt.Fatalf("%s is worth more than the text that has added it", id)
	}
}

func (m *ownerModel) addPendingPhone() {
	id, signIn := m.newID("pending"), drawKey(m.rt, m.stepUps)
	if signIn == "" || len(m.state.Phones) == MaxPhones {
		return
	}

	c := m.addPhone(id, fmt.Sprintf("+414455502%02d", m.serial))
	c.AddPhone.Guarded, c.AddPhone.SignIn = true, signIn
	m.want(Done, c)
	m.noteDependant(id, signIn)
}

// closeFactor ends what rests on a factor. spared is the step-up with which it has removed itself, if any.
func (m *ownerModel) closeFactor(closed, spared string) {
	maps.DeleteFunc(m.stepUps, func(id string, x modelStepUp) bool { return x.factor == closed && id != spared })
	maps.DeleteFunc(m.dependants, func(id, factor string) bool {
		switch {
		case m.suspended[id]:
			return false
		case strings.HasPrefix(id, "browser"):
			return factor == closed
		}
		return factor == closed && spared == ""
	})
}

func (m *ownerModel) removeFactor() {
	id, signIn := drawKey(m.rt, m.factors), drawKey(m.rt, m.stepUps)
	if id == "" {
		return
	}

	c := m.remove(id)
	c.Remove.SignIn = signIn
	if id == "number" {
		c = m.removePhone(id)
		c.EditPhone.Guarded, c.EditPhone.SignIn = true, signIn
	}

	isReplacement := func(other string) bool { return other != id && !m.suspended[other] }
	switch {
	case signIn == "":
		m.want(StepUp, c)
	case !slices.ContainsFunc(slices.Collect(maps.Keys(m.factors)), isReplacement):
		m.want(LastFactor, c)
	default:
		m.want(Done, c)
		if m.stepUps[signIn] != (modelStepUp{id, ForChange}) {
			signIn = ""
		}
		delete(m.factors, id)
		m.closeFactor(id, signIn)
	}
}

func (m *ownerModel) suspendAny() {
	if len(m.factors) == 0 {
		return
	}

	id := evenly(m.listCredentials()).Draw(m.rt, "credential")
	if m.suspended[id] {
		m.resumeWithAnyStepUp(id)
		return
	}

	m.suspend(id, false)
	m.suspended[id] = true
	if m.factors[id] {
		m.closeFactor(id, "")
	}
}

func (m *ownerModel) resumeWithAnyStepUp(id string) {
	signIn := drawKey(m.rt, m.stepUps)
	if signIn == "" {
		m.want(StepUp, m.resume(id))
		return
	}

	m.want(Done, citing(signIn, m.resume(id)))
	m.suspended[id] = false
}

func (m *ownerModel) loseDevice() {
	if !m.factors["device"] {
		return
	}

	c := m.lose("device", false)
	c.Lose.SignIn = drawKey(m.rt, m.stepUps)
	m.want(Done, c)

	delete(m.factors, "device")
	maps.DeleteFunc(m.stepUps, func(id string, x modelStepUp) bool { return id != c.Lose.SignIn || x.factor == "device" })

	// Suspensions keep only an unconfirmed phone, and the seed of an account without a factor.
	maps.DeleteFunc(m.dependants, func(id, _ string) bool {
		isRevoked := strings.HasPrefix(id, "browser") || (strings.HasPrefix(id, "seed") && len(m.factors) > 0)
		return isRevoked || !m.suspended[id]
	})
}

func (m *ownerModel) reportPassword() {
	m.want(Done, m.changePassword(ChangePassword{}))
	clear(m.stepUps)
	maps.DeleteFunc(m.dependants, func(id, _ string) bool {
		return !m.suspended[id] && !strings.HasPrefix(id, "browser")
	})
}

// tightenPolicy requires passkeys for a moment.
func (m *ownerModel) tightenPolicy() {
	m.state = m.state.ApplyTightenings(Tightenings{Codes: m.state.Tightenings.Codes + 1})
	clear(m.stepUps)
}
