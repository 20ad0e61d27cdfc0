package node

import (
	"bytes"
	"cmp"
	"errors"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// ListedKey is one version of a key.
type ListedKey struct {
	Name    hsm.KeyName
	Node    string // empty: it is the cluster's
	Version uint32
	State   string       // "active", "next" or "old"
	Since   account.Time // 0: not known
}

// keyLister collects the keys of a state.
type keyLister struct {
	machine.State
	created account.Time // of the cluster
	keys    []ListedKey
}

// ListKeys lists the keys that are in use, or about to be.
func ListKeys(s machine.State, now account.Time) ([]ListedKey, error) {
	sets, err := s.KeySets()
	if err != nil {
		return nil, err
	}
	first, err := parseRoots(sets[:1])
	if err != nil {
		return nil, err
	}
	l := &keyLister{State: s, created: account.Time(first[0].NotBefore.Add(backdate).UnixMilli())}
	err = errors.Join(l.addWrappingKeys(), l.addKeySets(sets), l.addNodeKeys(now))
	return l.keys, err
}

// add lists a key, given the version of it that is active.
func (l *keyLister) add(k ListedKey, active uint32) {
	k.State = "active"
	if k.Version < active {
		k.State = "old"
	} else if k.Version > active {
		k.State = "next"
	}
	if k.Version == 1 {
		k.Since = cmp.Or(k.Since, l.created)
	}
	l.keys = append(l.keys, k)
}

// addWrappingKeys also lists the keys that come or change with the wrapping key.
func (l *keyLister) addWrappingKeys() error {
	w, errWrapping := l.Wrapping()
	fingerprint, errFingerprint := l.FingerprintKey()
	if err := errors.Join(errWrapping, errFingerprint); err != nil {
		return err
	}
	approved, safe := map[uint32]account.Time{}, ListedKey{Name: "safe", Version: 1}
	for version := uint32(2); version <= w.Newest(); version++ {
		order, found, err := l.VersionOrder(version)
		if err != nil {
			return err
		}
		if approved[version] = order.Ended; found && !bytes.Equal(order.Act.RotateKey.Was, order.Act.RotateKey.Safe) {
			safe.Version, safe.Since = safe.Version+1, order.Ended
		}
	}
	for _, version := range w.Versions() {
		l.add(ListedKey{Name: hsm.KeyWrapping, Version: version, Since: approved[version]}, w.Active)
	}
	l.add(ListedKey{Name: hsm.KeyBinding, Version: 1}, 1)
	l.add(safe, safe.Version)
	if fingerprint != 0 {
		l.add(ListedKey{Name: "fingerprint", Version: fingerprint, Since: approved[fingerprint]}, fingerprint)
	}
	return nil
}

func (l *keyLister) addKeySets(sets machine.KeySets) error {
	active, certifying := sets.Active().Version, sets.Trusted()[0].Version
	next, err := l.NextKeySet()
	if next.Version != 0 {
		sets = append(sets, next)
	}
	for _, set := range sets {
		for _, name := range machine.KeySetNames() {
			inUse := active
			if name == hsm.KeyAuthority {
				inUse = certifying
			}
			if set.Version >= inUse || name == hsm.KeyPepper {
				l.add(ListedKey{Name: name, Version: set.Version, Since: set.Activated}, inUse)
			}
		}
	}
	return err
}

func (l *keyLister) addNodeKeys(now account.Time) error {
	const day = 24 * 60 * 60 * 1000
	members, errMembers := l.KeyHolders()
	ofToday, errToday := l.DayKeysOf(account.DayOf(now))
	for _, m := range members {
		since, err := l.AdmissionTime(m.ID)
		if err != nil {
			return err
		}
		l.add(ListedKey{Name: hsm.KeyIdentity, Node: m.ID, Version: 1, Since: since}, 1)
		l.add(ListedKey{Name: hsm.KeyLog, Node: m.ID, Version: 1, Since: since}, 1)
		if m.Transport != nil { // a token has one only while it waits for keys
			l.add(ListedKey{Name: "transport", Node: m.ID, Version: 1, Since: since}, 1)
		}
		if _, found := ofToday[m.ID]; found {
			l.add(ListedKey{Name: account.PriorKey, Node: m.ID, Version: 1, Since: max(now-now%day, since, l.created)}, 1)
		}
	}
	return errors.Join(errMembers, errToday)
}
