package machine

import (
	"crypto/sha256"

	"strongroom.internal/cluster/account"
)

// This file has the commands that only an earlier release makes. Raft's log can still have them. Rules that differ by feature
// level stand beside the rules that they change: search for AtLeast.

// AddToken stores the hash of a join token, which lets one node join until Expires. Only earlier releases make it.
type AddToken struct {
	Hash    [sha256.Size]byte `cbor:"1,keyasint"` // of the token's secret
	Expires account.Time      `cbor:"2,keyasint"`
}

func (t *AddToken) decide(tx Tx, _ account.Time) (decision, error) {
	return decision{
		entryDraft: entryDraft{operation: "create-join-token", detail: "expires " + rfc3339(t.Expires)}, outcome: account.Done,
		write: func() { tx.Set([]byte(tokenKey(t.Hash)), Encode(token{Expires: t.Expires})) },
	}, nil
}

// CountLocked counts the locked accounts in one batch of accounts. Begin with an empty from, and go on with next until
// that is nil.
//
// Deprecated: use [State.Accounts].
func (s State) CountLocked(from []byte, now account.Time) (locked int64, next []byte, err error) {
	seen := 0
	err = s.Scan([]byte(accountPrefix), append([]byte(accountPrefix), from...), func(key, raw []byte) bool {
		if seen++; seen > maxAccountsAtOnce {
			next = append(next, key[len(accountPrefix):]...)
			return false
		}
		accountState, _ := account.DecodeState(raw) // a damaged one is nil, and isn't locked
		// phantoms too, or the number would tell which names are accounts
		if _, isLocked := accountState.LockedAt(now); isLocked {
			locked++
		}
		return true
	})
	return locked, next, err
}
