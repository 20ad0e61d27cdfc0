package cli

import (
	"cmp"
	"fmt"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/node/module"
)

func newConnectCommand(o *connection) *cobra.Command {
	c := newCommandGroup("connect", "Set up and run the portal, single sign-on, RADIUS and other connectors", `
Describe your deployment in company.toml, and run strongroom connect apply: it sets up the connectors that the file names.
To configure a connector by hand, start from its own example, such as strongroom connect siem example.

Each connector but sms is a client of the cluster with its own key. It runs on any machine that reaches the nodes.`,
		newConnectInstallCommand(o.Terminal)) // it is hidden

	addHelpSection(c, "Getting started",
		newConnectExampleCommand(o.Terminal),
		newConnectPlanCommand(o),
		newConnectApplyCommand(o),
		newExplainCommand(o.Terminal),
	)
	addHelpSection(c, "Connectors",
		newPortalCommand(o.Terminal),
		newConnectorCommand(o.Terminal, connect.Helpdesk),
		newDirectoryCommand(o.Terminal),
		newConnectorCommand(o.Terminal, connect.RADIUS),
		newPAMCommand(o),
		newConnectorCommand(o.Terminal, connect.Agent),
		newConnectorCommand(o.Terminal, connect.LemonLDAP),
		newConnectorCommand(o.Terminal, connect.PrivacyIDEA),
		newConnectorCommand(o.Terminal, connect.SIEM),
		newSMSCommand(o.Terminal),
	)
	return c
}

func newConnectorCommand(t *term.Terminal, k connect.Connector) *cobra.Command {
	var path string
	start := fmt.Sprintf("  strongroom connect %s example >%[1]s.toml", k.Name)
	renews := ", and renews its key every day"
	if k.Keyless {
		renews = ""
	}
	c := &cobra.Command{
		Use: k.Name, Short: k.Short,
		Long: k.Long + "\n\nIt runs until SIGTERM or SIGINT" + renews + ". Exit code 78: the configuration is wrong. The " +
			"package\nruns it as the service strongroom-connect@" + k.Name + ".",
		Example: fmt.Sprintf("%s\n  strongroom connect %s --config %[2]s.toml", start, k.Name),
		RunE: func(c *cobra.Command, _ []string) error {
			t.QueueMessages()
			connect.SetMemoryLimit()
			return k.Run(c.Context(), path, hardenAndCreateLogger(t, k))
		},
	}
	var trial connect.Trial
	check := &cobra.Command{
		Use: "check", Short: "Check the configuration, its files, and any LDAP servers",
		Long: `It opens no port and changes nothing, so it can run beside the connector. With an [ldap] section, it tests each server.
For the configuration of the package's service, it also names the files that the service's user can't read.
The line not_checked names the servers that it hasn't tested, and the cluster if that is unreachable or rejects the key.
The table critical lists what stops all sign-ins to an application.

Exit code 78: the configuration is wrong. 1: a server has failed, or a group, a rule or the policy keeps the connector
from working. 4: the user in --name is denied access. 7: no fault was found, but the cluster couldn't be asked.`,
		Example: fmt.Sprintf("  strongroom connect %s check --config %[1]s.toml", k.Name),
		RunE: func(c *cobra.Command, _ []string) error {
			trial.Config = path
			result, err := k.Try(c.Context(), trial, hardenAndCreateLogger(t, k))
			if result == nil {
				return err
			}
			return cmp.Or(t.Print(result), err)
		},
	}
	check.Flags().StringVar(&trial.Name, "name", "", "Show the user with this login in [ldap], their groups and their account")
	check.Flags().BoolVar(&trial.Offline, "offline", false, "Only read the files, without contacting any server")
	check.MarkFlagsMutuallyExclusive("name", "offline")
	for _, c := range []*cobra.Command{c, check} {
		c.Flags().StringVar(&path, "config", k.PackagedConfig(), "Configuration of the connector (TOML)")
		_ = c.MarkFlagFilename("config", "toml")
	}
	if k.Role != "" {
		c.AddCommand(newConnectorSetupCommand(t, k))
	}
	c.AddCommand(check, newExampleCommand(t, "Print a commented configuration to start from", start, k.Example))
	return c
}

func newSMSCommand(t *term.Terminal) *cobra.Command {
	var path, to string
	var voice bool
	test := &cobra.Command{
		Use: "test", Short: "Send a test message through each provider",
		Long: "It needs no cluster, and can run beside the connector. " +
			"It prints the response of each provider that rejects the message.",
		Example: "  strongroom connect sms test --to +12025550123",
		RunE: func(c *cobra.Command, _ []string) error {
			hardenAndCreateLogger(t, connect.SMS)
			m := wire.MessageData{Channel: wire.ChannelText, To: wire.NewSecret(to)}
			if voice {
				m.Channel = wire.ChannelVoice
			}
			return connect.TrySMS(c.Context(), path, m, func(line string) { t.Say("%s", line) })
		},
	}
	test.Flags().StringVar(&path, "config", "/etc/strongroom/sms.toml", "Configuration of the connector (TOML)")
	test.Flags().StringVar(&to, "to", "", "Phone number, with + and the country code")
	test.Flags().BoolVar(&voice, "voice", false, "Call instead of sending an SMS")
	_ = test.MarkFlagFilename("config", "toml")
	_ = test.MarkFlagRequired("to")
	c := newConnectorCommand(t, connect.SMS)
	c.AddCommand(test)
	return c
}

// hardenAndCreateLogger prepares the process for a connector's secrets, and returns its log.
func hardenAndCreateLogger(t *term.Terminal, k connect.Connector) hclog.Logger {
	defaults := config.Defaults()
	log := defaults.Logger(t.Err).Named(k.Name)
	if err := module.Harden(); err != nil {
		log.Warn("this process could not be hardened", "error", err)
	}
	return log
}
