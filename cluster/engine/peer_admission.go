package engine

import (
	"slices"

	"github.com/fxamacker/cbor/v2"
)

// A node that was away doesn't know the members that joined meanwhile, and one of them may lead. So the others show it
// admissions, in their answers to its pings: see package machine.

// maxAdmissionBytes bounds an admission, in bytes.
const maxAdmissionBytes = 256 << 10

// lookUpAdmissions returns the admissions of members. asked has their ids, CBOR.
func (r *Raft) lookUpAdmissions(asked []byte) (map[string][]byte, error) {
	var ids []string
	if r.fsm.states.signers == nil || cbor.Unmarshal(asked, &ids) != nil || len(ids) == 0 || len(ids) > maxMembers {
		return nil, nil
	}
	all := map[string][]byte{}
	return all, r.View(func(s Reader) (err error) {
		for _, id := range ids {
			if all[id], err = r.fsm.states.signers.Admission(s, id); err != nil {
				return err
			}
		}
		return nil
	})
}

// filterAdmittedMembers returns those of the members named by another node that may be members. unknown are the ids that this
// node's own Raft doesn't know.
func (r *Raft) filterAdmittedMembers(p *pong) (admitted []Member, unknown []string) {
	if applied, _ := r.fsm.appliedConfiguration(); p.ConfigIndex <= applied {
		return nil, nil
	}
	known := r.knownMembers()
	admitted = slices.DeleteFunc(p.Members, func(m Member) bool {
		if hasMember(known, m.ID) || r.fsm.states.signers == nil {
			return false
		}
		unknown = append(unknown, m.ID)
		admission := p.Admissions[m.ID]
		if len(admission) > maxAdmissionBytes {
			return true
		}
		var key []byte
		err := r.View(func(s Reader) (err error) {
			key, err = r.fsm.states.signers.Admitted(s, m.ID, admission)
			return err
		})
		if err != nil {
			r.cfg.Logger.Debug("another node reports a member that this node doesn't know", "node", m.ID, "error", err)
			return true
		}
		if key != nil {
			r.watch.mu.Lock()
			defer r.watch.mu.Unlock()
			r.watch.keys[m.ID] = key
		}
		return false
	})
	return admitted, unknown
}
