package machine

import (
	"bytes"
	"errors"
	"fmt"
)

// Equal reports whether two rosters have the same number, operators and approvals.
func (r *Roster) Equal(other *Roster) bool { return bytes.Equal(Encode(r), Encode(other)) }

// FollowChanges verifies a chain of changes of the operators, starting at r, and returns the resulting roster. Each
// change is an encoded Proposal, which the roster before it must have signed. The oldest change comes first. Those that
// precede the roster are passed over.
func (r Roster) FollowChanges(cluster string, changes [][]byte) (Roster, error) {
	for _, change := range changes {
		var proposal Proposal
		if err := Decode(change, &proposal); err != nil {
			return r, fmt.Errorf("reading a change of the operators: %w", err)
		}
		if proposal.Roster < r.Number {
			continue
		}

		if proposal.Act.SetRoster == nil {
			return r, fmt.Errorf("the proposal %q is not a change of the operators", proposal.ID)
		}
		if err := r.Verify(cluster, &proposal); err != nil {
			return r, fmt.Errorf("checking the change %q of the operators: %w", proposal.ID, err)
		}

		r = proposal.Act.SetRoster.Roster
		r.Number = proposal.Roster + 1
	}
	return r, nil
}

// RosterChanges returns the signed changes of the operators, for FollowChanges. After a restore, some can be missing.
func (s State) RosterChanges() (changes [][]byte, err error) {
	err = scanRecords(s, orderPrefix+"roster/", func(_ string, p Proposal) { changes = append(changes, Encode(p)) })
	return changes, err
}

// RecordsOfLaterChanges returns the records to add when a backup is restored: the signed changes of the operators that
// lead from the backup's list of operators to newest. With them, a second safe (offline HSM) can still learn the new
// operators after the restore. It returns nil if changes doesn't lead to newest.
func (s State) RecordsOfLaterChanges(newest *Roster, changes [][]byte) (map[string][]byte, error) {
	info, _, errInfo := s.Cluster()
	roster, _, errRoster := s.Roster()
	reached, refusal := roster.FollowChanges(info.ID, changes)
	if err := errors.Join(errInfo, errRoster); err != nil || refusal != nil || !reached.Equal(newest) {
		return nil, err
	}

	records := map[string][]byte{}
	for _, change := range changes {
		var proposal Proposal
		if Decode(change, &proposal) == nil && proposal.Roster == roster.Number+uint32(len(records)) {
			records[orderPrefix+rosterOrderName(proposal.Roster)] = change
		}
	}
	return records, nil
}
