package auditreport

import (
	"cmp"
	"fmt"
	"strings"

	"strongroom.internal/cluster/audit"
)

// reads answers who has read the log.
type reads struct {
	Table *table
	// AreRecorded says that the period has an entry of a release that logs reads. Since is where that began; empty: before the period.
	AreRecorded bool
	Since       string
	Starts      int64 // of nodes, each of which may have lost reads when it stopped
}

// levelOfReads is the feature level from which reads are logged.
const levelOfReads = 6

var kindsOfReads = map[string]string{
	"search": "Searched the log", "range": "Read entries in order", "stream": "Followed the log live",
	"proof": "Fetched single entries with their proofs", "download": "Downloaded entries, as an export or an archive does",
	"export": "Began an export", "names": "Got the names of accounts",
}

func newReads() *reads {
	return &reads{Table: newEventTable(table{
		ID: "reads", Title: "Reads, and refused requests about the log", room: roomForReads,
		Columns: []string{"Client", "What", "Searched for", "Result", "Extent"},
	})}
}

func (r *reads) add(e *event) {
	if !r.AreRecorded {
		r.detectRecording(e)
	}
	switch {
	case e.Operation == "install-keys":
		r.Starts++
	case e.kind == audit.KindRead:
		r.Table.addEvent(e, func() []string {
			kind, extent, _ := strings.Cut(e.Detail, ", ")
			extent, _, _ = strings.Cut(extent, ", "+audit.DetailNamesHash)
			return []string{e.client, cmp.Or(kindsOfReads[kind], kind), e.names.label(e.Subject, e.Time), e.result, extent}
		})
	case e.Operation == "refuse-request" && strings.Contains(e.Subject, " /v1/log"):
		r.Table.addEvent(e, func() []string { return []string{e.client, "Tried to use the log", "", e.result, "nothing"} })
	}
}

// HasOldEntries reports whether a part of the period may be from before feature level 6.
func (r *reads) HasOldEntries() bool { return !r.AreRecorded || r.Since != "" }

// parseRaisedLevel returns the feature level to which an entry has raised the cluster, or else 0.
func parseRaisedLevel(e *event) (level int) {
	if e.Operation == "raise-level" && e.hasSucceeded() {
		_, _ = fmt.Sscanf(e.Detail, "to %d,", &level) // it stays 0
	}
	return level
}

func (r *reads) detectRecording(e *event) {
	if e.Operation == "raise-level" && e.hasSucceeded() {
		if parseRaisedLevel(e) >= levelOfReads {
			r.AreRecorded, r.Since = true, fmt.Sprintf("entry %d of %s", e.Index, formatTime(e.Time))
		}
		return
	}
	r.AreRecorded = e.kind == audit.KindRead || e.Operation == audit.OpChangePolicy || e.row.Purpose != ""
}

// explainStream rewrites the detail of a live read. The entries that it names are only where streams began.
func explainStream(detail string) string {
	before, entries, found := strings.Cut(detail, "entries between ")
	if !found || !strings.HasPrefix(detail, "stream, ") {
		return detail
	}
	first, _, _ := strings.Cut(entries, " ")
	return before + "from entry " + first + " on; how many is " + notRecorded
}
