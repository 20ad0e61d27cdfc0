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
	{"custodian-left", checkCustodians},
	{"no-second-safe", checkSecondSafe},
	{"no-spare-operator", checkSpareOperator},
	{"operator-key-unused", checkOperatorKeysAreUsed},
	{"no-pin", checkNodeHasPIN},
	{"pin-in-clear", checkPINIsSealed},
	{"no-recovery-key", checkRecoveryKeys},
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
		Fix:  "Set backup.to to a bucket. Or copy the backups off the nodes each day, and run the drill on such a copy.",
	})
}

// checkRecoveryKeys leaves Trouble.Node empty, because the status must also name a node that doesn't answer.
func checkRecoveryKeys(f *recoveryFacts) (risks []wire.Trouble) {
	fix := "A ready node makes one within a minute. If this stays, its console says why."
	if f.nodeKeys.Recipient.Key == nil {
		fix = "Run `strongroom ceremony --safe FOLDER`."
	}

	for _, n := range f.nodeKeys.Nodes {
		switch {
		case len(n.Recipient) == 0:
			text := fmt.Sprintf("node %s has no recovery key, so a firmware update can lock it for good", n.Node)
			risks = append(risks, wire.Trouble{Text: text, Fix: fix})
		case !bytes.Equal(n.Recipient, f.nodeKeys.Recipient.Key):
			text := fmt.Sprintf("node %s needs a new recovery key, because an outdated safe can give its present one", n.Node)
			risks = append(risks, wire.Trouble{Text: text, Fix: fix})
		}
	}
	return risks
}

// describeLag says what a safe's statement lacks, as the end of a sentence. It is empty if the statement is current.
func (f *recoveryFacts) describeLag(s *machine.SafeStatement) string {
	switch {
	case s == nil:
		return "hasn't yet signed who the operators are"
	case s.LacksApprovalKey:
		return "restores nothing until its approval key is back in its folder"
	case !containsAll(s.Versions(), f.basis.Keys):
		return "lacks the present keys, by its last report, so it opens no new backup"
	case !s.Roster.Equal(&f.roster):
		return "knows former operators, who could restore a backup of their time"
	case s.Epoch < f.basis.Epoch:
		return "hasn't reported since the last restore. If it has missed that, it would give a new restore the same epoch"
	case f.nodeKeys.IsRecipientMissingFrom(s.Recipients):
		return "can't give the nodes' recovery keys, because its recovery.json is missing or old"
	}
	return f.describeOldSecrets(s.Safe)
}

// safeFaultTexts end a sentence that begins with a safe's name.
var safeFaultTexts = map[machine.SafeFault]string{
	machine.SafeFailed:  "has failed its last drill",
	machine.SafeInDoubt: "may be the unidentified safe that has failed a drill",
	machine.SafeSetBack: "had an outdated operators.json in its last drill, or none",

	machine.SafeLacksRecoveryKeys: "couldn't give the nodes' recovery keys in its last drill",
}

const retiredKeyText = "still has a retired version of the wrapping key"

func (f *recoveryFacts) hasRetiredKey(s *machine.SafeStatement) bool {
	return !f.isRotating && !containsAll(f.basis.Keys, s.Versions())
}

func checkApprovedSafe(f *recoveryFacts) []wire.Trouble {
	s := machine.FindStatement(f.safes, f.approved)
	problem, fix := f.describeLag(s), "Run `strongroom ceremony --safe FOLDER`."

	switch fault := f.drills.FindFault(f.approved); {
	case fault == machine.SafeSetBack:
		problem, fix = safeFaultTexts[fault], fix+" Then repeat the drill."
	case fault == machine.SafeLacksRecoveryKeys:
		problem = safeFaultTexts[fault]
		fix = "Replace its recovery.json with the second safe's, or move that file away and hold a ceremony. " +
			"Then repeat the drill."
	case fault != machine.NoSafeFault:
		problem, fix = safeFaultTexts[fault], `Repeat the drill with it, or see "The safe is lost" in incidents.md.`
	case problem == "" && f.hasRetiredKey(s):
		problem = retiredKeyText
	case problem != "" && f.hasCurrentSafe():
		fix += ` That must be the safe that the nodes have approved, not its copy. ` +
			`If it is lost, see "Switch to the second safe" in keys.md.`
	}
	return warnIf(problem != "", wire.Trouble{Text: "the safe " + problem, Fix: fix})
}

