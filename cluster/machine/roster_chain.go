package machine

import (
	"bytes"
	"fmt"
)

// Equal reports whether two rosters have the same number, operators and approvals.
func (r *Roster) Equal(other *Roster) bool { return bytes.Equal(Encode(r), Encode(other)) }

// FollowChanges returns the newest successor of a roster. Each change is an encoded Proposal, which the roster before it
// must have signed. The oldest change comes first. Those that precede the roster are passed over.
func (r Roster) FollowChanges(cluster string, changes [][]byte) (Roster, error) {
	for _, change := range changes {
		var p Proposal
		if err := Decode(change, &p); err != nil {
			return r, fmt.Errorf("reading a change of the operators: %w", err)
		}
		if p.Roster < r.Number {
			continue
		}

		if p.Act.SetRoster == nil {
			return r, fmt.Errorf("the proposal %q is not a change of the operators", p.ID)
		}
		if err := r.Verify(cluster, &p); err != nil {
			return r, fmt.Errorf("checking the change %q of the operators: %w", p.ID, err)
		}

		r = p.Act.SetRoster.Roster
		r.Number = p.Roster + 1
	}
	return r, nil
}

// RosterChanges returns the signed changes of the operators, for FollowChanges. After a restore, some can be missing.
func (s State) RosterChanges() (changes [][]byte, err error) {
	err = scanRecords(s, orderPrefix+"roster/", func(_ string, p Proposal) { changes = append(changes, Encode(p)) })
	return changes, err
}
