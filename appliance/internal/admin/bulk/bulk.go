// Package bulk imports the tokens of a file into a cluster: thousands at a time, each once.
//
// [Plan] gives each token its account, and marks tokens that can't be used. [Import.Check] asks the cluster whether the
// accounts exist. [Import.Run] adds the tokens: several accounts at a time, and the tokens of one account one after the
// other. [FileImport] does all three for a file, and writes the report.
//
// [Batch] runs other commands for many accounts, which [ReadList] reads from a list.
//
// # Never twice
//
// Two credentials with the same seed would accept the same code twice. So no token may be added twice, however often an
// import is interrupted:
//
//   - A [Journal] on disk notes that a token will be sent, and then that it was added. Each note is durable before the
//     next step.
//   - Each token has its own Idempotency-Key, made of the file, its place there, the account, the cluster and the
//     number of the try. The cluster remembers a request for ten minutes. So a token without an answer is sent again
//     with the same key for eight minutes.
//   - After that, the import looks at the account. If the account has a new authenticator with the same parameters, the
//     token is left alone, and its outcome is unknown: a person has to decide.
//   - The journal belongs to one file. If another file or another machine has imported the token, [Import.Check] finds
//     an authenticator with the same parameters, and refuses the token.
//   - A token that the journal has in one account goes to another only when the first no longer has that credential. An HOTP token
//     then needs two of its present codes, because the file's counter is behind.
package bulk

import (
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"strconv"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
)

// Outcome is what became of a token.
type Outcome string

// The outcomes.
const (
	Imported Outcome = "imported"        // added in this run
	Before   Outcome = "imported-before" // added by an earlier run of the same import
	Ready    Outcome = "ready"           // dry run: nothing speaks against it
	Bad      Outcome = "bad"             // it can't be used, or is nobody's
	Refused  Outcome = "refused"         // the cluster doesn't take it
	Unknown  Outcome = "unknown"         // it may have been added: run the import again soon, or look
	Left     Outcome = "left"            // nothing was done about it
)

// Row is one token, or the phones of one account, and a line of the report.
type Row struct {
	Row        int      `json:"row"`  // its place in the file, from 1
	Line       int      `json:"line"` // where it begins there
	Account    string   `json:"account,omitzero"`
	Label      string   `json:"label,omitzero"`
	Serial     string   `json:"serial,omitzero"`
	Outcome    Outcome  `json:"outcome"`
	Credential string   `json:"credential,omitzero"` // the authenticator's id
	Entry      int64    `json:"entry,omitzero"`      // of the key-usage log
	Reason     string   `json:"reason,omitzero"`
	Notes      []string `json:"notes,omitempty"`

	record  tokenrecord.Record
	phones  []wire.NewCredential // of a row that isn't a token
	mobiles int                  // the first so many of phones are known to be mobile

	// earlier is the credential that an earlier run has made of the token. It must be gone before the token is sent again.
	earlier           *journalEntry
	hasPresentCounter bool        // the counter is from codes that the token has just shown
	sharesSeed        bool        // with an earlier row of another account
	hasNoAccount      bool        // set by Check
	storedAccount     string      // the account's name as the cluster spells it; set by Check
	otherOwner        string      // another account that has a token with its serial number
	invitation        wire.Secret // the token that lets it in; set by Check
}

// isSettled reports whether the row has its outcome.
func (r *Row) isSettled() bool { return r.Outcome != "" }

// settle gives the row its outcome, and wipes its seed.
func (r *Row) settle(o Outcome, reason string) {
	r.Outcome, r.Reason = o, reason
	r.record.Destroy()
}

// Counts counts rows by outcome.
func Counts(rows []*Row) map[Outcome]int {
	n := make(map[Outcome]int)
	for _, r := range rows {
		n[r.Outcome]++
	}
	return n
}

// Settle gives all rows without an outcome the same one, and wipes their seeds.
func Settle(rows []*Row, o Outcome, reason string) {
	for _, r := range rows {
		if !r.isSettled() {
			r.settle(o, reason)
		}
	}
}

// FileID names a file by what is in it.
func FileID(content []byte) string {
	sum := sha256.Sum256(content)
	return hashParts("file", string(sum[:]))
}

// Target names what a file is imported into: a cluster, by its authority's first certificate, and the path of its tenant.
func Target(authority []byte, tenant string) string {
	first := string(authority)
	for strings.Count(first, "-----BEGIN") > 1 { // a renewal or a new root is appended, maybe while an import is interrupted
		first = first[:strings.LastIndex(first, "-----BEGIN")]
	}
	return hashParts("target", first, tenant)
}

// idempotencyKey returns the Idempotency-Key of a try to add a row's token; the first try is 1.
func idempotencyKey(file, target string, row int, account string, try int) string {
	return "import-" + hashParts("add", file, target, strconv.Itoa(row), account, strconv.Itoa(try))
}

// hashParts returns a domain-separated name of 128 bits: each part goes after its length.
func hashParts(parts ...string) string {
	h := sha256.New()
	for _, p := range append([]string{"strongroom account import v1"}, parts...) {
		var n [8]byte
		binary.BigEndian.PutUint64(n[:], uint64(len(p)))
		h.Write(n[:])
		h.Write([]byte(p))
	}
	return strings.ToLower(base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(h.Sum(nil)[:16]))
}
