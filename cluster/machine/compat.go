package machine

import (
	"crypto/sha256"

	"strongroom.internal/cluster/account"
)

// This file has the commands that only an earlier release makes. Raft's log can still have them. Rules that differ by feature
// level stand beside the rules that they change: search for AtLeast.

// AddToken stores the hash of a join token, which lets one node join until Expires. Only releases from before operators
// signed proposals make it, and a cluster with operators logs and refuses it.
//
// It has to stay, because all releases since then commit it if a compromised node sends it. A node that couldn't decode
// it would refuse its leader's log, or stop at the command in its own.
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
