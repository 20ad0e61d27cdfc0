package machine

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/cluster/account"
)

const (
	setupPortal  = "spiffe://test/tenant/acme/frontend/portal"
	setupRadius  = "spiffe://test/tenant/acme/verifier/radius"
	setupAuditor = "spiffe://test/auditor/siem"
)

var exampleGateway = Webhook{URL: "https://sms.acme.example", Version: 1}

func exampleSetup() *SetUpTenant {
	return &SetUpTenant{
		Tenant:   "acme",
		Policy:   &account.Policy{AllowReveal: true, ManagedPolicy: account.ManagedPolicy{Managed: true}},
		Frontend: &Webhook{URL: "https://2fa.acme.example/notices", Version: 1},
		Clients: []AdmitClient{
			{Identity: setupPortal, Key: [32]byte{1}, RenewUntil: 9 * dayLength},
			{Identity: setupRadius, Key: [32]byte{2}, RenewUntil: 9 * dayLength, Life: 3 * dayLength},
		},
	}
}

// approveAndListEntries has alice and bob approve. It returns the entries that the act has left, without that of the approval.
func (m memory) approveAndListEntries(t *testing.T, c council, p Proposal) (entries []string) {
	t.Helper()
	for _, name := range []string{"alice", "bob"}[:p.Needed] {
		ballot := Command{Decide: &Decide{ID: p.ID, Operator: name, Approve: true, Signature: c.sign(t, name, ActNamespace, p.Text)}}
		applied, err := (&Machine{}).Apply(m, ballot.Encode())
		if err != nil {
			t.Fatal(err)
		}
		applied.Finish(0)
		for _, e := range applied.Entries[1:] {
			entries = append(entries, strings.Join([]string{e.Operation, e.Outcome, e.Subject, e.Key, e.Detail}, " "))
		}
	}
	return entries
}

// The bytes and the text never change: nodes of all releases have to agree on them.
func TestSetupHasGoldenBytesAndText(t *testing.T) {
	expectGoldenSetup(t, account.NewestLevel)
}

func expectGoldenSetup(t *testing.T, level uint32) {
	m, _ := foundedAtLevel(t, level)
	m.Set(clientKey([32]byte{3}), Encode(Client{Identity: setupRadius, Key: [32]byte{3}, Renewed: true}))
	act := Command{SetUpTenant: exampleSetup()}
	text, errText := os.ReadFile("testdata/golden/set-up-tenant.txt")
	explained, errBytes := os.ReadFile("testdata/golden/set-up-tenant.hex")
	if err := errors.Join(errText, errBytes); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(text), m.propose(t, "one", act).Text); diff != "" {
		t.Errorf("the text (-want +got):\n%s", diff)
	}
	want := regexp.MustCompile(`#.*|\s`).ReplaceAllString(string(explained), "")
	if got := fmt.Sprintf("%x", Encode(act)); got != want {
		t.Errorf("the bytes are\n%s, want\n%s", got, want)
	}
}

// setupFormerPolicy is the policy that a drawn setup replaces.
var setupFormerPolicy = account.Policy{AllowImport: true, Recovery: account.RecoveryPolicy{Allow: true}}

