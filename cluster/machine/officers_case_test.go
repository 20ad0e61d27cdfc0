package machine

import (
	"os"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

func (m memory) proposeWithCase(t *testing.T, by string, act Command, c SupportCase) account.Outcome {
	t.Helper()
	q := &Propose{ID: idOf("case"), By: by, Node: "n1", Until: dayLength, Act: act, SupportCase: &c}
	return m.apply(t, Command{Node: "n1", Propose: q})
}

func TestNodesRefuseAnInvalidSupportCase(t *testing.T) {
	valid := SupportCase{TicketNumber: "HELP-123", CallerVerifiedBy: "call-back"}
	for _, test := range []struct {
		name        string
		supportCase SupportCase
		want        account.Outcome
	}{
		{"both fields", valid, account.Done},
		{"only a number", SupportCase{TicketNumber: "#4711"}, account.Done},
		{"only a check", SupportCase{CallerVerifiedBy: "none"}, account.Done},
		{"a sentence", SupportCase{TicketNumber: "1\nact: x"}, account.RefusedByPolicy},
		{"an unknown check", SupportCase{CallerVerifiedBy: "voice"}, account.RefusedByPolicy},
	} {
		m, _ := foundedWithDesk(t)
		act := Command{ResetAccounts: newActsFor("ann")[0]}
		if got := m.proposeWithCase(t, HelpdeskPrefix+"desk", act, test.supportCase); got != test.want {
			t.Errorf("%s: the proposal is %v, want %v", test.name, got, test.want)
		}
	}
}

func TestApprovalCoversTheSupportCase(t *testing.T) {
	m, _ := foundedWithDesk(t)
	act := Command{ResetAccounts: newActsFor("ann")[0]}
	m.proposeWithCase(t, HelpdeskPrefix+"desk", act, SupportCase{TicketNumber: "HELP-123", CallerVerifiedBy: "none"})
	p := m.readProposal(t, "case")

	for _, test := range []struct {
		signed string
		want   account.Outcome
	}{
		{strings.Replace(p.Text, p.SupportCase.Text(), "", 1), account.BadSignature},
		{strings.Replace(p.Text, "HELP-123", "HELP-124", 1), account.BadSignature},
		{strings.Replace(p.Text, "by: none", "by: manager", 1), account.BadSignature},
		{p.Text, account.Done},
	} {
		vote := &Decide{ID: p.ID, Operator: "olga", Approve: true, Signature: signWithPasskey(t, "olga", test.signed)}
		if got := m.apply(t, Command{Decide: vote}); got != test.want {
			t.Errorf("an approval of this text is %v, want %v:\n%s", got, test.want, test.signed)
		}
	}
}

// Open proposals are compared with their text when they are carried out, also by a node that replays them.
func TestSupportCasesReadTheSameForEver(t *testing.T) {
	texts := (&SupportCase{TicketNumber: "INC0012345"}).Text()
	for _, check := range audit.CallerChecks {
		texts += (&SupportCase{CallerVerifiedBy: check.Name}).Text()
	}

	golden, err := os.ReadFile("testdata/support-cases.txt")
	if err != nil || texts != string(golden) {
		t.Errorf("%v; the texts are:\n%s", err, texts)
	}
}

func TestNewFormsOfTicketNumbersNeedTheirLevel(t *testing.T) {
	for number, want := range map[string]uint32{"": 9, "HELP-123": 9, "IT_1234": 10, "2027/0105": 10} {
		if got := (&SupportCase{TicketNumber: number}).NeededLevel(); got != want {
			t.Errorf("%q needs level %d, want %d", number, got, want)
		}
	}
}
