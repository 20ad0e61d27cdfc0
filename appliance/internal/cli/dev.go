package cli

import (
	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/admin/dev"
	"strongroom.internal/appliance/internal/base/term"
)

func newDevCommand(t *term.Terminal, version string) *cobra.Command {
	o := dev.Options{Version: version, Policy: dev.DefaultPolicy()}
	var accounts, settings []string
	var policyFile string
	c := &cobra.Command{
		Use:   "dev",
		Short: "Run a temporary node and an agent, to test a front-end against",
		Long: `Runs one node on a temporary SoftHSM token, and an agent for the tenant dev. It needs no root, and reads no
configuration. Don't use it for real accounts: its keys are in files, and it deletes everything when it exits.

When it is ready, it prints a sign-in with curl and jq, or with --output json its addresses in one line. It runs until
SIGTERM or Ctrl-C. The tenant has the default policy and allow_reveal.

A test needs no sleep. SMS messages and notices are in a file before the agent answers the request that causes them, and
POST /dev/clock moves the node's time. See "Test without sleeping" in dev.md.`,
		Example: `  strongroom dev
  strongroom dev --output json --account u-1042=JBSWY3DPEHPK3PXP --policy browser_days=14 --messages texts.jsonl`,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if policyFile != "" {
				if o.Policy, err = readPolicyFile(policyFile, o.Policy); err != nil {
					return err
				}
			}
			if err := applyPolicySettings(&o.Policy, settings); err != nil {
				return usageError(c, err)
			}
			if o.Accounts, err = dev.ParseAccounts(accounts); err != nil {
				return usageError(c, err)
			}
			if err := o.Check(); err != nil {
				return usageError(c, err)
			}

			return dev.Run(c.Context(), t, o)
		},
	}

	f := c.Flags()
	f.StringArrayVar(&accounts, "account", []string{"alice"},
		"Account with a fixed seed: NAME (HOTP, the seed of RFC 4226), NAME=BASE32 (TOTP), "+
			"or NAME=otpauth://...; up to 1000 times")
	f.StringArrayVar(&settings, "policy", nil,
		"Setting of the policy, NAME=VALUE as for strongroom policy set; can be repeated")
	f.StringVar(&policyFile, "policy-file", "", "File with settings of the policy, TOML or JSON; --policy overrides it")
	f.StringVar(&o.Messages, "messages", "",
		"File to which SMS messages and notices are appended; kept on exit (default: a temporary one)")
	f.StringVar(&o.Listen, "listen", "127.0.0.1:0",
		"IP:PORT at which the agent answers plain HTTP; port 0 is any free port")
	f.StringVar(&o.Token, "token", "", "Made-up bearer token for --listen, up to 253 characters (default: a random one)")
	return c
}
