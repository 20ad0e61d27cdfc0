package health

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
)

// findCustodians returns nobody for a safe without a record, so such a safe raises no risk.
func (f *recoveryFacts) findCustodians(safe []byte) machine.Custodians {
	if custody := machine.FindCustody(f.custody.Safes, safe); custody != nil {
		return custody.Custodians
	}
	return machine.Custodians{}
}

// describeOldSecrets says why a second safe needs the approved one's secrets, as the end of a sentence, or returns "".
func (f *recoveryFacts) describeOldSecrets(safe []byte) string {
	if bytes.Equal(safe, f.approved) {
		return ""
	}
	if leavers := f.findCustodians(safe).ListLeavers(&f.roster); len(leavers) > 0 {
		return "was in the custody of the former operator " + strings.Join(leavers, " and ")
	}
	if !machine.FindCustody(f.custody.Safes, safe).HasSecretsOf(machine.FindCustody(f.custody.Safes, f.approved)) {
		return "hasn't been opened with today's secrets"
	}
	return ""
}

// checkCustodians asks for new secrets once a custodian has left, and for a new key if they had all of a safe.
func checkCustodians(f *recoveryFacts) (risks []wire.Trouble) {
	custodians := f.findCustodians(f.approved)
	for _, name := range custodians.ListLeavers(&f.roster) {
		had := "the secrets of the safe"
		if custodians.IsSingle() {
			had = "the safe and its secrets"
		} else if name == custodians.Keeper {
			had = "the safe's folder"
		}

		risks = append(risks, warnIf(true, wire.Trouble{
			Subject: name, Text: fmt.Sprintf("the former operator %s had %s, and the secrets are still the same", name, had),
			Fix: "Run `strongroom ceremony --safe FOLDER --renew-secrets`, and then `strongroom key copy` for each second safe.",
		})...)
	}

	for _, former := range f.custody.SingleCustodians {
		isRotated := slices.ContainsFunc(f.basis.Keys, func(version uint32) bool { return version > former.Version })
		risks = append(risks, warnIf(f.roster.Operator(former.Name) == nil && !isRotated, wire.Trouble{
			Subject: former.Name,
			Text:    "the former operator " + former.Name + " had a safe and its secrets, so a copy of theirs would open new backups",
			Fix:     "Run `strongroom key rotate --safe FOLDER`. See \"When a custodian leaves\" in keys.md.",
		})...)
	}
	return risks
}
