package bootstrap

import (
	"fmt"
	"time"

	"strongroom.internal/appliance/internal/node/revocation"
	"strongroom.internal/cluster/account"
)

// SayRestoreEffects ends a restore. repeated is nil if it had no export.
func SayRestoreEffects(say func(string, ...any), e account.Epoch, repeated *revocation.List) {
	e.Gap = max(e.Gap, account.Time(time.Now().UnixMilli())) // the node's first start moves it: see machine.StopFormer
	say("what people will notice:")
	for _, line := range describeRestoreEffects(e, time.Now()) {
		say("- %s", line)
	}

	if repeated == nil {
		say("all later changes are lost. Repeat removals, reports of lost devices, and suspensions of accounts and of clients " +
			"at once. Also repeat each stricter policy or access rule, and each `strongroom client withhold-names`")
	} else {
		say("revocations that were repeated: %d. All other changes are lost", len(repeated.Items))
		for _, sentence := range repeated.Unresolved {
			say("- not repeated: %s", sentence)
		}
	}
	say("if you abandon this restore, erase this node. If it starts within a day, it can stop the cluster that you keep")
}

// describeRestoreEffects says what people notice in a new epoch, and until when. account.State.Enter has the rules.
func describeRestoreEffects(e account.Epoch, now time.Time) []string {
	works := func(period uint16) string {
		at := time.UnixMilli(int64(e.CodesFrom(period))).UTC()
		if !at.After(now) {
			return "work now"
		}
		return fmt.Sprintf("work from %s (in %v)", at.Format(time.RFC3339), at.Sub(now).Round(time.Second))
	}
	return []string{
		"Codes of apps and devices " + works(account.DecoyParams.Period) + ". Those that change every 60 seconds " + works(60) + ".",
		"This wait begins at the restored node's first start, so a later start moves these times.",
		"Before that, a code gets the answer too_soon, which isn't charged. A token whose clock is slow needs that much longer.",
		"Codes that are sent to a phone or a device, and app passwords, work at once.",
		"Users whose directory password changed in the lost period lose their app passwords: they may have had an intruder.",
		"One wrong code locks an account for a minute, until its owner has signed in once.",
		fmt.Sprintf("The owner of an HOTP token presses its button %d times, and then types a code.", account.GapCounters),
		"It takes as many presses again for each earlier restore of the same state, and for each abandoned text.",
		fmt.Sprintf("A token that was used more than %d times in the lost period then also needs "+
			"`strongroom credential confirm --resynchronise`.", account.LookAhead),
		"Backup codes and invitations have ended for good: make new ones.",
		"Open sign-ins and recoveries have ended, and no browser is trusted.",
		"Clients that have renewed their key since the restored state catch up at their next request, or with `strongroom client renew`.",
		"Clients that were admitted since, or renew with a program of their own, are refused (403) until operators admit them again.",
		fmt.Sprintf("Scheduled erasures of managed accounts wait for %d days. "+
			"If you took a deletion back in the lost period, repeat `strongroom account resume` before then.",
			account.DefaultRemovalDays),
	}
}
