package health

import (
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// recentBackupAge is how old the newest backup may be, unless two periods of the schedule are longer.
const recentBackupAge = 2 * oneDay

// findBackupProblem says why today's backups can't be relied on, and what to do. Both are empty if they can.
func (f *recoveryFacts) findBackupProblem() (reason, next string) {
	const lookUp = `See "Make backups" in backup.md.`

	switch s := f.scheduled; {
	case s == nil:
		if !f.isUsableAndWithin(f.drills.Backup, recentBackupAge) {
			return "no backup of the last two days is known",
				"Run `strongroom backup make FILE` on your own machine, or turn scheduled backups on. " + lookUp
		}
	case s.Unknown, s.IsUncompared && s.Err == nil:
		return "node " + f.node + " hasn't checked its backups yet", "Ask again when it is ready."
	case s.Foreign != "":
		return "a restore could take a backup from another history of this cluster", seeRollback
	case s.Err != nil:
		return "the scheduled backups of node " + f.node + " are failing", "`strongroom cluster status` says why."
	case !f.isUsableAndWithin(s.Receipt, max(recentBackupAge, 2*s.Every)):
		return "node " + f.node + " finds no recent scheduled backup", "A ready node makes one at once. " + lookUp
	}
	return "", ""
}

// isWithin reports whether a time lies in the last period. One in the future, from clocks that were ahead, doesn't.
func (f *recoveryFacts) isWithin(t account.Time, period time.Duration) bool {
	age := f.now.Sub(node.Moment(t))
	return -time.Hour < age && age <= period
}

// isUsable reports whether a backup is of this epoch, and needs no retired key. b may be nil.
func (f *recoveryFacts) isUsable(b *machine.BackupReceipt) bool {
	return b != nil && b.Basis.Epoch == f.basis.Epoch && containsAll(f.basis.Keys, b.Basis.Keys)
}

func (f *recoveryFacts) isUsableAndWithin(b *machine.BackupReceipt, period time.Duration) bool {
	return f.isUsable(b) && f.isWithin(b.Made, period)
}

// listUsableBackups returns the newest scheduled backup and the one that an operator has stored, if they are usable.
func (f *recoveryFacts) listUsableBackups() []machine.BackupReceipt {
	return f.listScheduledAnd(f.drills.Backup)
}

// listCheckedBackups returns the usable backups that this node or a safe has opened. They rest on no operator's word.
func (f *recoveryFacts) listCheckedBackups() []machine.BackupReceipt {
	if drill := f.drills.Last; drill != nil && drill.Problem == "" {
		return f.listScheduledAnd(&drill.Backup)
	}
	return f.listScheduledAnd(nil)
}

// listScheduledAnd returns the newest scheduled backup and another one, as far as they are usable.
func (f *recoveryFacts) listScheduledAnd(other *machine.BackupReceipt) (usable []machine.BackupReceipt) {
	if f.scheduled != nil && f.isUsable(f.scheduled.Receipt) {
		usable = append(usable, *f.scheduled.Receipt)
	}
	if f.isUsable(other) {
		usable = append(usable, *other)
	}
	return usable
}

// describeNewest returns the newest of some backups, or nil if there are none.
func describeNewest(backups []machine.BackupReceipt) (newest *wire.KnownBackup) {
	for _, b := range backups {
		if made := node.Moment(b.Made); newest == nil || !made.Before(newest.MadeAt) {
			newest = &wire.KnownBackup{MadeAt: made, OffNodes: !b.IsOnNode, Versions: b.Basis.Keys}
		}
	}
	return newest
}

// describeDataAtRisk says what would be lost with all nodes. It returns nil while the node hasn't read its backups.
func (f *recoveryFacts) describeDataAtRisk() *wire.DataAtRisk {
	if f.scheduled != nil && f.scheduled.Unknown {
		return nil
	}

	const premise = "if all nodes were lost now, "
	isOnNode := func(b machine.BackupReceipt) bool { return b.IsOnNode }
	newest := describeNewest(slices.DeleteFunc(f.listUsableBackups(), isOnNode))
	if newest == nil {
		return &wire.DataAtRisk{
			Everything: true, Text: premise + "everything would be lost, unless you have copied a backup off the nodes",
		}
	}

	seen := describeNewest(slices.DeleteFunc(f.listScheduledAnd(nil), isOnNode))
	risk := &wire.DataAtRisk{Since: newest.MadeAt, Unchecked: seen == nil || seen.MadeAt.Before(newest.MadeAt)}
	risk.Text = fmt.Sprintf("%sthe changes since %s (%s) would be lost",
		premise, formatTime(risk.Since), describeAge(f.now.Sub(risk.Since)))
	if risk.Unchecked {
		risk.Text += ". Not checked: whether you still have that backup, or a newer one"
	}
	return risk
}

func describeAge(age time.Duration) string {
	switch {
	case age < 2*time.Hour:
		return fmt.Sprintf("%d min", max(age, 0)/time.Minute)
	case age < 2*oneDay:
		return fmt.Sprintf("%d hours", age/time.Hour)
	}
	return fmt.Sprintf("%d days", age/oneDay)
}
