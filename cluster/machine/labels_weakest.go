package machine

import (
	"errors"
	"fmt"
	"slices"

	"strongroom.internal/cluster/account"
)

// SoftwareModule is a module in software that holds the cluster's keys, or has held them. A cluster is only as good as the weakest
// such module: somebody may have a copy of it.
type SoftwareModule struct {
	// Name is "node/" and an id, "safe/" and the SHA-256 of a safe's key, or "safe/copy" for a safe whose key isn't known.
	Name         string
	Node         string // its id; empty for a safe
	Former       bool   // the node was removed, or the safe isn't the approved one
	Acknowledged bool   // by an operator
}

// SoftwareModules lists the software modules that hold or have held the cluster's keys: nodes first, then safes. The
// result can differ between releases, so no command may depend on it: see Member.ShownLabels.
func (s State) SoftwareModules() (all []SoftwareModule, err error) {
	members, err := s.membersThatGotKeys()
	if err != nil {
		return nil, err
	}
	for _, member := range members {
		if member.ShownLabels().Kind == KindSoftware {
			all = append(all, SoftwareModule{Name: "node/" + member.ID, Node: member.ID, Former: member.Retired})
		}
	}
	safes, err := s.softwareSafes()
	if err != nil {
		return nil, err
	}
	all = append(all, safes...)
	for i := range all {
		if all[i].Acknowledged, err = readOrZero[bool](s, acknowledgedPrefix+all[i].Name); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (s State) softwareSafes() (all []SoftwareModule, err error) {
	present, err := s.Safe()
	if err != nil {
		return nil, err
	}
	wasCopied := false
	err = scanRecords(s, safeLabelPrefix, func(hash string, label SafeLabel) {
		wasCopied = wasCopied || label.EverInSoftware
		if label.Kind == KindSoftware {
			all = append(all, SoftwareModule{Name: "safe/" + hash, Former: safeLabelPrefix+hash != safeLabelKey(present)})
		}
	})
	if wasCopied && all == nil {
		all = []SoftwareModule{{Name: "safe/copy", Former: true}}
	}
	return all, err
}

// membersThatGotKeys is Members without the nodes that were approved, and removed before they had asked for the keys.
func (s State) membersThatGotKeys() (got []Member, err error) {
	members, err := s.Members()
	if err != nil {
		return nil, err
	}
	for _, member := range members {
		if member.Retired && !member.Joined {
			order, errOrder := s.Get([]byte(orderPrefix + "node/" + member.ID))
			held, errHeld := s.Get([]byte(heldPrefix + member.ID))
			if err := errors.Join(errOrder, errHeld); err != nil {
				return nil, err
			}
			if order != nil && held == nil {
				continue
			}
		}
		got = append(got, member)
	}
	return got, nil
}

// Limits on the list of software modules whose risk an operator acknowledges in one Remark.
const (
	MaxAcknowledged = 256
	maxModuleName   = 128 // bytes
)

func checkModuleNames(names []string) error {
	if len(names) > MaxAcknowledged || slices.ContainsFunc(names, func(n string) bool { return n == "" || len(n) > maxModuleName }) {
		return fmt.Errorf("a proposal can acknowledge at most %d software modules, with names of 1 to %d bytes",
			MaxAcknowledged, maxModuleName)
	}
	return nil
}

// addAcknowledgements extends a decision, so that it logs and stores an operator's acknowledgement of these software
// modules.
func (d *decision) addAcknowledgements(tx Tx, names []string) error {
	if known, err := (State{tx}).AtLeast(levelModuleLabels); err != nil || !known {
		d.outcome = account.RefusedByPolicy
		return err
	}
	for _, name := range names {
		d.moreEntries = append(d.moreEntries, entryDraft{operation: "acknowledge-software", subject: name})
	}
	d.write = func() {
		for _, name := range names {
			tx.Set([]byte(acknowledgedPrefix+name), Encode(true))
		}
	}
	return nil
}
