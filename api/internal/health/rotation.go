package health

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// rotationFacts are about rotations of keys. They are empty in a cluster that has had none.
type rotationFacts struct {
	isSpreading bool // nodes wait for a new version of the wrapping key
	isResealing bool // seeds wait to be re-wrapped under the active version

	// The rest is about rotations of all keys.
	next          uint32 // the version that isn't active yet
	isInterrupted bool   // by a restore
	trusted       machine.KeySets
	isEndApproved bool
	holders       []node.RootHolder
	webhooks      [][2]string // tenant and destination of those that are exposed
	leftovers     node.Leftovers
}

func (r *rotationFacts) read(s machine.State, now account.Time) error {
	w, errWrapping := s.Wrapping()
	next, errNext := s.NextKeySet()
	sets, errSets := s.KeySets()
	r.isSpreading, r.isResealing = w.Next != 0, w.Cursor != nil
	r.next, r.isInterrupted = next.Version, next.Version != w.Next
	if err := errors.Join(errWrapping, errNext, errSets); err != nil || len(sets) == 1 {
		return err
	}
	var errOrder, errHolders error
	r.trusted = sets.Trusted()
	_, r.isEndApproved, errOrder = s.AuthorityOrder()
	r.holders, errHolders = node.ListRootHolders(s, now)
	return errors.Join(errOrder, errHolders, s.ExposedWebhooks(func(tenant, destination string) {
		r.webhooks = append(r.webhooks, [2]string{tenant, destination})
	}))
}

// checkRotationFinished names the next step of a rotation.
func checkRotationFinished(f *facts) []wire.Trouble {
	r := &f.rotation
	t := wire.Trouble{
		Text: "the CA's old root is still trusted, and anyone with its key can impersonate a node",
		Fix:  "Run `strongroom ceremony`.",
	}
	switch {
	case r.next != 0 && r.isInterrupted:
		t.Text, t.Fix = "a restore has interrupted the rotation of all keys, and the old ones are in use", "Run `strongroom key rotate --all`."
	case r.next != 0:
		t.Text = fmt.Sprintf("version %d of all keys is approved, and the old ones are still in use", r.next)
	case r.isResealing:
		t.Text = "a rotation is half done: not all seeds are re-wrapped, and a restore needs a safe with the old and the new key"
		t.Fix = "Run `strongroom ceremony`. If it says that the safe is too old, first run `strongroom key copy` from the other safe."
	case !r.isEndApproved:
		t.Fix = "When all clients have the new root, run `strongroom key retire authority`."
	}
	return warnIf(r.next != 0 || r.isResealing || len(r.trusted) > 1, t)
}

// unreportedRootsWarning is how long after the end of a root those are named who have never told which roots they have.
const unreportedRootsWarning = 7 * oneDay

func findOutdatedRoots(f *facts) (all []wire.Trouble) {
	const file = "the file authority.pem from the data directory of a node"
	for _, h := range f.rotation.holders {
		certifying, newest := f.rotation.trusted[0], f.rotation.trusted.Active()
		t := wire.Trouble{Subject: h.Identity, Severity: wire.SeverityWarning}
		switch {
		case newest.Version != certifying.Version && h.Roots.Newest < newest.Version:
			t.Text, t.StopsSignIns = "hasn't reported the new root, and without it is cut off when the old one ends", h.SignsIn
		case h.Roots.Newest == 0 && f.now.Sub(node.Moment(certifying.Switched)) < unreportedRootsWarning:
			t.Text = "doesn't report its roots, so it may be cut off, or still trust the old root"
		case h.Roots.Newest == 0 || h.Roots.Oldest >= certifying.Version:
			continue
		case h.Roots.Newest < certifying.Version:
			t.Text, t.Fix = "is cut off, because it is missing the new root", "Give it "+file+"."
		default:
			t.Text = "still trusts the old root"
		}
		switch t.Text = h.Name + " " + t.Text; {
		case t.Fix != "":
		case !h.IsClient:
			t.Fix = "An operator follows with `strongroom key list`. Otherwise, give them " + file + "."
		case h.Roots.Newest == 0:
			t.Fix = "Unless `strongroom client renew` on its machine fixes this, give it " + file + ", and restart it."
		default:
			t.Fix = "It follows at its next renewal, or with `strongroom client renew`. Otherwise, give it " + file + "."
		}
		all = append(all, t)
	}
	return all
}

func findExposedSecrets(f *facts) (all []wire.Trouble) {
	for _, hook := range f.rotation.webhooks {
		all = append(all, wire.Trouble{
			Subject: hook[0] + "/" + hook[1], Severity: wire.SeverityWarning,
			Text: fmt.Sprintf("tenant %s: the stolen node can sign for its %s webhook", hook[0], hook[1]),
			Fix:  "Run `strongroom webhook set` again, and give the receiver its new secret.",
		})
	}
	exposed := f.rotation.leftovers.Exposed
	for _, tenant := range slices.Sorted(maps.Keys(exposed)) {
		all = append(all, wire.Trouble{
			Subject: tenant, Severity: wire.SeverityWarning,
			Text: fmt.Sprintf("tenant %s: %d of its credentials were on the stolen node", tenant, exposed[tenant]),
			Fix: "A help desk's key can list them. Run `strongroom client admit --role helpdesk --tenant " + tenant +
				" --name report --out report-" + tenant + "`, and after its approval " +
				"`strongroom account report --group exposed --credentials report-" + tenant + "`. " +
				`See "A node was stolen" in incidents.md.`,
		})
	}
	return all
}
