package health

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// recoveryFacts are all that the verdict on a recovery depends on.
type recoveryFacts struct {
	now        time.Time
	basis      machine.RestoreBasis
	isRotating bool // a version is approved, and isn't active yet
	roster     machine.Roster
	approved   []byte // the safe's key
	safes      []machine.SafeStatement
	custody    machine.CustodyRecord
	drills     machine.DrillRecord
	nodeKeys   machine.RecoveryKeys
	scheduled  *node.LastBackup // nil: this node has no schedule

	keyUses           []wire.OperatorKeyUse
	hasWriterOffNodes bool // any member, also one that is down

	bucket         string // to which this node writes its backups; empty for a folder
	writesOffNodes bool   // this node

	node           string
	lacksPIN       bool
	pinFileInClear string
	pinFileError   error // why the node can't tell whether its PIN is sealed
}

// JudgeRecovery says whether the cluster could be restored if all nodes were lost. It reads only this node's state.
func (m *Monitor) JudgeRecovery(status *node.ClusterStatus) (*wire.DisasterRecovery, error) {
	f := &recoveryFacts{
		isRotating: status.Wrapping.Next != 0, scheduled: status.LastBackup, node: status.Node,
		now:      m.node.Now(),
		lacksPIN: m.node.LacksPIN || strings.Contains(status.Info.Warning, hsm.WarningKeyWithoutPIN),
	}
	if place := m.node.BackupPlace.Load(); place != nil {
		f.bucket, f.writesOffNodes = node.NameBucket(place.To), place.OffNodes
	}
	if find := m.node.FindPINFileInClear; find != nil {
		f.pinFileInClear, f.pinFileError = find()
	}

	return node.View(m.node, func(s machine.State) (*wire.DisasterRecovery, error) {
		var errs [9]error
		f.basis, errs[0] = s.RestoreBasis()
		f.roster, _, errs[1] = s.Roster()
		f.approved, errs[2] = s.Safe()
		f.safes, errs[3] = s.SafeStatements()
		f.drills, errs[4] = s.DrillRecord()
		f.nodeKeys, errs[5] = s.RecoveryKeys()
		f.keyUses, errs[6] = ListKeyUses(s)
		f.hasWriterOffNodes, errs[7] = s.HasWriterOffNodes()
		f.custody, errs[8] = s.CustodyRecord()
		return f.describeRecovery(), errors.Join(errs[:]...)
	})
}

func (f *recoveryFacts) describeRecovery() *wire.DisasterRecovery {
	r := &wire.DisasterRecovery{Epoch: f.basis.Epoch, Drills: f.drills.Count}
	if r.Verdict, r.Reason, r.Next = f.chooseVerdict(); r.Verdict == wire.VerdictProved {
		r.ProvedAt = node.Moment(f.drills.LastTime)
		r.NextDrillBy = r.ProvedAt.Add(drillLifetime)
	}

	r.Backup, r.CheckedBackup = describeNewest(f.listUsableBackups()), describeNewest(f.listCheckedBackups())
	r.AtRisk = f.describeDataAtRisk()
	if d := f.drills.Last; d != nil {
		r.LastDrill = &wire.LastDrill{
			At: node.Moment(f.drills.LastTime), Problem: d.Problem, BackupMadeAt: node.Moment(d.Backup.Made),
			Seeds: d.Seeds, SeedsTried: d.SeedsTried,
		}
		r.LastDrill.ReadOtherPlace = f.describeOtherSource() != ""
	}
	for _, s := range f.safes {
		custody := cmp.Or(machine.FindCustody(f.custody.Safes, s.Safe), &machine.Custody{})
		r.Safes = append(r.Safes, wire.KnownSafe{
			Keeper: custody.Custodians.Keeper, SecretHolder: custody.Custodians.Holder, Renewals: custody.Renewals,
			Name: s.Name, Key: abbreviateKey(s.Safe), Approved: bytes.Equal(s.Safe, f.approved),
			Current:  f.describeLag(&s) == "" && f.drills.FindFault(s.Safe) == machine.NoSafeFault,
			Versions: s.Versions(),
		})
	}

	for _, rule := range riskRules {
		for _, risk := range rule.find(f) {
			risk.Cause = rule.cause
			r.Risks = append(r.Risks, risk)
		}
	}
	return r
}

// drillLifetime is how long a drill counts: a quarter, and some days to spare.
const drillLifetime = 100 * oneDay

