package health

import "strongroom.internal/api/wire"

// SetMachineFaults replaces what the image's supervisor has found wrong with the node's machine.
func (m *Monitor) SetMachineFaults(faults []string) { m.machineFaults.Store(&faults) }

func findMachineFaults(f *facts) (all []wire.Trouble) {
	const fix = `Use the console of the machine. See "Machine faults" in image-console.md.`
	for _, fault := range f.machineFaults {
		all = append(all, f.warnOfNodeIf(true, wire.Trouble{Text: fault, Fix: fix})...)
	}
	return all
}
