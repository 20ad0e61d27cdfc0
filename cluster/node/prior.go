package node

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/message"
)

// Earlier settings are what a front-end wants back should protection be turned off within two weeks, and gone for good
// after that, from every backup too. So their key is in no state: they are sealed with AES-256-GCM under a key of their
// own, and that is sealed to each node's key of the day, which its module made and keeps to itself. When the settings of a
// day have run out, each node destroys its key of that day. There is nothing then, in whatever copy of whatever state, that
// opens them.
//
// A node that joins gets keys of the days that are not over, and what is kept is sealed to them too by a node that can
// open it, so that the settings outlive the nodes that were there first.

// priorKeySize is AES-256's.
const priorKeySize = 32

// priorAssociatedData returns GCM's associated data for the earlier settings of an account.
func priorAssociatedData(day uint32, tenant, name string) []byte {
	return binary.BigEndian.AppendUint32(message.New("strongroom/earlier-settings/v1", tenant, name), day)
}

func newPriorCipher(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// SealPrior seals earlier settings to the nodes that have published a key of the day. Less than a majority of them is
// refused: one node's end must not be the settings'.
func (n *Node) SealPrior(day uint32, tenant, name string, settings *hsm.Secret) ([]byte, error) {
	keys, members, err := n.publishedDayKeys(day)
	if err != nil {
		return nil, err
	}
	fresh := make([]byte, priorKeySize+12)
	if _, err := io.ReadFull(n.Rand, fresh); err != nil {
		return nil, fmt.Errorf("generating a key: %w", err)
	}
	key, nonce := fresh[:priorKeySize], fresh[priorKeySize:]
	defer clear(key)
	aead, err := newPriorCipher(key)
	if err != nil {
		return nil, err
	}
	r := machine.Prior{Box: aead.Seal(slices.Clone(nonce), nonce, settings.Reveal(), priorAssociatedData(day, tenant, name))}
	for _, id := range members {
		if k, ok := keys[id]; ok {
			sealed, err := k.Seal(key)
			if err != nil {
				return nil, err
			}
			r.Slots = append(r.Slots, machine.Slot{Node: id, Sealed: sealed})
		}
	}
	if len(r.Slots) <= len(members)/2 {
		return nil, fmt.Errorf("can't encrypt the account's settings from before two-factor protection: "+
			"only %d of %d nodes have the daily key for that: %w", len(r.Slots), len(members), ErrUnavailable)
	}
	return machine.Encode(r), nil
}

// publishedDayKeys returns the published keys of a day, by node, and the members that should have one.
func (n *Node) publishedDayKeys(day uint32) (keys map[string]hsm.DayKey, members []string, err error) {
	members, err = View(n, func(r machine.State) (ids []string, err error) {
		if keys, err = r.DayKeysOf(day); err != nil {
			return nil, err
		}
		members, err := r.Members()
		for _, m := range members {
			if !m.Retired {
				ids = append(ids, m.ID)
			}
		}
		return ids, err
	})
	return keys, members, err
}

// OpenPrior opens an account's earlier settings; nil when there are none. A node that holds no key of theirs is
// ErrUnavailable: another one does.
func (n *Node) OpenPrior(ctx context.Context, tenant, name string, state *account.State) (*hsm.Secret, error) {
	day := state.Enrolment.PriorDay
	if day == 0 {
		return nil, nil
	}
	var known bool
	record, err := View(n, func(r machine.State) (p machine.Prior, err error) {
		p, known, err = r.Prior(day, tenant, name)
		return p, err
	})
	if err != nil || !known {
		return nil, err
	}
	key, err := n.decryptOwnKeySlot(ctx, day, record)
	if err != nil {
		return nil, err
	}
	defer key.Destroy()
	aead, err := newPriorCipher(key.Reveal())
	if err != nil || len(record.Box) < aead.NonceSize() {
		return nil, errors.Join(err, errors.New("decrypting the account's settings from before two-factor "+
			"protection: the record is damaged"))
	}
	opened, err := aead.Open(nil, record.Box[:aead.NonceSize()], record.Box[aead.NonceSize():], priorAssociatedData(day, tenant, name))
	if err != nil {
		return nil, fmt.Errorf("decrypting the account's settings from before two-factor protection: %w", err)
	}
	return hsm.NewSecret(opened), nil
}

func (n *Node) decryptOwnKeySlot(ctx context.Context, day uint32, r machine.Prior) (*hsm.Secret, error) {
	for _, slot := range r.Slots {
		if slot.Node != n.NodeID {
			continue
		}
		key, err := n.Pool.OpenDay(ctx, day, slot.Sealed)
		if errors.Is(err, hsm.ErrNoKey) {
			break
		}
		if err != nil {
			return nil, ModuleError("opening earlier settings", err)
		}
		return key, nil
	}
	return nil, fmt.Errorf("this node has no key that decrypts the account's settings from before "+
		"two-factor protection: %w", ErrUnavailable)
}

const (
	// dayAhead is how long before a day its key is made.
	dayAhead = 6 * time.Hour
	// dayKeyInterval is how often a node maintains its keys of days.
	dayKeyInterval = 10 * time.Second
)

// maintainDayKeys makes this node's keys of the days that need one, destroys those that are over, and seals what it can open to
// nodes that can't yet. If something fails, the next call tries it again.
func (n *Node) maintainDayKeys(ctx context.Context) error {
	if n.cluster.Load() == nil {
		return nil
	}
	if n.Now().Before(n.days.next) {
		return n.days.lastError()
	}
	if err := n.OnTime(); err != nil {
		return err
	}
	now := n.Time()
	have, err := n.Pool.DayKeys(ctx)
	if err != nil {
		return ModuleError("listing the keys of days", err)
	}
	published, kept, err := n.listDaysInState()
	if err != nil {
		return err
	}
	// Ask the module for its keys, and not only the state: a state from a backup must keep no key alive.
	for _, day := range sortedUnion(have, kept, published[n.NodeID]) {
		if now < machine.DayOver(day) {
			continue
		}
		if err := n.destroyDayKey(ctx, day); err != nil {
			return err
		}
	}
	need := append(kept, account.DayOf(now), account.DayOf(now+account.Time(dayAhead/time.Millisecond)))
	for _, day := range sortedUnion(need) {
		if now >= machine.DayOver(day) || slices.Contains(have, day) && slices.Contains(published[n.NodeID], day) {
			continue
		}
		key, err := n.Pool.CreateDayKey(ctx, day)
		if err != nil {
			n.days.problem.Store(&err)
			n.days.next = n.Now().Add(dayKeyInterval) // a TPM has better things to do than to refuse each second
			return errors.Join(n.days.lastError(), n.resealSettingsForNewMembers(ctx, now))
		}
		if _, _, err := n.ProposeCluster(ctx, machine.Command{PublishDay: &machine.PublishDay{Node: n.NodeID, Key: key}}); err != nil {
			return err
		}
	}
	n.days.problem.Store(nil)
	if err := n.resealSettingsForNewMembers(ctx, now); err != nil {
		return err
	}
	n.days.next = n.Now().Add(dayKeyInterval)
	return nil
}

// destroyDayKey writes down that the key is destroyed, and destroys it. A node that crashes in between repeats it.
func (n *Node) destroyDayKey(ctx context.Context, day uint32) error {
	result, _, err := n.ProposeCluster(ctx, machine.Command{DestroyDay: &machine.DestroyDay{Node: n.NodeID, Day: day}})
	if err != nil {
		return err
	}
	if result.Outcome != account.Done {
		return fmt.Errorf("the cluster didn't record that this node has destroyed its daily key of %s, "+
			"which encrypts accounts' earlier settings: %v",
			machine.DayName(day), result.Outcome)
	}
	if err := n.Pool.DestroyDayKey(ctx, day); err != nil {
		return ModuleError("destroying the key of a day", err)
	}
	n.Log.Info("destroyed the key of earlier settings", "day", machine.DayName(day))
	return nil
}

func sortedUnion(lists ...[]uint32) []uint32 {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}

// listDaysInState lists the days of published keys, by node, and the days of which there are settings.
func (n *Node) listDaysInState() (published map[string][]uint32, kept []uint32, err error) {
	published = map[string][]uint32{}
	kept, err = View(n, func(r machine.State) ([]uint32, error) {
		if err := r.DayKeys(func(node string, k hsm.DayKey) { published[node] = append(published[node], k.Day) }); err != nil {
			return nil, err
		}
		return r.PriorDays()
	})
	return published, kept, err
}

// resealSettingsForNewMembers seals the earlier settings that this node can open to the members that can't. The first of a
// record's nodes that is still a member does it. It looks again only when members or their keys have changed.
func (n *Node) resealSettingsForNewMembers(ctx context.Context, now account.Time) error {
	_, kept, err := n.listDaysInState()
	if err != nil {
		return err
	}
	seen := ""
	for _, day := range kept {
		if now >= machine.DayOver(day) {
			continue
		}
		keys, members, err := n.publishedDayKeys(day)
		if err != nil {
			return err
		}
		seen += fmt.Sprint(day)
		members = slices.DeleteFunc(members, func(id string) bool { _, ok := keys[id]; return !ok })
		for _, id := range members {
			seen += " " + id + string(keys[id].Public)
		}
		if strings.HasPrefix(n.days.resealed, seen) {
			continue
		}
		if err := n.resealSettingsOfDay(ctx, day, keys, members); err != nil {
			return err
		}
	}
	n.days.resealed = seen
	return nil
}

func (n *Node) resealSettingsOfDay(ctx context.Context, day uint32, keys map[string]hsm.DayKey, members []string) error {
	todo, err := View(n, func(r machine.State) (todo []machine.Reseal, err error) {
		err = r.Priors(day, func(tenant, name string, p machine.Prior) {
			first := slices.IndexFunc(p.Slots, func(slot machine.Slot) bool { return slices.Contains(members, slot.Node) })
			if first < 0 || p.Slots[first].Node != n.NodeID {
				return
			}
			for _, id := range members {
				if !slices.ContainsFunc(p.Slots, func(slot machine.Slot) bool { return slot.Node == id }) {
					todo = append(todo, machine.Reseal{
						Tenant: tenant, Account: name, Day: day, Slot: machine.Slot{Node: id, Sealed: p.Slots[first].Sealed},
					})
				}
			}
		})
		return todo, err
	})
	if err != nil {
		return err
	}
	for _, q := range todo {
		key, err := n.Pool.OpenDay(ctx, day, q.Slot.Sealed)
		if err != nil {
			return ModuleError("opening earlier settings", err)
		}
		q.Slot.Sealed, err = keys[q.Slot.Node].Seal(key.Reveal())
		key.Destroy()
		if err != nil {
			return err
		}
		if _, _, err := n.ProposeCluster(ctx, machine.Command{Reseal: &q}); err != nil {
			return err
		}
	}
	return nil
}

// dayKeyState is what maintainDayKeys remembers; all but the problem is of its goroutine alone.
type dayKeyState struct {
	next     time.Time
	resealed string                // the days, members and keys that all settings were sealed to
	problem  atomic.Pointer[error] // why the module has made no key; nil: it has all
}

func (d *dayKeyState) lastError() error {
	if err := d.problem.Load(); err != nil {
		return reportedError{*err}
	}
	return nil
}
