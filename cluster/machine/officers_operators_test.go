package machine

import (
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
)

// foundedWithoutOfficers returns a cluster in whose unmanaged tenant ann has one factor, the device "phone".
func foundedWithoutOfficers(t *testing.T, level uint32) (memory, council) {
	t.Helper()
	m, operators := foundedAtLevel(t, level)
	m.act(t, account.Command{Create: &account.Create{}})
	if got := m.act(t, enrolment("phone", "")); got != account.Done {
		t.Fatalf("enrolling gives %v", got)
	}
	return m, operators
}

func resumptionOfAnnsPhone() Command {
	accounts := []AccountReset{{Name: "ann", Credentials: []string{"phone"}}}
	return Command{ResetAccounts: &ResetAccounts{Tenant: "acme", Accounts: accounts, Resume: true}}
}

func removalFromAnn(credentials ...string) Command {
	accounts := []AccountReset{{Name: "ann", Credentials: credentials}}
	return Command{ResetAccounts: &ResetAccounts{Tenant: "acme", Accounts: accounts, Remove: true}}
}

func (m memory) readAnnsState(t *testing.T) *account.State {
	t.Helper()
	state, err := State{m}.Account("acme", "ann")
	if err != nil {
		t.Fatal(err)
	}
	return state
}

func (m memory) decideAnnsSignIn(t *testing.T, at account.Time) account.SignInVerdict {
	t.Helper()
	return m.readAnnsState(t).DecideSignIn(account.Policy{Level: account.NewestLevel}, account.Mark{}, false, at)
}

func TestOnlyTheOperatorsQuorumResumesAnOnlyFactor(t *testing.T) {
	m, operators := foundedWithoutOfficers(t, account.NewestLevel)
	m.act(t, account.Command{Suspend: &account.Suspend{Credential: "phone"}})
	expectVerdict := func(after string, want account.SignInVerdict) {
		t.Helper()
		if got := m.decideAnnsSignIn(t, 1); got != want {
			t.Fatalf("after %s, the verdict is %v, want %v", after, got, want)
		}
	}

	m.act(t, account.Command{Suspend: &account.Suspend{Credential: "phone", Lift: true}})
	expectVerdict("a front-end's request", account.RefusedWithoutFactor)
	m.apply(t, resumptionOfAnnsPhone())
	expectVerdict("the act without a proposal", account.RefusedWithoutFactor)

	proposal := m.propose(t, "resume", resumptionOfAnnsPhone())
	m.approve(t, operators, "alice", proposal)
	m.approve(t, operators, "alice", proposal)
	expectVerdict("one operator's approvals", account.RefusedWithoutFactor)

	m.approve(t, operators, "bob", proposal)
	expectVerdict("two operators' approvals", account.SecondFactorNeeded)
}

func TestTenantWithoutOfficersTakesOnlyOperatorsResumptionsAndRemovals(t *testing.T) {
	acts := []Command{removalFromAnn("phone")}
	for _, act := range newActsFor("ann") {
		acts = append(acts, Command{ResetAccounts: act})
	}

	for _, level := range []uint32{account.LevelPermits - 1, account.LevelPermits} {
		for _, by := range []string{"alice", HelpdeskPrefix + "desk"} {
			for _, act := range acts {
				m, _ := foundedWithoutOfficers(t, level)
				isOperatorsAct := act.ResetAccounts.Resume || act.ResetAccounts.Remove
				want := isOperatorsAct && by == "alice" && level == account.LevelPermits

				if got := m.proposeAs(t, by, "act", act); (got == account.Done) != want {
					t.Errorf("level %d: %s proposes %s: %v", level, by, act.ResetAccounts.operationName(), got)
				}
			}
		}
	}
}

func TestRemovalsTextSaysItsEffect(t *testing.T) {
	m, _ := foundedWithoutOfficers(t, account.NewestLevel)
	const want = `
act: remove-from-accounts
tenant: "acme"
account: "ann", ends ["phone"]
effect: The factors named above end at once, and their owner is told. No invitation is issued. ` +
		"If no factor is left, the password alone doesn't sign in, and the wait of a removal begins.\n"

	if text := m.propose(t, "remove", removalFromAnn("phone")).Text; !strings.HasSuffix(text, want) {
		t.Errorf("the text is:\n%s", text)
	}
}

func TestOperatorsRemovalOfTheLastFactorOpensNoWayIn(t *testing.T) {
	m, operators := foundedWithoutOfficers(t, account.NewestLevel)
	proposal := m.propose(t, "remove", removalFromAnn("phone"))
	m.approve(t, operators, "alice", proposal)
	if m.readAnnsState(t).Find("phone") == nil {
		t.Fatal("one operator has removed the factor")
	}

	m.approve(t, operators, "bob", proposal)
	state := m.readAnnsState(t)
	if state.Find("phone") != nil || state.Invitation.Expires != 0 || state.Removable <= state.Time {
		t.Fatalf("the account is %+v, want no factor, no invitation, and a wait", state)
	}
	if got := m.act(t, enrolment("thief", "")); got != account.StepUp {
		t.Errorf("an enrolment during the wait gives %v", got)
	}
	for _, at := range []account.Time{state.Time, state.Removable + 100*dayLength} {
		if got := m.decideAnnsSignIn(t, at); got != account.RefusedWithoutFactor {
			t.Errorf("at %d, the verdict is %v", at, got)
		}
	}
}

func TestOperatorsProposalEndsWhenTheTenantGetsOfficers(t *testing.T) {
	m, operators := foundedWithoutOfficers(t, account.NewestLevel)
	proposal := m.propose(t, "remove", removalFromAnn("phone"))
	m.approve(t, operators, "alice", proposal)

	m[policyPrefix+"acme"] = Encode(deskPolicy())
	if got := m.approve(t, operators, "bob", proposal); got != account.Ended {
		t.Errorf("the second approval gives %v", got)
	}
}
