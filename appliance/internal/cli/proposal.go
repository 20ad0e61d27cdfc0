package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/provision"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/node/bootstrap"
	"strongroom.internal/cluster/machine"
)

func newProposalCommand(o *connection) *cobra.Command {
	command := func(use, short, example string, ask func(request) (any, error)) *cobra.Command {
		return &cobra.Command{Use: use, Short: short, Example: "  strongroom proposal " + example, RunE: o.runRequest(ask)}
	}
	var signature string
	approve := command("approve ID", "Approve a proposal: read its text, and sign it", "approve k3x7vq2m9d4tb8ws",
		func(q request) (any, error) {
			if signature == "" {
				p, err := q.GetProposal(q.ctx, q.args[0])
				if err == nil && p.State == "open" && o.operator == nil {
					o.Say("nothing was approved, because these credentials have no SSH key. " +
						"Give --credentials a folder with yours, or give --signature")
				}
				return p, err // runRequest has it signed
			}
			made, err := textfile.ReadPublic(signature, textfile.Small)
			if err != nil {
				return nil, fmt.Errorf("reading the signature: %w", err)
			}
			armoured := strings.ToValidUTF8(string(made), "?") // a mail program may have put text around it
			return q.DecideProposal(q.ctx, q.args[0], wire.Ballot{Approve: true, Signature: armoured})
		})
	approve.Flags().StringVar(&signature, "signature", "", "File with a signature from ssh-keygen -Y sign")
	return o.addConnectionFlags(newCommandGroup("proposal", "List, approve and reject proposals", `
Privileged operations need M-of-N approval. A command that changes something opens a proposal, shows its text, and asks for
your signature. Then other operators approve it. One operator is enough to suspend a client or a tenant.

You sign with an SSH key: the file operator in the folder of your credentials. If the key is in ssh-agent, operator.pub is
enough, and no passphrase is asked for. A security key has to be in ssh-agent.`,
		command("list", "List the open proposals, and those of the last 30 days", "list",
			func(q request) (any, error) { return q.GetProposals(q.ctx) }),
		command("show ID", "Print the text that operators sign", "show k3x7vq2m9d4tb8ws >act.txt",
			func(q request) (any, error) {
				p, err := q.GetProposal(q.ctx, q.args[0])
				if err != nil || o.Format == "json" {
					return p, err
				}
				_, err = fmt.Fprint(o.Out, term.Escape(p.Text))
				o.printBootAttestation(p)
				o.Say("%s; %d of %d %s have approved it: %s", p.State, len(p.ApprovedBy), p.Needed, signerRole(p),
					strings.Join(p.ApprovedBy, ", "))
				return alreadyPrinted{}, err
			}),
		approve,
		command("reject ID", "Vote against a proposal, or withdraw your own", "reject k3x7vq2m9d4tb8ws", func(q request) (any, error) {
			p, err := q.GetProposal(q.ctx, q.args[0])
			if err != nil {
				return nil, err
			}
			if o.operator == nil {
				return nil, term.WithExit(term.ExitUsage, errors.New("a rejection must be signed: "+
					"give --credentials a folder with your SSH key"))
			}
			return q.Reject(context.WithoutCancel(q.ctx), p, o.operator) // the time for a touch doesn't count
		}),
	))
}

// signerRole returns who decides a proposal: "officers" or "operators".
func signerRole(p *wire.Proposal) string {
	if strings.Contains(p.Text, "-accounts\ntenant: ") {
		return "officers"
	}
	return "operators"
}

// alreadyPrinted is an answer that was printed already.
type alreadyPrinted struct{}

// actByCommand has the act that each command proposes, as the text of the proposal names it.
var actByCommand = map[string]string{
	"policy set": "set-policy", "webhook set": "set-webhook", "webhook remove": "set-webhook", "node remove": "remove-node",
	"node update": "approve-image", "node cancel-update": "cancel-image",
	"node admit": "admit-node", "client admit": "admit-client", "client suspend": "suspend-client",
	"client withhold-names": "withhold-names",
	"client reopen":         "reopen-client", "tenant suspend": "suspend-tenant", "tenant reopen": "reopen-tenant",
	"operators change": "set-operators", "log set-retention": "set-retention", "log set-witnesses": "set-witnesses",
	"log prune": "prune-log", "key rotate": "rotate-key", "key retire": "retire-key", "client extend": "extend-client",
	"log start-deleting": "start-deleting", "log stop-deleting": "stop-deleting",
	"log keep-copies-from": "keep-copies-from",
}

