package server

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"strconv"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

const logEntriesPath = "/v1/log/entries"

var logOperations = []operation{
	newOperation("GET /v1/log", operator|auditor|monitor|member, "get-log", "Read the state of the log", `
Its trees, who signs them, and how long entries are kept.`, (*API).getLog),
	newOperation("GET "+logEntriesPath, operator|auditor, "get-log-entries", "Read entries, or search them", `
An entry is found if it has each value that you give. A page can be empty and still have a cursor. A search proves nothing:
ask for the proofs of what it finds. An unknown operation or outcome is invalid.

To export the log, send from as an index, the order oldest, and nothing that selects entries. If an entry of that range
is pruned, the response is the problem pruned. A search leaves such entries out, and says where the log begins.

Before you read the checkpoint for an export, send export. Its entry proves that the export reaches up to now. A client can begin 60
exports or lists of names in an hour.`, (*API).getLogEntries),
	newOperation("GET /v1/log/proofs", operator|auditor, "get-log-proof", "Prove that an entry is in the log", `
By the index of the entry, or by the request that it records. The response is a C2SP tlog-proof: the entry, its inclusion
proof and a checkpoint. If a request used several keys, it has several entries, and this is the proof of the first.`,
		(*API).getLogProof),
	newRawOperation[wire.LogStreamQuery]("GET /v1/log/stream", operator|auditor, "follow-log", "text/event-stream", "Follow the log", `
Server-sent events. entry: its id is the index, and its data is the exact text. checkpoint: its data is the signed note, and
all entries that it covers came before it. To continue, send the last id in the header Last-Event-ID.`,
		(*API).streamLog).withMaxWait(forever),
	newRawOperation[none]("GET /v1/log/{tree}/checkpoint", operator|auditor, "get-log-checkpoint", "text/plain",
		"Read the newest checkpoint of a tree", `
A C2SP tlog-checkpoint. A majority of the nodes has signed it.`, (*API).serveCheckpoint),
	newOperation("GET /v1/log/{tree}/cosigned-checkpoint", operator|auditor, "get-cosigned-checkpoint",
		"Read the recent checkpoint with the most signatures", `
A C2SP tlog-checkpoint. Signatures of witnesses count first, then those of nodes. On a busy log, the newest checkpoint
is replaced before a witness has signed it. So send its size as min_size, and ask until the response satisfies your
policy.`,
		(*API).getCosignedCheckpoint),
	newRawOperation[none]("GET /v1/log/{tree}/tile/{path...}", operator|auditor, "get-log-tile", "application/octet-stream",
		"Read a tile or a bundle of entries", `
The path is that of C2SP tlog-tiles. A tile never changes: you can cache it.`, (*API).serveTile),
	newOperation("PUT /v1/log/retention", operator, "put-log-retention", "Set how long the log is kept", `
Automatic deletion follows the new number of days. 0 turns it off.`,
		(*API).putLogRetention),
	newOperation("PUT /v1/log/deletion", operator, "start-log-deletion", "Delete old entries automatically", `
Nodes delete an entry when it is older than keep_days, and two keepers have signed for copies of it within 24 hours.`,
		(*API).startLogDeletion),
	newOperation("DELETE /v1/log/deletion", operator, "stop-log-deletion", "Stop deleting old entries", `
One operator's approval is enough. It also cancels open proposals to prune.`,
		(*API).stopLogDeletion),
	newOperation("POST /v1/log/copies", operator|auditor, "record-log-copy", "Record a keeper's signature for its copy", `
Each node checks the signature, and that the root is of this log.`, (*API).recordLogCopy),
	newOperation("POST /v1/log/copy-reports", operator|auditor, "report-log-copy", "Report on a keeper's whole copy", `
The cluster warns if the copy is damaged or shared, or lacks entries that any keeper has held.`,
		(*API).reportLogCopy),
	newOperation("PUT /v1/log/copy-retention", operator, "put-log-copy-retention", "Set how far back copies must reach", `
This accepts a loss, or allows old exports to be deleted. It deletes nothing.`,
		(*API).putLogCopyRetention),
	newOperation("PUT /v1/log/witnesses", operator, "put-log-witnesses", "Replace the list of witnesses", `
A witness that doesn't answer blocks nothing.`, (*API).putLogWitnesses),
	newOperation("POST /v1/log/remarks", operator, "write-log-remark", "Write a remark into the log", `
For auditors, for example before maintenance. Don't write personal names into it: log entries can't be edited.`,
		(*API).writeLogRemark).withStatusCreated(),
	newOperation("POST /v1/log/archives", operator|auditor, "record-log-archive", "Record that entries are in an archive", `
Only an operator's record lets them be pruned. An auditor can only report a run, with warn_after_hours.`, (*API).recordLogArchive),
	newOperation("POST /v1/log/prunings", operator, "prune-log", "Remove old entries from all nodes", `
Only entries that are older than the retention period, and that an archive or a keeper has. Otherwise the response is the problem
policy, with the reason. Proofs of the other entries still work.`, (*API).pruneLog),
}

