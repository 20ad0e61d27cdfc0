package machine

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
)

// Each node and each safe needs a module of its own. A TPM's serial is the hash of a key, so only the same TPM or a copy has it.
// Tokens can share a serial, as the partitions of one HSM do. So only their identity keys tell them apart.

// ModuleClash is the error for a node that shares its module with the safe or with another node.
type ModuleClash struct {
	Node   string
	Other  string // the other node; empty: the safe
	Serial string
}

func (c *ModuleClash) Error() string {
	if c.Other == "" {
		return fmt.Sprintf("node %s has the key or the TPM of the safe, and a node must not be able to pass the wrapping key on. "+
			"Give it a module of its own", c.Node)
	}
	return fmt.Sprintf("nodes %s and %s have modules with the same serial %s. That is one module or a copy of it, as in a cloned virtual "+
		"machine. Give %[1]s a module of its own. If it replaces %[2]s in a cluster that runs, remove that node or reject its proposal first",
		c.Node, c.Other, c.Serial)
}

// tpmSerial returns the serial of the member's TPM, or "" if its module is a PKCS#11 token.
func (m Member) tpmSerial() string {
	if strings.HasPrefix(m.Module, "tpm ") {
		return m.Serial
	}
	return ""
}

// HasModule reports whether the member's module is the one with this identity key (PKIX DER), or the TPM with this serial.
func (m Member) HasModule(key []byte, tpmSerial string) bool {
	return len(key) > 0 && bytes.Equal(m.IdentityKey, key) || tpmSerial != "" && m.tpmSerial() == tpmSerial
}

// CheckNewSafe returns a *ModuleClash if the rotation would make a node's module the safe, which is the offline module
// that holds the wrapping keys. Two cases always pass. One is a safe that doesn't change, because it may be needed to
// repair a cluster that was set up wrongly. The other is the first safe that a cluster names, because until then each
// of its nodes served as a safe.
func (q *RotateKey) CheckNewSafe() error {
	for _, holder := range q.Nodes {
		if q.Was != nil && !bytes.Equal(q.Was, q.Safe) && bytes.Equal(holder.Key, q.Safe) {
			return &ModuleClash{Node: holder.ID}
		}
	}
	return nil
}

// CheckDistinctModules returns a *ModuleClash if two members have the same module. Removed members don't count.
func CheckDistinctModules(members []Member) error {
	for i, member := range members {
		if clash := member.findClash(members[:i]); clash != nil && !member.Retired {
			return clash
		}
	}
	return nil
}

func (m Member) findClash(others []Member) *ModuleClash {
	for _, other := range others {
		if m.HasModule(other.IdentityKey, other.tpmSerial()) && other.ID != m.ID && !other.Retired {
			return &ModuleClash{Node: m.ID, Other: other.ID, Serial: m.Serial}
		}
	}
	return nil
}

// knownSafe is a safe that operators have approved.
type knownSafe struct {
	key       []byte
	tpmSerial string
	isInUse   bool // it is the present one, or has made a version of the wrapping key that isn't retired
}

// knownSafes lists every safe (offline module that holds the wrapping keys) that operators have approved: the present
// one, the one that created the cluster, and the one named in each key rotation.
func (s State) knownSafes() ([]knownSafe, error) {
	info, _, err := s.Cluster()
	if err != nil {
		return nil, err
	}
	wrapping, err := s.Wrapping()
	if err != nil {
		return nil, err
	}
	present, err := s.Safe()
	if err != nil {
		return nil, err
	}

	safes := []knownSafe{
		{key: present, isInUse: true}, {key: info.Safe, isInUse: slices.Contains(wrapping.Versions(), 1)},
	}
	if err := scanRecords(s, orderPrefix+"version/", func(_ string, order Proposal) {
		rotation := order.Act.RotateKey
		safes = append(safes, knownSafe{
			key: rotation.Safe, isInUse: slices.Contains(wrapping.Versions(), rotation.Version),
		})
	}); err != nil {
		return nil, err
	}

	for i := range safes {
		label, err := readOrZero[SafeLabel](s, safeLabelKey(safes[i].key))
		if err != nil {
			return nil, err
		}
		safes[i].tpmSerial = label.TPMSerial
	}
	return safes, nil
}

// MembersOnSafe returns the members whose module also is or was a safe, the module that holds the wrapping keys and
// should be offline. A removed member is still listed until that safe is replaced, and the versions of the wrapping key
// that it made are retired.
func (s State) MembersOnSafe() ([]Member, error) {
	safes, err := s.knownSafes()
	if err != nil {
		return nil, err
	}
	members, err := s.membersThatGotKeys()
	return slices.DeleteFunc(members, func(member Member) bool {
		return !slices.ContainsFunc(safes, func(k knownSafe) bool {
			return member.HasModule(k.key, k.tpmSerial) && (k.isInUse || !member.Retired)
		})
	}), err
}

// FindModuleClash checks whether a new node shares its module (HSM or TPM) with a safe, with a member, or with an
// approved node that may still join. It returns nil if the module isn't shared.
func (s State) FindModuleClash(member Member, now account.Time) (*ModuleClash, error) {
	safes, err := s.knownSafes()
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(safes, func(k knownSafe) bool { return member.HasModule(k.key, k.tpmSerial) }) {
		return &ModuleClash{Node: member.ID, Serial: member.Serial}, nil
	}

	others, err := s.Members()
	if err != nil {
		return nil, err
	}
	var approved []*ApproveNode
	if err := scanRecords(s, orderPrefix+"node/", func(_ string, p Proposal) { approved = append(approved, p.Act.ApproveNode) }); err != nil {
		return nil, err
	}

	for _, approval := range approved {
		outcome, err := s.Admittable(JoinHash(approval.Member, approval.Transport), approval.Member.ID, now)
		if err != nil {
			return nil, err
		}
		if outcome == account.Done {
			others = append(others, approval.Member)
		}
	}
	return member.findClash(others), nil
}

// FindProposedModuleClash is like FindModuleClash, but also compares with the nodes in open proposals. Those proposals
// aren't approved yet, so no replicated command may depend on the result.
func (s State) FindProposedModuleClash(member Member, now account.Time) (*ModuleClash, error) {
	if clash, err := s.FindModuleClash(member, now); err != nil || clash != nil {
		return clash, err
	}
	proposals, err := s.Proposals()
	var proposed []Member
	for _, proposal := range proposals {
		if proposal.Act.ApproveNode != nil && proposal.Open(now) {
			proposed = append(proposed, proposal.Act.ApproveNode.Member)
		}
	}
	return member.findClash(proposed), err
}

// refusesModule reports whether a node must be refused for a ModuleClash. That rule holds from levelModuleLabels on.
func (s State) refusesModule(member Member, now account.Time) (bool, error) {
	if holds, err := s.AtLeast(levelModuleLabels); err != nil || !holds {
		return false, err
	}
	clash, err := s.FindModuleClash(member, now)
	return clash != nil, err
}