// checkProposalMatchesRequest refuses a text that isn't what the command asked for: with --yes, nobody reads it, and a node
// could lie. No line may contradict the wanted ones. The old values and the other lines are right, or the other nodes don't
// take the signature.
func checkProposalMatchesRequest(c *cobra.Command, args []string, p *wire.Proposal, wanted []string) error {
	if c.Name() == "approve" && !strings.Contains(p.Text, "\nid: "+args[0]+"\n") {
		return fmt.Errorf("the node answered with a proposal other than %s. Don't sign it, "+
			"and investigate this node:\n%s", args[0], p.Text)
	}
	act, proposes := actByCommand[c.Parent().Name()+" "+c.Name()]
	if act == "retire-key" && args[0] == "authority" {
		act, args = "retire-authority", nil
	}
	if slices.ContainsFunc(wanted, isExemptionLine) && act == "admit-client" {
		return checkAdmissionWithExemption(p, wanted)
	}
	_, text, _ := strings.Cut(p.Text, "\nact: ")
	hasUnquotedArgument := slices.Contains([]string{
		"admit-node", "set-retention", "set-witnesses", "retire-key", "start-deleting", "prune-log", "keep-copies-from",
	}, act)
	named := len(args) == 0 || hasUnquotedArgument || strings.Contains(text, strconv.QuoteToASCII(args[0])+"\n")
	if proposes && (!strings.HasPrefix(text, act+"\n") || !named) {
		return fmt.Errorf("the node answered with a different proposal from the one you asked for. Don't sign it, "+
			"and investigate this node:\n%s",
			p.Text)
	}
	_, lines, _ := strings.Cut(strings.TrimSuffix(text, "\n"), "\n")
	for line := range strings.SplitSeq(lines, "\n") {
		if strings.HasPrefix(line, machine.ShutOutLinePrefix) { // it changes nothing
			continue
		}

		name, value := parseProposalLine(line)
		said, same := act == "set-policy" || act == "set-operators", false // all their lines are changes
		for _, w := range wanted {
			n, v := parseProposalLine(w)
			said, same = said || n == name, same || n == name && v == value
		}
		if proposes && wanted != nil && said && !same {
			return fmt.Errorf("the proposal %s says something that you didn't ask for: %s. "+
				"If nobody has changed it meanwhile, investigate the node that answers", p.ID, line)
		}
	}
	return nil
}

// parseProposalLine splits a line of a proposal into its name and the new value.
func parseProposalLine(line string) (name, value string) {
	name, value, _ = strings.Cut(line, ": ")
	if i := strings.LastIndex(value, " -> "); i >= 0 {
		value = value[i:]
	}
	return name, strings.TrimPrefix(value, " -> ")
}

// confirmAndSignProposal has the operator read and sign a proposal that is open.
func (o *connection) confirmAndSignProposal(q request, p *wire.Proposal) (*wire.Proposal, error) {
	fmt.Fprint(o.Err, term.Escape(p.Text))
	if hasFailed := o.printBootAttestation(p); hasFailed && o.Yes {
		return nil, provision.ErrAttestationFailed
	}

	o.warnOfDisplacedWebhook(p)
	if strings.Contains(p.Text, "\nact: set-operators\n") {
		o.warnOfLeavingCustodians(q, p)
	}
	if strings.Contains(p.Text, "\nkeep_days: 0 -> ") { // which reads as if more were kept
		o.Say("0 days means forever. This proposal lets nodes delete old entries of the log")
	}
	if strings.Contains(p.Text, "\nact: link-accounts\n") {
		o.Say("warning: each account becomes the second factor of its linked user immediately, and nobody is " +
			"notified. Sign only if you have checked that each account belongs to that user")
	}
	if strings.Contains(p.Text, "\nact: link-accounts\n") && !strings.HasSuffix(p.Text, "\nmore accounts: 0\n") {
		o.Say("the digest stands for the rest of a list. Sign only through `strongroom account link --file`, which compares it with your copy")
	}
	if strings.Contains(p.Text, "\nact: retire-authority\n") {
		o.fetchAndFollowRoots(q.ctx, q.Client)
		o.Say("the old roots end at the next `strongroom ceremony`")
	}
	if err := o.ConfirmSigning("run `strongroom proposal approve " + p.ID + "`"); err != nil {
		return nil, err
	}
	signed, err := q.Approve(q.ctx, p, o.operator) // no deadline yet: a touch takes time. The client bounds the request.
	if err != nil {
		return nil, err
	}
	signed.Secret = p.Secret
	if signed.State == "open" {
		o.Say("%d of %d %s have approved it. Others run `strongroom proposal approve %s`", len(signed.ApprovedBy),
			signed.Needed, signerRole(p), p.ID)
	}
	if len(signed.Awaits) > 0 {
		o.Say("only operators who stay can complete it, because that proves that their keys work: %s",
			strings.Join(signed.Awaits, ", "))
	}
	return signed, nil
}

