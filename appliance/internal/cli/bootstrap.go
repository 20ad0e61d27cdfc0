package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/certfile"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/node/bootstrap"
	"strongroom.internal/appliance/internal/node/fence"
	"strongroom.internal/appliance/internal/node/safe"
)

func newInitCommand(t *term.Terminal, version string) *cobra.Command {
	o := bootstrap.InitOptions{Safe: &safe.Safe{Terminal: t}, Version: version}
	c := withNodeConfig(t, &cobra.Command{
		Use:   "init --safe FILE --trust-domain DOMAIN --operator NAME=FILE...",
		Short: "Create a new cluster on this node; prefer 'cluster create'",
		Long: `Prefer strongroom setup --pair on each node, and then strongroom cluster create on your own machine. This command
needs the safe and the node's module in one machine, so it can't work with only one TPM in each machine.

Generates the cluster's wrapping key in the safe, and the other keys in this node's TPM or HSM. Starts the audit
log. The safe is a token separate from all nodes. Only it can distribute the wrapping key, so you need it again for each node that
joins. The command reads the PIN of its security officer from the terminal without echo, or from stdin.

Name the operators with their SSH public keys. Each generates a key with ssh-keygen -t ed25519, and shares only the .pub file.

With three operators or more, two of them must approve a privileged operation. One operator is enough for a lab: then one
operator can do everything.

A data directory or a module that belongs to a cluster is rejected. If it is interrupted, run the same command again:
it continues. Then start the node with strongroom serve.`,
		Example: "  strongroom init --config n1.toml --safe safe.toml --trust-domain strongroom.example --operator alice=alice.pub " +
			"--operator bob=bob.pub --operator carol=carol.pub",
	}, func(ctx context.Context, cfg *config.Config) (any, error) {
		m, err := bootstrap.Init(ctx, cfg, cfg.CommandLogger(t.Err), o, t.Say)
		return m, errors.Join(err, o.Safe.Close())
	})
	addSafeFlag(c, &o.Safe.Path)
	c.Flags().StringVar(&o.TrustDomain, "trust-domain", "", trustDomainHelp)
	c.Flags().StringArrayVar(&o.Operators, "operator", nil, operatorsHelp)
	c.Flags().IntVar(&o.Approvals, "approvals", 0, "How many must approve a privileged operation (default 2, "+
		"or 1 if there is one)")
	_ = c.MarkFlagRequired("trust-domain")
	_ = c.MarkFlagRequired("operator")
	return c
}

const safeKeyHelp = "SHA-256 of the safe's key, in hex; only if the cluster has changed its safe since it was created"

func newJoinCommand(t *term.Terminal) *cobra.Command {
	var authority, safeKey, certificate string
	var peers []string
	var timeout time.Duration
	c := withNodeConfig(t, &cobra.Command{
		Use:   "join --peer https://HOST:PORT --authority FILE",
		Short: "Join a cluster with a request file; prefer 'setup --pair'",
		Long: `Prefer strongroom setup --pair: it configures this machine, and prints a pairing code for strongroom node admit.

Generates this node's keys in its TPM or HSM, and writes a request to join.json in the data directory. Give this file to
an operator, who runs strongroom node admit join.json. When enough operators have approved exactly this request, run strongroom
ceremony where the safe is. It wraps the cluster keys for this module alone. If this command is interrupted, run it again.

The CA certificate authority.pem is in the data directory of each node. It authenticates the cluster to this node.

When this node has joined, start it with strongroom serve. It becomes a voter when it has caught up.`,
		Example: "  strongroom join --config n2.toml --peer https://n1.strongroom.example:7300 --authority authority.pem",
		PreRunE: func(c *cobra.Command, _ []string) (err error) {
			if peers, err = connect.NodeAddresses(peers); err != nil {
				return usageError(c, err)
			}
			return nil
		},
	}, func(ctx context.Context, cfg *config.Config) (any, error) {
		trusted, err := certfile.Read(authority)
		if err != nil {
			return nil, fmt.Errorf("reading the authority's certificate: %w", err)
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		o := bootstrap.JoinOptions{Peers: peers, Authority: trusted.PEM(), SafeKey: safeKey}
		if certificate != "" {
			if o.Certificate, err = readTPMCertificate(certificate); err != nil {
				return nil, fmt.Errorf("--tpm-certificate: %w", err)
			}
		}
		return bootstrap.Join(ctx, cfg, cfg.CommandLogger(t.Err), o, t.Say)
	})
	c.Flags().StringSliceVar(&peers, "peer", nil, "API address of a node of the cluster; can be repeated")
	c.Flags().StringVar(&authority, "authority", "", "The cluster's CA certificate, authority.pem")
	c.Flags().StringVar(&safeKey, "safe-key", "", safeKeyHelp)
	c.Flags().StringVar(&certificate, "tpm-certificate", "", tpmCertificateHelp)
	c.Flags().Var(newDurationFlag(&timeout, 24*time.Hour), "timeout", "Time to wait for the approval")
	_ = c.MarkFlagRequired("peer")
	_ = c.MarkFlagRequired("authority")
	return c
}

func newRestoreCommand(t *term.Terminal, version string) *cobra.Command {
	o := &bootstrap.Restore{Terminal: t, Safe: &safe.Safe{Terminal: t}, Version: version}
	c := withNodeConfig(t, &cobra.Command{
		Use:   "restore [FILE...]",
		Short: "Restore from the last node or a backup; for a backup, prefer 'cluster restore'",
		Long: `Prefer strongroom cluster restore for a backup: it needs no safe at the node. To restore a cluster from its last
node, use this command.

Do this only when most nodes are lost permanently. Switch all others off first. If they come back, they stop
only if a restored node reaches them within a day, and before their operators approve anything.

With backups: run it on a new node with an initialised token. If the backup was made with --after, name the earlier
ones too.
Without backups: run it on the surviving node. The cluster then continues with the disk of this node, and you need no safe.
Give --safe anyway if you have its folder: operators.json there counts the restores.

The first time, it writes a text that says what is lost. The required number of operators read and sign it:

  ssh-keygen -Y sign -n strongroom-act-v1 -f ~/.config/strongroom/alice/operator <begin-epoch.txt >alice.sig

Then run it again, with each signature as --approval. Finally, it prints what users will notice, and until when.
Afterwards, start the node with strongroom serve, or with strongroom setup if you have the package, and let new ones join.`,
		Example: `  strongroom restore monday.backup --config n4.toml --safe safe.toml
  strongroom restore monday.backup --config n4.toml --safe safe.toml --approval alice.sig --approval bob.sig
  strongroom restore --config n2.toml`,
		PreRun: func(_ *cobra.Command, args []string) { o.Files = args },
	}, func(ctx context.Context, cfg *config.Config) (any, error) {
		m, err := o.Run(ctx, cfg)
		return m, errors.Join(err, o.Safe.Close())
	})
	f := c.Flags()
	f.Var(safeFlag{&o.Safe.Path}, "safe", safeHelp+". The last node uses only its operators.json")
	f.StringArrayVar(&o.Approvals, "approval", nil, "File with the signature of an operator; can be repeated")
	f.BoolVar(&o.Overrides, fence.OverrideFlag, false, overrideHelp)
	f.StringVar(&o.Checkpoint, "checkpoint", "", checkpointHelp)
	addRevocationFlags(c, &o.Exports)
	return c
}
