package health

import (
	"crypto/sha256"
	"crypto/x509"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/cluster/memo"
)

// refusedKeys are the keys that this node has refused last. Strangers can make up keys, so there are at most maxRefusedKeys.
type refusedKeys struct {
	served memo.Memo[servedKey] // by public key

	mu   sync.Mutex
	keys []refusedKey // the newest last
}

const (
	maxRefusedKeys = 64
	maxClaimedName = 512 // bytes; no identity is longer
)

type refusedKey struct {
	key    [sha256.Size]byte
	name   string // that its certificate claims, unless it is proven
	proven bool   // this node has served the key under that name within the last day
	at     time.Time
}

// servedKey says whose a key was. The state forgets a key when operators admit another one in its place.
type servedKey struct {
	identity string
	at       time.Time
}

// record remembers a refused key. isIdentity says whether a name has the form of an identity of this cluster.
func (k *refusedKeys) record(leaf *x509.Certificate, isIdentity func(string) bool, now time.Time) {
	refused := refusedKey{key: sha256.Sum256(leaf.RawSubjectPublicKeyInfo), name: leaf.Subject.CommonName, at: now}
	if len(leaf.URIs) > 0 {
		if leaf.URIs[0].Scheme != "spiffe" {
			return
		}
		refused.name = leaf.URIs[0].String()
	}
	refused.name = strings.ToValidUTF8(refused.name[:min(len(refused.name), maxClaimedName)], "")
	if last, found := k.served.Find(leaf.RawSubjectPublicKeyInfo); found && now.Sub(last.at) < oneDay {
		refused.name, refused.proven = last.identity, true
	}
	// The weakest claim makes room first. Otherwise a scanner would push out the clients that a restore has lost.
	weight := func(r refusedKey) int { return boolToInt(r.proven) + boolToInt(isIdentity(r.name)) }
	k.mu.Lock()
	defer k.mu.Unlock()
	if i := slices.IndexFunc(k.keys, func(old refusedKey) bool { return old.key == refused.key }); i >= 0 {
		if !k.keys[i].proven && weight(k.keys[i]) > weight(refused) { // a client can ask for its renewal without its name
			refused.name = k.keys[i].name
		}
		k.keys = slices.Delete(k.keys, i, i+1)
	}
	if len(k.keys) == maxRefusedKeys {
		weakest := 0
		for i, old := range k.keys {
			if weight(old) < weight(k.keys[weakest]) {
				weakest = i
			}
		}
		k.keys = slices.Delete(k.keys, weakest, weakest+1)
	}
	k.keys = append(k.keys, refused)
}

func (k *refusedKeys) list() []refusedKey {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.keys)
}
