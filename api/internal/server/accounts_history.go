package server

import (
	"cmp"
	"context"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// Limits on what the owner and the help desk see of an account's log.
const (
	shownAttempts = 10
	shownTokens   = 1000 // sign-ins to applications since the oldest of those attempts

	// Rows of the last seven days. More are shown if they are newer than the oldest attempt.
	shownAdmissions = 200
	shownRefusals   = 50
	// shownSignIns is the number of rows up to which older sign-ins fill the list.
	shownSignIns = 20

	maxUnfilteredEntries = 1000 // further back, only accepted sign-ins and denials are searched for
	maxHistoryEntries    = 5000 // for each search
	maxHistoryWait       = 2 * time.Second
)

// admissionQueries find all entries that let a user in.
var admissionQueries = []index.Query{
	{Outcome: account.Accepted.String()},
	{Outcome: account.Waived.String()},
	{Operation: audit.OpIssueToken, Outcome: account.Done.String()},
}

func (a *API) getHistory(ctx context.Context, c *call, _ *none) (*wire.History, error) {
	state, err := a.node.Current(ctx, c.Tenant, c.Account)
	if err != nil {
		return nil, err
	}

	history, _ := a.readHistory(ctx, c, state)
	return history, nil
}

// readHistory returns an account's recent sign-ins and attempts, from the key-usage log. If reading fails, it marks the
// history as incomplete and returns no error, because the account is worth showing without it.
func (a *API) readHistory(ctx context.Context, c *call, state *account.State) (*wire.History, []wire.Attempt) {
	ctx, cancel := context.WithTimeout(ctx, maxHistoryWait)
	defer cancel()

	search := historySearch{node: a.node, call: c, from: node.Moment(a.node.Time() - account.HistoryPeriod)}
	denials := search.findAll(ctx, index.Query{Operation: "deny-sign-in", Outcome: account.Done.String()}, 0)
	latest := search.findEntries(ctx, node.LogQuery{}, search.hasEnoughUnfiltered)
	earlier := search.findEarlierAdmissions(ctx, latest)

	view, errView := a.newHistoryView(c, state)
	history := &search.history
	if err := cmp.Or(search.err, errView); err != nil {
		a.log.Warn("an account is shown without all its last attempts", "error", err)
		history.Incomplete = true
	}

	attempts := view.listAttempts(latest)
	history.Denials, history.SignIns = view.listSignIns(denials), view.listSignIns(slices.Concat(latest, earlier))
	history.Truncated = history.Truncated || view.hasEvictedOrigin(history.SignIns, search.from)
	if !c.isHelpdeskOrOfficer() {
		hideCorrectProofs(history.SignIns)
	}

	history.SignIns = foldSignIns(history.SignIns)
	trimSignIns(history, search.from, attempts)
	return history, attempts
}

// newHistoryView reads the places and browsers of an account's sign-ins. The view is usable after an error too.
func (a *API) newHistoryView(c *call, state *account.State) (historyView, error) {
	sessions, errSessions := a.readSessions(c)
	origins, errOrigins := node.View(a.node, func(s machine.State) (account.Origins, error) {
		return s.Origins(c.Tenant, c.Account)
	})
	origins.DropExpired(a.node.Time())

	view := historyView{
		tenant: c.Tenant, origins: origins.ByEntry(), lastEvicted: origins.LastEvicted, places: map[string]string{},
	}
	for _, x := range state.SignIns {
		view.places[x.ID] = x.Place.Label
	}
	for _, x := range sessions.List {
		view.places[x.ID] = x.Place
	}
	return view, cmp.Or(errSessions, errOrigins)
}

// historySearch searches the log for one account's entries. All its results have the newest first.
type historySearch struct {
	node *node.Node
	call *call
	from time.Time // the start of the seven days

	history wire.History // its flags say which limits were reached
	err     error        // the first one
}

// findEntries returns the entries that match, until it has enough or about maxHistoryEntries. After an error, it
// returns those that it has found so far.
func (s *historySearch) findEntries(
	ctx context.Context, query node.LogQuery, isEnough func([]*audit.Entry) bool,
) (entries []*audit.Entry) {
	query.Tenant, query.Name, query.Limit = s.call.Tenant, s.call.Account, 200
	for {
		page, err := s.node.SearchLog(ctx, query)
		for _, found := range page.Found {
			if e, errParse := audit.ParseEntry(found.Entry); errParse == nil {
				entries = append(entries, e)
			}
		}

		if err != nil || page.Cursor == "" || len(entries) >= maxHistoryEntries || isEnough(entries) {
			s.err = cmp.Or(s.err, err)
			return entries
		}
		query.Cursor = page.Cursor
	}
}

// findAll returns the matching entries of the seven days. Unless end is 0, their indexes are below it.
func (s *historySearch) findAll(ctx context.Context, query index.Query, end int64) []*audit.Entry {
	query.From = s.from
	entries := s.findEntries(ctx, node.LogQuery{Query: query, End: end}, func([]*audit.Entry) bool { return false })
	s.history.Truncated = s.history.Truncated || len(entries) >= maxHistoryEntries
	return entries
}

func (s *historySearch) hasEnoughUnfiltered(entries []*audit.Entry) bool {
	return hasEnoughAttempts(entries) && (len(entries) >= maxUnfilteredEntries || s.coversPeriod(entries))
}

func (s *historySearch) coversPeriod(entries []*audit.Entry) bool {
	return entries[len(entries)-1].Time < s.from.UnixMilli()
}

// findEarlierAdmissions returns the accepted sign-ins of the seven days that came before the latest entries. The log's
// index skips the failed attempts, so no number of them can hide a sign-in.
func (s *historySearch) findEarlierAdmissions(ctx context.Context, latest []*audit.Entry) (earlier []*audit.Entry) {
	if len(latest) < maxUnfilteredEntries || s.coversPeriod(latest) {
		return nil
	}

	s.history.RefusalsTruncated = true
	for _, query := range admissionQueries {
		earlier = append(earlier, s.findAll(ctx, query, latest[len(latest)-1].Index)...)
	}
	slices.SortFunc(earlier, func(x, y *audit.Entry) int { return cmp.Compare(y.Index, x.Index) })
	return earlier
}
