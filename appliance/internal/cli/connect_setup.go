package cli

import (
	"errors"
	"fmt"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/company"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/module"
)

const setWebhookHelp = "Point the tenant's front-end webhook to the portal, even if it points elsewhere"

func newConnectSetupCommand(o *connection) *cobra.Command {
	s := &company.Setup{}
	c := &cobra.Command{
		Use:    "setup",
		Short:  "Set up connectors by answering questions; prefer 'connect apply'",
		Hidden: true,
		Long: `Prefer strongroom connect apply, with a file from strongroom connect example. This command sets up only the portal,
RADIUS and the directory sync.

Run it as an operator. It asks about your company, your directory and your mail server. On each connector's server,
through ssh, it writes the configuration, generates the secrets and the key, and tests the directory and the mail server. Then it
opens one proposal for the keys, the tenant's policy and its webhook, and prints the next commands. It starts no service.

It also writes company.toml. Add the help desk, applications and rules there, and continue with strongroom connect apply.

Each question is also a flag. Without a terminal, or with --yes, it asks only for passwords that are missing on a server, on stdin.

Run it again after a failure, or to change an answer. It keeps keys, secrets, and configurations that you have edited, and opens no
second proposal for the same change. See "Use the setup wizard" in company.md.`,
		Example: "  strongroom connect setup\n  strongroom connect setup --ldap-url ldaps://dc2.acme.example --yes",
		RunE:    func(c *cobra.Command, _ []string) error { return o.runConnectSetup(c, s) },
	}
	flags := c.Flags()
	flags.SortFlags = false
	for _, q := range company.Questions {
		flags.String(q.Flag, "", q.Text)
	}
	flags.StringVar(&s.LDAPPasswordFile, "ldap-password-file", "", "File of mode 600 with the password of --ldap-user")
	flags.StringVar(&s.SMTPPasswordFile, "smtp-password-file", "",
		"File of mode 600 with the password of --smtp-user, or the application's client secret")
	flags.StringArrayVar(&s.Officers, "officer", nil,
		"Officer and the file with their SSH public key, NAME=FILE.pub; can be repeated")
	flags.BoolVar(&s.SetWebhook, "set-webhook", false, setWebhookHelp)
	flags.StringVar(&s.File, "file", "", "File to write (default: company.toml beside --answers)")
	flags.BoolVar(&s.WriteOnly, "write-only", false, "Write company.toml, and change neither a server nor the cluster")
	flags.StringVar(&s.AnswersFile, "answers", "connect-setup.toml", "File that stores the answers for the next run")
	return o.addConnectionFlags(c)
}

func (o *connection) runConnectSetup(c *cobra.Command, s *company.Setup) error {
	s.Flags = company.Answers{}
	for _, q := range company.Questions {
		if flag := c.Flags().Lookup(q.Flag); flag.Changed {
			s.Flags[q.Flag] = flag.Value.String()
		}
	}
	return o.runAsOperator(c, &s.Operator, func() error {
		result, err := s.Run(c.Context())
		if err != nil {
			return err
		}
		return o.printNextCommands(result)
	})
}

// runAsOperator connects an operator to the cluster while work runs.
func (o *connection) runAsOperator(c *cobra.Command, s *company.Operator, work func() error) (err error) {
	s.Terminal = o.Terminal
	if s.Cluster, err = o.connectClient(); err != nil {
		return err
	}
	defer s.Cluster.Close()
	if o.operator == nil {
		return usageError(c, errors.New("this command needs the SSH key of an operator: name its folder with --credentials"))
	}
	if s.Authority, err = client.Folder(o.credentials).Authority(); err != nil {
		return err
	}
	s.PublicKey = strings.TrimSpace(string(ssh.MarshalAuthorizedKey(o.operator.PublicKey())))
	s.Sign = func(p *wire.Proposal) (*wire.Proposal, error) {
		signed, err := o.confirmAndSignProposal(request{Client: s.Cluster, ctx: c.Context()}, p)
		if err != nil {
			return nil, err
		}
		return signed, errorIfRefused(signed)
	}
	s.Withdraw = func(p *wire.Proposal) (*wire.Proposal, error) { return s.Cluster.Reject(c.Context(), p, o.operator) }
	return work()
}

func (o *connection) printNextCommands(result *company.Result) error {
	if o.Format == "json" {
		return o.Print(result)
	}
	if len(result.Next) == 0 {
		return nil
	}
	o.Say("next:")
	_, err := fmt.Fprintln(o.Out, term.Escape(strings.Join(result.Next, "\n")))
	return err
}

// newConnectInstallCommand is what setup, plan and apply run on a server.
func newConnectInstallCommand(t *term.Terminal) *cobra.Command {
	return &cobra.Command{
		Use: company.InstallCommand, Hidden: true,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := module.Harden(); err != nil {
				t.Say("warning: this process could not be hardened: %v", err)
			}
			signal.Ignore(syscall.SIGHUP) // a step is finished or undone, also if ssh ends
			return company.Serve(c.Context(), t.In, t.Out)
		},
	}
}
