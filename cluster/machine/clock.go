package machine

import (
	"fmt"
	"maps"
	"slices"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/memo"
)

// Times in the state don't run backwards. Otherwise, a leader could date commands back to skip a wait. But if all clocks
// were ahead and are corrected, everything would stand still until they caught up. So each node whose clock is behind
// the state signs that, and a majority sets the state's time back. Only the log keeps the later time.

// levelClockCorrections is the feature level from which a node may propose CorrectClock.
const levelClockCorrections = 8

// maxKeptCorrections is how many clock corrections the state keeps. The log has all of them.
const maxKeptCorrections = 100

// Clock is the record of the cluster's clock corrections.
type Clock struct {
	Count       uint32                  `cbor:"1,keyasint,omitempty"` // of all corrections so far
	Corrections []audit.ClockCorrection `cbor:"2,keyasint,omitempty"` // the newest ones, oldest first

	// Pending is the next correction, for which only the nodes in Voters have signed so far.
	Pending audit.ClockCorrection `cbor:"3,keyasint,omitzero"`
	Voters  []string              `cbor:"4,keyasint,omitempty"`

	// Reached has, by a correction's number, the time that the wrong clocks had reached, from account.LevelErrorDates on.
	// Its From can be that of an earlier, larger error.
	Reached map[uint32]account.Time `cbor:"5,keyasint,omitempty"`
}

var decodedClocks memo.Memo[Clock]

// Clock returns the record of the cluster's clock corrections. Don't write to its slices or its map.
func (s State) Clock() (Clock, error) {
	raw, err := s.Get(clockKey)
	if err != nil || raw == nil {
		return Clock{}, err
	}
	return decodeCached(&decodedClocks, raw)
}

// latestWrongTime returns the furthest time from which the clocks were ever set back, or 0 if they never were.
func (c *Clock) latestWrongTime() account.Time {
	if len(c.Corrections) == 0 {
		return 0
	}
	return account.Time(c.Corrections[len(c.Corrections)-1].From)
}

// correctAccount adjusts an account for the corrections since it was stored.
func (c *Clock) correctAccount(state *account.State) *account.State {
	for i, correction := range c.Corrections {
		number := c.Count - uint32(len(c.Corrections)-1-i)
		state = state.CorrectClock(account.ClockCorrection{
			Number: number, To: account.Time(correction.To), From: c.Reached[number],
		})
	}
	return state
}

// EntryTime returns the time that a new log entry states. After a clock correction, it stands still until the clocks
// have caught up.
func (s State) EntryTime(now account.Time) (account.Time, error) {
	clock, err := s.Clock()
	return max(now, clock.latestWrongTime()), err
}

// correctedLogTime returns when the log's last entry was written, given the time that it states. While that time stands
// still after a correction, the last checkpoint's is the best estimate.
func (s State) correctedLogTime(logTime account.Time) (account.Time, error) {
	clock, err := s.Clock()
	if err != nil || clock.Count == 0 || logTime > clock.latestWrongTime() {
		return logTime, err
	}
	intent, err := s.Intent()
	return intent.Time, err
}

// CorrectedLogTime tells the engine when the log's last entry was written, given the time that it states.
func (*Machine) CorrectedLogTime(reader Reader, logTime int64) (int64, error) {
	corrected, err := State{reader}.correctedLogTime(account.Time(logTime))
	return int64(corrected), err
}

// FindClockError returns the vote that a node with the time now should sign, or nil if the state isn't ahead of that
// time, or the node has already voted.
func (s State) FindClockError(node string, now, logTime account.Time) (*CorrectClock, error) {
	if isKnown, err := s.AtLeast(levelClockCorrections); err != nil || !isKnown {
		return nil, err
	}
	intent, err := s.Intent()
	if err != nil {
		return nil, err
	}
	latest, err := s.correctedLogTime(logTime)
	if latest = max(latest, intent.Time); err != nil || latest <= now+account.MaxLag {
		return nil, err
	}

	clock, err := s.Clock()
	if err != nil || clock.Pending.From == int64(latest) && slices.Contains(clock.Voters, node) {
		return nil, err
	}
	correction := audit.ClockCorrection{From: int64(latest), To: int64(now), Since: int64(now)}
	return &CorrectClock{Number: clock.Count + 1, Correction: correction}, nil
}

// CorrectClock is a node's signed vote that the state's time is ahead of its clock. The vote that makes a majority
// carries out the correction.
type CorrectClock struct {
	Number     uint32                `cbor:"1,keyasint"` // the first correction has 1
	Correction audit.ClockCorrection `cbor:"2,keyasint"`
	Signature  []byte                `cbor:"3,keyasint"` // of Text, with the node's log key
}

// Text returns what the node signs.
func (q *CorrectClock) Text(trustDomain string) []byte {
	return fmt.Appendf(nil, "strongroom clock correction v1\n%s\n%d\n%s\n", trustDomain, q.Number, q.Correction)
}

