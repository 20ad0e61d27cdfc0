package revocation

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm/otp"
)

// replay follows the entries after a baseline, and keeps what they have closed so far.
type replay struct {
	baseline *Baseline
	strikes  []Range
	struck   map[Range]int // how many changes each strike has left out

	closed    map[target]Item
	tokenUses map[target]tokenUse // the credential is the token's stream
	laterKeys map[clientKey]bool  // from renewals
	restores  otp.Step            // that the export has after the baseline
	manual    []string            // changes that only operators can repeat
	lifted    []string            // suspensions that have ended

	continued *audit.Entry // waits for the rest of its detail
}

// target is something that can be closed: a client, a tenant, an account in one of its two ways, or a credential.
type target struct {
	client, tenant, pseudonym, credential string
	isByDirectory                         bool
}

type clientKey struct{ identity, hash string }

// tokenUse says how far an HOTP token's counter may have advanced.
type tokenUse struct {
	advance otp.Step
	last    Cause
}

func newReplay(baseline *Baseline, strikes []Range) *replay {
	return &replay{
		baseline: baseline, strikes: strikes, struck: map[Range]int{},
		closed: map[target]Item{}, tokenUses: map[target]tokenUse{}, laterKeys: map[clientKey]bool{},
	}
}

// addEntry takes the log's next entry.
func (r *replay) addEntry(next *audit.Entry) {
	e := *next
	if r.continued != nil && e.Operation == audit.OpContinueDetail {
		e = *r.continued
		e.Detail += next.Detail
	}
	r.continued = nil
	if start, isCut := strings.CutSuffix(e.Detail, audit.DetailContinues); isCut {
		whole := e
		whole.Detail, r.continued = start, &whole
	}

	r.countTokenUse(&e) // can't be struck: a used code must never work again
	isLeaverDeletion := e.Operation == "delete-account" && e.FindDetail(audit.DetailLeaver) != ""
	if e.Outcome != account.Done.String() && !isLeaverDeletion {
		return
	}
	if canBeStruck(&e) && r.isStruck(e.Index) {
		return
	}

	if e.Account == "" {
		r.followCluster(&e)
	} else {
		r.followAccount(&e)
	}
}

// canBeStruck reports whether an entry closes or opens something.
func canBeStruck(e *audit.Entry) bool {
	switch e.Operation {
	case "suspend-tenant", "reopen-tenant", "suspend-client", "reopen-client", "admit-client",
		"suspend-account", "resume-account", "delete-account", "resume-credential":
		return true
	}
	return len(listRevokedCredentials(e)) > 0
}

func (r *replay) isStruck(index int64) (isStruck bool) {
	for _, strike := range r.strikes {
		if strike.First <= index && index <= strike.Last {
			r.struck[strike]++
			isStruck = true
		}
	}
	return isStruck
}

func (r *replay) followCluster(e *audit.Entry) {
	client := target{client: e.Subject}
	switch e.Operation {
	case "suspend-tenant":
		r.close(target{tenant: e.Subject}, e)
	case "reopen-tenant":
		r.open(target{tenant: e.Subject}, e)
	case "suspend-client":
		r.close(client, e)
	case "reopen-client":
		if !r.closed[client].HasLostSuccessor {
			r.open(client, e)
		}
	case "renew-client":
		r.laterKeys[readClientKey(e)] = true
	case "admit-client":
		r.followAdmission(e)
	case audit.OpBeginEpoch:
		r.restores++
	case audit.OpChangePolicy, "set-operators", "withhold-names":
		r.manual = append(r.manual, fmt.Sprintf("entry %d, about %+q: %+.200q (%s)", e.Index, e.Subject, e.Detail, newCause(e).describe()))
	}
}

// followAdmission closes a client whose key was replaced. An admission of its own key only extends it.
func (r *replay) followAdmission(e *audit.Entry) {
	key := readClientKey(e)
	isSameKey := func(c machine.Client) bool {
		return c.Identity == key.identity && hex.EncodeToString(c.Key[:]) == key.hash
	}
	if r.laterKeys[key] || slices.ContainsFunc(r.baseline.clients, isSameKey) {
		return
	}

	client := target{client: e.Subject}
	r.close(client, e)
	item := r.closed[client]
	item.HasLostSuccessor = true
	r.closed[client] = item
}

func readClientKey(e *audit.Entry) clientKey {
	return clientKey{identity: e.Subject, hash: e.FindDetail("key sha256 ")}
}

