package server

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/node"
)

// historyView converts an account's log entries to their API forms. All its lists have the newest first.
type historyView struct {
	tenant      string
	origins     map[int64]account.Origin // by log entry
	lastEvicted int64                    // as in account.Origins
	places      map[string]string        // by the id of a stored sign-in or session, for entries without an origin
}

func (v historyView) nameClient(e *audit.Entry) string {
	_, client, _ := strings.Cut(e.Actor, "/tenant/"+v.tenant+"/")
	return cmp.Or(client, e.Actor)
}

func (v historyView) listSignIns(entries []*audit.Entry) (list []wire.PastSignIn) {
	inOrder := slices.Clone(entries)
	slices.Reverse(inOrder)

	for _, row := range slices.Backward(audit.ListSignInRows(inOrder)) {
		e := row.Entry
		origin := v.origins[e.Index]
		place := cmp.Or(origin.Place, v.places[e.Subject])
		if !strings.HasSuffix(place, row.Country) { // a session can move, as with a stolen cookie
			place = row.Country
		}

		list = append(list, wire.PastSignIn{
			At: node.Moment(account.Time(e.Time)), Result: string(row.Result), Reason: row.Reason, Rule: row.Rule,
			Application: row.Application, Place: place, Browser: origin.Browser,
			Factor: row.Factor, Credential: row.Credential, SingleSignOn: row.IsSingleSignOn,
			Count: row.Attempts, Operation: e.Operation, Client: v.nameClient(e), Entry: e.Index,
		})
	}
	return list
}

// hasEvictedOrigin reports whether an accepted sign-in since a time may have lost its place and browser to a limit.
func (v historyView) hasEvictedOrigin(list []wire.PastSignIn, from time.Time) bool {
	return slices.ContainsFunc(list, func(row wire.PastSignIn) bool {
		return row.Entry <= v.lastEvicted && !isRefusedSignIn(row) && !row.At.Before(from)
	})
}

func isRefusedSignIn(row wire.PastSignIn) bool { return row.Result == string(audit.SignInRefused) }

// hideCorrectProofs makes the proofs that were correct but refused look like wrong ones, as the answers to
// verifications do. Otherwise, a stolen front-end key could test guesses against a suspended account.
func hideCorrectProofs(list []wire.PastSignIn) {
	revealing := []string{
		account.Spent.String(), account.Expired.String(), account.Suspended.String(), account.OutOfScope.String(),
		account.Reused.String(), account.BadSignature.String(),
	}
	for i := range list {
		row := &list[i]
		if !isRefusedSignIn(*row) || audit.DescribeOperation(row.Operation).Kind != audit.KindSignIn {
			continue
		}

		row.Factor, row.Credential = "", ""
		if slices.Contains(revealing, row.Reason) {
			row.Reason = wire.Wrong
		}
	}
}

// foldSignIns merges the consecutive rows of one day (UTC) that differ only in their time, if they are refusals or uses
// of an app password. The merged row has the time and the entry of the newest.
func foldSignIns(list []wire.PastSignIn) (folded []wire.PastSignIn) {
	var previous wire.PastSignIn
	for _, row := range list {
		key := row
		key.At, key.Entry, key.Count = row.At.Truncate(24*time.Hour), 0, 0
		if key == previous && (isRefusedSignIn(row) || row.Factor == wire.MethodAppPassword) {
			folded[len(folded)-1].Count += row.Count
		} else {
			folded = append(folded, row)
		}
		previous = key
	}
	return folded
}

// trimSignIns limits the rows of a history, and sets its flags if that removes any since from. Accepted and refused
// sign-ins have separate limits. It keeps all rows that are needed to reach back to the oldest attempt.
func trimSignIns(history *wire.History, from time.Time, attempts []wire.Attempt) {
	var kept []wire.PastSignIn
	roomForAdmissions, roomForRefusals := shownAdmissions, shownRefusals
	for _, row := range history.SignIns {
		room, isTruncated := &roomForAdmissions, &history.Truncated
		if isRefusedSignIn(row) {
			room, isTruncated = &roomForRefusals, &history.RefusalsTruncated
		}

		isRecent := !row.At.Before(from)
		isAmongAttempts := len(attempts) > 0 && row.Entry >= attempts[len(attempts)-1].Entry
		if isRecent && *room > 0 || isAmongAttempts || len(kept) < shownSignIns {
			kept = append(kept, row)
			*room--
		} else if isRecent {
			*isTruncated = true
		}
	}
	history.SignIns = kept
}
