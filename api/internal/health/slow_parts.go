package health

import (
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/node"
)

// DescribeContacts returns what this node hears from each of the others, by their ids. So the status can name a node's slow
// part even if that part keeps the node from answering.
func (m *Monitor) DescribeContacts(status *node.ClusterStatus) map[string]*wire.NodeContact {
	members, contacts := m.node.Members.Status().Members, map[string]*wire.NodeContact{}
	i := slices.IndexFunc(members, func(member engine.MemberStatus) bool { return member.ID == status.Node })
	if i < 0 {
		return nil // this node is no member
	}

	now := members[i].LastContact
	for _, other := range members {
		if !other.IsHeard || other.ID == status.Node {
			continue
		}
		f := &facts{node: other.ID, members: members, hasTPM: status.Info.Kind == "tpm"}
		contacts[other.ID] = &wire.NodeContact{
			AgeMS: max(now.Sub(other.LastContact).Milliseconds(), 0), Ready: other.IsReady,
			Troubles: f.findTroublesOf(func(cause string) bool { return slices.Contains(fitnessCauses, cause) }),
		}
	}
	return contacts
}

// fitnessCauses are those whose rules need only a node's engine.Fitness.
var fitnessCauses = []string{"webhook-blocked", "disk-slow", "module-slow"}

// ownFitness returns that of f.node, or the zero value if it isn't known.
func (f *facts) ownFitness() *engine.Fitness {
	for _, m := range f.members {
		if m.ID == f.node && m.Fitness != nil {
			return m.Fitness
		}
	}
	return &engine.Fitness{}
}

// hasMember reports whether the Fitness of any member fits.
func (f *facts) hasMember(fits func(*engine.Fitness) bool) bool {
	return slices.ContainsFunc(f.members, func(m engine.MemberStatus) bool { return m.Fitness != nil && fits(m.Fitness) })
}

func checkDiskLatency(f *facts) []wire.Trouble {
	disk := f.ownFitness().Disk
	return f.warnOfNodeIf(disk.IsSlow(), wire.Trouble{
		Text: fmt.Sprintf("the disk takes %v for a write, and a sign-in needs several", disk.Usual.Round(time.Millisecond)),
		Fix:  `Stop other programs that load the disk, or replace it. See "A part is slow" in troubleshooting.md.`,
	})
}

// A health check that takes longer than this is reported. A healthy TPM behind /dev/tpmrm0 can need half a second.
const slowHSMCheck, slowTPMCheck = 250 * time.Millisecond, time.Second

func checkModuleLatency(f *facts) []wire.Trouble {
	fix := "Check the HSM's load, and the network to it."
	if f.rotation.isSpreading {
		fix = "A rotation is under way, and generating its transport key can keep an HSM busy. " +
			"Finish it with `strongroom ceremony`. If this persists, check the HSM's load and network."
	}

	limit := slowHSMCheck
	if f.hasTPM {
		limit, fix = slowTPMCheck, "Stop other programs that use the TPM, or update its firmware."
	}

	own := f.ownFitness()
	check := max(f.moduleCheck, own.Module.Worst)
	text := fmt.Sprintf("the TPM or HSM took %v for a health check, so sign-ins are slow", check.Round(time.Millisecond))
	if own.Module.IsSlow() {
		text = fmt.Sprintf("the TPM or HSM takes %v for a command, and a sign-in needs several",
			own.Module.Usual.Round(time.Millisecond))
	}
	return f.warnOfNodeIf(check > limit || f.hasMember(own.HasSlowerModule), wire.Trouble{Text: text, Fix: fix})
}

// findCutLinks reports the nodes that this one can't reach, although they are up.
func findCutLinks(f *facts) (all []wire.Trouble) {
	for _, m := range f.members {
		all = append(all, f.warnOfNodeIf(m.OnlyReachedBy != "", wire.Trouble{
			Subject: m.ID,
			Text:    fmt.Sprintf("it can't reach node %s at %s, although node %s can", m.ID, m.Address, m.OnlyReachedBy),
			Fix:     "Check the firewall, the routes and DNS between the two. Its log has the error, after \"a node is away\".",
		})...)
	}
	return all
}

func findSlowLinks(f *facts) (all []wire.Trouble) {
	for _, m := range f.members {
		all = append(all, f.warnOfNodeIf(m.SlowRoundTrip > 0, wire.Trouble{
			Subject: m.ID,
			Text:    fmt.Sprintf("it waits %v for each answer from node %s", m.SlowRoundTrip.Round(time.Millisecond), m.ID),
			Fix:     "Check the network between the two, and their load. If they are that far apart, raise cluster.heartbeat.",
		})...)
	}
	return all
}