func (a *API) getLog(ctx context.Context, _ *call, _ *none) (*wire.Log, error) {
	policy, err := a.node.LogPolicy(ctx) // after that the state has all that was committed before
	if err != nil {
		return nil, err
	}

	trees, err := a.node.LogTrees(ctx)
	if err != nil {
		return nil, err
	}

	w := &wire.Log{Trees: make([]wire.LogTree, len(trees)), Policy: string(policy)}
	if w.Next.Origin, w.Next.Keys, err = a.node.NextLog(); err != nil {
		return nil, err
	}

	for i, t := range trees {
		w.Trees[i] = wire.LogTree{
			Name: t.Tree, Origin: t.Origin, First: t.First, Minimum: t.Minimum, Size: t.Size, Signed: t.Signed, Root: t.Root[:],
			Closed: t.Closed,
		}
	}

	return node.View(a.node, func(r machine.State) (*wire.Log, error) {
		retention, err := r.Retention()
		if err != nil {
			return nil, err
		}
		witnesses, err := r.Witnesses()
		w.KeepDays, w.Witnesses = retention.KeepDays, make([]wire.LogWitness, len(witnesses))
		for i, x := range witnesses {
			w.Witnesses[i] = wire.LogWitness{Key: x.VKey, URL: x.URL}
		}
		return w, errors.Join(err, describeDeletion(r, w))
	})
}

func (a *API) getCosignedCheckpoint(_ context.Context, c *call, r *wire.CosignedCheckpointQuery) (text, error) {
	return a.node.LogCosignedCheckpoint(c.pathValue("tree"), r.MinSize)
}

func (a *API) getLogEntries(ctx context.Context, c *call, r *wire.LogQuery) (*wire.LogEntries, error) {
	if r.Export != "" {
		record, err := a.recordLogExport(ctx, c, r)
		return &wire.LogEntries{Entries: []string{}, Export: record}, err
	}

	q, err := parseLogQuery(r)
	if err != nil {
		return nil, err
	}

	if *r == (wire.LogQuery{From: r.From, To: r.To, Order: "oldest", Limit: r.Limit, Cursor: r.Cursor}) &&
		r.From != "" && q.From.IsZero() && q.To.IsZero() {
		page, err := a.readLogRange(ctx, q)
		if err == nil {
			a.noteRangeRead(c, page.Entries)
		}
		return page, a.explainPruned(ctx, err)
	}

	if q.Name != "" {
		if err := a.checkMaySearchByName(ctx, c, q.Tenant); err != nil {
			return nil, err
		}
	}

	page, err := a.searchLog(ctx, q)
	if err == nil {
		a.noteEntriesRead(node.LogRead{Actor: c.Identity, Kind: "search", Pseudonym: cmp.Or(page.Account, r.Pseudonym)}, page.Entries)
	}
	return page, err
}

var errNoSuchName = detailedError{node.ErrNotFound, "the tenant has no account of this name. If it was erased, and keep_names_days " +
	"doesn't keep its name, only its pseudonym finds its entries"}

// searchLog returns a page of the log entries that match a query. It also finds an erased account by name, as long as
// the name is kept.
func (a *API) searchLog(ctx context.Context, q node.LogQuery) (*wire.LogEntries, error) {
	found, err := a.node.SearchLog(ctx, q)
	isNameUnused := q.Name != "" && found.Account == "" && errors.Is(err, node.ErrNotFound)
	if err != nil && !isNameUnused {
		return nil, err
	}

	w := &wire.LogEntries{Account: found.Account}
	if q.Name != "" {
		if w.ErasedAccounts, err = a.node.ListErasedPseudonyms(ctx, q.Tenant, q.Name); err != nil {
			return nil, err
		}
	}

	if isNameUnused {
		if len(w.ErasedAccounts) == 0 {
			return nil, errNoSuchName
		}
		w.Account = w.ErasedAccounts[len(w.ErasedAccounts)-1]
		q.Name, q.Account = "", w.Account
		if found, err = a.node.SearchLog(ctx, q); err != nil {
			return nil, err
		}
	}

	w.Entries, w.Cursor = make([]string, len(found.Found)), found.Cursor
	for i, f := range found.Found {
		w.Entries[i] = string(f.Entry)
	}
	if q.Cursor == "" {
		w.Begins, err = a.findLogBeginning(ctx)
	}
	return w, err
}

// maxRange bounds the entries of one answer, in bytes; the last entry may go beyond.
const maxRange = 4 << 20

