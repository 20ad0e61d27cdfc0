package cli

import (
	"cmp"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/connect/pam"
	"strongroom.internal/appliance/internal/connect/pamcheck"
	"strongroom.internal/appliance/internal/connect/radius"
)

func newPAMCommand(o *connection) *cobra.Command {
	l := &pam.Login{
		Terminal: o.Terminal, Connect: o.connectClient,
		ReadDirectory: o.readClientDirectory, ReadNameRules: o.readClientNameRules,
	}
	c := &cobra.Command{
		Use:   "pam --account NAME",
		Short: "Verify one user's code or app password, for SSH, sudo and mail",
		Long: `The module pam_strongroom.so runs this command. Run it yourself to try the configuration before you change PAM.

It prints "code?", reads a line from stdin, and prints "accepted" or "refused". If the cluster can't be reached, it prints
"unavailable". After a permanent error, it prints none of these. Exit code 4: the user was denied.

If the client's configuration has an [ldap] section, the name is looked up there first. Access rules name the PAM service.`,
		Example: "  strongroom connect pam --client-config /etc/strongroom/pam.toml --account alice",
		RunE:    func(c *cobra.Command, _ []string) error { return l.Run(c.Context()) },
	}
	f := c.Flags()
	f.StringVar(&l.Account, "account", "", "Name of the account: the name of the user")
	f.StringVar(&l.Service, "service", "login", "Name of the PAM service, which trusted devices show, and to which app passwords can be bound")
	f.StringVar(&l.Address, "address", "", "IP address of the user; a host name is ignored")
	f.StringSliceVar(&l.Accepts, "accepts", []string{string(radius.Challenge)},
		"What users type: challenge (a code, after their devices or phone were notified), "+
			"or one or both of code and app_password")
	f.IntVar(&l.Split, "split", 0, "Only print the length of the password in a text that ends with a code of this many digits, 6 to 8")
	f.BoolVar(&l.Explain, "explain", false, `Say after "code?" where the code is, and answer the word sms with "again" and the id of the sign-in`)
	f.StringVar(&l.TextFor, "text-for", "",
		`Send an SMS for the sign-in with this id, from the line "again", and begin no new one`)
	_ = c.MarkFlagRequired("account")
	c.AddCommand(newClientSetupCommand(o, connect.DescribePAM()), newPAMCheckCommand(o))
	return o.addConnectionFlags(c)
}

func newPAMCheckCommand(o *connection) *cobra.Command {
	var services []string
	machine := pamcheck.Machine{Root: "/"}
	c := &cobra.Command{
		Use: "check", Short: "Check that this machine's PAM services need both factors, and can get them",
		Long: `It reads each service's stack with its includes, and the settings of sshd. It fails if the module is absent or can be
skipped, if a code alone is enough, or if root's SSH key no longer works. It also tests the module's configuration, any
LDAP servers and the access rules. Run it as root. It changes nothing.

Exit code 78: the configuration is wrong. 1: it has found a fault. 7: it has found none, but couldn't judge a service,
or ask the cluster.`,
		Example: "  strongroom connect pam check\n  strongroom connect pam check --service sshd --exempt backup,ansible",
		RunE: func(c *cobra.Command, _ []string) error {
			names := strings.Join(services, ",")
			if strings.ContainsFunc(names, unicode.IsControl) {
				o.Say("warning: --service %q has a control character, and the cluster refuses sign-ins with one", names)
			}

			k := connect.DescribePAM()
			machine.Services = strings.FieldsFunc(names, func(r rune) bool { return r == ',' })
			machine.Config = cmp.Or(o.configPath, k.PackagedConfig())
			result, err := connect.TryPAM(c.Context(), machine, hardenAndCreateLogger(o.Terminal, k))
			if result == nil {
				return err
			}
			return cmp.Or(o.Print(result), err)
		},
	}
	c.Flags().StringArrayVar(&services, "service", nil,
		"PAM services that use the module, comma-separated (default: those of sshd, sudo and sudo-i that exist)")
	c.Flags().StringSliceVar(&machine.Exempt, "exempt", nil,
		"Users, and groups as %NAME, whom sshd or sudo exempts on purpose")
	return c
}
