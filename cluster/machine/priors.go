package machine

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// Earlier settings are what a front-end wants back if protection is turned off within two weeks. After that nobody may
// read them, not even from a backup. So they are sealed under a key of their own, which is sealed to each node's key of
// the day. That key never leaves the node's module, and each node destroys it when the settings of the day have run
// out.

// Prior holds an account's earlier settings, encrypted: data such as old security questions, which the front-end gets
// back if the owner turns two-factor protection off again.
type Prior struct {
	Box   []byte `cbor:"1,keyasint"` // nonce, then ciphertext and tag
	Slots []Slot `cbor:"2,keyasint"`
}

// Slot is one node's encrypted copy of the key to a Prior, an account's settings from before two-factor protection.
type Slot struct {
	Node   string `cbor:"1,keyasint"`
	Sealed []byte `cbor:"2,keyasint"`
}

// maxSlot is the maximum size, in bytes, of the encrypted key in a Slot.
const maxSlot = 512

func dayKeyRecord(day uint32, node string) string {
	return fmt.Sprintf("%s%08x/%s", dayKeyPrefix, day, node)
}

func priorPrefixOf(day uint32) string { return fmt.Sprintf("%s%08x/", priorPrefix, day) }

func priorKey(day uint32, tenant, name string) []byte {
	return []byte(priorPrefixOf(day) + tenant + "\x00" + name)
}

// Prior returns an account's settings from before two-factor protection, as they were sealed on the given day. found is
// false if there are none.
func (s State) Prior(day uint32, tenant, name string) (prior Prior, found bool, err error) {
	return readRecord[Prior](s, string(priorKey(day, tenant, name)))
}

// Priors calls fn for each account whose settings from before two-factor protection were sealed on this day.
func (s State) Priors(day uint32, fn func(tenant, name string, p Prior)) error {
	return scanRecords(s, priorPrefixOf(day), func(rest string, prior Prior) {
		tenant, name, _ := strings.Cut(rest, "\x00")
		fn(tenant, name, prior)
	})
}

// PriorDays lists, in order, the days for which settings from before two-factor protection are stored. It doesn't
// decode them.
func (s State) PriorDays() (days []uint32, err error) {
	from := []byte(priorPrefix)
	for {
		var found []byte
		if err := s.Scan([]byte(priorPrefix), from, func(key, _ []byte) bool {
			found = bytes.Clone(key)
			return false
		}); err != nil || found == nil {
			return days, err
		}
		day, err := strconv.ParseUint(string(found[len(priorPrefix):len(priorPrefix)+8]), 16, 32)
		if err != nil {
			return days, fmt.Errorf("parsing the date in the database key %q: %w", found, err)
		}
		days = append(days, uint32(day))
		from = []byte(priorPrefixOf(uint32(day) + 1))
	}
}

// DayKeys calls fn for each public day key. Nodes have one for each day, to seal accounts' settings from before
// two-factor protection.
func (s State) DayKeys(fn func(node string, k hsm.DayKey)) error {
	return scanRecords(s, dayKeyPrefix, func(rest string, key hsm.DayKey) {
		_, node, _ := strings.Cut(rest, "/")
		fn(node, key)
	})
}

// DayKeysOf returns, by node, the public keys that seal accounts' settings from before two-factor protection on this
// day.
func (s State) DayKeysOf(day uint32) (map[string]hsm.DayKey, error) {
	keys := map[string]hsm.DayKey{}
	err := scanRecords(s, dayKeyRecord(day, ""), func(node string, k hsm.DayKey) { keys[node] = k })
	return keys, err
}

// priorSearchDays is how many days back the erasure of an account looks for its settings from before two-factor
// protection. They can't be opened after WayBack, and a node's next clean-up deletes the records.
const priorSearchDays = 60

