package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

func newAcknowledgeSoftwareCommand(o *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "acknowledge-software REASON",
		Short: "Acknowledge the warning about software modules",
		Long: `Covers the software and virtual modules that hold the cluster's keys now, or have held them. A later one warns again. The
log records you, the reason (at most 128 bytes) and each module. The status still shows what each module is.`,
		Example: `  strongroom cluster acknowledge-software "A lab without real accounts"`,
		RunE: o.runRequest(func(q request) (any, error) {
			if strings.TrimSpace(q.args[0]) == "" {
				return nil, term.WithExit(term.ExitUsage, errors.New("give a reason: auditors read it in the log"))
			}
			return q.WriteLogRemark(q.ctx, wire.LogRemark{Text: q.args[0], AcknowledgeSoftware: true})
		}),
	}
}

// askForLabels has the admission of a node say what its module is. The text must not call a module better than the
// request shows.
func (o *connection) askForLabels(r *wire.JoinRequest) {
	r.WithLabels = true
	labels := node.LabelModule(r.ModuleDetails, r.BootProof)
	kind, proof := labels.Lines()
	o.expectedLines = append(o.expectedLines, proof)
	if labels.Kind == machine.KindSoftware { // a later release may know more software than this one
		o.expectedLines = append(o.expectedLines, kind)
	}
}

func newIdentifyModuleCommand(t *term.Terminal) *cobra.Command {
	s := &safe.Safe{Terminal: t}
	var makeKey bool
	c := &cobra.Command{
		Use:    safe.IdentifyCommand,
		Short:  "Write what a module reports about itself",
		Long:   "Commands that work with two modules call this; it is for internal use.",
		Hidden: true,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			defer func() { err = errors.Join(err, s.Close()) }()
			if err := s.Open(c.Context()); err != nil {
				return err
			}
			return s.WriteIdentity(c.Context(), makeKey)
		},
	}
	addSafeFlag(c, &s.Path)
	c.Flags().BoolVar(&makeKey, "make-key", false, "Generate a token's identity key if it has none")
	return c
}