// drawSetup returns a random setup, and its single acts in order. It stores keys that the admissions may clash with.
func (m memory) drawSetup(random *rand.Rand) (q *SetUpTenant, singles []Command) {
	isOneIn := func(n int) bool { return random.IntN(n) == 0 }
	q = &SetUpTenant{Tenant: "acme"}

	if !isOneIn(4) {
		q.Policy = &account.Policy{AllowImport: isOneIn(4), AllowReveal: isOneIn(4), CaseSensitiveNames: isOneIn(4)}
		q.Policy.Managed, q.Policy.Recovery.Allow = isOneIn(4), isOneIn(2)
		singles = append(singles, Command{SetPolicy: &SetPolicy{"acme", *q.Policy}})
	}
	if isOneIn(4) {
		q.Frontend = exampleSetup().Frontend
		singles = append(singles, Command{SetWebhook: &SetWebhook{"acme", ToFrontend, *q.Frontend}})
	}
	if isOneIn(4) {
		q.Gateway = &exampleGateway
		singles = append(singles, Command{SetWebhook: &SetWebhook{"acme", ToGateway, *q.Gateway}})
	}

	for i, identity := range []string{setupPortal, setupRadius, "spiffe://test/tenant/acme/enroller/directory", setupAuditor} {
		key := [32]byte{byte(i + 1)}
		switch random.IntN(6) {
		case 0:
			m.Set(clientKey(key), Encode(Client{Identity: identity, Key: key, Suspended: isOneIn(2)}))
		case 1:
			m.Set(clientKey(key), Encode(Client{Identity: "spiffe://test/auditor/ada", Key: key}))
		case 2:
			former := [32]byte{byte(i + 1), 1}
			m.Set(clientKey(former), Encode(Client{Identity: identity, Key: former}))
		}
		if !isOneIn(4) {
			continue
		}

		admission := AdmitClient{Identity: identity, Key: key, RenewUntil: 9 * dayLength}
		if isOneIn(2) {
			admission.RenewUntil = NoAdmissionEnd
		}
		if identity == setupAuditor {
			admission.NamesOf, admission.NoNameSearch = []string{"acme"}, isOneIn(2)
			q.Auditors = append(q.Auditors, admission)
		} else {
			q.Clients = append(q.Clients, admission)
		}
		singles = append(singles, Command{AdmitClient: &admission})
	}
	return q, singles
}

// authorityPattern matches the end of an entry that names the proposal, which differs between a setup and its parts.
var authorityPattern = regexp.MustCompile(`(, )?proposal \w+, proposed by alice, approved by alice( bob)?$`)

func withoutAuthority(entries []string) (plain []string) {
	for _, entry := range entries {
		plain = append(plain, authorityPattern.ReplaceAllString(entry, ""))
	}
	return plain
}

// The model of a setup is its single acts, one after the other, undone if one of them fails.
func TestSetupDoesWhatItsSingleActsDo(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	start, c := founded(t)
	start.Set([]byte(policyPrefix+"acme"), Encode(setupFormerPolicy))
	var history strings.Builder // what the rounds have reached
	for round := range 150 {
		m := maps.Clone(start)
		q, singles := m.drawSetup(random)
		if len(singles) == 0 {
			continue
		}

		model, needed, outcome := maps.Clone(m), 0, "done"
		var wantEntries []string
		p := m.propose(t, "setup", Command{SetUpTenant: q})
		for i, single := range singles {
			part := model.propose(t, fmt.Sprint(i), single)
			if _, lines, _ := strings.Cut(part.Text[strings.Index(part.Text, "act: "):], "\n"); !strings.Contains(p.Text, lines) {
				t.Errorf("round %d: the text lacks\n%s", round, lines)
			}
			needed = max(needed, part.Needed)
			entries := withoutAuthority(model.approveAndListEntries(t, c, part))
			if result := strings.Fields(entries[0])[1]; outcome == "done" && result != "done" {
				outcome, wantEntries = result, entries
			} else if outcome == "done" {
				wantEntries = append(wantEntries, entries...)
			}
		}
		if outcome != "done" {
			model = maps.Clone(m)
		}

		wantEntries = slices.Insert(wantEntries, 0, "set-up-tenant "+outcome+" acme  ")
		if diff := cmp.Diff(wantEntries, withoutAuthority(m.approveAndListEntries(t, c, p))); diff != "" {
			t.Errorf("round %d: the log (-want +got):\n%s", round, diff)
		}
		if p.Needed != needed || !m.apart().equal(model.apart()) {
			t.Errorf("round %d: %d operators sign, want %d; or the states differ:\n%s", round, p.Needed, needed, p.Text)
		}

		fmt.Fprintf(&history, "%s with %d operators\n", outcome, needed)
		if outcome == "done" {
			fmt.Fprintf(&history, "%s%d tightenings\n", p.Text, m.count(tighteningsPrefix))
		}
	}

	for _, want := range []string{
		"done with 1 operators", "done with 2 operators", "exists with 2 operators", "1 tightenings",
		"destination: gateway", `role: "auditor"`, noNameSearchLine, UntilSuspendedText, "case_sensitive_names",
	} {
		if !strings.Contains(history.String(), want) {
			t.Errorf("no round has reached the case %q", want)
		}
	}
}