func (q *CorrectClock) apply(tx Tx, cmd *LogCommand, info Cluster) (Applied, error) {
	state, logTime := State{tx}, account.Time(tx.LogHead().Time)
	expected, err := state.FindClockError(cmd.Node, cmd.Time, logTime)
	if err != nil || expected == nil || !q.agreesWith(expected) {
		return Applied{}, err
	}
	voters, err := state.votersByID()
	if err != nil || !voters[cmd.Node].hasSigned(info.TrustDomain, q.Text(info.TrustDomain), q.Signature) {
		return Applied{}, err
	}

	clock, err := state.Clock()
	if err != nil {
		return Applied{}, err
	}
	clock.addVote(cmd, voters)
	if len(clock.Voters) < audit.Majority(len(voters)) {
		tx.Set([]byte(clockRecord), Encode(clock))
		return Applied{}, nil
	}

	intent, err := state.Intent()
	if err != nil {
		return Applied{}, err
	}
	if err := backdateApprovals(tx, clock.Pending); err != nil {
		return Applied{}, err
	}
	if err := backdateKeyUses(tx, account.Time(clock.Pending.To)); err != nil {
		return Applied{}, err
	}
	recordsReached, err := state.AtLeast(account.LevelErrorDates)
	if err != nil {
		return Applied{}, err
	}
	correction := clock.finishPending(recordsReached)
	intent.Time = account.Time(correction.To) // so the next checkpoint is due
	tx.Set([]byte(intentRecord), Encode(intent))
	tx.Set([]byte(clockRecord), Encode(clock))

	entry := &audit.Entry{
		Time: int64(cmd.Time), Node: cmd.Node, Operation: audit.OpCorrectClock,
		Outcome: account.Done.String(), Detail: correction.String(),
	}
	return Applied{Entries: []*audit.Entry{entry}}, nil
}

// backdateApprovals moves the expiry of proposals and of permissions to join back with the clocks. So each keeps the
// time that it had left, and an expired one stays expired.
func backdateApprovals(tx Tx, correction audit.ClockCorrection) error {
	now, step := account.Time(correction.To), account.Time(correction.From-correction.To)
	proposals, err := State{tx}.Proposals()
	if err != nil {
		return err
	}
	tokens := map[string]token{}
	if err := scanRecords(tx, tokenPrefix, func(hash string, stored token) { tokens[hash] = stored }); err != nil {
		return err
	}

	for _, proposal := range proposals {
		if proposal.Expiry() <= now {
			continue
		}
		proposal.Shortened += step
		if approval := proposal.Act.ApproveNode; approval != nil {
			approval.Until -= step // it isn't signed
		}

		// Closed proposals must sort before new ones. An open one keeps its date, from which a help desk derives links.
		if !proposal.Open(now) {
			proposal.Opened, proposal.Ended = min(proposal.Opened, now), min(proposal.Ended, now)
		}
		tx.Set([]byte(proposalPrefix+proposal.ID), Encode(proposal))
	}

	for _, hash := range slices.Sorted(maps.Keys(tokens)) {
		if expires := tokens[hash].Expires; expires >= now {
			tx.Set([]byte(tokenPrefix+hash), Encode(token{Expires: expires - step}))
		}
	}
	return nil
}

// agreesWith reports whether a vote is about the present state, and its command isn't dated before the signed time.
func (q *CorrectClock) agreesWith(expected *CorrectClock) bool {
	signed := q.Correction
	return q.Number == expected.Number && signed.From == expected.Correction.From &&
		signed.Since <= signed.To && signed.To <= expected.Correction.To
}

// addVote counts a valid vote. The latest times win, so that one node can't set the time back further than the others.
func (c *Clock) addVote(cmd *LogCommand, voters map[string]Member) {
	signed := cmd.CorrectClock.Correction
	if c.Pending.From != signed.From {
		c.Pending, c.Voters = audit.ClockCorrection{From: signed.From}, nil
	}

	c.Pending.To = max(c.Pending.To, int64(cmd.Time))
	c.Pending.Since = max(c.Pending.Since, signed.Since)
	wasRemoved := func(id string) bool { return voters[id].ID == "" }
	c.Voters = append(slices.DeleteFunc(slices.Clone(c.Voters), wasRemoved), cmd.Node)
}

// finishPending adds the pending correction to the list, and returns it.
func (c *Clock) finishPending(recordsReached bool) audit.ClockCorrection {
	correction := c.Pending
	correction.From = max(correction.From, int64(c.latestWrongTime()))

	all := append(slices.Clone(c.Corrections), correction)
	next := Clock{Count: c.Count + 1, Corrections: all[max(len(all)-maxKeptCorrections, 0):]}
	if recordsReached {
		next.Reached = map[uint32]account.Time{next.Count: account.Time(c.Pending.From)}
		maps.Copy(next.Reached, c.Reached)
		delete(next.Reached, next.Count-maxKeptCorrections)
	}

	*c = next
	return correction
}
