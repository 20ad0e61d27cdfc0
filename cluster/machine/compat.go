package machine

import (
	"crypto/sha256"

	"strongroom.internal/cluster/account"
)

// This file has the commands that only an earlier release makes. Raft's log can still have them. Rules that differ by feature
// level stand beside the rules that they change: search for AtLeast.

// AddToken lets one node join once, until Expires.
type AddToken struct {
	Hash    [sha256.Size]byte `cbor:"1,keyasint"` // of the token's secret
	Expires account.Time      `cbor:"2,keyasint"`
}

func (t *AddToken) decide(tx Tx, _ account.Time) (decision, error) {
	return decision{
		keyUse: keyUse{operation: "create-join-token", detail: "expires " + rfc3339(t.Expires)}, outcome: account.Done,
		write: func() { tx.Set([]byte(tokenKey(t.Hash)), Encode(token{Expires: t.Expires})) },
	}, nil
}
