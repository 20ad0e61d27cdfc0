package machine

import (
	"testing"

	"strongroom.internal/cluster/account"
)

// proposeToLiftSuspension suspends credentials of ann and omar, or their accounts. The proposal "act" would lift ann's.
func (m memory) proposeToLiftSuspension(t *testing.T, credentials []string) {
	t.Helper()
	for _, owner := range []string{"ann", "omar"} {
		m.actOn(t, owner, account.Command{Suspend: &account.Suspend{Credentials: credentials}})
	}

	accounts := []AccountReset{{Name: "ann", Credentials: credentials}}
	act := Command{ResetAccounts: &ResetAccounts{Tenant: "acme", Accounts: accounts, Resume: true}}
	if got := m.proposeAs(t, HelpdeskPrefix+"desk", "act", act); got != account.Done {
		t.Fatalf("proposing gives %v", got)
	}
}

func TestRepeatedSuspensionEndsTheProposalToLiftIt(t *testing.T) {
	key := []string{"key"}
	for name, c := range map[string]struct {
		lifted  []string // of ann
		account string
		again   account.Suspend
		outcome string
	}{
		"the account":       {nil, "ann", account.Suspend{}, "conflict"},
		"a credential":      {key, "ann", account.Suspend{Credential: "key"}, "conflict"},
		"a theft":           {key, "ann", account.Suspend{Credentials: key, Stolen: true}, "conflict"},
		"only a credential": {nil, "ann", account.Suspend{Credential: "key"}, ""},
		"only the account":  {key, "ann", account.Suspend{}, ""},
		"another account":   {nil, "omar", account.Suspend{}, ""},
		"a refusal":         {key, "ann", account.Suspend{Credentials: []string{"key", "gone"}}, ""},
	} {
		m, _ := foundedWithDesk(t)
		m.proposeToLiftSuspension(t, c.lifted)

		m.actOn(t, c.account, account.Command{Suspend: &c.again})
		if got := m.readProposal(t, "act").Outcome; got != c.outcome {
			t.Errorf("%s: the outcome is %q, want %q", name, got, c.outcome)
		}
	}
}
