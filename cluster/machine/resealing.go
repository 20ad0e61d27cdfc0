package machine

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

// ResealedKeys splits the cluster's keys by whether they are wrapped under the active version of the wrapping key.
// resealed has the keys that are, and missing has the old records of those that still need re-wrapping. The state keeps
// the old records until every member has unwrapped the new ones. Otherwise, one node could destroy the keys for all
// nodes.
func (s State) ResealedKeys(wrapping *Wrapping) (resealed, missing []hsm.SealedKey, err error) {
	all, err := s.Keys()
	if err != nil {
		return nil, nil, err
	}
	for _, key := range all {
		next := key
		if key.KeyVersion != wrapping.Active {
			if next, err = readOrZero[hsm.SealedKey](s, resealedPrefix+keyNameAndVersion(key)); err != nil {
				return nil, nil, err
			}
		}
		if next.KeyVersion == wrapping.Active {
			resealed = append(resealed, next)
		} else {
			missing = append(missing, key)
		}
	}
	return resealed, missing, nil
}

// wrappingVersionOf is the version of the wrapping key that has sealed a seed; 0 if it isn't a seed.
func wrappingVersionOf(seed []byte) uint32 {
	var sealed hsm.SealedSeed
	if Decode(seed, &sealed) != nil {
		return 0
	}
	return sealed.KeyVersion
}

// OldWebhooks gives fn the webhooks whose secrets are sealed under old versions of the wrapping key.
func (s State) OldWebhooks(wrapping *Wrapping, fn func(tenant string, d Destination, hook Webhook)) error {
	return scanRecords(s, webhookPrefix, func(key string, hook Webhook) {
		if slices.Contains(wrapping.Old, wrappingVersionOf(hook.Seed)) {
			tenant, name, _ := strings.Cut(key, "\x00")
			fn(tenant, ParseDestination(name), hook)
		}
	})
}

// maxAccountsAtOnce bounds how many accounts one command looks through for old seeds: all other commands wait for it.
const maxAccountsAtOnce = 2000

// OldAccounts gives fn the accounts that have seeds under old versions of the wrapping key, from the cursor on, until
// fn returns false. It looks at a limited number of accounts, and returns the cursor from which to go on; nil at the
// end.
func (s State) OldAccounts(
	wrapping *Wrapping, fn func(tenant, name string, accountState *account.State) bool,
) (next []byte, err error) {
	if wrapping.Cursor == nil {
		return nil, nil
	}
	seen := 0
	var failed error
	err = s.Scan([]byte(accountPrefix), wrapping.Cursor, func(key, raw []byte) bool {
		if seen++; seen > maxAccountsAtOnce {
			next = bytes.Clone(key)
			return false
		}
		accountState, err := account.DecodeState(raw)
		if err != nil {
			failed = fmt.Errorf("decoding an account: %w", err)
			return false
		}
		tenant, name, _ := strings.Cut(string(key[len(accountPrefix):]), "\x00")
		if !hasOldSeeds(wrapping, tenant, name, accountState) {
			return true
		}
		if !fn(tenant, name, accountState) {
			next = bytes.Clone(key)
			return false
		}
		return true
	})
	if failed != nil {
		err = failed
	}
	return next, err
}

// Outdated reports whether a credential's seed needs re-wrapping: it is under an old version, and isn't listed as
// damaged.
func (w *Wrapping) Outdated(tenant, name string, credential *account.Credential) bool {
	return len(credential.Seed) > 0 && slices.Contains(w.Old, credential.KeyVersion) &&
		(len(w.Damaged) == 0 || !slices.Contains(w.Damaged, newDamagedSeed(tenant, name, credential)))
}

func hasOldSeeds(wrapping *Wrapping, tenant, name string, accountState *account.State) bool {
	return slices.ContainsFunc(accountState.Credentials, func(k account.Credential) bool {
		return wrapping.Outdated(tenant, name, &k)
	})
}