func (r *replay) followAccount(e *audit.Entry) {
	whole := target{tenant: e.Tenant, pseudonym: e.Account}
	whole.isByDirectory = slices.Contains(strings.Split(e.Detail, ", "), audit.DetailByDirectory)

	switch e.Operation {
	case "suspend-account":
		r.close(whole, e)
	case "resume-account":
		r.open(whole, e)
	case "delete-account":
		if !r.isSuspendedByDirectory(e) { // then the sync has deleted it, and must be able to take a returning user back
			r.close(whole, e)
		}
	case "resume-credential":
		r.open(target{tenant: e.Tenant, pseudonym: e.Account, credential: e.Subject}, e)
	default:
		for _, id := range listRevokedCredentials(e) {
			r.close(target{tenant: e.Tenant, pseudonym: e.Account, credential: id}, e)
		}
	}
}

func (r *replay) isSuspendedByDirectory(e *audit.Entry) bool {
	if _, isSuspended := r.closed[target{tenant: e.Tenant, pseudonym: e.Account, isByDirectory: true}]; isSuspended {
		return true
	}
	owner := r.baseline.accounts[e.Account]
	return owner != nil && owner.isSuspendedByDirectory
}

// listRevokedCredentials returns words of an entry that include the ids of all credentials that it has removed or
// suspended, and of no others.
func listRevokedCredentials(e *audit.Entry) []string {
	ids, _, _ := strings.Cut(e.Detail, ", "+account.ServiceDetail) // a client chooses the service's name
	inDetail := strings.FieldsFunc(ids, func(c rune) bool { return c == ' ' || c == ',' })

	switch e.Operation {
	case "suspend-credential", "remove-credential", "remove-phone", "report-device-lost", "report-device-erased",
		"sign-out-device", "skip-codes": // the log doesn't say how many codes an earlier restore has skipped
		return []string{cmp.Or(e.Subject, e.Key)}
	case "revoke-app-password":
		return append(inDetail, e.Subject)
	case "reset-account", "change-password", "change-password-for-security", "redeem-password-reset", "redeem-recovery",
		"veto":
		return inDetail
	}
	return nil
}

// close keeps the first cause, unless staff close it too: then no client can lift it.
func (r *replay) close(t target, e *audit.Entry) {
	cause := newCause(e)
	item, isClosed := r.closed[t]
	if !isClosed || (cause.isByStaff() && !item.Cause.isByStaff()) {
		item.Cause = cause
	}
	r.closed[t] = item
}

// open forgets a suspension, and tells operators, because an intruder may have lifted it.
func (r *replay) open(t target, e *audit.Entry) {
	item, isClosed := r.closed[t]
	delete(r.closed, t)

	if isClosed && !t.isByDirectory && r.baseline.needsClosing(t, item.Cause) {
		item = r.baseline.nameTarget(t, item)
		r.lifted = append(r.lifted, fmt.Sprintf("entry %d (%s), because entry %d has lifted it (%s). To repeat it, strike %[3]d",
			item.Cause.Index, item.describeEffect(), e.Index, newCause(e).describe()))
	}
}

func newCause(e *audit.Entry) Cause {
	return Cause{Index: e.Index, Time: e.Time, Operation: e.Operation, Requester: account.ShortenIdentity(e.Actor, e.Tenant)}
}

// countTokenUse adds the most that an entry can have advanced an HOTP token by.
func (r *replay) countTokenUse(e *audit.Entry) {
	owner := r.baseline.accounts[e.Account]
	wasNotSpent := e.Outcome == account.Wrong.String() || e.Outcome == account.Spent.String() || e.Outcome == account.Locked.String()
	if owner == nil || e.MACs == 0 || wasNotSpent {
		return
	}
	i := slices.IndexFunc(owner.tokens, func(t hotpToken) bool { return t.id == e.Key })
	if i < 0 {
		return
	}

	advance := otp.Step(account.LookAhead + 1)
	if e.Operation == "resynchronise" {
		advance = account.ResyncCounters + 1
	}
	stream := target{pseudonym: e.Account, credential: owner.tokens[i].stream}
	r.tokenUses[stream] = tokenUse{advance: r.tokenUses[stream].advance + advance, last: newCause(e)}
}

// maxUnresolved bounds the lines of each kind in List.Unresolved.
const maxUnresolved = 50

