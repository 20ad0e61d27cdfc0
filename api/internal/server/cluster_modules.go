package server

import (
	"context"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// describeModules sums up the modules that hold the cluster's keys, or have held them.
func describeModules(s *node.ClusterStatus) wire.Modules {
	w := wire.Modules{SafeKind: string(s.Safe.Kind), SafeEverInSoftware: s.Safe.EverInSoftware, Weakest: wire.ModuleHardware}
	if s.Safe.Kind == "" {
		w.SafeKind, w.Weakest = wire.ModuleUnknown, wire.ModuleUnknown
	}
	if len(s.Software) > 0 {
		w.Weakest, w.SoftwareAcknowledged = wire.ModuleSoftware, len(listUnacknowledged(s.Software)) == 0
	}
	return w
}

func listUnacknowledged(modules []machine.SoftwareModule) (names []string) {
	for _, m := range modules {
		if !m.Acknowledged {
			names = append(names, m.Name)
		}
	}
	return names
}

// findModulesToAcknowledge returns the names of the software modules that no operator has acknowledged yet, for
// machine.Remark.Acknowledges.
func (a *API) findModulesToAcknowledge(ctx context.Context) ([]string, error) {
	if err := a.node.Sync(ctx); err != nil {
		return nil, err
	}
	modules, err := node.View(a.node, machine.State.SoftwareModules)
	names := listUnacknowledged(modules)
	return names[:min(len(names), machine.MaxAcknowledged)], err
}

// checkAndLabelModule checks that a joining node doesn't share its module. It returns the module's labels if the
// request asks for them.
func (a *API) checkAndLabelModule(ctx context.Context, r *wire.JoinRequest) (*machine.ModuleLabels, error) {
	if err := a.node.Sync(ctx); err != nil { // another node may just have removed the one that this node replaces
		return nil, err
	}

	clash, err := node.View(a.node, func(s machine.State) (*machine.ModuleClash, error) {
		return s.FindProposedModuleClash(JoinMember(r), a.node.Time())
	})
	switch {
	case err != nil:
		return nil, err
	case clash != nil:
		return nil, node.ModuleClashError(clash)
	case !r.WithLabels:
		return nil, nil
	}
	return node.LabelModule(r.ModuleDetails, r.BootProof), nil
}

func nodeSafeLabel(w *wire.SafeLabel) *machine.LabelSafe {
	if w == nil {
		return nil
	}
	return &machine.LabelSafe{
		Label:     machine.SafeLabel{Kind: machine.ModuleKind(w.Kind), EverInSoftware: w.EverInSoftware, TPMSerial: w.TPMSerial},
		Signature: w.Signature,
	}
}

func moduleMetrics(s *node.ClusterStatus) []prometheus.Metric {
	modules := describeModules(s)
	all := []prometheus.Metric{
		nodeMetric{"safe_info", "Always 1. The label says whether the safe is hardware or software, or that it is unknown.", gauge, 1}.
			withLabels(prometheus.Labels{"kind": modules.SafeKind}),
		nodeMetric{
			"software_modules", "Modules in software that hold the cluster's keys or have held them, also acknowledged ones.",
			gauge, float64(len(s.Software)),
		}.withLabels(nil),
	}
	if i := slices.IndexFunc(s.Members, func(m node.Member) bool { return m.ID == s.Node }); i >= 0 {
		labels := s.Members[i].ShownLabels()
		all = append(all, nodeMetric{"module_info", "Always 1. The labels say what this node's module is, and what that rests on.", gauge, 1}.
			withLabels(prometheus.Labels{"kind": string(labels.Kind), "proof": string(labels.Proof)}))
	}
	return all
}
