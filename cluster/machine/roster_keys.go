package machine

import (
	"bytes"
	"slices"

	"strongroom.internal/cluster/account"
)

// levelProvedKeys is the feature level from which a change of the operators waits for the signatures of those who stay.
const levelProvedKeys = account.LevelSafeDefaults

// ListKept returns the names of the operators whose keys are also in the next roster.
func (r *Roster) ListKept(next *Roster) (names []string) {
	for _, operator := range r.Operators {
		if slices.ContainsFunc(next.Operators, func(o Operator) bool { return bytes.Equal(o.Key, operator.Key) }) {
			names = append(names, operator.Name)
		}
	}
	return names
}

// MissingKeyProofs returns how many more of the operators who stay must sign a change of the operators, and who still can.
// Their signatures prove that enough keys work for the next approval. Otherwise, the signature of a leaver could leave
// a cluster with a forgotten passphrase, and without a quorum of operators. The count is 0 for all other proposals.
func (s State) MissingKeyProofs(p *Proposal) (count int, awaited []string, err error) {
	if p.Act.SetRoster == nil {
		return 0, nil, nil
	}
	isRequired, err := s.AtLeast(levelProvedKeys)
	if err != nil || !isRequired {
		return 0, nil, err
	}
	present, _, err := s.Roster()
	if err != nil {
		return 0, nil, err
	}

	next := &p.Act.SetRoster.Roster
	kept := present.ListKept(next)
	count = min(next.Approvals, len(kept))
	for _, name := range kept {
		if slices.Contains(p.Yes, name) {
			count--
		} else {
			awaited = append(awaited, name)
		}
	}

	if count <= 0 {
		return 0, nil, nil
	}
	return count, awaited, nil
}
