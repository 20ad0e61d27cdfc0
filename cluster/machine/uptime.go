package machine

import (
	"cmp"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// levelTimestamps is the feature level from which the leader commits a Timestamp each minute.
const levelTimestamps = 8

const (
	// MaxUptimeAfterRestore is how long a cluster can run, in total, before a restore loses the power to stop it.
	// It is also how long BeginEpoch.Overrides applies.
	MaxUptimeAfterRestore = dayLength
	// maxOutages is how many outages the state keeps. Beyond that, the shortest one counts as uptime.
	maxOutages = 64
	// maxTimestampSetback is how far a timestamp may be before the last one without counting as a clock correction. It
	// covers the clock steps that nodes follow without a confirmation.
	maxTimestampSetback account.Time = 3 * 60 * 1000
	// dayKeyLead is how long before a day the nodes publish their keys for it.
	dayKeyLead = dayLength / 4
)

// Uptime records when the cluster was running. It tells a real restore, which replaced a cluster that was down, from a
// practice restore or an abandoned one. All time up to Last counts as uptime, except the Outages. So whatever the record
// forgets can only keep the cluster running.
//
// The methods return a changed copy, and never write to Outages.
type Uptime struct {
	Last    account.Time `cbor:"1,keyasint,omitempty"` // when the cluster was last known to run
	Term    uint64       `cbor:"2,keyasint,omitempty"` // of the last Timestamp; 0: the record is an estimate
	Outages []Outage     `cbor:"3,keyasint,omitempty"` // since the operators' last approval, oldest first
}

// Outage is the time between the last timestamp before the cluster lost its quorum, and the first one afterwards.
type Outage struct {
	From account.Time `cbor:"1,keyasint"`
	To   account.Time `cbor:"2,keyasint"`
}

// CheckRestore returns nil if a restore may stop the cluster that has this record. Otherwise, the error says why the
// cluster keeps serving. Standing.CheckStop checks the restore's signatures.
func (u Uptime) CheckRestore(act *BeginEpoch, now account.Time) error {
	containsOff := func(outage Outage) bool { return outage.From < act.Off && act.Off < outage.To }
	wasDown := act.Off > u.Last || slices.ContainsFunc(u.Outages, containsOff)
	canOverride := act.Overrides && now-act.Off <= MaxUptimeAfterRestore

	switch {
	case act.Off > now:
		return fmt.Errorf("the restore is dated %s, which is in the future by the old node's clock", rfc3339(act.Off))
	case u.sumUptime(act.Off, now) > MaxUptimeAfterRestore:
		return fmt.Errorf("the old cluster has been in use for more than a day since the restore of %s",
			rfc3339(act.Off))
	case !wasDown && !canOverride:
		return fmt.Errorf("the old cluster was running when the restore began at %s, "+
			"or its operators have approved a proposal since", rfc3339(act.Off))
	}
	return nil
}

// sumUptime returns how long the cluster was running between two times.
func (u Uptime) sumUptime(from, to account.Time) account.Time {
	sum := max(min(to, u.Last)-from, 0)
	for _, outage := range u.Outages {
		sum -= max(min(outage.To, to)-max(outage.From, from), 0)
	}
	return sum
}

// AddRun adds a period in which the cluster ran without a break. If it begins after Last, the time between is an outage.
func (u Uptime) AddRun(from, to account.Time) Uptime {
	outages := slices.Clone(u.Outages)
	if u.Last != 0 && from > u.Last {
		outages = append(outages, Outage{From: u.Last, To: from})
	}
	u.Last, u.Outages = max(u.Last, to), outages

	for len(u.Outages) > 0 && u.sumUptime(u.Outages[0].To, u.Last) > MaxUptimeAfterRestore {
		u.Outages = u.Outages[1:]
	}
	if len(u.Outages) > maxOutages {
		shortest := slices.MinFunc(u.Outages, func(a, b Outage) int { return cmp.Compare(a.To-a.From, b.To-b.From) })
		u.Outages = slices.DeleteFunc(u.Outages, func(outage Outage) bool { return outage == shortest })
	}
	return u
}

// addTimestamp adds a timestamp with the time now.
func (u Uptime) addTimestamp(stamp *Timestamp, now account.Time) Uptime {
	switch {
	case now < u.Last-maxTimestampSetback: // the clocks were ahead, so an outage may never have happened
		u = Uptime{Last: now}
	case u.Term == 0: // the restarts of an upgrade are no outage
		u = u.addDayKey(account.DayOf(now+dayKeyLead)).AddRun(0, now)
	case stamp.FollowsOutage:
		u = u.AddRun(now, now)
	default:
		u = u.AddRun(0, now)
	}

	u.Term = stamp.Term
	return u
}

// addDayKey adds that the cluster has published a key for a day. A day without a key was an outage.
func (u Uptime) addDayKey(day uint32) Uptime {
	due := account.DayStart(day) - dayKeyLead
	if due > u.Last+dayLength {
		return u.AddRun(due, due)
	}
	return u.AddRun(0, due)
}

// addApproval adds that the operators have approved a proposal. They have chosen to continue with this cluster, so its
// earlier outages no longer justify a stop.
func (u Uptime) addApproval(at account.Time) Uptime {
	u.Outages = slices.DeleteFunc(slices.Clone(u.Outages), func(outage Outage) bool { return outage.From < at })
	return u.AddRun(0, at)
}

// Replay adds what a command from Raft's log shows. After a power cut, the state lacks the newest commands until the
// nodes have a leader again, and that lag must not pass for an outage.
func (u Uptime) Replay(encoded []byte) Uptime {
	if len(encoded) == 0 || encoded[0] == aboutAccount {
		return u
	}

	decoded, _ := decode(encoded) // a command that can't be decoded shows nothing
	switch cmd := decoded.(type) {
	case *LogCommand:
		if cmd.Timestamp != nil {
			return u.addTimestamp(cmd.Timestamp, cmd.Time)
		}
	case *Command:
		if cmd.PublishDay != nil && u.Term == 0 {
			return u.addDayKey(cmd.PublishDay.Key.Day)
		}
	}
	return u
}

// Uptime returns the record of when the cluster was running. Before the first Timestamp, it is an estimate from the
// nodes' daily keys and the stored proposals.
func (s State) Uptime() (Uptime, error) {
	uptime, found, err := readRecord[Uptime](s, uptimeRecord)
	if err != nil || found {
		return uptime, err
	}

	if err := s.DayKeys(func(_ string, key hsm.DayKey) { uptime = uptime.addDayKey(key.Day) }); err != nil {
		return uptime, err
	}
	roster, _, err := s.Roster()
	if err != nil {
		return uptime, err
	}
	proposals, err := s.Proposals()
	for _, proposal := range proposals {
		if proposal.isDoneByOperators(&roster) {
			uptime = uptime.addApproval(proposal.Ended)
		}
	}
	return uptime, err
}

// isDoneByOperators reports whether the proposal was carried out with the operators' M-of-N approval. Neither one
// operator of several nor a tenant's officers can overrule a restore.
func (p *Proposal) isDoneByOperators(roster *Roster) bool {
	isForOfficers := p.Act.ResetAccounts != nil || p.Act.LinkAccounts != nil
	return p.Outcome == account.Done.String() && !isForOfficers && p.Needed >= min(roster.Approvals, 2)
}

// Timestamp is the leader's statement that the cluster is running. It leaves no log entry, and needs no signature.
type Timestamp struct {
	Term uint64 `cbor:"1,keyasint"` // the leader's term in Raft
	// FollowsOutage is true if the leader has started, or has been without a quorum, since the last timestamp. The time
	// between two timestamps doesn't decide that. Otherwise, a clock that jumps ahead would look like an outage.
	FollowsOutage bool `cbor:"2,keyasint,omitempty"`
}

func (q *Timestamp) apply(tx Tx, cmd *LogCommand, _ Cluster) (Applied, error) {
	state := State{tx}
	if isKnown, err := state.AtLeast(levelTimestamps); err != nil || !isKnown {
		return Applied{}, err
	}
	uptime, err := state.Uptime()
	if err != nil {
		return Applied{}, err
	}
	logTime, err := state.correctedLogTime(account.Time(tx.LogHead().Time))
	if err != nil {
		return Applied{}, err
	}

	now := max(cmd.Time, logTime) // otherwise, a leader could date an outage back to an old practice restore
	tx.Set([]byte(uptimeRecord), Encode(uptime.addTimestamp(q, now)))
	return Applied{IsQuiet: true}, nil
}
