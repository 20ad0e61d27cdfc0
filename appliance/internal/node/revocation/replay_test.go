package revocation

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm/otp"
)

const (
	portal   = "spiffe://acme.example/tenant/acme/frontend/portal"
	operator = "spiffe://acme.example/operator/olga"
)

var (
	salt    = make([]byte, 16)
	ann     = account.Pseudonym(salt, "acme", "ann")
	oldKey  = [32]byte{1}
	nextKey = [32]byte{2}
)

// newBaseline has the portal, and the account ann with an app, a fob, a suspended app and a trusted browser.
func newBaseline() *Baseline {
	b := &Baseline{clients: []machine.Client{{Identity: portal, Key: oldKey}}, suspendedTenants: []string{"closed"}}
	b.addAccount(machine.Listed{Tenant: "acme", Name: "ann", State: &account.State{
		Salt: salt,
		Credentials: []account.Credential{
			{ID: "app"}, {ID: "stolen"}, {ID: "fob", Params: otp.Params{Mode: otp.HOTP}, Counter: 100},
		},
		Suspensions: []account.Suspension{{Credential: "stolen", Since: 1}},
		Browsers:    account.Browsers{List: []account.Browser{{ID: "laptop"}}},
	}})
	return b
}

func aboutAnn(operation, subject, detail string) audit.Entry {
	return audit.Entry{Tenant: "acme", Account: ann, Actor: portal, Operation: operation, Subject: subject, Detail: detail}
}

func aboutPortal(operation string, key [32]byte) audit.Entry {
	return audit.Entry{Actor: operator, Operation: operation, Subject: portal, Detail: fmt.Sprintf("key sha256 %x, more", key)}
}

func useFob(times int, operation, outcome string) (entries []audit.Entry) {
	for range times {
		entries = append(entries, audit.Entry{Tenant: "acme", Account: ann, Operation: operation, Key: "fob", MACs: 6, Outcome: outcome})
	}
	return entries
}

func replayEntries(entries []audit.Entry, strikes ...Range) (*List, error) {
	r := newReplay(newBaseline(), strikes)
	for i, e := range entries {
		e.Index, e.Outcome = int64(i), cmp.Or(e.Outcome, "done")
		r.addEntry(&e)
	}
	return r.finish()
}

