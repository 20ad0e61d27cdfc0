package health

import (
	"strings"

	"strongroom.internal/api/wire"
)

// SetMachineFaults replaces what the image's supervisor has found wrong with the node's machine.
func (m *Monitor) SetMachineFaults(faults []string) { m.machineFaults.Store(&faults) }

func findMachineFaults(f *facts) (all []wire.Trouble) {
	const fix = `Use the console of the machine. See "Machine faults" in image-console.md.`
	for _, fault := range f.machineFaults {
		all = append(all, f.warnOfNodeIf(true, wire.Trouble{Text: fault, Fix: fix})...)
	}
	return all
}

func checkSealOpensAtNextBoot(f *facts) []wire.Trouble {
	return f.warnOfNodeIf(len(f.bootChanges) > 0, wire.Trouble{
		StopsSignIns: true,
		Text:         "its sealed PIN may not open at the next boot, because this has changed: " + strings.Join(f.bootChanges, ", "),
		Fix: "Reboot one node at a time, with your copy of its PIN at hand, before a power cut stops them all. " +
			`See "Seal the PIN" in hardening.md.`,
	})
}
