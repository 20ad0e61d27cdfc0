package health

import (
	"bytes"
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
)

// riskRules find what puts a recovery at risk, also after a drill has passed.
var riskRules = []struct {
	cause string
	find  func(*recoveryFacts) []wire.Trouble
}{
	{"backup-on-nodes", checkBackupIsOffNodes},
	{"safe-outdated", checkApprovedSafe},
	{"no-second-safe", checkSecondSafe},
	{"no-spare-operator", checkSpareOperator},
	{"pin-in-clear", checkPINIsSealed},
}

// RiskCauses lists the causes of all risks that JudgeRecovery can report.
func RiskCauses() (causes []string) {
	for _, r := range riskRules {
		causes = append(causes, r.cause)
	}
	return causes
}

// offNodesLag is how much older than the newest backup the newest known copy off the nodes may be. The cluster learns of
// a team's own copies only in a drill, and that is due each quarter.
const offNodesLag = 100 * oneDay

func checkBackupIsOffNodes(f *recoveryFacts) []wire.Trouble {
	backups := f.listUsableBackups()
	isCovered := slices.ContainsFunc(backups, func(b machine.BackupReceipt) bool {
		return f.isCurrentAndOffNodes(b) && int64(backups[0].Made-b.Made) < offNodesLag.Milliseconds()
	})

	return warnIf(len(backups) > 0 && !isCovered, wire.Trouble{
		Text: "no recent backup with the present keys and operators is known to be off the nodes",
		Fix:  "Run `strongroom backup make FILE` on your own machine, or set backup.to to a bucket.",
	})
}

func checkApprovedSafe(f *recoveryFacts) []wire.Trouble {
	t := wire.Trouble{Fix: "Run `strongroom ceremony --safe FOLDER`."}
	switch s := machine.FindStatement(f.safes, f.approved); {
	case f.level < machine.LevelDrills:
	case f.drills.HasFailed(f.approved):
		t.Text, t.Fix = "the safe has failed its last drill", `Repeat the drill with it, or see "If the safe is lost" in keys.md.`
	case s == nil:
		t.Text = "the safe hasn't yet signed who the operators are"
	case !f.hasAllKeys(s):
		t.Text = "the safe hasn't reported that it has the present keys"
	case !s.Roster.Equal(&f.roster):
		t.Text = "the safe knows former operators, who could restore a backup of their time"
	case !f.isRotating && !containsAll(f.basis.Keys, s.Versions()):
		t.Text = "the safe still has a retired version of the wrapping key"
	}
	return warnIf(t.Text != "", t)
}

// checkSecondSafe is content with one current second safe. Otherwise, a safe that was destroyed would warn for ever.
func checkSecondSafe(f *recoveryFacts) []wire.Trouble {
	t := wire.Trouble{
		Text: "no second safe is known. If the safe or one of its secrets is lost, no backup can be restored",
		Fix:  "Run `strongroom key copy --safe FOLDER --to SECOND`.",
	}

	if own := machine.FindStatement(f.safes, f.approved); own == nil || !own.Roster.Equal(&f.roster) {
		t.Fix = "After that ceremony, run `strongroom key copy --safe FOLDER --to SECOND`."
	}

	for _, s := range f.safes {
		name := fmt.Sprintf("the second safe %q (key %s)", s.Name, abbreviateKey(s.Safe))
		switch {
		case bytes.Equal(s.Safe, f.approved):
		case f.drills.HasFailed(s.Safe):
			t.Text = name + " has failed its last drill"
			t.Fix = "Repeat the drill with it, or run `strongroom key copy` to a new folder."
		case !f.hasAllKeys(&s):
			t.Text = name + " lacks the present keys, so it opens no new backup"
		case !s.Roster.Equal(&f.roster):
			t.Text = name + " knows former operators, who could restore a backup of their time"
		default:
			return nil
		}
	}
	return warnIf(f.level >= machine.LevelDrills, t)
}

func checkSpareOperator(f *recoveryFacts) []wire.Trouble {
	return warnIf(f.roster.HasNoSpare(), wire.Trouble{
		Text: machine.NoSpareWarning, Fix: "Add an operator with `strongroom operators change --operator CODE`.",
	})
}

func checkPINIsSealed(f *recoveryFacts) []wire.Trouble {
	return warnIf(f.pinFileInClear != "", wire.Trouble{
		Node: f.node, Fix: "Seal it: see hardening.md.",
		Text: fmt.Sprintf("node %s: its PIN is in clear in %s, so a thief of the machine can use its keys, and open backups",
			f.node, f.pinFileInClear),
	})
}