func summarise(t *testing.T, entries []audit.Entry, strikes ...Range) string {
	t.Helper()
	list, err := replayEntries(entries, strikes...)
	if err != nil {
		t.Fatal(err)
	}

	var parts []string
	for _, item := range list.Items {
		part := cmp.Or(item.Credential, item.Account, item.Tenant, "portal")
		switch {
		case item.SkipThrough != 0:
			part += fmt.Sprint(" through ", int64(item.SkipThrough))
		case item.IsByDirectory:
			part += " by the directory"
		case item.HasLostSuccessor:
			part += " with a lost successor"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, "; ")
}

func TestListHasWhatTheBackupHasOpenAndTheExportEndsWithClosed(t *testing.T) {
	type entries = []audit.Entry
	suspension, resumption := aboutAnn("suspend-account", "", ""), aboutAnn("resume-account", "", "")
	leaver, returner := aboutAnn("suspend-account", "", audit.DetailByDirectory), aboutAnn("resume-account", "", audit.DetailByDirectory)
	refused := suspension
	refused.Outcome = "refused-by-policy"
	deletion := aboutAnn("delete-account", "", audit.DetailLeaver+"2027-03-01T00:00:00Z")
	deletion.Outcome = "not-yet"
	waitingRemoval := aboutAnn("remove-credential", "app", "")
	waitingRemoval.Outcome = "not-yet"

	for name, c := range map[string]struct {
		entries entries
		want    string
	}{
		"a suspension":                   {entries{suspension}, "ann"},
		"a lifted suspension":            {entries{suspension, resumption}, ""},
		"a refused suspension":           {entries{refused}, ""},
		"a leaver":                       {entries{leaver}, "ann by the directory"},
		"a leaver who is back":           {entries{leaver, returner}, ""},
		"back, but suspended by hand":    {entries{leaver, suspension, returner}, "ann"},
		"a deletion only suspends":       {entries{aboutAnn("delete-account", "", "")}, "ann"},
		"a scheduled erasure":            {entries{deletion}, "ann"},
		"an erasure that was taken back": {entries{deletion, resumption}, ""},
		"an erasure by the sync":         {entries{leaver, deletion}, "ann by the directory"},

		"a stolen app":                 {entries{aboutAnn("suspend-credential", "app", "reported stolen")}, "app"},
		"an app that has turned up":    {entries{aboutAnn("suspend-credential", "app", ""), aboutAnn("resume-credential", "app", "")}, ""},
		"an opening isn't repeated":    {entries{aboutAnn("resume-credential", "stolen", "")}, ""},
		"suspended in the backup":      {entries{aboutAnn("remove-credential", "stolen", "")}, ""},
		"a removal that only waits":    {entries{waitingRemoval}, ""},
		"a reset only suspends":        {entries{aboutAnn("reset-account", "", "credentials removed: app fob laptop newer")}, "app; fob"},
		"the device that was kept":     {entries{aboutAnn("change-password-for-security", "app", "devices suspended fob")}, "fob"},
		"a service named like a token": {entries{aboutAnn("change-password", "", "app-passwords, service fob")}, ""},
		"a long detail": {
			entries{aboutAnn("reset-account", "", "credentials removed: a"+audit.DetailContinues), aboutAnn(audit.OpContinueDetail, "", "pp")},
			"app",
		},

		"a suspended client":   {entries{aboutPortal("suspend-client", oldKey)}, "portal"},
		"a reopened client":    {entries{aboutPortal("suspend-client", oldKey), aboutPortal("reopen-client", oldKey)}, ""},
		"an extended client":   {entries{aboutPortal("admit-client", oldKey)}, ""},
		"renewed and extended": {entries{aboutPortal("renew-client", nextKey), aboutPortal("admit-client", nextKey)}, ""},
		"a replaced key": {
			entries{aboutPortal("admit-client", nextKey), aboutPortal("reopen-client", nextKey)}, "portal with a lost successor",
		},
		"a suspended tenant":          {entries{{Operation: "suspend-tenant", Subject: "acme"}}, "acme"},
		"a tenant suspended as it is": {entries{{Operation: "suspend-tenant", Subject: "closed"}}, ""},

		"a fob within the usual skip": {useFob(8, "verify", "accepted"), ""},
		"a fob beyond it":             {useFob(55, "verify", "accepted"), "fob through 429"},
		"a resynchronised fob":        {useFob(1, "resynchronise", "accepted"), "fob through 200"},
		"a stranger's guesses":        {useFob(55, "verify", "wrong"), ""},
	} {
		if got := summarise(t, c.entries); got != c.want {
			t.Errorf("%s: the list has %q, want %q", name, got, c.want)
		}
	}
}

func TestStrikeLeavesAnEntryOutButNoUsedCode(t *testing.T) {
	entries := append(useFob(9, "verify", "accepted"), aboutAnn("suspend-account", "", ""), aboutAnn("remove-credential", "app", ""))

	if got := summarise(t, entries, Range{0, 9}); got != "fob through 153; app" {
		t.Errorf("the list has %q", got)
	}
	if _, err := replayEntries(entries, Range{3, 3}); err == nil || !strings.Contains(err.Error(), "--strike 3 ") {
		t.Errorf("striking a token's use gives %v", err)
	}
}

func TestSuspensionByStaffStaysTheirs(t *testing.T) {
	byClient, byStaff := aboutAnn("suspend-account", "", ""), aboutAnn("suspend-account", "", "")
	byStaff.Actor = operator

	list, _ := replayEntries([]audit.Entry{byClient, byStaff, byClient})
	if commands := list.ListAccountCommands(); len(commands) != 1 || commands[0].Claims.Requester.Client != "operator/olga" {
		t.Errorf("the commands are %+v", commands)
	}
}

func TestListNamesWhatItCannotRepeat(t *testing.T) {
	newcomer := aboutAnn("suspend-account", "", "")
	newcomer.Account = strings.Repeat("ab", 16)

	list, _ := replayEntries([]audit.Entry{newcomer, {Operation: audit.OpChangePolicy, Subject: "acme", Detail: "browser_days: 30 -> 0"}})
	for _, want := range []string{"revocations to repeat: 0", newcomer.Account, "browser_days: 30 -> 0"} {
		if !strings.Contains(list.Text(), want) {
			t.Errorf("the list lacks %q:\n%s", want, list.Text())
		}
	}
}

func TestSignedHashCoversEachPartOfAnItem(t *testing.T) {
	signed := &List{Items: []Item{{Tenant: "acme", Account: "ann", Cause: Cause{Requester: "operator/olga"}}}}
	act := &machine.BeginEpoch{Revocations: signed.Summarise()}
	if err := signed.CheckIsSigned(act); err != nil {
		t.Fatal(err)
	}

	for name, change := range map[string]func(*Item){
		"account":    func(i *Item) { i.Account = "ben" },
		"tenant":     func(i *Item) { i.Tenant = "shop" },
		"credential": func(i *Item) { i.Credential = "app" },
		"directory":  func(i *Item) { i.IsByDirectory = true },
		"requester":  func(i *Item) { i.Cause.Requester = "frontend/portal" },
		"counter":    func(i *Item) { i.SkipThrough = 9 },
	} {
		changed := &List{Items: []Item{signed.Items[0]}}
		change(&changed.Items[0])
		if changed.CheckIsSigned(act) == nil {
			t.Errorf("a list with another %s passes as the signed one", name)
		}
	}
	if (*List)(nil).CheckIsSigned(act) == nil {
		t.Error("no list passes as the signed one")
	}
}

func TestRangesAreReadOrRefused(t *testing.T) {
	for text, isValid := range map[string]bool{"120": true, "120-135": true, "": false, "-1": false, "9-3": false, "1,2": false} {
		if r, err := ParseRange(text); (err == nil) != isValid || (isValid && r.String() != text) {
			t.Errorf("%q gives %v, %v", text, r, err)
		}
	}
}

func TestStaffSuspensionIsRepeatedOverThatOfAClient(t *testing.T) {
	byStaff := aboutAnn("suspend-credential", "stolen", "")
	byStaff.Actor = operator

	if got := summarise(t, []audit.Entry{byStaff}); got != "stolen" {
		t.Errorf("the list has %q", got)
	}
}

func TestAllSignersSeeStrikesOpeningsAndLockouts(t *testing.T) {
	entries := []audit.Entry{
		aboutPortal("suspend-client", oldKey), aboutAnn("suspend-account", "", ""), aboutAnn("resume-account", "", ""),
		aboutAnn("reset-account", "", "credentials removed: app fob"),
	}

	list, _ := replayEntries(entries, Range{0, 0})
	for _, want := range []string{"struck with --strike 0;", "To repeat it, strike 2", "which then needs a reset"} {
		if !strings.Contains(list.Text(), want) {
			t.Errorf("the list lacks %q:\n%s", want, list.Text())
		}
	}
	if got := summarise(t, entries[:3], Range{2, 2}); got != "portal; ann" {
		t.Errorf("without the opening, the list has %q", got)
	}
}
