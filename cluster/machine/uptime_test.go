package machine

import (
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// uptimeStart is noon on some day. The tests count minutes from there.
const uptimeStart = 20_000*dayLength + dayLength/2

const minutesPerDay = 24 * 60

func atMinute(minute int) account.Time { return uptimeStart + account.Time(minute)*60_000 }

// uptimeEvent is something that happens to a cluster's state.
type uptimeEvent func(*testing.T, memory, council)

func stampAt(minute int, followsOutage bool) uptimeEvent {
	return func(t *testing.T, m memory, _ council) {
		cmd := LogCommand{Time: atMinute(minute), Timestamp: &Timestamp{Term: 1, FollowsOutage: followsOutage}}
		machine := Machine{LogChanged: func() { t.Error("a timestamp wakes the log's signer") }}

		if applied := must(machine.Apply(m, cmd.Encode())); !applied.IsQuiet || applied.Entries != nil {
			t.Errorf("a timestamp isn't quiet: %+v", applied)
		}
	}
}

func runUntil(minute int) uptimeEvent { return stampAt(minute, false) }
func returnAt(minute int) uptimeEvent { return stampAt(minute, true) }

func publishKeys(days ...uint32) uptimeEvent {
	return func(_ *testing.T, m memory, _ council) {
		for _, day := range days {
			day += account.DayOf(uptimeStart)
			m[dayKeyRecord(day, "n1")] = Encode(hsm.DayKey{Day: day})
		}
	}
}

func approveAt(minute int, act Command, operators ...string) uptimeEvent {
	return func(t *testing.T, m memory, c council) {
		propose := &Propose{ID: idOf("act"), By: "alice", Until: atMinute(minute + 60), Act: act}
		m.apply(t, Command{Time: atMinute(minute), Propose: propose})

		for _, name := range operators {
			if got := m.approve(t, c, name, m.readProposal(t, "act")); got != account.Done {
				t.Fatalf("the approval of %s: %v", name, got)
			}
		}
	}
}

func TestRestoreStopsOnlyAClusterThatWasDown(t *testing.T) {
	const stops, wasRunning, isOld = "<nil>", "was running", "more than a day"
	const day, months = minutesPerDay, 150 * minutesPerDay
	type events = []uptimeEvent

	start, approve := runUntil(0), approveAt(70, sevenDays, "alice", "bob")
	suspend := approveAt(70, Command{SuspendTenant: &SuspendTenant{Tenant: "acme"}}, "alice")
	flapping := events{start, returnAt(60)}
	for i := range 3 * maxOutages {
		flapping = append(flapping, returnAt(61+i))
	}

	// Each restore begins at minute 30.
	for name, c := range map[string]struct {
		events          events
		plain, override string
	}{
		"still down":                    {events{start}, stops, stops},
		"back for minutes":              {events{start, returnAt(60), runUntil(70)}, stops, stops},
		"back after months":             {events{start, returnAt(months), runUntil(months + 10)}, stops, stops},
		"back with many short outages":  {flapping, stops, stops},
		"back for more than a day":      {events{start, returnAt(60), runUntil(61 + day)}, isOld, isOld},
		"idle":                          {events{start, runUntil(31)}, wasRunning, stops},
		"idle for months":               {events{start, runUntil(months)}, isOld, isOld},
		"down before":                   {events{start, returnAt(29), runUntil(31)}, wasRunning, stops},
		"down afterwards":               {events{start, runUntil(31), returnAt(90)}, wasRunning, stops},
		"down for months afterwards":    {events{start, runUntil(31), returnAt(months)}, wasRunning, wasRunning},
		"approved since":                {events{start, returnAt(60), approve}, wasRunning, stops},
		"approved before the timestamp": {events{start, approve, returnAt(71)}, wasRunning, stops},
		"half approved since":           {events{start, returnAt(60), approveAt(70, sevenDays, "bob")}, stops, stops},
		"one operator's act since":      {events{start, returnAt(60), suspend}, stops, stops},

		"a clock jump":                     {events{start, runUntil(600)}, wasRunning, stops},
		"a corrected start in the future":  {events{start, returnAt(60), runUntil(200), runUntil(140)}, wasRunning, stops},
		"down after a corrected jump":      {events{start, runUntil(months), runUntil(10), returnAt(60)}, stops, stops},
		"a small step back after a return": {events{start, returnAt(60), runUntil(59)}, stops, stops},
		"a backdated outage":               {events{start, approve, runUntil(10), returnAt(80)}, wasRunning, stops},

		"daily keys, still down":            {events{publishKeys(0)}, stops, stops},
		"daily keys, back after days":       {events{publishKeys(0, 3)}, stops, stops},
		"daily keys, upgraded while down":   {events{publishKeys(0), returnAt(3 * day)}, stops, stops},
		"daily keys, idle":                  {events{publishKeys(0, 1)}, wasRunning, stops},
		"daily keys, idle for months":       {events{publishKeys(149, 150)}, isOld, isOld},
		"daily keys, approved since":        {events{publishKeys(0), approve}, wasRunning, stops},
		"daily keys, restarted for upgrade": {events{publishKeys(0), returnAt(60)}, wasRunning, stops},
	} {
		t.Run(name, func(t *testing.T) {
			m, operators := founded(t)
			m[policyPrefix+"acme"] = Encode(account.Policy{})
			for _, event := range c.events {
				event(t, m, operators)
			}
			uptime := must(State{m}.Uptime())
			if len(uptime.Outages) > maxOutages {
				t.Errorf("the state keeps %d outages", len(uptime.Outages))
			}

			now := max(uptime.Last, atMinute(40))
			for overrides, want := range map[bool]string{false: c.plain, true: c.override} {
				err := uptime.CheckRestore(&BeginEpoch{Off: atMinute(30), Overrides: overrides}, now)
				if !strings.Contains(fmt.Sprint(err), want) {
					t.Errorf("with the override %t, the refusal is %v; want %q", overrides, err, want)
				}
			}
		})
	}
}

func TestRestoreFromTheFutureStopsNobody(t *testing.T) {
	uptime := Uptime{Last: atMinute(0)}
	for _, overrides := range []bool{false, true} {
		if uptime.CheckRestore(&BeginEpoch{Off: atMinute(2), Overrides: overrides}, atMinute(1)) == nil {
			t.Errorf("with the override %t, a lab whose clock is ahead stops the cluster", overrides)
		}
	}
}

func TestUptimeReplaysWhatTheStateLacks(t *testing.T) {
	nextKey := Command{PublishDay: &PublishDay{Key: hsm.DayKey{Day: account.DayOf(uptimeStart) + 1}}}
	stamp := LogCommand{Time: atMinute(31), Timestamp: &Timestamp{Term: 1}}

	for name, command := range map[string][]byte{"daily key": nextKey.Encode(), "timestamp": stamp.Encode()} {
		uptime := Uptime{Last: atMinute(0)}.Replay([]byte("garbage")).Replay(command)
		if uptime.CheckRestore(&BeginEpoch{Off: atMinute(30)}, atMinute(minutesPerDay)) == nil {
			t.Errorf("a %s in Raft's log doesn't count", name)
		}
	}
}

func TestTimestampNeedsTheLeader(t *testing.T) {
	cmd := LogCommand{Time: uptimeStart, Node: "n2", Timestamp: &Timestamp{Term: 1}}
	if new(Machine).Check(cmd.Encode(), "n2", int64(uptimeStart)) == nil {
		t.Error("a follower may propose a timestamp")
	}
}