// DamagedSeed identifies a seed that no module can unwrap. Re-wrapping skips it, but old versions of the wrapping key
// can't be retired until its credential is removed, or operators give it up: see RetireKey.
type DamagedSeed struct {
	Tenant     string            `cbor:"1,keyasint"`
	Account    string            `cbor:"2,keyasint"`
	Credential string            `cbor:"3,keyasint"`
	Seed       [sha256.Size]byte `cbor:"4,keyasint"` // SHA-256 of the record
}

// maxDamaged is the maximum length of Wrapping.Damaged. From level 3 on, further damaged seeds are skipped too, and
// only counted.
const maxDamaged = 100

func newDamagedSeed(tenant, name string, credential *account.Credential) DamagedSeed {
	return DamagedSeed{tenant, name, credential.ID, sha256.Sum256(credential.Seed)}
}

// Damaged lists the damaged seeds whose credentials nobody has removed.
func (s State) Damaged(wrapping *Wrapping) (left []DamagedSeed, err error) {
	for _, seed := range wrapping.Damaged {
		credential, err := s.findDamagedCredential(seed)
		if err != nil {
			return nil, err
		}
		if credential != nil {
			left = append(left, seed)
		}
	}
	return left, nil
}

// CountDamaged returns the number of seeds that no module can unwrap. It can be too high: it includes the seeds for
// which the list had no room (Wrapping.Unlisted), and those may have been removed since.
func (s State) CountDamaged(wrapping *Wrapping) (int, error) {
	listed, err := s.Damaged(wrapping)
	return len(listed) + wrapping.Unlisted, err
}

// findDamagedCredential finds the credential that has the seed; nil if it was removed.
func (s State) findDamagedCredential(seed DamagedSeed) (*account.Credential, error) {
	accountState, err := s.Account(seed.Tenant, seed.Account)
	if accountState == nil {
		return nil, err
	}
	for i := range accountState.Credentials {
		if credential := &accountState.Credentials[i]; seed == newDamagedSeed(seed.Tenant, seed.Account, credential) {
			return credential, nil
		}
	}
	return nil, nil
}

// ReplaceSeals stores seeds and keys that the safe (the offline HSM) has re-wrapped under the active version of the
// wrapping key. The safe has signed each pair of old and new record, so no node can swap or corrupt a seed. The
// proposing node has also compared the old and the new records in its own module. One command covers a limited number
// of accounts.
type ReplaceSeals struct {
	Version uint32            `cbor:"1,keyasint"` // that has sealed the new records
	Keys    []hsm.SealedKey   `cbor:"2,keyasint,omitempty"`
	Seeds   []ReplacementSeed `cbor:"3,keyasint,omitempty"`
	Damaged []DamagedSeed     `cbor:"4,keyasint,omitempty"`
	// Resealed lists the whole batch that the safe has re-wrapped. Signature is the safe's signature of its
	// ResealedText. An earlier release had neither.
	Resealed  []Resealed `cbor:"5,keyasint,omitempty"`
	Signature []byte     `cbor:"6,keyasint,omitempty"`
}

// ReplacementSeed is a re-wrapped seed (an hsm.SealedSeed in CBOR). Was is the SHA-256 of the record that it replaces.
type ReplacementSeed struct {
	Was  [sha256.Size]byte `cbor:"1,keyasint"`
	Seed []byte            `cbor:"2,keyasint"`
}

// Resealed is a digest that ties a re-wrapped blob to its original: the SHA-256 of the hashes of the old and the new
// blob.
type Resealed [sha256.Size]byte

// NewResealed computes the digest that ties a re-wrapped blob to its original. was is the SHA-256 of the old blob, and
// blob is the new one, or empty if the safe (the offline HSM) can't unwrap the old one. For a seed, from feature level
// 3 on, was is the old seed's PlacedSeed.Hash, and blob is its whole new record.
func NewResealed(was [sha256.Size]byte, blob []byte) Resealed {
	next := sha256.Sum256(blob)
	return sha256.Sum256(append(was[:], next[:]...))
}