const operatorsHelp = "Operator's code, or NAME=FILE.pub with their SSH public key; can be repeated"

// checkKeysAreNew refuses a key that its operator has already. Among other changes, nobody would notice that it stays.
func checkKeysAreNew(named, present []wire.Operator) error {
	for _, operator := range named {
		parsed, err := machine.ParseOperator(operator.Name, operator.Key)
		if err != nil {
			return err
		}
		if slices.Contains(present, wire.Operator{Name: operator.Name, Key: parsed.PublicKey()}) {
			return fmt.Errorf("operator %s has the key %s already, so nothing was proposed. "+
				"`strongroom operators key %[1]s --new` makes another one", operator.Name, parsed.Fingerprint())
		}
	}
	return nil
}

func newOperatorsCommand(o *connection) *cobra.Command {
	var operators, removed []string
	var approvals int
	change := &cobra.Command{
		Use:   "change",
		Short: "Propose to change the operators, their keys, or the number of approvals",
		Long: `Operators that you don't name are unchanged. A lost key is replaced by the others: name its owner with a new one. As
many of the operators who stay must sign as an approval will need, which proves that their keys work. All
other open proposals are cancelled. Afterwards, hold a ceremony and make a backup: until then, the former operators can sign a restore.`,
		Example: `  strongroom operators change --operator carol=new-carol.pub
  strongroom operators change --remove bob --operator dora=dora.pub --approvals 3`,
		RunE: o.runRequest(func(q request) (any, error) {
			named, err := bootstrap.ParseOperators(operators, approvals)
			if err != nil {
				return nil, err
			}
			cluster, err := q.GetCluster(q.ctx)
			if err != nil {
				return nil, err
			}
			for _, name := range removed {
				if !slices.ContainsFunc(cluster.Operators, func(o wire.Operator) bool { return o.Name == name }) {
					return nil, fmt.Errorf("--remove %s: there is no such operator; see `strongroom operators list`", name)
				}
			}
			if err := checkKeysAreNew(named.Operators, cluster.Operators); err != nil {
				return nil, err
			}
			next := wire.Roster{Approvals: cluster.Approvals}
			if approvals > 0 || next.Approvals == 0 {
				next.Approvals = named.Approvals
			}
			for _, o := range cluster.Operators {
				if slices.Contains(removed, o.Name) {
					continue
				}
				if i := slices.IndexFunc(named.Operators, func(n wire.Operator) bool { return n.Name == o.Name }); i >= 0 {
					o.Key = named.Operators[i].Key
					named.Operators = slices.Delete(named.Operators, i, i+1)
				}
				next.Operators = append(next.Operators, o)
			}
			next.Operators = append(next.Operators, named.Operators...)
			now, err := api.Roster(&wire.Roster{Operators: cluster.Operators, Approvals: cluster.Approvals})
			if err != nil {
				return nil, err
			}
			then, err := api.Roster(&next)
			if err != nil {
				return nil, err
			}
			o.expectedLines = machine.NewSetRoster(then).Lines(now)
			return q.PutOperators(q.ctx, next)
		}),
	}
	change.Flags().StringArrayVar(&operators, "operator", nil, operatorsHelp)
	change.Flags().StringArrayVar(&removed, "remove", nil, "Operator to remove; can be repeated")
	change.Flags().IntVar(&approvals, "approvals", 0, "How many must approve a privileged operation (default: as now)")
	return o.addConnectionFlags(newCommandGroup("operators",
		"Create your operator key, and list or change the operators", "",
		newOperatorKeyCommand(o), change, newOperatorListCommand(o)))
}