// readLogRange returns a page of consecutive log entries, exactly as they are stored. Its cursor is the index of the
// next entry.
func (a *API) readLogRange(ctx context.Context, q node.LogQuery) (*wire.LogEntries, error) {
	next := q.Begin
	if q.Cursor != "" {
		var err error
		if next, err = parseIndex(q.Cursor); err != nil || next < q.Begin {
			return nil, invalidField("cursor", "must be from the last answer")
		}
	}

	q.Limit = cmp.Or(q.Limit, 100)
	if q.End > 0 {
		q.Limit = int(min(int64(q.Limit), max(q.End-next, 0)))
	}

	w := &wire.LogEntries{Entries: make([]string, 0, q.Limit)}
	for size := 0; len(w.Entries) < q.Limit && size < maxRange; {
		entries, err := a.node.LogEntries(ctx, next, min(q.Limit-len(w.Entries), streamBatch)) // of one tree
		if err != nil {
			return nil, err
		}
		if len(entries) == 0 {
			return w, nil
		}
		for _, e := range entries {
			w.Entries = append(w.Entries, string(e))
			size += len(e)
		}
		next += int64(len(entries))
	}

	if next != q.End {
		w.Cursor = strconv.FormatInt(next, 10)
	}
	return w, nil
}

func parseLogQuery(r *wire.LogQuery) (q node.LogQuery, err error) {
	q = node.LogQuery{
		Query: index.Query{
			Tenant: r.Tenant, Account: r.Pseudonym, Key: r.Key, Subject: r.Subject, Actor: r.Actor, Operation: r.Operation,
			Outcome: r.Outcome, Request: r.Request, Node: r.Node,
		},
		Name: r.Account, Oldest: r.Order == "oldest", Limit: r.Limit, Cursor: r.Cursor,
	}
	if err := audit.CheckOperation(r.Operation); err != nil {
		return q, invalidField("operation", err.Error())
	}
	if err := audit.CheckOutcome(r.Outcome); err != nil {
		return q, invalidField("outcome", err.Error())
	}

	if audit.DescribeOperation(r.Operation).SubjectIsTenant && r.Account == "" && (r.Subject == "" || r.Subject == r.Tenant) {
		q.Tenant, q.Subject = "", r.Tenant
	}
	id, err := hex.DecodeString(r.RequestOf)
	if err != nil || r.RequestOf != "" && len(id) != len(q.RequestOf) {
		return q, invalidField("request_of", "must be 32 hexadecimal digits")
	}

	copy(q.RequestOf[:], id)
	if r.Account != "" && !wire.IsAccountName(r.Account) {
		return q, invalidField("account", accountRule)
	}
	if q.Begin, q.From, err = parseIndexOrTime("from", r.From); err != nil {
		return q, err
	}

	if q.End, q.To, err = parseIndexOrTime("to", r.To); err == nil && r.To != "" && q.To.IsZero() && q.End <= q.Begin {
		err = invalidField("to", "must be above from")
	}
	return q, err
}

func parseIndexOrTime(field, s string) (index int64, t time.Time, err error) {
	if s == "" {
		return 0, t, nil
	}
	if index, err = parseIndex(s); err == nil {
		return index, t, nil
	}
	if t, err = time.Parse(time.RFC3339, s); err != nil {
		return 0, t, invalidField(field, "must be the index of an entry, or a time (RFC 3339)")
	}
	return 0, t, nil
}

const indexRule = "must be the index of an entry"

// parseIndex reads the index of an entry. No log gets to 2^62.
func parseIndex(s string) (int64, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 || n >= 1<<62 || strconv.FormatInt(n, 10) != s {
		return 0, errors.New("the index of a log entry must be a whole number, 0 or more")
	}
	return n, nil
}

func (a *API) getLogProof(ctx context.Context, c *call, r *wire.LogProofQuery) (text, error) {
	if err := requireExactlyOne("entry and request", r.Entry != nil, r.Request != ""); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, receiptTimeout)
	defer cancel()

	if r.Entry != nil {
		return a.proveAndNoteRead(ctx, c, *r.Entry)
	}
	if !isHexID(r.Request) {
		return nil, invalidField("request", "must be 32 lower-case hexadecimal digits")
	}

	q := node.LogQuery{Query: index.Query{Request: r.Request}, Oldest: true, Limit: 1}
	for {
		page, err := a.node.SearchLog(ctx, q)
		switch {
		case err != nil:
			return nil, err
		case len(page.Found) > 0:
			return a.proveAndNoteRead(ctx, c, page.Found[0].Index)
		case page.Cursor == "":
			return nil, node.ErrNotFound
		}
		q.Cursor = page.Cursor
	}
}

func (a *API) readLogEntry(ctx context.Context, index int64) (*audit.Entry, error) {
	entries, err := a.node.LogEntries(ctx, index, 1)
	if err != nil {
		return nil, err
	}
	if len(entries) != 1 {
		return nil, node.ErrNotFound
	}
	return audit.ParseEntry(entries[0])
}

func (a *API) writeLogRemark(ctx context.Context, c *call, r *wire.LogRemark) (*wire.Answer, error) {
	if err := validateTexts("text", r.Text); err != nil {
		return nil, err
	}
	remark := &machine.Remark{Text: r.Text}
	if r.AcknowledgeSoftware {
		var err error
		if remark.Acknowledges, err = a.findModulesToAcknowledge(ctx); err != nil {
			return nil, err
		}
	}
	entry, err := a.commitClusterCommand(ctx, c, machine.Command{Remark: remark})
	return &wire.Answer{Outcome: wire.Done, Entry: entry}, err
}