// ResealedText returns the text that the safe signs for a re-wrapped batch. It includes the version, so that a replayed
// signature can't bring back a blob under a retired version.
func ResealedText(cluster string, version uint32, all []Resealed) string {
	b := fmt.Appendf(nil, "strongroom resealed v1\ncluster: %s\nwrapping key: version %d\n", cluster, version)
	for _, resealed := range all {
		b = fmt.Appendf(b, "%x\n", resealed)
	}
	return string(b)
}

// resealVerifier verifies the signature of the safe (the offline HSM) over the re-wrapped batch, and returns nil if it
// is wrong. Otherwise it returns a function that takes an old and a new sealed seed, and reports whether the safe has
// signed that the new one is the old one re-wrapped. Below levelSafeSignsReseals, that function accepts every pair.
func (q *ReplaceSeals) resealVerifier(state State, placed bool) (func(was, next hsm.SealedSeed) bool, error) {
	strict, err := state.AtLeast(levelSafeSignsReseals)
	if err != nil || !strict {
		return func(_, _ hsm.SealedSeed) bool { return true }, err
	}
	info, _, err := state.Cluster()
	if err != nil {
		return nil, err
	}
	safe, err := state.Safe()
	replaces := len(q.Keys)+len(q.Seeds) > 0 || placed && len(q.Damaged) > 0
	if err != nil || replaces && !Signed(safe, ResealedText(info.ID, q.Version, q.Resealed), q.Signature) {
		return nil, err
	}
	return func(was, next hsm.SealedSeed) bool {
		return was.Hash == next.Hash && len(next.Blob) > 0 &&
			slices.Contains(q.Resealed, NewResealed(sha256.Sum256(was.Blob), next.Blob))
	}, nil
}

// isDamageProved reports whether, for each seed that the command lists as damaged, the safe (the offline HSM) has
// confirmed that it can't unwrap that seed. No confirmation is needed for a seed under a version of the wrapping key
// that the nodes don't have: at most the safe could still unwrap it.
func (q *ReplaceSeals) isDamageProved(state State, wrapping *Wrapping) (bool, error) {
	for _, seed := range q.Damaged {
		credential, err := state.findDamagedCredential(seed)
		if err != nil {
			return false, err
		}
		if credential != nil && slices.Contains(wrapping.Versions(), wrappingVersionOf(credential.Seed)) &&
			!slices.Contains(q.Resealed,
				NewResealed(PlacedSeed{Binding(seed.Tenant, seed.Account, credential), credential.Seed}.Hash(), nil)) {
			return false, nil
		}
	}
	return true, nil
}

