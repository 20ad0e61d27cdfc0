package cli

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/safe"
)

const safeHelp = "Folder of the safe, or its configuration: a TOML file with a [module] section"

// safeFlag is the path of a safe's configuration. It also takes the safe's folder.
type safeFlag struct{ path *string }

func (f safeFlag) Set(named string) error {
	*f.path = safe.FindConfig(named)
	return nil
}

func (f safeFlag) String() string { return *f.path }

func (safeFlag) Type() string { return "string" }

func addSafeFlag(c *cobra.Command, path *string) {
	c.Flags().Var(safeFlag{path}, "safe", safeHelp)
	_ = c.MarkFlagFilename("safe", "toml")
	_ = c.MarkFlagRequired("safe")
}

func newCeremonyCommand(o *connection) *cobra.Command {
	s := &safe.Safe{Terminal: o.Terminal}
	var wait time.Duration
	var renewsSecrets bool
	var custody custodyFlags
	c := &cobra.Command{
		Use:   "ceremony --safe FILE",
		Short: "Run approved key operations with the safe",
		Long: `The safe is the token that distributes the wrapping keys. Run this where it is attached. It wraps the keys for each node
that operators have admitted, generates new key versions, re-wraps old seeds, and retires old CA certificates. It exits when nothing is pending. You can
stop it at any time, and run it again.

It reads the PIN of the safe's security officer from the terminal without echo, or from stdin, and never stores it. A wrong PIN
is tried once: a few failed attempts lock the token.

It trusts no node. It checks the signatures of the operators itself. The file operators.json next to the configuration of the
safe says who they are.

It destroys a retired version only if a backup doesn't need it: a scheduled one, or one that has passed the recovery
drill. At its end, it offers that drill.

With --renew-secrets, it then gives the safe a new passphrase and a new state key, and records who has them. Do that when
the keeper of the folder or the holder of the secrets leaves. Change an HSM's PINs with the vendor's tool first.`,
		Example: "  strongroom ceremony --safe safe.toml\n  strongroom ceremony --safe safe.toml --renew-secrets",
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if custody.isSet() && !renewsSecrets {
				return usageError(c, errors.New("new custodians need new secrets: add --renew-secrets"))
			}
			in, err := o.newInspector()
			if err != nil {
				return err
			}
			defer in.close()
			cluster := in.cluster
			defer func() { err = errors.Join(err, s.Close()) }()
			if err := s.Open(c.Context()); err != nil {
				return err
			}
			o.fetchAndFollowRoots(c.Context(), cluster) // the ceremony may end the old root
			done, err := s.Ceremony(c.Context(), cluster, time.Now().Add(wait), newWaitExplainer(o.Terminal, in))
			if err != nil {
				return err
			}
			o.fetchAndFollowRoots(c.Context(), cluster)
			if renewsSecrets {
				if err := o.renewSecrets(c.Context(), &custody, s, cluster); err != nil {
					return err
				}
			}
			if err := o.Print(done); err != nil {
				return err
			}
			return o.offerDrill(c.Context(), s, cluster)
		},
	}
	addSafeFlag(c, &s.Path)
	c.Flags().DurationVar(&wait, "wait", 0, "Time to wait for an approved operation")
	c.Flags().BoolVar(&renewsSecrets, "renew-secrets", false, "Give the safe a new passphrase and a new state key")
	custody.addTo(c)
	c.Flags().BoolVar(&s.DestroysWithoutBackup, "lose-backups", false,
		"Destroy a retired version of the wrapping key even if all known backups need it")
	return o.addConnectionFlags(c)
}

// newWaitExplainer returns a function that asks the nodes what may hold up a ceremony, and shows each reason once.
func newWaitExplainer(t *term.Terminal, in *inspector) func(context.Context, *wire.Cluster) {
	shown := make(map[string]bool)
	return func(ctx context.Context, seen *wire.Cluster) {
		for _, trouble := range in.queryAllNodes(ctx, seen).listTroubles(time.Now()) {
			isObstacle := slices.Contains([]string{"upkeep-fails", "node-not-ready", "node-down"}, trouble.Cause)
			if isObstacle && !shown[trouble.Text] && ctx.Err() == nil {
				shown[trouble.Text] = true
				t.Warn(trouble.Text)
			}
		}
	}
}

func newOfficerCommand(t *term.Terminal) *cobra.Command {
	s := &safe.Safe{Terminal: t}
	var give string
	c := &cobra.Command{
		Use:   safe.OfficerCommand,
		Short: "Mark a transport key as trusted, as the safe's security officer",
		Long: `Reads the PIN of the security officer, a line end and the transport key (PKIX DER) from stdin. Other commands call
this one; it is for internal use.`,
		Hidden: true,
		RunE: func(c *cobra.Command, _ []string) error {
			return errors.Join(s.RunOfficer(c.Context(), give), s.Close())
		},
	}
	addSafeFlag(c, &s.Path)
	c.Flags().StringVar(&give, "give", "", "Write keys to stdout, wrapped: those of a new cluster (new), or those that there are (all)")
	return c
}

func newTakeKeysCommand(t *term.Terminal) *cobra.Command {
	s := &safe.Safe{Terminal: t}
	c := &cobra.Command{
		Use:    safe.TakeCommand,
		Short:  "Import the wrapping keys of another safe",
		Long:   "strongroom key copy calls this; it is for internal use.",
		Hidden: true,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			defer func() { err = errors.Join(err, s.Close()) }()
			if err := s.Open(c.Context()); err != nil {
				return err
			}
			return s.TakeKeys(c.Context())
		},
	}
	addSafeFlag(c, &s.Path)
	return c
}

func newAskSafeCommand(t *term.Terminal) *cobra.Command {
	s := &safe.Safe{Terminal: t}
	c := &cobra.Command{
		Use:    safe.AskCommand,
		Short:  "Answer one request with the safe",
		Long:   "strongroom restore and strongroom key copy call this; it is for internal use.",
		Hidden: true,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			defer func() { err = errors.Join(err, s.Close()) }()
			if err := s.Open(c.Context()); err != nil {
				return err
			}
			return s.AnswerRequest(c.Context())
		},
	}
	addSafeFlag(c, &s.Path)
	return c
}

func newCheckSafeCommand(t *term.Terminal) *cobra.Command {
	s := &safe.Safe{Terminal: t}
	c := &cobra.Command{
		Use:    safe.CheckCommand,
		Short:  "Check that the safe can run ceremonies, with test keys",
		Long:   "strongroom module check calls this; it is for internal use.",
		Hidden: true,
		RunE: func(c *cobra.Command, _ []string) error {
			report, err := s.Check(c.Context())
			if err = errors.Join(err, s.Close()); err != nil {
				return err
			}
			return t.Print(report)
		},
	}
	addSafeFlag(c, &s.Path)
	return c
}
