package machine

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// ottosOtherAccount is no officer's by the policy, but belongs to otto by its name.
const ottosOtherAccount = "Otto@example.com"

// approvalHistory is one proposal of the help desk, and a model of what the officers' votes on it are worth.
type approvalHistory struct {
	t         *testing.T
	random    *rand.Rand
	state     memory
	operators council
	seen      map[string]bool // the cases that any history has reached

	act     *ResetAccounts
	target  string // the account that the act changes
	owner   string // the officer whose account that is, if any
	ticket  string // of the support case, if any
	outcome string // that the proposal must have

	standing map[string]bool   // officers whose approval counts
	barred   map[string]bool   // officers whose passkey proves nothing now
	lapsed   map[string]string // officers whose approval has ended, with the cause
}

// TestActIsDoneWithTwoStandingApprovalsOfOthers mixes approvals, the same signatures again, what ends a passkey's
// proofs, and what ends the proposal.
func TestActIsDoneWithTwoStandingApprovalsOfOthers(t *testing.T) {
	start, operators := foundedWithDesk(t)
	start.addAccountWithPasskey(ottosOtherAccount)
	seen := map[string]bool{}

	for seed := range uint64(200) {
		h := &approvalHistory{
			t: t, random: rand.New(rand.NewPCG(seed, 0)), state: maps.Clone(start), operators: operators, seen: seen,
			standing: map[string]bool{}, barred: map[string]bool{}, lapsed: map[string]string{},
		}
		h.run()
		if t.Failed() {
			t.Fatalf("seed %d: %s of %s; standing %v, barred %v, lapsed %v",
				seed, h.act.operationName(), h.target, h.standing, h.barred, h.lapsed)
		}
	}

	want := []string{
		"the owner of olga", "the owner of " + ottosOtherAccount, "a support case",
		"lapsed by a suspension", "lapsed by signing out", "lapsed by a new password",
		"ended by other officers", "ended by a repeated suspension",
	}
	for _, act := range newActsFor("ann") {
		want = append(want, act.operationName())
	}
	for _, name := range want {
		if !seen[name] {
			t.Errorf("no history has reached the case %q", name)
		}
	}
}

func (h *approvalHistory) run() {
	h.propose()
	for step := 0; step < 12 && h.outcome == "" && !h.t.Failed(); step++ {
		officer := deskOfficers[h.random.IntN(len(deskOfficers))]
		switch event := h.random.IntN(20); {
		case event == 0:
			h.endProposal()
		case event <= 6 && officer != h.target:
			h.endProofs(officer)
		default:
			h.approve(officer)
		}

		if got := h.state.readProposal(h.t, "act").Outcome; got != h.outcome {
			h.t.Errorf("the proposal's outcome is %q, want %q", got, h.outcome)
		}
	}
}

// propose draws an act, its account and its support case, and has the help desk propose it.
func (h *approvalHistory) propose() {
	h.target = []string{"ann", "ann", "olga", ottosOtherAccount}[h.random.IntN(4)]
	h.owner = map[string]string{"olga": "olga", ottosOtherAccount: "otto"}[h.target]
	acts := newActsFor(h.target)
	h.act = acts[h.random.IntN(len(acts))]
	if h.act.Resume {
		h.state.actOn(h.t, h.target, account.Command{Suspend: &account.Suspend{}})
	}

	q := &Propose{ID: idOf("act"), By: HelpdeskPrefix + "desk", Node: "n1", Until: dayLength}
	q.Act.ResetAccounts = h.act
	if h.random.IntN(2) == 0 {
		h.ticket = "HELP-123"
		q.SupportCase = &SupportCase{TicketNumber: h.ticket}
	}

	if got := h.state.apply(h.t, q.Act); got != account.RefusedByPolicy {
		h.t.Errorf("without a proposal, the act is %v", got)
	}
	if got := h.state.apply(h.t, Command{Propose: q}); got != account.Done {
		h.t.Errorf("the desk's proposal is %v", got)
	}
}

// resume lifts a suspension of an officer's account, or of a credential. That would need a step-up or a proposal of its
// own, so this stores the decision that the proposal would get.
func (h *approvalHistory) resume(officer, credential string) {
	cmd := &account.Command{Time: 1, Tenant: "acme", Account: officer, Resume: &account.Resume{}}
	if credential != "" {
		cmd.Resume.Credentials = []string{credential}
	}

	decision := must(State{h.state}.Decide(cmd))
	if decision.Result.Outcome != account.Done {
		h.t.Fatalf("resuming %s is %v", officer, decision.Result.Outcome)
	}
	h.state.Set(accountKey("acme", officer), account.EncodeState(decision.Next))
}