func (q *ReplaceSeals) decide(tx Tx, _ account.Time) (decision, error) {
	result := decision{entryDraft: entryDraft{
		operation: "reseal-seeds", key: hsm.KeyWrapping, version: q.Version,
		detail: fmt.Sprintf("%d seeds, %d keys", len(q.Seeds), len(q.Keys)),
	}, outcome: account.Conflict}
	if len(q.Damaged) > 0 {
		result.detail += fmt.Sprintf(", %d damaged", len(q.Damaged))
	}

	state := State{tx}
	wrapping, err := state.Wrapping()
	if err != nil || wrapping.Active != q.Version {
		return result, err
	}
	forgets, err := state.AtLeast(levelForgetsRemovedSeeds)
	if err == nil && forgets && len(q.Damaged) > 0 { // those that were removed make room
		wrapping.Damaged, err = state.Damaged(&wrapping)
	}
	if err != nil {
		return result, err
	}
	placed, err := state.AtLeast(levelSafeSignsPlacedSeeds)
	if err != nil {
		return result, err
	}
	if wrapping.Damaged = append(wrapping.Damaged, q.Damaged...); len(wrapping.Damaged) > maxDamaged && !placed {
		result.outcome = account.TooMany
		return result, nil
	}

	proves, err := q.resealVerifier(state, placed)
	signed := proves != nil
	if err == nil && signed && placed {
		signed, err = q.isDamageProved(state, &wrapping)
	}
	if err != nil || !signed {
		result.outcome = account.BadSignature
		return result, err
	}

	seeds := make(map[[sha256.Size]byte][]byte, len(q.Seeds))
	for _, seed := range q.Seeds {
		if wrappingVersionOf(seed.Seed) != wrapping.Active || len(seed.Seed) > account.MaxSeed {
			return result, nil
		}
		seeds[seed.Was] = seed.Seed
	}

	replacement := func(binding hsm.Binding, old []byte) (next []byte, ok bool) {
		var was, sealed hsm.SealedSeed
		next, ok = seeds[sha256.Sum256(old)]
		if placed {
			return next, ok && slices.Contains(q.Resealed, NewResealed(PlacedSeed{binding, old}.Hash(), next))
		}
		return next, ok && Decode(old, &was) == nil && Decode(next, &sealed) == nil && proves(was, sealed)
	}

	records := map[string][]byte{}
	_, missing, err := state.ResealedKeys(&wrapping)
	if err != nil {
		return result, err
	}
	for _, old := range missing {
		for _, key := range q.Keys {
			if keyNameAndVersion(key) == keyNameAndVersion(old) && key.KeyVersion == wrapping.Active &&
				proves(hsm.SealedSeed{Blob: old.Blob}, hsm.SealedSeed{Blob: key.Blob}) {
				records[resealedPrefix+keyNameAndVersion(key)] = Encode(key)
			}
		}
	}

	err = state.OldWebhooks(&wrapping, func(tenant string, to Destination, hook Webhook) {
		if seed, ok := replacement(WebhookBinding(tenant, to, hook.Version), hook.Seed); ok {
			hook.Seed = seed
			records[webhookKey(tenant, to)] = Encode(hook)
		}
	})
	if err != nil {
		return result, err
	}

	wrapping.Cursor, err = state.OldAccounts(&wrapping, func(tenant, name string, accountState *account.State) bool {
		for i := range accountState.Credentials {
			credential := &accountState.Credentials[i]
			if seed, ok := replacement(Binding(tenant, name, credential), credential.Seed); ok &&
				wrapping.Outdated(tenant, name, credential) {
				credential.Seed, credential.KeyVersion = seed, wrapping.Active
				records[string(accountKey(tenant, name))] = account.EncodeState(accountState)
			}
		}
		return !hasOldSeeds(&wrapping, tenant, name, accountState)
	})
	if over := len(wrapping.Damaged) - maxDamaged; over > 0 { // the cursor has passed them
		wrapping.Damaged, wrapping.Unlisted = wrapping.Damaged[:maxDamaged], wrapping.Unlisted+over
	}

	result.outcome = account.Done
	result.write = func() {
		for _, key := range slices.Sorted(maps.Keys(records)) {
			tx.Set([]byte(key), records[key])
		}
		tx.Set([]byte(wrappingRecord), Encode(wrapping))
	}
	return result, err
}

// prepareCursorRewind returns a function that moves the re-wrapping of seeds back to this account, if it has just got a
// seed under an old wrapping key. That happens if its node didn't know of the active version yet.
func prepareCursorRewind(tx Tx, tenant, name string, next *account.State) (move func(), err error) {
	key := accountKey(tenant, name)
	wrapping, err := State{tx}.Wrapping()
	if err != nil || !hasOldSeeds(&wrapping, tenant, name, next) ||
		wrapping.Cursor != nil && bytes.Compare(wrapping.Cursor, key) <= 0 {
		return func() {}, err
	}
	wrapping.Cursor = key
	return func() { tx.Set([]byte(wrappingRecord), Encode(wrapping)) }, nil
}
