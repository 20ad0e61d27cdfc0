package machine

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
)

// actOn applies a command about an account of acme, as any one node can propose it. Its time is at least 1.
func (m memory) actOn(t *testing.T, name string, c account.Command) account.Outcome {
	t.Helper()
	c.Time, c.Tenant, c.Account, c.Salt = max(c.Time, 1), "acme", name, make([]byte, account.SaltSize)
	applied, err := new(Machine).Apply(m, EncodeAccount(&c))
	if err != nil {
		t.Fatal(err)
	}
	var r account.Result
	if err := Decode(applied.Finish(7), &r); err != nil {
		t.Fatal(err)
	}
	return r.Outcome
}

// peopleByID reads the ids of acme's accounts. It fails unless each id has one account, and the index says the same.
func (m memory) peopleByID(t *testing.T) map[string]string {
	t.Helper()
	held, indexed := map[string]string{}, map[string]string{}
	if _, err := (State{m}).Accounts("acme", "", func(a Listed) bool {
		if id := a.State.Person.ID; held[id] != "" {
			t.Errorf("%s and %s have the id %s", held[id], a.Name, id)
		} else if id != "" {
			held[id] = a.Name
		}
		return true
	}); err != nil {
		t.Fatal(err)
	}
	if err := scanRecords(m, personKey("acme", ""), func(id, name string) { indexed[id] = name }); err != nil {
		t.Fatal(err)
	}
	if !maps.Equal(held, indexed) {
		t.Errorf("the accounts have %v, and the index has %v", held, indexed)
	}
	return held
}

// peopleHistory is a random series of commands about three accounts of acme, and three ids.
type peopleHistory struct {
	t      *testing.T
	random *rand.Rand
	state  memory
	policy account.Policy
	now    account.Time
	seen   map[string]bool // the cases that any history has reached
}

var historyNames = []string{"ann", "bob", "eve"}

func (h *peopleHistory) drawID() string { return fmt.Sprint("id-", h.random.IntN(3)) }

func (h *peopleHistory) send(name string, cmd account.Command) account.Outcome {
	cmd.Time = h.now
	return h.state.actOn(h.t, name, cmd)
}

func (h *peopleHistory) step() {
	name := historyNames[h.random.IntN(len(historyNames))]
	switch h.random.IntN(8) {
	case 0:
		h.send(name, account.Command{Create: &account.Create{}})
	case 1:
		h.send(name, account.Command{Create: &account.Create{Person: &account.SetPerson{ID: h.drawID()}}})
	case 2:
		outcome := h.send(name, account.Command{SetPerson: &account.SetPerson{ID: h.drawID()}})
		h.seen["set "+outcome.String()] = true
	case 3:
		h.send(name, enrolment("phone", ""))
	case 4, 5:
		h.deleteAccount(name)
	case 6:
		h.link()
	case 7:
		h.now += (account.DefaultRemovalDays + 1) * dayLength
	}
}

// deleteAccount checks that an account keeps its id while its deletion waits. In a managed tenant, the deletion of an
// account with a factor waits even with open enrolment.
func (h *peopleHistory) deleteAccount(name string) {
	before := must(State{h.state}.Account("acme", name))
	outcome := h.send(name, account.Command{Delete: &account.Delete{WithoutOwner: true}})
	if before == nil || before.Person.ID == "" {
		return
	}

	holder := must(State{h.state}.AccountOfPerson("acme", before.Person.ID))
	if (holder == name) != (outcome == account.NotYet) {
		h.t.Errorf("the deletion of %s is %v, and its id belongs to %q", name, outcome, holder)
	}

	isManagedWithFactor := h.policy.Managed && len(before.Credentials) > 0
	if isManagedWithFactor {
		isDue := before.Management.Erase != 0 && h.now >= before.Management.Erase
		if isDue != (outcome == account.Done) {
			h.t.Errorf("the deletion of %s is %v, and its erasure is due: %t", name, outcome, isDue)
		}
		h.seen[fmt.Sprintf("delete %v, open enrolment %t", outcome, h.policy.OpenEnrolment)] = true
	}
}

// link links up to three accounts in one part, so that an id can move between them.
func (h *peopleHistory) link() {
	var part LinkPart
	for _, i := range h.random.Perm(len(historyNames))[:1+h.random.IntN(len(historyNames))] {
		link := Link{Account: historyNames[i], Person: h.drawID()}
		if h.random.IntN(2) == 0 {
			link.Replaces = h.drawID()
		}
		part.Links = append(part.Links, link)
	}

	linked := must(part.decideLinks(h.state, "acme", h.now))
	linked.write()
	if strings.HasPrefix(linked.detail, "2 of") {
		h.seen["two links at once"] = true
	}
}

