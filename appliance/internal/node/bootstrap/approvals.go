package bootstrap

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hiddeco/sshsig"

	"strongroom.internal/cluster/machine"
)

// restoreSource is the state from which a restored cluster continues.
type restoreSource struct {
	cluster string // id
	roster  machine.Roster
	act     machine.BeginEpoch

	rosterChanges [][]byte         // that lead from a backup's roster to roster
	members       []machine.Member // nil while the backup isn't opened
}

// errTooFewApprovals: all signatures are good, and more operators have to sign.
var errTooFewApprovals = errors.New("too few operators have approved the restore")

// checkApprovals reads files with the signatures of operators, and adds them to the order, together with the text that they sign.
// It returns nil only if enough different operators have signed this order for this cluster.
func (from *restoreSource) checkApprovals(p *machine.Proposal, paths []string, read func(path string) ([]byte, error)) error {
	text, err := from.roster.OrderText(from.cluster, p)
	if err != nil {
		return err
	}
	p.Text, p.Signatures = text, map[string][]byte{}
	for _, path := range paths {
		raw, err := read(path)
		if err != nil {
			return fmt.Errorf("reading an approval: %w", err)
		}
		s, err := sshsig.Unarmor(raw)
		if err != nil {
			return fmt.Errorf("reading the approval %s: it is not a signature that ssh-keygen -Y sign has made", path)
		}
		i := slices.IndexFunc(from.roster.Operators, func(w machine.Operator) bool { return w.Signed(machine.ActNamespace, text, s.Marshal()) == nil })
		if i < 0 {
			return fmt.Errorf("the approval %s is for another text, or not by an operator", path)
		}
		p.Signatures[from.roster.Operators[i].Name] = s.Marshal()
	}
	for _, w := range from.roster.Operators {
		if p.Signatures[w.Name] != nil {
			p.Yes = append(p.Yes, w.Name)
		}
	}
	if from.roster.Verify(from.cluster, p) != nil {
		return errTooFewApprovals
	}
	return nil
}