// hasCurrentSafe reports whether any safe lacks nothing, by its last statement.
func (f *recoveryFacts) hasCurrentSafe() bool {
	return slices.ContainsFunc(f.safes, func(s machine.SafeStatement) bool { return f.describeLag(&s) == "" })
}

// checkSecondSafe warns unless one second safe is current. Otherwise, a safe that was destroyed would warn for ever.
func checkSecondSafe(f *recoveryFacts) []wire.Trouble {
	copyKeys := "Run `strongroom key copy --safe FOLDER --to SECOND`."
	if f.describeLag(machine.FindStatement(f.safes, f.approved)) != "" {
		copyKeys = "After that ceremony, run `strongroom key copy --safe FOLDER --to SECOND`."
	}
	t := wire.Trouble{
		Text: "no second safe is known. If the safe or one of its secrets is lost, no backup can be restored",
		Fix:  copyKeys,
	}

	for _, s := range f.safes {
		name := fmt.Sprintf("the second safe %q (key %s) ", s.Name, abbreviateKey(s.Safe))
		switch lag, fault := f.describeLag(&s), f.drills.FindFault(s.Safe); {
		case bytes.Equal(s.Safe, f.approved):
		case fault == machine.SafeSetBack, fault == machine.SafeLacksRecoveryKeys, fault != machine.NoSafeFault && lag != "":
			t.Text, t.Fix = name+safeFaultTexts[fault], copyKeys+" Then repeat the drill with the second safe."
		case fault != machine.NoSafeFault:
			t.Text = name + safeFaultTexts[fault]
			t.Fix = "Repeat the drill with it, or run `strongroom key copy` to a new folder."
		case lag != "":
			t.Text, t.Fix = name+lag, copyKeys
		case f.hasRetiredKey(&s):
			t.Text, t.Fix = name+retiredKeyText, "Run `strongroom ceremony --safe SECOND`."
		default:
			return nil
		}
	}
	return []wire.Trouble{t}
}

func checkSpareOperator(f *recoveryFacts) []wire.Trouble {
	return warnIf(f.roster.HasNoSpare(), wire.Trouble{
		Text: machine.NoSpareWarning, Fix: "Add an operator with `strongroom operators change --operator CODE`.",
	})
}

func checkNodeHasPIN(f *recoveryFacts) []wire.Trouble {
	return warnIf(f.lacksPIN, wire.Trouble{
		Node: f.node, Fix: "Replace the node, and give it a PIN before it joins: see tpm.md.",
		Text: fmt.Sprintf("node %s: no PIN protects its keys, so a thief can use them, and open backups", f.node),
	})
}

// checkPINIsSealed is for an HSM. It names the setting and not its path, so that the status can merge the warnings of several nodes.
func checkPINIsSealed(f *recoveryFacts) []wire.Trouble {
	if f.pinFileError != nil {
		return warnIf(true, wire.Trouble{
			Node: f.node, Fix: "Let the node's user enter the file's folder, but not read the file.",
			Text: fmt.Sprintf("node %s: it can't check whether its PIN is in clear: %v", f.node, f.pinFileError),
		})
	}

	return warnIf(f.pinFileInClear != "", wire.Trouble{
		Node: f.node,
		Fix: "Run `strongroom module seal-pin --secure-boot` on the node. " +
			`For signed images, see "Seal the PIN" in hardening.md.`,
		Text: "node " + f.node + ": the PIN is in clear in module.pin_file, " +
			"so a thief of its disk who reaches the HSM can use its keys, and open backups",
	})
}
