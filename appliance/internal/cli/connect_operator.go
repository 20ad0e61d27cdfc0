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

// newConnectInstallCommand is what plan and apply run on a server.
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
