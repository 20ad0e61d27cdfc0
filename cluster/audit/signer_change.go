package audit

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// OpChangeSigners records, from feature level 6 on, that a node begins or ceases to sign checkpoints. Its subject is the node. Its
// detail is SignerChange.Detail, and then names the operators who approved. It is signed: never change it.
const OpChangeSigners = "change-signers"

const (
	detailAdded   = "added "
	detailRemoved = "removed "
	detailBefore  = "signers before sha256 "
)

// SignerChange adds one signer to a known set, or removes one from it.
type SignerChange struct {
	Key       string // the node's vkey as a cosigner
	IsRemoval bool
	Before    string // HashSigners of those before the change
}

// HashSigners is the SHA-256, in hex, of the sorted vkeys of cosigners with a line end after each.
func HashSigners(vkeys []string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(vkeys)), "\n")+"\n")))
}

// Detail begins the detail of the change's entry.
func (c SignerChange) Detail() string {
	verb := detailAdded
	if c.IsRemoval {
		verb = detailRemoved
	}
	return verb + c.Key + ", " + detailBefore + c.Before
}

// SignerChange returns the change that an entry has carried out. Any other entry has none.
func (e *Entry) SignerChange() (c SignerChange, found bool) {
	if e.Operation != OpChangeSigners || e.Outcome != outcomeDone {
		return c, false
	}
	c = SignerChange{Key: e.FindDetail(detailAdded), Before: e.FindDetail(detailBefore)}
	if c.Key == "" {
		c.Key, c.IsRemoval = e.FindDetail(detailRemoved), true
	}
	_, err := NewVerifier(c.Key)
	return c, err == nil
}

const outcomeDone = "done"

// logLineOfCosigner returns a policy's line that makes a node's key one of the log.
func logLineOfCosigner(origin, vkey string) []string {
	raw := decodeVerifierKey(vkey)
	if raw[0] == algCosignature {
		raw[0] = algEd25519
	}
	return []string{"log", formatVerifierKey(origin, raw[0], raw[1:])}
}
