// Package siem sends each entry of the key-usage log to a SIEM, and finds the events that a SIEM has lost.
//
// An event is one line of JSON:
//
//	{"origin":"strongroom.example/log/2026","index":7,"leaf_hash":"5f0c…","time":"2026-01-01T00:00:00.000Z",
//	"kind":"sign-in","description":"Passkey. Accepted.","entry":{"v":2,…}}
//
// Events are sent in order, and at least once. The index grows by one, so a gap shows. The origin and the index together name
// an event: after a restore from a backup, indexes come again under another origin.
package siem

import (
	"encoding/hex"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/cluster/audit"
)

// Event is an entry as a SIEM gets it.
type Event struct {
	Origin   string `json:"origin"`
	Index    int64  `json:"index"`
	LeafHash string `json:"leaf_hash"` // of RFC 6962, in hexadecimal digits
	Time     string `json:"time"`      // RFC 3339
	// Kind and Description are the entry's operation and outcome in plain words. They aren't signed, and a release may change them.
	Kind        audit.Kind `json:"kind,omitzero"`
	Description string     `json:"description,omitzero"`
	// Denial is the owner's answer to a sign-in that they have stopped on a device: denied, not-me or mistake.
	// It isn't signed, but a release keeps these words.
	Denial string         `json:"denial,omitzero"`
	Entry  jsontext.Value `json:"entry"` // see package audit
}

// NewEvent makes the event of an entry in the tree with this origin.
func NewEvent(origin string, e *audit.Entry) Event {
	raw := e.AppendJSON(nil)
	hash := tlog.RecordHash(raw)
	operation := audit.DescribeOperation(e.Operation)
	event := Event{
		Origin: origin, Index: e.Index, LeafHash: hex.EncodeToString(hash[:]), Time: time.UnixMilli(e.Time).UTC().Format("2006-01-02T15:04:05.000Z"),
		Kind: operation.Kind, Description: operation.Words + ". " + audit.DescribeOutcome(e.Outcome) + ".", Entry: raw,
	}

	if e.Operation == "deny-sign-in" {
		for _, row := range audit.ListSignInRows([]*audit.Entry{e}) { // none for a repetition or a bad signature
			event.Denial, event.Description = row.Reason, row.DescribeResult()+"."
		}
	}
	return event
}

// JSON encodes the event without a line end. It keeps the exact bytes of the entry.
func (e Event) JSON() []byte {
	b, _ := json.Marshal(e, jsontext.PreserveRawStrings(true)) // all of it is valid JSON
	return b
}