// priorKeysOf returns the record keys of the account's sealed settings from before two-factor protection. There can be
// several, if its protection was turned on more than once.
func priorKeysOf(tx Tx, cmd *account.Command) (keys [][]byte, err error) {
	today := account.DayOf(cmd.Time)
	for day := max(today, priorSearchDays) - priorSearchDays; day <= today+1; day++ {
		key := priorKey(day, cmd.Tenant, cmd.Account)
		raw, err := tx.Get(key)
		if err != nil {
			return nil, fmt.Errorf("looking for an account's saved settings from before two-factor protection: %w", err)
		}
		if raw != nil {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

const (
	// daySlack delays the destruction of a day key after its last settings have expired, to allow for clock skew.
	daySlack = account.Time(60 * 1000)
	// maxDeletesAtOnce bounds the records that one command deletes.
	maxDeletesAtOnce = 1000
)

// DayOver returns when the nodes may destroy their keys for this day. Such a key encrypts the settings that accounts
// had before they turned on two-factor protection on that day. The time is shortly after all those settings have
// expired.
func DayOver(day uint32) account.Time { return account.DayStart(day+1) + account.WayBack + daySlack }

// dayKeyEntry drafts the log entry for an operation on a node's day key, which encrypts accounts' earlier settings (see
// Prior) for one day. The operations' names are signed, so never change them.
func dayKeyEntry(operation, node string, day uint32) entryDraft {
	return entryDraft{operation: operation, key: hsm.KeyName(account.PriorKey), subject: node, detail: "of " + DayName(day)}
}

// PublishDay stores a node's public key for one day, which seals accounts' settings from before two-factor protection.
type PublishDay struct {
	Node string     `cbor:"1,keyasint"`
	Key  hsm.DayKey `cbor:"2,keyasint"`
}

// check refuses an invalid public key, and a key that is published for another node. With an invalid key, no account
// could turn on two-factor protection on that day, because its earlier settings couldn't be encrypted.
func (p *PublishDay) check(node string) error {
	_, err := p.Key.Point()
	return errors.Join(err, checkIsSender(p.Node, node))
}

func (p *PublishDay) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{entryDraft: dayKeyEntry("create-prior-key", p.Node, p.Key.Day), outcome: account.Ended}
	if now < DayOver(p.Key.Day) && p.Key.Day <= account.DayOf(now)+1 {
		result.outcome = account.Done
		result.write = func() { tx.Set([]byte(dayKeyRecord(p.Key.Day, p.Node)), Encode(p.Key)) }
	}
	return result, nil
}

// DestroyDay records that a node is about to destroy its key for a day. It deletes the public key, and up to
// maxDeletesAtOnce of the accounts' earlier settings (see Prior) that were sealed on that day.
type DestroyDay struct {
	Node string `cbor:"1,keyasint"`
	Day  uint32 `cbor:"2,keyasint"`
}

func (q *DestroyDay) check(node string) error { return checkIsSender(q.Node, node) }

func (q *DestroyDay) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{entryDraft: dayKeyEntry("destroy-prior-key", q.Node, q.Day), outcome: account.TooSoon}
	if now < DayOver(q.Day) {
		return result, nil
	}
	result.outcome = account.Done
	var dead [][]byte
	err := tx.Scan([]byte(priorPrefixOf(q.Day)), nil, func(key, _ []byte) bool {
		dead = append(dead, bytes.Clone(key))
		return len(dead) < maxDeletesAtOnce
	})
	result.write = func() {
		for _, key := range dead {
			tx.Delete(key)
		}
		tx.Delete([]byte(dayKeyRecord(q.Day, q.Node)))
	}
	return result, err
}

// Reseal lets one more node decrypt an account's settings from before two-factor protection. It never replaces a node's
// existing copy of the key, because another node could put rubbish there.
type Reseal struct {
	Tenant  string `cbor:"1,keyasint"`
	Account string `cbor:"2,keyasint"`
	Day     uint32 `cbor:"3,keyasint"`
	Slot    Slot   `cbor:"4,keyasint"`
}

func (q *Reseal) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{
		entryDraft: dayKeyEntry("reseal-earlier-settings", q.Slot.Node, q.Day), outcome: account.NotFound,
	}
	prior, known, err := State{tx}.Prior(q.Day, q.Tenant, q.Account)
	if err != nil || !known || now >= DayOver(q.Day) {
		return result, err
	}
	strict, err := State{tx}.AtLeast(levelResealChecksSlot)
	if err != nil {
		return result, err
	}
	slots := slices.DeleteFunc(slices.Clone(prior.Slots), func(s Slot) bool { return s.Node == q.Slot.Node })
	if strict {
		member, err := readOrZero[Member](tx, memberPrefix+q.Slot.Node)
		if err != nil || member.ID == "" || member.Retired || len(slots) < len(prior.Slots) ||
			len(q.Slot.Sealed) > maxSlot {
			result.outcome = account.Conflict
			return result, err
		}
	}
	result.outcome = account.Done
	prior.Slots = append(slots, q.Slot)
	result.write = func() { tx.Set(priorKey(q.Day, q.Tenant, q.Account), Encode(prior)) }
	return result, nil
}
