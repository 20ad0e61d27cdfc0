package health

import "strongroom.internal/api/wire"

const seeRollback = `See "After a snapshot rollback" in backup.md.`

// checkBackupsMatchLog reports backups from another history of the cluster.
func checkBackupsMatchLog(f *facts) []wire.Trouble {
	if f.lastBackup == nil {
		return nil
	}
	return f.warnOfNodeIf(f.lastBackup.Foreign != "", wire.Trouble{
		Severity: wire.SeverityCritical, Text: f.lastBackup.Foreign,
		Fix: "Used codes may work again. Find the cause, and then move these files to another place. " + seeRollback,
	})
}

// checkPeersShareLog reports that other nodes have another history than this one.
func checkPeersShareLog(f *facts) []wire.Trouble {
	if f.otherHistory == nil {
		return nil
	}
	return f.warnOfNodeIf(true, wire.Trouble{
		Severity: wire.SeverityCritical, Text: f.otherHistory.Error(),
		Fix: "Erase no disk before you have chosen a history.",
	})
}
