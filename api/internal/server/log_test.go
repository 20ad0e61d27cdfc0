package server

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/node/nodetest"
)

// logged makes a tenant with an account, and returns a front-end of it and the entry of the account.
func (r *rig) logged(t *testing.T, idempotencyKey string) (c *client.Client, tenant string, entry int64) {
	t.Helper()
	c, tenant = r.tenant(t, wire.Policy{})
	cmd, err := r.Command(node.Caller{Identity: "spiffe://test/x", Tenant: tenant}, idempotencyKey, "alice")
	if err != nil {
		t.Fatal(err)
	}
	cmd.Create = &account.Create{}
	_, result, err := r.Commit(t.Context(), cmd)
	if err != nil {
		t.Fatal(err)
	}
	return c, tenant, result.Entry
}

func TestTheStateOfTheLog(t *testing.T) {
	r := newRig(t)
	_, _, entry := r.logged(t, "")
	l, err := r.client(t, "auditor/ada").GetLog(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	newest := l.Trees[len(l.Trees)-1]
	if newest.First+newest.Size <= entry || newest.Closed || len(newest.Root) != 32 ||
		newest.Origin != "test/log/"+newest.Name {
		t.Errorf("the newest tree is %+v", newest)
	}
	if _, err := audit.ParsePolicy([]byte(l.Policy)); err != nil {
		t.Errorf("the policy can't be read: %v", err)
	}
}

// An export has each entry once, as it was hashed.
func TestARangeOfTheLogIsExported(t *testing.T) {
	r := newRig(t)
	_, _, last := r.logged(t, "")
	auditor := r.client(t, "auditor/ada")
	var got []string
	q := wire.LogQuery{From: "1", To: strconv.FormatInt(last+1, 10), Order: "oldest", Limit: 3}
	for {
		page, err := auditor.GetLogEntries(t.Context(), q)
		if err != nil || len(page.Entries) > 3 {
			t.Fatalf("%+v, %v", page, err)
		}
		got = append(got, page.Entries...)
		if q.Cursor = page.Cursor; q.Cursor == "" {
			break
		}
	}
	if int64(len(got)) != last {
		t.Fatalf("%d entries came, of %d", len(got), last)
	}
	for i, entry := range got {
		want, err := r.LogEntries(t.Context(), int64(i+1), 1)
		if err != nil || string(want[0]) != entry {
			t.Errorf("entry %d is %s, %v; want %s", i+1, entry, err, want)
		}
	}
	q = wire.LogQuery{From: strconv.FormatInt(1<<40, 10), Order: "oldest"}
	if page, err := auditor.GetLogEntries(t.Context(), q); err != nil || len(page.Entries) != 0 || page.Cursor != "" {
		t.Errorf("after the end: %+v, %v", page, err)
	}
}

func TestASearchFindsWhatHasAllValues(t *testing.T) {
	r := newRig(t)
	_, tenant, entry := r.logged(t, "k1")
	auditor := r.client(t, "operator/test")
	index := strconv.FormatInt(entry, 10)
	hour := func(n int) string { return time.Now().Add(time.Duration(n) * time.Hour).UTC().Format(time.RFC3339) }
	request := audit.RequestID("spiffe://test/x", "k1")
	for name, x := range map[string]struct {
		q     wire.LogQuery
		found bool
	}{
		"by account":           {wire.LogQuery{Account: "alice"}, true},
		"by operation":         {wire.LogQuery{Operation: "create-account"}, true},
		"by another operation": {wire.LogQuery{Operation: "verify"}, false},
		"by request":           {wire.LogQuery{Account: "alice", RequestOf: hex.EncodeToString(request[:])}, true},
		"within a time":        {wire.LogQuery{Account: "alice", From: hour(-1), To: hour(1)}, true},
		"too late":             {wire.LogQuery{Account: "alice", From: hour(1)}, false},
		"too early":            {wire.LogQuery{Account: "alice", To: hour(-1)}, false},
		"from its index":       {wire.LogQuery{Account: "alice", From: index}, true},
		"after its index":      {wire.LogQuery{Account: "alice", From: strconv.FormatInt(entry+1, 10)}, false},
		"before its index":     {wire.LogQuery{Account: "alice", To: index, Order: "oldest"}, false},
		"up to its index":      {wire.LogQuery{Account: "alice", To: strconv.FormatInt(entry+1, 10)}, true},
	} {
		x.q.Tenant = tenant
		page, err := auditor.GetLogEntries(t.Context(), x.q)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		found := slices.ContainsFunc(page.Entries, func(e string) bool { return strings.Contains(e, `"index":`+index+",") })
		if found != x.found || len(page.Entries) > 1 || (page.Account != "") != (x.q.Account != "") {
			t.Errorf("%s: %+v; found %v, want %v", name, page, found, x.found)
		}
	}
	for _, q := range []wire.LogQuery{
		{Limit: 1001},
		{Order: "random"},
		{From: "yesterday"},
		{To: "2026-01-01"},
		{From: "5", To: "5"},
		{Account: "alice"},
		{Cursor: "x"},
		{Request: strings.Repeat("0", 33)},
		{RequestOf: "0a"},
		{From: "0", Order: "oldest", Cursor: "x"},
	} {
		_, err := auditor.GetLogEntries(t.Context(), q)
		problem(t, err, "invalid")
	}
}

func TestAnEntryIsProved(t *testing.T) {
	r := newRig(t)
	c, _, entry := r.logged(t, "k2")
	auditor := r.client(t, "operator/test")
	text, err := r.LogEntries(t.Context(), entry, 1)
	if err != nil {
		t.Fatal(err)
	}
	e, err := audit.ParseEntry(text[0])
	if err != nil {
		t.Fatal(err)
	}
	l, err := auditor.GetLog(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	policy, err := audit.ParsePolicy([]byte(l.Policy))
	if err != nil {
		t.Fatal(err)
	}
	check := func(proof []byte, err error) {
		t.Helper()
		if err == nil {
			_, err = audit.VerifyReceipt(policy, proof)
		}
		if err != nil {
			t.Error(err)
		}
	}
	check(auditor.GetLogProof(t.Context(), wire.LogProofQuery{Entry: &entry}))
	check(auditor.GetLogProof(t.Context(), wire.LogProofQuery{Request: e.Request}))
	check(c.GetReceipt(t.Context(), "alice", strconv.FormatInt(entry, 10)))

	zero := int64(0)
	for name, q := range map[string][]wire.LogProofQuery{
		"invalid":   {{}, {Entry: &zero, Request: e.Request}, {Request: "0a"}, {Request: strings.Repeat("0A", 16)}},
		"not-found": {{Request: strings.Repeat("0a", 16)}},
	} {
		for _, q := range q {
			_, err := auditor.GetLogProof(t.Context(), q)
			problem(t, err, name)
		}
	}
	// A front-end gets receipts of its own accounts, and of no other entry.
	other, _, _ := r.logged(t, "")
	_, err = other.GetReceipt(t.Context(), "alice", strconv.FormatInt(entry, 10))
	problem(t, err, "not-found")
	_, err = c.GetReceipt(t.Context(), "alice", "0")
	problem(t, err, "not-found")
	_, err = c.GetReceipt(t.Context(), "alice", "x")
	problem(t, err, "invalid")
}

func TestAFailedAttemptHasNoReceiptUnlessTheTenantIsToldSpentCodes(t *testing.T) {
	r := newRig(t)
	c, tenant, _ := r.logged(t, "")
	answer, err := c.Verify(t.Context(), "alice", wire.Verification{Code: wire.NewSecret("123456")})
	if err != nil || answer.Outcome != wire.Wrong {
		t.Fatalf("%+v, %v", answer, err)
	}
	entry := strconv.FormatInt(answer.Entry, 10)
	_, err = c.GetReceipt(t.Context(), "alice", entry)
	problem(t, err, "policy")
	if _, err := r.client(t, "operator/olga").PutPolicy(t.Context(), tenant, wire.Policy{TellSpent: true}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.GetReceipt(t.Context(), "alice", entry); err != nil {
		t.Error(err)
	}
}

func TestTheLogIsPrunedOnlyAfterItIsArchived(t *testing.T) {
	r := newRig(t)
	_, _, entry := r.logged(t, "")
	operator := r.client(t, "operator/olga")
	if _, err := r.LogReceipt(t.Context(), entry); err != nil { // so there is a checkpoint
		t.Fatal(err)
	}
	l, err := operator.GetLog(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	tree := l.Trees[len(l.Trees)-1]
	root, err := r.LogRoot(tree.Name, tree.Signed)
	if err != nil {
		t.Fatal(err)
	}
	archive := wire.LogArchive{Tree: tree.Name, Size: tree.Signed, Root: root[:], Where: "vault"}
	forged := archive
	forged.Root = make([]byte, 32)
	problem(t, operator.RecordLogArchive(t.Context(), forged), "invalid")
	_, err = operator.PruneLog(t.Context(), wire.LogPruning{Tree: tree.Name, Position: 1})
	problem(t, err, "policy")
	_, err = operator.PruneLog(t.Context(), wire.LogPruning{Tree: tree.Name, Position: 1 << 40})
	problem(t, err, "invalid")
	if err := operator.RecordLogArchive(t.Context(), archive); err != nil {
		t.Error(err)
	}
	if _, err := operator.PutLogRetention(t.Context(), wire.LogRetention{KeepDays: 30}); err != nil {
		t.Error(err)
	}
	_, err = operator.PruneLog(t.Context(), wire.LogPruning{Tree: tree.Name, Position: 1})
	problem(t, err, "policy") // it is too young
	if l, err = operator.GetLog(t.Context()); err != nil || l.KeepDays != 30 {
		t.Errorf("%+v, %v", l, err)
	}
	_, err = operator.PutLogRetention(t.Context(), wire.LogRetention{KeepDays: 36526})
	problem(t, err, "invalid")
}

func TestWitnessesAreListedAndChecked(t *testing.T) {
	r := newRig(t)
	operator := r.client(t, "operator/olga")
	owner, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	key, err := audit.CosignerVerifierKey("witness.example", owner.Public())
	if err != nil {
		t.Fatal(err)
	}
	plain, err := audit.LogVerifierKey("witness.example", ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	if err != nil {
		t.Fatal(err)
	}
	l, err := operator.GetLog(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_, own, _ := strings.Cut(l.Policy, "witness n1 ")
	own, _, _ = strings.Cut(own, "\n")
	good := wire.LogWitness{Key: key, URL: "http://127.0.0.1:9/"}
	for name, bad := range map[string][]wire.LogWitness{
		"twice": {good, good}, "no key": {{Key: "x", URL: good.URL}},
		"not the key of a cosigner": {{Key: plain, URL: good.URL}},
		"the key of a node":         {{Key: own, URL: good.URL}}, "no scheme": {{Key: key, URL: "witness.example"}},
		"a file": {{Key: key, URL: "file:///etc"}}, "two words": {{Key: key, URL: good.URL + "a b"}},
	} {
		_, err := operator.PutLogWitnesses(t.Context(), wire.LogWitnesses{Witnesses: bad})
		if problem(t, err, "invalid"); err == nil {
			t.Errorf("taken: %s", name)
		}
	}
	if _, err := operator.PutLogWitnesses(t.Context(), wire.LogWitnesses{Witnesses: []wire.LogWitness{good}}); err != nil {
		t.Fatal(err)
	}
	if l, err = operator.GetLog(t.Context()); err != nil || !slices.Equal(l.Witnesses, []wire.LogWitness{good}) ||
		!strings.Contains(l.Policy, key) {
		t.Errorf("%+v, %v", l, err)
	}
	if _, err := operator.PutLogWitnesses(t.Context(), wire.LogWitnesses{Witnesses: []wire.LogWitness{}}); err != nil {
		t.Error(err)
	}
}

func TestARemarkIsAnEntry(t *testing.T) {
	c := newRig(t).client(t, "operator/olga")
	answer, err := c.WriteLogRemark(t.Context(), wire.LogRemark{Text: "Maintenance begins"})
	if err != nil {
		t.Fatal(err)
	}
	from := strconv.FormatInt(answer.Entry, 10)
	found, err := c.GetLogEntries(t.Context(), wire.LogQuery{From: from, Operation: "write-remark"})
	if err != nil || len(found.Entries) != 1 || !strings.Contains(found.Entries[0], `"detail":"Maintenance begins"`) {
		t.Errorf("the entry: %+v, %v", found, err)
	}
}

// Otherwise any front-end could fill the disks: an entry stays for years.
func TestRequestsForWhatDoesNotExistShareAnEntry(t *testing.T) {
	r, wait := newPatientRig(t)
	c, tenant := r.tenant(t, wire.Policy{})
	entries := func() (list []*audit.Entry) {
		t.Helper()
		page, err := r.client(t, "operator/test").GetLogEntries(t.Context(), wire.LogQuery{
			Actor: "spiffe://test/tenant/" + tenant + "/frontend/web", Order: "oldest",
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range page.Entries {
			e, err := audit.ParseEntry([]byte(text))
			if err != nil {
				t.Fatal(err)
			}
			list = append(list, e)
		}
		return list
	}
	const requests = 40
	for i := range requests {
		problem(t, c.CancelSignIn(t.Context(), "nobody", fmt.Sprint("s", i)), "not-found")
	}
	if got := entries(); len(got) != 1 || got[0].Operation != "cancel-sign-in" || got[0].Outcome != "not-found" {
		t.Errorf("%d requests left %d entries: %v", requests, len(got), got)
	}
	// The account exists by now, so nothing is refused.
	if _, err := c.PutAccount(t.Context(), "nobody", wire.NewAccount{}); err != nil {
		t.Error(err)
	}
	problem(t, c.CancelSignIn(t.Context(), "nobody", "s"), "not-found")
	if _, err := c.DeleteAccount(t.Context(), "nobody"); err != nil {
		t.Error(err)
	}
	wait(10 * time.Minute)
	nodetest.Eventually(t, func() error {
		got := entries()
		last := got[len(got)-1]
		if len(got) != 4 || last.Operation != "refuse-request" || last.Outcome != "not-found" || last.Coalesced != requests-1 {
			return fmt.Errorf("there are %d entries, the last is %+v", len(got), last)
		}
		return nil
	})
}
