package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/invitation"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// proposeToOfficers completes an act with the proposer's tenant and signature, and proposes it.
func (o *connection) proposeToOfficers(ctx context.Context, d *invitation.Delivery, r invitation.Reset) (err error) {
	if r.Tenant, err = o.findProposersTenant(ctx, d.Cluster); err != nil {
		return err
	}
	r.Sign = func(ctx context.Context, p *wire.Proposal) (*wire.Proposal, error) {
		return o.signIfOfficer(request{Client: d.Cluster, ctx: ctx}, p)
	}
	return d.ProposeResets(ctx, r)
}

// findProposersTenant refuses all keys but an officer's, an operator's and a help desk's.
func (o *connection) findProposersTenant(ctx context.Context, cluster *client.Client) (string, error) {
	if o.operator != nil {
		return o.tenantHeader, nil
	}
	list, err := cluster.ListAccounts(ctx, wire.AccountQuery{Limit: 1})
	if err != nil && !client.IsRejection(err) {
		return "", err
	}
	if err == nil {
		_, path, _ := strings.Cut(list.Caller, "/tenant/")
		if tenant, _, isHelpdesk := strings.Cut(path, "/helpdesk/"); isHelpdesk {
			return tenant, nil
		}
	}
	return "", term.WithExit(term.ExitUsage,
		errors.New("officers sign this: give --credentials a folder with an officer's SSH key, "+
			"or with the help desk's key. If the tenant isn't managed, operators can resume and remove"))
}

// signIfOfficer has an officer read and sign their new proposal. The help desk has no vote.
func (o *connection) signIfOfficer(q request, p *wire.Proposal) (*wire.Proposal, error) {
	if o.operator == nil {
		fmt.Fprint(o.Err, term.Escape(p.Text))
		o.Say("proposal %s is open. %d officers approve it at the help desk, or with `strongroom proposal approve %s`", p.ID, p.Needed, p.ID)
		return p, nil
	}
	signed, err := o.confirmAndSignProposal(q, p)
	if err != nil {
		return nil, err
	}
	o.Say("proposal %s is %s", signed.ID, signed.State)
	return signed, errorIfRefused(signed)
}

// printedPass is a temporary pass as the command prints it with --output json.
type printedPass struct {
	Account  string      `json:"account"`
	Proposal string      `json:"proposal"`
	Codes    wire.Secret `json:"codes"`
}

func newAccountPassCommand(o *connection) *cobra.Command {
	var hours, codes int
	var supportCase wire.SupportCase
	c := &cobra.Command{
		Use:   "pass ACCOUNT",
		Short: "Propose a temporary pass for a user who has left their phone at home",
		Long: `Prints a few codes, once. Give them only to the owner. When enough officers have signed, and after the reset waiting period,
each code signs in once, with the password, wherever a backup code does. The codes can't change the account, and nothing is revoked.

It needs the SSH key of an officer and --tenant, or the help desk's key.`,
		Example: "  strongroom account pass alice --tenant acme --hours 10",
		PreRunE: func(c *cobra.Command, _ []string) error {
			if hours < 1 || hours > account.MaxPassHours || codes < 1 || codes > account.MaxPassCodes {
				return usageError(c, fmt.Errorf("--hours must be 1 to %d, and --codes 1 to %d", account.MaxPassHours, account.MaxPassCodes))
			}
			return nil
		},
	}
	c.RunE = o.runRequest(func(q request) (any, error) {
		p, pass, err := o.proposePass(q, wire.Resets{PassHours: hours, SupportCase: supportCase}, codes)
		if err != nil {
			return nil, err
		}
		if o.Format == "json" { // before anybody signs: the codes exist nowhere else
			err = o.Print(pass)
		} else {
			_, err = fmt.Fprintln(o.Out, pass.Codes.Reveal())
		}
		if err == nil {
			_, err = o.signIfOfficer(request{Client: q.Client, ctx: c.Context()}, p) // without a deadline: reading takes time
		}
		return alreadyPrinted{}, err
	})
	c.Flags().IntVar(&hours, "hours", 24, "Lifetime of the pass, in hours; at most 168")
	c.Flags().IntVar(&codes, "codes", 5, "Number of codes; at most 10")
	addSupportCaseFlags(c, &supportCase)
	return c
}

// proposePass draws the codes here, so that no node sees one before its owner uses it. It adds the account to r.
func (o *connection) proposePass(q request, r wire.Resets, codes int) (*wire.Proposal, printedPass, error) {
	tenant, err := o.findProposersTenant(q.ctx, q.Client)
	if err != nil {
		return nil, printedPass{}, err
	}
	a, err := q.GetAccount(q.ctx, q.args[0])
	if err != nil {
		return nil, printedPass{}, err
	}
	shown, hashes, err := typed.NewPass(rand.Reader, a.Account, codes)
	if err != nil {
		return nil, printedPass{}, err
	}
	r.Accounts = []wire.Reset{{Account: a.Account, PassCodes: hashes}}
	p, err := q.ResetAccounts(q.ctx, r)
	if err != nil {
		return nil, printedPass{}, err
	}
	asked := machine.AccountReset{Name: a.Account}
	for _, hash := range hashes {
		asked.PassCodes = append(asked.PassCodes, [sha256.Size]byte(hash))
	}
	if !a.SuspendedAt.IsZero() {
		o.Say("%+q is suspended, so the pass works only after `strongroom account resume`", a.Account)
	}
	if a.RulesVersion != "" {
		gate := &access.Gate{Cluster: q.Client}
		for _, warning := range gate.WarnOfRulesAgainstPass(q.ctx, directory.Person{}) {
			o.Say("%s", warning)
		}
	}

	act := &machine.ResetAccounts{Tenant: tenant, PassHours: uint16(r.PassHours)}
	act.Accounts = []machine.AccountReset{asked}
	pass := printedPass{Account: a.Account, Proposal: p.ID, Codes: shown}
	return p, pass, invitation.CheckProposal(p, act, r.SupportCase)
}

