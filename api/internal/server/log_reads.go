package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

func (a *API) recordLogExport(ctx context.Context, c *call, r *wire.LogQuery) (*wire.LogExportRecord, error) {
	if *r != (wire.LogQuery{Export: r.Export, From: r.From, To: r.To, Cursor: r.Cursor}) {
		return nil, invalidField("export", "can only be combined with from, to and cursor")
	}
	if r.Export == wire.ExportNames {
		return a.handOutNames(ctx, c, r.Cursor)
	}

	for field, bound := range map[string]string{"from": r.From, "to": r.To} {
		if strings.Trim(bound, "0123456789-+:.TZ") != "" { // the log can't forget a text
			return nil, invalidField(field, "must be the index of an entry, a day, or a time (RFC 3339)")
		}
	}
	if err := a.exportLimit.chargeEntry(c.Identity, a.node.Now()); err != nil {
		return nil, err
	}

	record, err := a.commitLogRead(ctx, c, fmt.Sprintf("export, from %s to %s", cmp.Or(r.From, "the beginning"), cmp.Or(r.To, "the end")))
	if err != nil {
		return nil, err
	}
	record.SignerChanges, err = a.node.SignerChangeReceipts()
	return record, err
}

// commitLogRead logs a read, and waits until a checkpoint covers its entry.
func (a *API) commitLogRead(ctx context.Context, c *call, detail string) (*wire.LogExportRecord, error) {
	entry, err := a.commitClusterCommand(ctx, c, machine.Command{ReadLog: &machine.ReadLog{Detail: detail}})
	if err != nil {
		return nil, err
	}
	proof, err := a.node.LogReceipt(ctx, entry)
	return &wire.LogExportRecord{Entry: entry, Proof: string(proof)}, err
}

// noteRangeRead records that the caller has read a range of the log, unless the range holds only records of reads.
// Otherwise each poll of a SIEM would create an entry for its next poll.
func (a *API) noteRangeRead(c *call, entries []string) {
	isNews := func(entry string) bool { return !strings.Contains(entry, `,"operation":"`+audit.OpReadLog+`",`) }
	if slices.ContainsFunc(entries, isNews) {
		a.noteEntriesRead(node.LogRead{Actor: c.Identity, Kind: "range"}, entries)
	}
}

// noteEntriesRead records a read of the log, with the range of indexes that the returned entries span.
func (a *API) noteEntriesRead(read node.LogRead, entries []string) {
	if !isHexID(read.Pseudonym) { // it may be a name in the wrong field
		read.Pseudonym = ""
	}
	if len(entries) > 0 {
		first, errFirst := audit.ParseEntry([]byte(entries[0]))
		last, errLast := audit.ParseEntry([]byte(entries[len(entries)-1]))
		if errFirst == nil && errLast == nil {
			read.First, read.End = min(first.Index, last.Index), max(first.Index, last.Index)+1
		}
	}
	a.node.NoteLogRead(read)
}

// isHexID reports whether s is 32 lower-case hexadecimal digits, like the pseudonyms and request ids in log entries.
func isHexID(s string) bool { return len(s) == 32 && strings.Trim(s, "0123456789abcdef") == "" }

func (a *API) noteBundleRead(c *call, bundle tlog.Tile) error {
	trees, err := a.node.LogTrees(c.r.Context())
	for _, tree := range trees {
		if tree.Tree == c.pathValue("tree") {
			first := tree.First + bundle.N*torchwood.TileWidth
			a.node.NoteLogRead(node.LogRead{Actor: c.Identity, Kind: "download", First: first, End: first + int64(bundle.W)})
		}
	}
	return err
}

func (a *API) proveAndNoteRead(ctx context.Context, c *call, entry int64) (text, error) {
	proof, err := a.node.LogReceipt(ctx, entry)
	if err == nil {
		a.node.NoteLogRead(node.LogRead{Actor: c.Identity, Kind: "proof", First: entry, End: entry + 1})
	}
	return proof, err
}
