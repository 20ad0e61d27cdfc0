package node_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/hsmtest"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
	"strongroom.internal/tests/long"
)

// priors are all earlier settings in the state of a tenant, by day: what a backup has.
func (r *rig) priors(t *testing.T, tenant string) map[uint32]machine.Prior {
	t.Helper()
	priors, err := node.View(r.Node.Node, func(s machine.State) (map[uint32]machine.Prior, error) {
		days, err := s.PriorDays()
		found := map[uint32]machine.Prior{}
		for _, day := range days {
			err = errors.Join(err, s.Priors(day, func(of, _ string, p machine.Prior) {
				if of == tenant {
					found[day] = p
				}
			}))
		}
		return found, err
	})
	if err != nil {
		t.Fatal(err)
	}
	return priors
}

// Earlier settings can be read for two weeks. Then the module destroys their key, and they open from no backup.
func TestEarlierSettingsDieOnTime(t *testing.T) {
	r, tenant := newRig(t), newTenant()
	r.connect(t, tenant, machine.ToGateway) // so a phone can be confirmed
	r.openEnrolment(t, tenant)
	r.create(t, tenant, "alice")
	r.phone(t, tenant, "alice", "p1", "+14155550101")
	r.enrol(t, tenant, "alice", "mac")
	settings := []byte("mother's maiden name?")
	var day uint32
	var sealed []byte
	nodetest.Eventually(t, func() (err error) { // a new node makes its key of the day first
		day = account.DayOf(r.Time())
		sealed, err = r.SealPrior(day, tenant, "alice", hsm.NewSecret(bytes.Clone(settings)))
		return err
	})
	state, _ := r.do(t, tenant, "alice", func(c *account.Command) {
		c.Protect = &account.Protect{Own: "mac", Link: make([]byte, account.LinkSize), Prior: sealed, PriorDay: day}
	})
	backup := r.priors(t, tenant)
	if len(backup) != 1 || bytes.Contains(backup[day].Box, settings) || len(backup[day].Slots) != 1 {
		t.Fatalf("the state has %+v", backup)
	}
	r.wait(14*24*time.Hour - time.Minute)
	opened, err := r.OpenPrior(t.Context(), tenant, "alice", state)
	if err != nil || !bytes.Equal(opened.Reveal(), settings) {
		t.Fatalf("on the last day: %v", err)
	}
	r.wait(24*time.Hour + 3*time.Minute)
	nodetest.Eventually(t, func() error {
		days, err := r.Pool.DayKeys(t.Context())
		if err == nil && slices.ContainsFunc(days, func(d uint32) bool { return d <= day }) {
			err = fmt.Errorf("the module has still the keys of %v", days)
		}
		return err
	})
	if left := r.priors(t, tenant); len(left) != 0 {
		t.Errorf("the state has still %+v", left)
	}
	if opened, err := r.OpenPrior(t.Context(), tenant, "alice", state); err != nil || opened != nil {
		t.Errorf("after that: %v, %v; want none", opened, err)
	}
	for d := day - 20; d <= day+20; d++ {
		if _, err := r.Pool.OpenDay(t.Context(), d, backup[day].Slots[0].Sealed); err == nil {
			t.Errorf("the key of day %d opens a backup", int(d)-int(day))
		}
	}
	for _, operation := range []string{"create-prior-key", "destroy-prior-key"} {
		if len(r.search(t, node.LogQuery{Query: operationQuery(operation)})) == 0 {
			t.Errorf("no entry says %s", operation)
		}
	}
}

// daysInTPM is a module whose keys of days are in a TPM.
type daysInTPM struct {
	node.Module
	tpm *hsm.Pool
}

func (m daysInTPM) CreateDayKey(ctx context.Context, day uint32) (hsm.DayKey, error) {
	return m.tpm.CreateDayKey(ctx, day)
}
func (m daysInTPM) DayKeys(ctx context.Context) ([]uint32, error) { return m.tpm.DayKeys(ctx) }
func (m daysInTPM) OpenDay(ctx context.Context, day uint32, sealed []byte) (*hsm.Secret, error) {
	return m.tpm.OpenDay(ctx, day, sealed)
}

func (m daysInTPM) DestroyDayKey(ctx context.Context, day uint32) error {
	return m.tpm.DestroyDayKey(ctx, day)
}

// rigOnChip is a node of its own, whose keys of days are in a chip.
func rigOnChip(t *testing.T, chip swtpm.Chip) *rig {
	t.Helper()
	officer, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	backend, err := tpm.Open(t.Context(), tpm.Config{Path: swtpm.New(t).As(t, chip).Path, Approval: &officer.PublicKey})
	if err != nil {
		t.Fatal(err)
	}
	// A ping would wait for all commands of a day's key, and on a busy machine that is longer than it may take.
	pool, r := hsmtest.Start(t, hsmtest.Rig{}, backend, hsm.PoolConfig{PingEvery: time.Hour}).Pool, &rig{}
	r.Node = nodetest.New(t, func(c *node.Config) {
		c.Now = func() time.Time { return time.Now().Add(time.Duration(r.ahead.Load())) }
		c.Pool = daysInTPM{c.Pool, pool}
	})
	return r
}

// An account is protected on each day, on a chip with 8 counters. A day takes a second, so only a long run has 30 of them.
func TestEarlierSettingsOfEachDayFitIntoAnInfineon(t *testing.T) {
	r, tenant := rigOnChip(t, swtpm.Chips["Infineon"]), newTenant()
	r.connect(t, tenant, machine.ToGateway)
	r.openEnrolment(t, tenant)
	var states []*account.State
	for i := range long.Times(2, 30) {
		name := fmt.Sprint("person-", i)
		r.create(t, tenant, name)
		r.phone(t, tenant, name, "p1", fmt.Sprintf("+141555501%02d", i))
		r.enrol(t, tenant, name, "mac")
		var day uint32
		var sealed []byte
		nodetest.Eventually(t, func() (err error) {
			day = account.DayOf(r.Time())
			sealed, err = r.SealPrior(day, tenant, name, hsm.NewSecret([]byte(name)))
			return err
		})
		state, _ := r.do(t, tenant, name, func(c *account.Command) {
			c.Protect = &account.Protect{Own: "mac", Link: make([]byte, account.LinkSize), Prior: sealed, PriorDay: day}
		})
		states = append(states, state)
		for j := max(0, i-13); j <= i; j++ {
			name := fmt.Sprint("person-", j)
			if opened, err := r.OpenPrior(t.Context(), tenant, name, states[j]); err != nil || opened == nil || string(opened.Reveal()) != name {
				t.Fatalf("on day %d, the settings of day %d: %v", i, j, err)
			}
		}
		if days, err := r.Pool.DayKeys(t.Context()); err != nil || days[0] < day-16 {
			t.Fatalf("on day %d (%d), the TPM has the keys of %v, %v", i, day, days, err)
		}
		r.wait(24 * time.Hour)
	}
}

func TestStatusSaysWhyThereIsNoKeyOfTheDay(t *testing.T) {
	full := swtpm.Chips["Infineon"]
	full.Counters = 0
	r := rigOnChip(t, full)
	nodetest.Eventually(t, func() error {
		s, err := r.Status(t.Context())
		if err == nil && !strings.Contains(s.DayKeyProblem, "no room for another NV counter") {
			err = fmt.Errorf("the status says %q", s.DayKeyProblem)
		}
		return err
	})
}