// endProofs ends the earlier proofs of an officer's passkey, in one of the ways that do so.
func (h *approvalHistory) endProofs(officer string) {
	if h.barred[officer] {
		return
	}
	send := func(cmd account.Command) {
		if got := h.state.actOn(h.t, officer, cmd); got != account.Done {
			h.t.Errorf("a command about %s is %v", officer, got)
		}
	}

	suspended := []string{"", "key"}[h.random.IntN(2)] // the account, or its passkey
	cause := "a suspension"
	switch h.random.IntN(5) {
	case 0:
		send(account.Command{Suspend: &account.Suspend{Credential: suspended}})
		h.barred[officer] = true
	case 1:
		send(account.Command{Suspend: &account.Suspend{Credential: suspended}})
		h.resume(officer, suspended)
	case 2:
		cause = "a loss"
		send(account.Command{Lose: &account.Lose{Device: "key"}})
		h.barred[officer] = true
	case 3:
		cause = "signing out"
		send(account.Command{EndSession: &account.EndSession{Session: audit.AllSessions}})
	case 4:
		cause = "a new password"
		send(account.Command{ChangePassword: &account.ChangePassword{}})
	}

	if h.standing[officer] {
		h.lapsed[officer] = cause
		delete(h.standing, officer)
	}
}

// endProposal repeats the suspension that the act would lift. For other acts, it takes an officer off the list and
// puts them back.
func (h *approvalHistory) endProposal() {
	if h.act.Resume {
		h.state.actOn(h.t, h.target, account.Command{Suspend: &account.Suspend{}})
		h.seen["ended by a repeated suspension"] = true
	} else {
		h.state.changePolicyAndBack(h.t, h.operators, len(deskOfficers)-1)
		h.seen["ended by other officers"] = true
	}
	h.outcome = account.Conflict.String()

	for _, officer := range deskOfficers {
		h.approve(officer)
	}
}

// approve sends an officer's approval, and compares its effect with the model.
func (h *approvalHistory) approve(officer string) {
	want := h.predictApproval(officer)
	if want == account.Done {
		h.standing[officer] = true
	}

	p := h.state.readProposal(h.t, "act")
	targetKey := accountKey("acme", h.target)
	before := h.state[string(targetKey)]
	vote := Command{Decide: &Decide{
		ID: p.ID, Operator: officer, Approve: true, Signature: signWithPasskey(h.t, officer, p.Text),
	}}
	applied := must(new(Machine).Apply(h.state, vote.Encode()))
	applied.Finish(0)
	if got := applied.Entries[0].Outcome; got != want.String() {
		h.t.Errorf("%s's approval is %s, want %v", officer, got, want)
		return
	}

	if len(h.standing) == 2 {
		h.outcome = account.Done.String()
		h.expectAuthority(applied.Entries)
	} else if !slices.Equal(before, h.state[string(targetKey)]) {
		h.t.Errorf("%s's approval has changed the account", officer)
	}
}

func (h *approvalHistory) predictApproval(officer string) account.Outcome {
	switch {
	case h.outcome != "":
		return account.Ended
	case officer == h.owner:
		h.seen["the owner of "+h.target] = true
		return account.NotEligible
	case h.barred[officer]:
		return account.BadSignature
	case h.lapsed[officer] != "":
		h.seen["lapsed by "+h.lapsed[officer]] = true
		return account.BadSignature
	}
	return account.Done
}

// expectAuthority checks that the act's log entry names the support case, and exactly the officers who count.
func (h *approvalHistory) expectAuthority(entries []*audit.Entry) {
	if len(entries) < 2 {
		h.t.Error("two approvals haven't carried the act out")
		return
	}
	entry := entries[1]
	h.seen[entry.Operation] = true

	_, list, _ := strings.Cut(entry.Detail, audit.DetailApprovers)
	approvers := slices.Sorted(strings.FieldsSeq(list))
	if !slices.Equal(approvers, slices.Sorted(maps.Keys(h.standing))) {
		h.t.Errorf("the log names other officers: %s", entry.Detail)
	}

	hasCase := strings.Contains(entry.Detail, audit.DetailTicketNumber+h.ticket)
	if hasCase != (h.ticket != "") {
		h.t.Errorf("the ticket number is %q, and the log says: %s", h.ticket, entry.Detail)
	}
	if hasCase {
		h.seen["a support case"] = true
	}
}
