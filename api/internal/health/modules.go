package health

import (
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
)

func findNodesOnSafe(f *facts) (all []wire.Trouble) {
	for _, m := range f.onSafe {
		text := "node " + m.ID + " has the key or the TPM of a safe, so anyone who takes over the node may get the wrapping key"
		if m.Retired {
			text = "the removed node " + m.ID + " had the key or the TPM of a safe whose keys are still in use"
		}
		all = append(all, wire.Trouble{
			Subject: m.ID, Severity: wire.SeverityCritical, Text: text, Fix: `See "A node is also the safe" in incidents.md.`,
		})
	}
	return all
}

// checkSoftwareModules gives one warning for all modules that no operator has acknowledged.
func checkSoftwareModules(f *facts) []wire.Trouble {
	var names []string
	for _, m := range f.software {
		if name := describeSoftwareModule(m); !m.Acknowledged && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return warnIf(len(names) > 0, wire.Trouble{
		Text: "the keys are or were in software or in a virtual module, whose host can copy all seeds: " + strings.Join(names, ", ") +
			". The cluster is only as good as the weakest module that ever held the key",
		Fix: "If you accept that, run `strongroom cluster acknowledge-software REASON`. See \"Software and virtual modules\" in hardware.md.",
	})
}

func describeSoftwareModule(m machine.SoftwareModule) string {
	switch {
	case m.Node != "" && m.Former:
		return "the removed node " + m.Node
	case m.Node != "":
		return "node " + m.Node
	case m.Former:
		return "another safe"
	}
	return "the safe"
}
