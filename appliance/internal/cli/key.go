package cli

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/cluster/machine"
)

// newKeyCommand has the commands about the cluster's keys.
func newKeyCommand(o *connection) *cobra.Command {
	s := &safe.Safe{Terminal: o.Terminal}
	var next wire.NewVersion
	rotate := &cobra.Command{
		Use:   "rotate --safe FILE",
		Short: "Propose a new version of the wrapping key, or of all keys",
		Long: `The new version is for all nodes that are members now. When operators have approved it, strongroom ceremony generates it, and
re-wraps all seeds.

With --all, the CA, the device-trust key, the code key and the pepper are rotated too, and trusted browsers need a code once
more. If a node was stolen, remove it, and name it with --stolen.

The command shows the key of the safe. Give it to the other operators. They compare it with the text before they sign: anyone who gets
a different safe approved can read all seeds.`,
		Example: "  strongroom key rotate --safe safe.toml\n  strongroom key rotate --safe safe.toml --stolen n3",
		RunE: o.runRequest(func(q request) (_ any, err error) {
			defer func() { err = errors.Join(err, s.Close()) }()
			if err := s.Open(q.ctx); err != nil {
				return nil, err
			}
			key, err := s.ShowKey(q.ctx)
			if err != nil {
				return nil, err
			}
			seen, err := q.GetCluster(q.ctx)
			if err != nil {
				return nil, err
			}
			if err := s.CheckIsCurrent(q.ctx, q.Client, seen); err != nil {
				return nil, err
			}
			if err := s.CheckHasRoom(q.ctx, seen.WrappingKey); err != nil {
				return nil, err
			}

			name := fmt.Sprintf("key SHA-256 %x", sha256.Sum256(key))
			o.expectedLines = []string{"safe: " + name, "safe: unchanged, " + name}
			next.SafeKey = key
			p, err := q.RotateKey(q.ctx, next)
			if err != nil {
				return nil, err
			}
			return p, checkRotatesAllKeys(p, next)
		}),
	}
	addSafeFlag(rotate, &s.Path)
	rotate.Flags().BoolVar(&next.All, "all", false, "Also rotate the CA, the device-trust key, the code key and the pepper")
	rotate.Flags().StringSliceVar(&next.Stolen, "stolen", nil,
		"Removed `node` that was stolen; implies --all, and marks the current credentials as exposed")
	var retirement wire.Retirement
	retire := &cobra.Command{
		Use:   "retire VERSION",
		Short: "Propose to destroy an old version of the wrapping key, or to retire the old CA",
		Long: `Fails while anything is still encrypted under this version. When operators have approved it, all nodes destroy it. Make a
backup, and run strongroom ceremony once more: then the safe destroys it too.

If the ceremony has found damaged seeds, remove their credentials first. If you can't, discard the seeds with --lose.

With the word authority as the VERSION, the next ceremony retires the old CA certificates. That fails while a client hasn't
reported the new root. strongroom cluster status names those.`,
		Example: "  strongroom key retire 1\n  strongroom key retire authority",
		RunE: o.runRequest(func(q request) (any, error) {
			o.expectedLines = expectedRetirementLines(q.args[0], retirement.Lose)
			return q.RetireKey(q.ctx, q.args[0], retirement)
		}),
	}
	retire.Flags().Uint32Var(&retirement.Lose, "lose", 0,
		"Discard at most this `number` of damaged seeds; their codes never work again")
	retire.Flags().BoolVar(&retirement.CutOff, "cut-off", false,
		"Retire the old CA even if some clients haven't reported the new root")
	return o.addConnectionFlags(newCommandGroup("key", "List, rotate, retire and copy the cluster's keys", "",
		newKeyListCommand(o), rotate, newKeyCopyCommand(o), retire))
}

// checkRotatesAllKeys refuses a proposal that leaves out what --all or --stolen has asked for.
func checkRotatesAllKeys(p *wire.Proposal, asked wire.NewVersion) error {
	for _, line := range (&machine.RotateKey{All: asked.All || len(asked.Stolen) > 0, Stolen: asked.Stolen}).KeySetLines() {
		if p.State == "open" && !strings.Contains(p.Text, "\n"+line+"\n") {
			return fmt.Errorf("the proposal %s lacks the line %q. Don't sign it, "+
				"and investigate the node that answers", p.ID, line)
		}
	}
	return nil
}

// warnOfSilentNodes names the members that don't answer, before an operator signs a new version for them.
func (o *connection) warnOfSilentNodes(q request) {
	seen, err := q.GetCluster(q.ctx)
	if err != nil {
		o.Say("warning: can't check that all nodes are up: %v", err)
		return
	}
	errs := make([]error, len(seen.Nodes))
	var asked sync.WaitGroup
	for i, n := range seen.Nodes {
		asked.Go(func() {
			var c *client.Client
			if c, errs[i] = client.New(client.Config{Nodes: []string{n.APIAddress}, TLS: o.session, Timeout: nodeQueryTimeout}); errs[i] == nil {
				defer c.Close()
				errs[i] = c.Livez(q.ctx)
			}
		})
	}
	asked.Wait()
	for i, n := range seen.Nodes {
		if errs[i] != nil && n.ID != seen.Node {
			o.Say("warning: node %s doesn't answer at %s, and the new version is for it too. If it is stolen or lost, don't sign: run "+
				"`strongroom node remove %[1]s`, and propose the rotation again. Otherwise start it: the ceremony waits for it", n.ID, n.APIAddress)
		}
	}
}

// expectedRetirementLines returns what the text of a proposal to retire a version may say.
func expectedRetirementLines(version string, lose uint32) []string {
	return []string{"wrapping key: version " + version, (&machine.RetireKey{Lose: lose}).LoseLine()}
}

func newKeyCopyCommand(o *connection) *cobra.Command {
	s, second := &safe.Safe{Terminal: o.Terminal}, &safe.Safe{Terminal: o.Terminal}
	var how copyFlags
	c := &cobra.Command{
		Use:   "copy --safe FILE --to FILE",
		Short: "Copy the wrapping keys to a second safe",
		Long: `Attach both safes. Copy again after each new version of the wrapping key: only the versions missing from the second safe are
added. Protect both safes equally. If --to names a new folder, the command creates the second safe there, of either kind.

The second safe gets the first one's passphrase, and a new state key if that safe's secrets were renewed. A new one takes
two people at a terminal, or --single-custodian.

The nodes accept keys only from the safe that operators have approved. To switch to the second one, run strongroom key rotate with it.`,
		Example: "  strongroom key copy --safe safe.toml --to second.toml",
		RunE: func(c *cobra.Command, _ []string) (err error) {
			defer func() { err = errors.Join(err, s.Close(), second.Close()) }()
			if err := o.copySafe(c.Context(), s, second, how); err != nil {
				return err
			}
			if len(o.listKnownNodes()) > 0 {
				o.reportSafes(c.Context(), s)
			}
			o.Say("not checked: that the second safe restores a backup. `strongroom backup verify --safe` tries that")
			o.Say("done")
			return nil
		},
	}
	addSafeFlag(c, &s.Path)
	c.Flags().Var(safeFlag{&second.Path}, "to", "Folder or configuration of the second safe")
	addNewSafeFlags(c, "to", &how.newSafe)
	how.custody.addTo(c)
	_ = c.MarkFlagFilename("to", "toml")
	_ = c.MarkFlagRequired("to")
	return c
}
