package cli

import (
	"fmt"
	"os"
	"regexp"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/term"
)

// The lines that pam_strongroom.so reads. Everything else that this command prints goes to the system's log.
const (
	pamAsk      = "code?"
	pamAccepted = "accepted"
	pamRefused  = "refused"
)

func newPAM(o *connection) *cobra.Command {
	var p client.Prompt
	c := &cobra.Command{
		Use:   "pam --account NAME",
		Short: "Ask one person for a code, for SSH and sudo",
		Long: `The module pam_strongroom.so runs this command. Run it yourself to try the configuration before you change PAM.

It begins a sign-in, prints "code?", reads the code from stdin, and prints "accepted" or "refused". If the cluster can't be
asked, it prints neither. Exit code 4: the code was refused.`,
		Example: "  strongroom connect pam --client-config /etc/strongroom/pam.toml --account alice",
		RunE: func(c *cobra.Command, _ []string) error {
			cluster, _, err := o.connect()
			if err != nil {
				return err
			}
			defer cluster.Close()
			host, _ := os.Hostname()
			p.Service = fmt.Sprintf("%.16s on %.40s", p.Service, host)
			x, err := cluster.AskForCode(c.Context(), p)
			if err != nil {
				return err
			}
			fmt.Fprintln(o.Out, pamAsk)
			answer := &wire.Answer{Outcome: wire.Wrong}
			// People also type their password here by mistake. It doesn't leave the machine.
			if code, _ := o.WireSecret("Code"); regexp.MustCompile(`^[0-9]{6,8}$`).MatchString(code.Reveal()) {
				if answer, err = cluster.Verify(c.Context(), p.Account, wire.Verification{Code: code, SignIn: x.ID}); err != nil {
					return err
				}
			}
			if answer.Outcome == wire.Accepted {
				_, err = fmt.Fprintln(o.Out, pamAccepted)
				return err
			}
			_ = cluster.CancelSignIn(c.Context(), p.Account, x.ID) // the next try begins another one
			fmt.Fprintln(o.Out, pamRefused)
			return term.WithExit(term.ExitRefused, fmt.Errorf("account %q: the outcome is %s", p.Account, answer.Outcome))
		},
	}
	c.Flags().StringVar(&p.Account, "account", "", "Name of the account: the name of the user")
	c.Flags().StringVar(&p.Service, "service", "login", "Name of the PAM service, which trusted devices show")
	c.Flags().StringVar(&p.Address, "address", "", "IP address of the person; a host name is ignored")
	_ = c.MarkFlagRequired("account")
	return o.flags(c)
}
