package dirsync

import (
	"fmt"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

var laggingRules = Rules{InvitationLife: 7 * day, ReplicaLag: maxReplicaLag}

func createdBefore(age time.Duration) accountChange {
	return func(a *wire.AccountRow) { a.CreatedAt = now.Add(-age) }
}

func TestPlanOnALaggingReplica(t *testing.T) {
	const recently, earlier = 6*time.Hour - time.Second, 6 * time.Hour
	active := []directory.Person{newPerson("ann")}
	disabled := []directory.Person{newPerson("ann", barred(directory.ErrDisabled))}
	expired := []directory.Person{newPerson("ann", barred(directory.ErrEnded))}

	for name, c := range map[string]struct {
		people  []directory.Person
		account wire.AccountRow
		want    string
		held    Change
	}{
		"suspended recently":          {active, newAccount("ann", leftFor(recently)), "", Resume},
		"suspended earlier":           {active, newAccount("ann", leftFor(earlier)), "[resume] ann", ""},
		"missing, created recently":   {nil, newAccount("ann", createdBefore(recently)), "", Suspend},
		"missing, created earlier":    {nil, newAccount("ann", createdBefore(earlier)), "[suspend] ann", ""},
		"missing, already suspended":  {nil, newAccount("ann", createdBefore(recently), leftFor(time.Hour)), "", ""},
		"disabled, created recently":  {disabled, newAccount("ann", createdBefore(recently)), "[suspend] ann", ""},
		"expired, created recently":   {expired, newAccount("ann", createdBefore(recently)), "[suspend] ann", ""},
		"suspended, without a factor": {active, newAccount("ann", leftFor(recently), withoutFactor), "", Resume},
	} {
		plan := NewPlan(Listing{Members: c.people}, []wire.AccountRow{c.account}, laggingRules, now)

		var held Change
		if len(plan.Held) > 0 {
			held = plan.Held[0].Change
		}
		if got := summarise(plan); got != c.want || held != c.held {
			t.Errorf("%s: %q, holding %q; want %q, holding %q", name, got, held, c.want, c.held)
		}
	}
}

func TestHeldSuspensionsAreNoMassDeparture(t *testing.T) {
	accounts := []wire.AccountRow{newAccount("ann")}
	for i := range 50 {
		accounts = append(accounts, newAccount(fmt.Sprint("new", i), createdBefore(time.Hour)))
	}

	plan := NewPlan(Listing{}, accounts, laggingRules, now)
	if got := summarise(plan); got != "[suspend] ann" || plan.IsMassDeparture() || len(plan.Held) != 50 {
		t.Errorf("%q, with %d departures and %d held changes", got, plan.Vanished, len(plan.Held))
	}
}
