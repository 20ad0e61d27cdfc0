package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
)

// With --yes, nobody reads the text. A compromised node must still not get a signature for an action that wasn't asked for.
func TestANodeGetsNoOtherActSigned(t *testing.T) {
	const bob = "remove: \"bob\", key SHA256:b\n"
	for _, x := range []struct {
		noun, verb   string
		args, wanted []string
		right, wrong string
	}{
		{
			"operators", "change", nil,
			[]string{`remove: "bob", key SHA256:b`, "operators: 4 -> 3", "approvals: 2 -> 2"},
			"set-operators\n" + bob + "operators: 4 -> 3\napprovals: 2 -> 2\n",
			"set-operators\nadd: \"mallory\", key SHA256:m\n" + bob + "operators: 4 -> 4\napprovals: 2 -> 2\n",
		},
		{
			"policy", "set",
			[]string{"acme", "browser_days=14"},
			[]string{`tenant: "acme"`, "browser_days: none -> 14"},
			"set-policy\ntenant: \"acme\"\nbrowser_days: none -> 14\n",
			"set-policy\ntenant: \"acme\"\nbrowser_days: none -> 14\nopen_enrolment: false -> true\n",
		},
		{
			"client", "admit", nil,
			[]string{`client: "spiffe://x/auditor/jo"`, "key: SHA-256 01"},
			"admit-client\nclient: \"spiffe://x/auditor/jo\"\nkey: SHA-256 01\npresent key: SHA-256 00\n",
			"admit-client\nclient: \"spiffe://x/auditor/jo\"\nkey: SHA-256 02\n",
		},
		{
			"webhook", "set",
			[]string{"acme", "gateway", "https://a.example"},
			[]string{`url: "https://a.example"`},
			"set-webhook\ntenant: \"acme\"\nurl: \"\" -> \"https://a.example\"\nversion: 0 -> 1\n",
			"set-webhook\ntenant: \"acme\"\nurl: \"\" -> \"https://m.example -> \\\"https://a.example\\\"\"\nversion: 0 -> 1\n",
		},
		{
			"key", "retire",
			[]string{"1"},
			expectedRetirementLines("1", 0),
			"retire-key\nwrapping key: version 1\n", "retire-key\nwrapping key: version 1\ndamaged seeds that are lost for good: at most 1\n",
		},
		{
			"key", "retire",
			[]string{"1"},
			expectedRetirementLines("1", 3),
			"retire-key\nwrapping key: version 1\ndamaged seeds that are lost for good: at most 3\n", "retire-key\nwrapping key: version 11\n",
		},
		{
			"log", "set-retention",
			[]string{"730"},
			[]string{"keep_days: 730"},
			"set-retention\nkeep_days: 0 -> 730\n", "set-retention\nkeep_days: 0 -> 7\n",
		},
	} {
		parent, c := &cobra.Command{Use: x.noun}, &cobra.Command{Use: x.verb}
		parent.AddCommand(c)
		text := "strongroom act v1\ncluster: one\nact: "
		if err := checkProposalMatchesRequest(c, x.args, &wire.Proposal{Text: text + x.right}, x.wanted); err != nil {
			t.Errorf("%s %s: %v", x.noun, x.verb, err)
		}
		if checkProposalMatchesRequest(c, x.args, &wire.Proposal{Text: text + x.wrong}, x.wanted) == nil {
			t.Errorf("%s %s: this is signed:\n%s", x.noun, x.verb, x.wrong)
		}
	}
}

// The operator has read one proposal. A compromised node that answers with the text of another must not get it approved.
func TestANodeGetsNoOtherProposalApproved(t *testing.T) {
	parent, c := &cobra.Command{Use: "proposal"}, &cobra.Command{Use: "approve"}
	parent.AddCommand(c)
	for id, signed := range map[string]bool{"read": true, "another": false} {
		p := &wire.Proposal{ID: "read", Text: "strongroom act v1\ncluster: one\nid: " + id + "\nact: set-operators\n"}
		if err := checkProposalMatchesRequest(c, []string{"read"}, p, nil); (err == nil) != signed {
			t.Errorf("the text of the proposal %q: %v", id, err)
		}
	}
}

func TestASupersededProposalIsNotCalledApproved(t *testing.T) {
	for want, approvers := range map[string][]string{"another one about the same thing": {"alice"}, "it was approved": {"alice", "bob"}} {
		err := errorIfRefused(&wire.Proposal{State: "failed", Outcome: "conflict", Needed: 2, ApprovedBy: approvers})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("approved by %v: got %v, want %q", approvers, err, want)
		}
	}
}