func TestTheIndexOfPeopleFollowsTheAccounts(t *testing.T) {
	start, _ := founded(t)
	seen := map[string]bool{}
	for seed := range uint64(100) {
		h := &peopleHistory{t: t, random: rand.New(rand.NewPCG(seed, 0)), state: maps.Clone(start), now: 1, seen: seen}
		h.policy.Managed, h.policy.OpenEnrolment = seed%2 == 0, seed%3 == 0
		h.state[policyPrefix+"acme"] = Encode(h.policy)

		for step := range 50 {
			h.step()
			h.state.peopleByID(t)
			if t.Failed() {
				t.Fatalf("seed %d, step %d", seed, step)
			}
		}
	}

	for _, name := range []string{
		"set done", "set " + account.PersonTaken.String(), "set " + account.PersonFixed.String(), "two links at once",
		"delete not-yet, open enrolment false", "delete not-yet, open enrolment true",
		"delete done, open enrolment false", "delete done, open enrolment true",
	} {
		if !seen[name] {
			t.Errorf("no history has reached the case %q", name)
		}
	}
}

// listOfLinks creates accounts with a factor, and returns the parts of the list that gives each an id.
func (m memory) listOfLinks(t *testing.T, n int) []LinkPart {
	var links []Link
	for i := range n {
		links = append(links, Link{Account: fmt.Sprint("p", i), Person: fmt.Sprint("id-", i)})
		m.actOn(t, links[i].Account, account.Command{Create: &account.Create{}})
		m.actOn(t, links[i].Account, enrolment("phone", ""))
	}
	return SplitLinks(links)
}

func TestOneProposalBindsAWholeListOfLinks(t *testing.T) {
	m, c := founded(t)
	parts := m.listOfLinks(t, 2*MaxLinks+1)
	act := Command{LinkAccounts: &LinkAccounts{Tenant: "acme", First: parts[0]}}
	p := m.propose(t, "links", act)
	send := func(when string, part LinkPart, want account.Outcome, linked int) {
		t.Helper()
		got := m.apply(t, Command{ContinueLinks: &ContinueLinks{Proposal: p.ID, Part: part}})
		if n := len(m.peopleByID(t)); got != want || n != linked {
			t.Fatalf("%s: %v with %d linked, want %v with %d", when, got, n, want, linked)
		}
	}
	if got := m.actOn(t, "p0", account.Command{SetPerson: &account.SetPerson{ID: "id-0"}}); got != account.PersonFixed {
		t.Errorf("an enroller gives an id to an account with a factor: %v", got)
	}
	direct := &account.Command{Time: 1, Tenant: "acme", Account: "p0", LinkPerson: &account.LinkPerson{ID: "id-0"}}
	if new(Machine).Check(EncodeAccount(direct), "", 1) == nil {
		t.Error("a node can propose the account's command")
	}
	m.apply(t, act)
	m.approve(t, c, "alice", p)
	send("after one signature", parts[1], account.NotFound, 0)

	m.approve(t, c, "bob", p)
	forged := parts[1]
	forged.Links = append([]Link{{Account: "p100", Person: "id-50"}}, forged.Links[1:]...)
	send("a forged part", forged, account.NotFound, MaxLinks)
	send("a part too early", parts[2], account.NotFound, MaxLinks)
	send("the second part", parts[1], account.Done, 2*MaxLinks)
	send("the same again", parts[1], account.NotFound, 2*MaxLinks)

	if got := maps.Clone(m).apply(t, Command{Time: p.Until, ContinueLinks: &ContinueLinks{p.ID, parts[2]}}); got != account.Ended {
		t.Errorf("after the proposal's time, a part is %v", got)
	}
	others := maps.Clone(m)
	others.replace(t, c, "carol", "dora")
	if got := others.apply(t, Command{ContinueLinks: &ContinueLinks{p.ID, parts[2]}}); got != account.Ended {
		t.Errorf("with other operators, a part is %v", got)
	}
	send("the last part", parts[2], account.Done, 2*MaxLinks+1)
}

func TestTheTextOfLinksNeverChanges(t *testing.T) {
	last := LinkPart{Links: []Link{{"eve", "id-3", "id-4"}}}
	act := LinkAccounts{Tenant: "acme", First: LinkPart{Links: []Link{{"ann", "left-ann", "id-1"}, {"jürgen", "id-1", ""}}, Left: 1, Next: last.Digest()}}
	// The digest was computed apart from this code, by the description of wire.Links.
	const want = `act: link-accounts
tenant: "acme"
account: "ann", person id-1 -> left-ann
account: "j\u00fcrgen", person none -> id-1
more accounts: 1, SHA-256 55c563910e24cad7ee10f5ff0e151705181f3466ac912aa0f28c6edc2de67fdb`
	if got := strings.Join(act.Lines(), "\n"); got != want {
		t.Errorf("the text is\n%s\nand was\n%s", got, want)
	}
}

func TestErasingAnAccountEndsTheLinksThatNameIt(t *testing.T) {
	m, _ := founded(t)
	m.actOn(t, "ann", account.Command{Create: &account.Create{}})
	p := m.propose(t, "links", Command{LinkAccounts: &LinkAccounts{Tenant: "acme", First: LinkPart{Links: []Link{{Account: "ann", Person: "id-1"}}}}})
	m.actOn(t, "ann", account.Command{Delete: &account.Delete{}})
	if _, found, err := (State{m}).Proposal(p.ID); found || err != nil {
		t.Errorf("the proposal still names the account: %v", err)
	}
}