func newAccountOfficerCommand(o *connection) *cobra.Command {
	var name string
	var keyFiles, passkeys []string
	c := &cobra.Command{
		Use:   "officer ACCOUNT",
		Short: "Print an officer's entry for the policy, with the passkeys of an account",
		Long: `Prints one entry for the policy's officers: a name, the account, and its passkeys as SSH keys. It changes nothing: operators put
the entry into the policy. Any key that reads accounts can run it. Have the officer confirm that each passkey is theirs.

Only P-256 passkeys (ES256) can sign. An entry has at most four keys, and counts as one officer.`,
		Example: "  strongroom account officer olga --ssh-key olga/operator.pub",
		RunE: o.runRequest(func(q request) (any, error) {
			a, err := q.GetAccount(q.ctx, q.args[0])
			if err != nil {
				return nil, err
			}
			keys, err := o.chooseOfficersPasskeys(a, passkeys)
			if err != nil {
				return nil, err
			}
			for _, path := range keyFiles {
				key, err := readOfficersKeyFile(path)
				if err != nil {
					return nil, err
				}
				keys = append(keys, key)
			}
			if len(keys) == 0 {
				return nil, errors.New("the account has no P-256 passkey that works: have its owner add one in the portal, or give --ssh-key")
			}
			entry := cmp.Or(name, defaultOfficerName(a)) + " account=" + url.PathEscape(a.Account) + " " + strings.Join(keys, " ")
			officers, err := machine.ParseOfficers([]string{entry})
			if err != nil {
				return nil, fmt.Errorf("%w; --name gives the name, and --credential chooses passkeys", err)
			}
			if o.Format == "json" {
				return struct {
					Entry string `json:"entry"`
				}{officers[0].OfficerEntry()}, nil
			}
			_, err = fmt.Fprintln(o.Out, officers[0].OfficerEntry())
			return alreadyPrinted{}, err
		}),
	}
	c.Flags().StringVar(&name, "name", "", "Name of the officer in proposals and in the log (default: their login)")
	c.Flags().StringArrayVar(&keyFiles, "ssh-key", nil, "File with an SSH public key of the same officer; can be repeated")
	c.Flags().StringSliceVar(&passkeys, "credential", nil,
		"Id of a passkey to list; can be repeated (default: all that can sign)")
	return c
}

// chooseOfficersPasskeys returns the SSH keys of the named passkeys, or of all that can sign, and says which they are.
func (o *connection) chooseOfficersPasskeys(a *wire.Account, named []string) (keys []string, err error) {
	for _, id := range named {
		if !slices.ContainsFunc(a.Credentials, func(k wire.Credential) bool { return k.ID == id && k.Passkey != nil }) {
			return nil, fmt.Errorf("--credential %+q: the account has no such passkey; see `strongroom credential list`", id)
		}
	}
	for _, k := range a.Credentials {
		switch {
		case k.Passkey == nil || len(named) > 0 && !slices.Contains(named, k.ID):
		case k.Passkey.SSHKey == "":
			o.Say("passkey %s (%+q) is left out: it is not a P-256 key", k.ID, k.Name)
		case k.State != wire.StateActive || !k.Passkey.Usable:
			o.Say("passkey %s (%+q) is left out: it is suspended, or the policy doesn't accept it", k.ID, k.Name)
		default:
			o.Say("passkey %s (%+q), added at %s", k.ID, k.Name, term.FormatTime(k.AddedAt))
			keys = append(keys, k.Passkey.SSHKey)
		}
	}
	return keys, nil
}

// defaultOfficerName is the login without its domain.
func defaultOfficerName(a *wire.Account) string {
	login := a.Account
	if a.Person != nil && a.Person.Login != "" {
		login = a.Person.Login
	}
	login, _, _ = strings.Cut(login, "@")
	return strings.ToLower(login)
}

func readOfficersKeyFile(path string) (string, error) {
	content, err := textfile.ReadSSHKey(path)
	if err != nil {
		return "", fmt.Errorf("reading --ssh-key: %w", err)
	}
	key, err := machine.ParseOperator("", string(content))
	if err != nil || key.PublicKey() == "" {
		return "", fmt.Errorf("--ssh-key %s: must have an Ed25519 or P-256 public key, such as ssh-ed25519 AAAA…", path)
	}
	return key.PublicKey(), nil
}

// warnOfTooFewOfficers says so if the others couldn't open an officer's own account.
func (o *connection) warnOfTooFewOfficers(p *account.Policy) {
	officers, _ := machine.ParseOfficers(p.Officers) // the caller has checked them
	if len(officers) <= p.Approvals() && slices.ContainsFunc(officers, func(x machine.Operator) bool { return x.Account != "" }) {
		o.Say("nobody approves for their own account, and all officers must sign. So if one of them is locked out, operators have to add another")
	}
}