// finish returns what the entries end with closed, and the baseline has open.
func (r *replay) finish() (*List, error) {
	list := &List{Items: r.listTokenSkips()}
	for _, strike := range r.strikes {
		if r.struck[strike] == 0 {
			return nil, fmt.Errorf("--strike %s names no suspension, removal or opening after the backup. "+
				"The used codes of a token can't be struck", strike)
		}
		list.Unresolved = append(list.Unresolved, fmt.Sprintf("what an operator has struck with --strike %s; "+
			"that leaves out %d of the export's changes", strike, r.struck[strike]))
	}

	var unknown []Item
	for t, item := range r.closed {
		item = r.baseline.nameTarget(t, item)
		isUnknownAccount := t.pseudonym != "" && r.baseline.accounts[t.pseudonym] == nil
		if isUnknownAccount && t.credential == "" && item.Cause.Operation != "delete-account" {
			item.Account = t.pseudonym
			unknown = append(unknown, item)
		}

		if r.baseline.needsClosing(t, item.Cause) {
			item.LeavesNoFactor = r.takesLastFactor(t)
			list.Items = append(list.Items, item)
		}
	}
	slices.SortFunc(list.Items, compareItems)

	var lost []string
	for _, item := range slices.SortedFunc(slices.Values(unknown), compareItems) {
		lost = append(lost, fmt.Sprintf("entry %d suspends an account of the tenant %+q that the backup lacks, with the pseudonym %s (%s)",
			item.Cause.Index, item.Tenant, item.Account, item.Cause.describe()))
	}
	list.Unresolved = slices.Concat(list.Unresolved, shortenLines(lost), shortenLines(r.lifted), shortenLines(r.manual))
	return list, list.checkSize()
}

// listTokenSkips returns an item for each HOTP token that may have advanced further than any restore assumes.
func (r *replay) listTokenSkips() (items []Item) {
	for stream, use := range r.tokenUses {
		owner := r.baseline.accounts[stream.pseudonym]
		advance := use.advance + r.restores*account.GapCounters
		for _, token := range owner.tokens {
			if token.stream == stream.credential && advance > account.GapCounters {
				items = append(items, Item{
					Cause: use.last, Tenant: owner.tenant, Account: owner.name, Credential: token.id,
					SkipFrom: token.counter, SkipThrough: min(token.counter+advance-1, account.MaxCounter),
				})
			}
		}
	}
	return items
}

// takesLastFactor reports whether a target is a factor, and all factors of its account end up suspended.
func (r *replay) takesLastFactor(t target) bool {
	owner := r.baseline.accounts[t.pseudonym]
	staysOpen := func(id string) bool {
		_, isClosed := r.closed[target{tenant: t.tenant, pseudonym: t.pseudonym, credential: id}]
		return !isClosed
	}
	return owner != nil && slices.Contains(owner.factors, t.credential) && !slices.ContainsFunc(owner.factors, staysOpen)
}

// nameTarget returns an item with the names of its target.
func (b *Baseline) nameTarget(t target, item Item) Item {
	item.Client, item.Tenant, item.Credential, item.IsByDirectory = t.client, t.tenant, t.credential, t.isByDirectory
	if owner := b.accounts[t.pseudonym]; owner != nil {
		item.Account = owner.name
	}
	return item
}

// needsClosing reports whether the baseline has a target open, or lets a client lift what staff have suspended since.
func (b *Baseline) needsClosing(t target, cause Cause) bool {
	owner := b.accounts[t.pseudonym]
	switch {
	case t.client != "":
		return slices.ContainsFunc(b.clients, func(c machine.Client) bool { return c.Identity == t.client && !c.Suspended })
	case t.pseudonym == "":
		return !slices.Contains(b.suspendedTenants, t.tenant)
	case owner == nil:
		return false
	case !t.isByDirectory && cause.isByStaff() && slices.Contains(owner.liftable, t.credential):
		return true
	case t.credential != "":
		return slices.Contains(owner.credentials, t.credential)
	case t.isByDirectory:
		return !owner.isSuspendedByDirectory
	}
	return !owner.isSuspendedByHand
}

func compareItems(a, b Item) int {
	return cmp.Or(cmp.Compare(a.Cause.Index, b.Cause.Index), cmp.Compare(a.Credential, b.Credential),
		cmp.Compare(a.SkipThrough, b.SkipThrough))
}

func shortenLines(lines []string) []string {
	if len(lines) <= maxUnresolved {
		return lines
	}
	return append(lines[:maxUnresolved:maxUnresolved], fmt.Sprintf("and %d more of that kind", len(lines)-maxUnresolved))
}
