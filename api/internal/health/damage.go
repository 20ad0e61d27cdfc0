package health

import "strongroom.internal/api/wire"

// findLogDamage asks the engine for a damaged file of the audit log. A node doesn't run with other damaged files.
func (m *Monitor) findLogDamage() error {
	if engine, hasFiles := m.node.Engine.(interface{ LogDamage() error }); hasFiles {
		return engine.LogDamage()
	}
	return nil
}

func checkLogFiles(f *facts) []wire.Trouble {
	if f.logDamage == nil {
		return nil
	}
	return f.warnOfNodeIf(true, wire.Trouble{Severity: wire.SeverityCritical, Text: f.logDamage.Error()})
}