// adviseDrill returns the drill that can prove the recovery. With a schedule, it has to read the scheduled backups.
func (f *recoveryFacts) adviseDrill() string {
	switch {
	case f.scheduled != nil && f.hasWriterOffNodes:
		return "Run `strongroom backup verify --safe FOLDER`, which reads the backup place."
	case f.scheduled != nil:
		return "Set backup.to to a bucket or a network folder. Or copy the scheduled backups off the nodes, " +
			"and run `strongroom backup verify --safe FOLDER BACKUP` with that copy."
	case slices.ContainsFunc(f.listUsableBackups(), f.isCurrentAndOffNodes):
		return "Run `strongroom backup verify --safe FOLDER BACKUP` with the newest backup."
	}
	return "Run `strongroom backup make FILE`, and then `strongroom backup verify --safe FOLDER FILE`."
}

// describeOtherSource says why the last drill's backup doesn't stand for those in the backup place, or returns "". A
// drill from before sources were recorded counts until it expires.
func (f *recoveryFacts) describeOtherSource() string {
	source := f.drills.Last.Source
	switch {
	case f.scheduled == nil || source == nil:
		return ""
	case !source.IsScheduled:
		return "the last drill has opened a backup that was made by hand, and none from the backup place"
	case f.bucket != "" && source.Bucket != f.bucket:
		return "the last drill hasn't read the bucket " + f.bucket
	case f.hasWriterOffNodes && !f.drills.HadWriterOffNodes, f.writesOffNodes && source.Bucket != f.bucket:
		return "the backup place has changed since the last drill"
	}
	return ""
}

// chooseVerdict returns the verdict. Unless it is proved, it also returns the reason and the next step.
func (f *recoveryFacts) chooseVerdict() (verdict, reason, next string) {
	backups, drill := f.listUsableBackups(), f.drills.Last
	isStillLooking := f.scheduled != nil && f.scheduled.Unknown

	next = f.adviseDrill()

	switch {
	case drill != nil && drill.Problem != "" && f.isCurrent(drill.Backup):
		return wire.VerdictNo, "the last drill has failed: " + drill.Problem,
			"Mend that, and run `strongroom backup verify --safe FOLDER BACKUP` again."
	case len(backups) == 0 && !isStillLooking:
		return wire.VerdictNo, "no backup is known that fits the present keys and epoch", next
	case f.isRotating:
		return wire.VerdictNotProved, "a rotation is under way", "Run `strongroom ceremony --safe FOLDER`."
	case drill == nil:
		return wire.VerdictNotProved, "no drill has opened a current backup in a safe", next
	case !f.isCurrent(drill.Backup):
		return wire.VerdictNotProved, f.basis.NameChange(drill.Backup.Basis) + " since the last drill", next
	case drill.Backup.IsOnNode:
		return wire.VerdictNotProved, "the backup of the last drill is on a node, and would be lost with it",
			"Use a machine that is not a node. " + next
	case !f.isWithin(f.drills.LastTime, drillLifetime):
		return wire.VerdictNotProved, fmt.Sprintf("no drill has passed in the last %d days", drillLifetime/oneDay), next
	case f.describeOtherSource() != "":
		return wire.VerdictNotProved, f.describeOtherSource(), next
	case f.drills.HadWriterOffNodes && !f.hasWriterOffNodes:
		return wire.VerdictNotProved, "a node wrote its backups off the nodes at the last drill, and none does now",
			"Set backup.to to a bucket or a network folder again. If you copy the backups off the nodes yourself, " +
				"run `strongroom backup verify --safe FOLDER BACKUP` with such a copy."
	}

	if reason, next := f.findBackupProblem(); reason != "" {
		return wire.VerdictNotProved, reason, next
	}
	return wire.VerdictProved, "", ""
}

func (f *recoveryFacts) isCurrent(b machine.BackupReceipt) bool {
	return f.basis.NameChange(b.Basis) == ""
}

func (f *recoveryFacts) isCurrentAndOffNodes(b machine.BackupReceipt) bool {
	return f.isCurrent(b) && !b.IsOnNode
}

func containsAll(versions, wanted []uint32) bool {
	return !slices.ContainsFunc(wanted, func(v uint32) bool { return !slices.Contains(versions, v) })
}

func abbreviateKey(key []byte) string { return fmt.Sprintf("%.8x", sha256.Sum256(key)) }
