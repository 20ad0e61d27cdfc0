package cli

import (
	"cmp"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/connect/pam"
	"strongroom.internal/appliance/internal/connect/radius"
)

func newPAMCommand(o *connection) *cobra.Command {
	l := &pam.Login{Terminal: o.Terminal, Connect: o.connectClient, ReadDirectory: o.readClientDirectory}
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
	c := &cobra.Command{
		Use: "check", Short: "Check the module's configuration, any LDAP servers, and the access rules",
		Long: `It names each access rule that this machine can't apply as intended, and changes nothing. It reads only
/etc/strongroom/pam.toml, or the file of --client-config.

Exit code 78: the configuration is wrong. 1: a server has failed, or a rule can't be applied.
7: no fault was found, but the cluster couldn't be asked.`,
		Example: "  strongroom connect pam check --service sshd,sudo,sudo-i",
		RunE: func(c *cobra.Command, _ []string) error {
			names := strings.Join(services, ",")
			if strings.ContainsFunc(names, unicode.IsControl) {
				o.Say("warning: --service %q has a control character, and the cluster refuses sign-ins with one", names)
			}

			k := connect.DescribePAM(strings.FieldsFunc(names, func(r rune) bool { return r == ',' })...)
			trial := connect.Trial{Config: cmp.Or(o.configPath, k.PackagedConfig())}
			result, err := k.Try(c.Context(), trial, hardenAndCreateLogger(o.Terminal, k))
			if result == nil {
				return err
			}
			return cmp.Or(o.Print(result), err)
		},
	}
	c.Flags().StringArrayVar(&services, "service", []string{"sshd", "sudo", "sudo-i"},
		"PAM services that use the module, comma-separated")
	return c
}