func TestSetupThatNoNodeMakesIsRefused(t *testing.T) {
	for name, spoil := range map[string]func(*SetUpTenant){
		"nothing":                  func(q *SetUpTenant) { *q = SetUpTenant{Tenant: "acme"} },
		"no tenant":                func(q *SetUpTenant) { q.Tenant, q.Clients = "", []AdmitClient{{Identity: "spiffe://test/auditor/ada"}} },
		"an auditor":               func(q *SetUpTenant) { q.Clients[1].Identity = "spiffe://test/auditor/ada" },
		"a client of another":      func(q *SetUpTenant) { q.Clients[1].Identity = "spiffe://test/tenant/globex/frontend/web" },
		"a verifier as an auditor": func(q *SetUpTenant) { q.Clients, q.Auditors = q.Clients[:1], q.Clients[1:] },
		"a gateway's removal":      func(q *SetUpTenant) { q.Gateway = &Webhook{} },
		"a client twice":           func(q *SetUpTenant) { q.Clients[1].Identity = setupPortal },
		"a key twice":              func(q *SetUpTenant) { q.Clients[1].Key = q.Clients[0].Key },
		"a lifetime out of bounds": func(q *SetUpTenant) { q.Clients[1].Life = 1 },
		"a policy out of bounds":   func(q *SetUpTenant) { q.Policy.MaxCredentials = 255 },
		"a webhook's removal":      func(q *SetUpTenant) { q.Frontend.URL = "" },
		"too many clients": func(q *SetUpTenant) {
			for i := range MaxSetupClients {
				q.Clients = append(q.Clients, AdmitClient{Identity: fmt.Sprint(setupPortal, i), Key: [32]byte{9, byte(i)}})
			}
		},
	} {
		m, _ := founded(t)
		q := exampleSetup()
		spoil(q)
		propose := &Propose{ID: idOf("x"), By: "alice", Until: dayLength, Act: Command{SetUpTenant: q}}
		if got := m.apply(t, Command{Propose: propose}); got != account.RefusedByPolicy {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestSetupShowsItsAuditorsAndItsGateway(t *testing.T) {
	for line, q := range map[string]*SetUpTenant{
		`role: "auditor"`:      {Tenant: "acme", Auditors: []AdmitClient{{Identity: setupAuditor, RenewUntil: dayLength}}},
		"destination: gateway": {Tenant: "acme", Gateway: &exampleGateway},
	} {
		m, _ := founded(t)
		if p := m.propose(t, "one", Command{SetUpTenant: q}); !strings.Contains(p.Text, line) {
			t.Errorf("the text lacks %s:\n%s", line, p.Text)
		}
	}
}

// Otherwise, old signatures would be good again once the change is undone.
func TestSetupAndProposalsAboutItsPartsEndEachOther(t *testing.T) {
	for name, single := range map[string]Command{
		"policy":      {SetPolicy: &SetPolicy{"acme", account.Policy{AllowImport: true}}},
		"webhook":     {SetWebhook: &SetWebhook{"acme", ToFrontend, Webhook{URL: "https://other.example"}}},
		"last client": {AdmitClient: &AdmitClient{Identity: setupRadius, Key: [32]byte{7}, RenewUntil: dayLength}},
	} {
		for winner := range 2 {
			m, c := founded(t)
			both := []Proposal{m.propose(t, "setup", Command{SetUpTenant: exampleSetup()}), m.propose(t, "single", single)}
			m.approveAndListEntries(t, c, both[winner])
			if got := m.approve(t, c, "carol", both[1-winner]); got != account.Ended {
				t.Errorf("%s, after proposal %d: %v", name, winner, got)
			}
		}
	}
}
