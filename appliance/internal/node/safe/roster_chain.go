package safe

import (
	"bytes"
	"fmt"
	"slices"

	"strongroom.internal/api"
	"strongroom.internal/cluster/machine"
)

// The RosterFile is a chain. It begins at a roster that the safe has signed, and each later one is signed by the
// operators before it. So the file can follow a change while the safe is locked away, and an edit shows.

const replaceFileAdvice = `Use another copy of the file, or see "If operators.json is lost" in keys.md`

// verifyChain refuses a file whose operators don't follow from those that the safe with this key has signed.
// isSigned is false for a file that the safe has never signed, such as one of an earlier release.
func (r *TrustedRoster) verifyChain(safe []byte) (isSigned bool, err error) {
	present, err := r.Present()
	own := machine.FindStatement(r.Safes, safe)
	if err != nil || own == nil {
		return false, err
	}

	if !own.IsSigned(r.ClusterID) || !leadsTo(r.ClusterID, own.Roster, r.Changes, present) {
		return false, fmt.Errorf("%s was changed: its operators don't follow from those that this safe has signed. %s",
			RosterFile, replaceFileAdvice)
	}
	return true, nil
}

func leadsTo(cluster string, from machine.Roster, changes [][]byte, to *machine.Roster) bool {
	reached, err := from.FollowChanges(cluster, changes)
	return err == nil && reached.Equal(to)
}

// followChanges takes the changes that come after the present operators. It stops at the first one that they haven't signed.
func (r *TrustedRoster) followChanges(changes [][]byte) error {
	for _, change := range changes {
		present, err := r.Present()
		if err != nil {
			return err
		}
		next, err := present.FollowChanges(r.ClusterID, [][]byte{change})
		if err != nil {
			return err
		}

		if next.Number > r.Number {
			r.replaceOperators(&machine.SetRoster{Roster: next})
			r.Changes = append(r.Changes, change)
		}
	}
	return nil
}

const unsignedWarning = "this safe hasn't signed who the operators are, so an edited " + RosterFile + " might not show. " +
	"Its next ceremony ends this warning"

// chooseRestoreRoster decides who signs the restore of a backup: the newest successor in the safe's file or in the
// backup. known is nil if the file is lost; otherwise it is changed and returned.
func chooseRestoreRoster(known *TrustedRoster, b *BackupContents) (_ *TrustedRoster, warnings []string, err error) {
	if known == nil {
		known, warnings = rebuildRoster(b)
		return known, warnings, nil
	}

	isSigned, err := known.verifyChain(b.Safe)
	if err != nil {
		return nil, nil, err
	}
	if !isSigned {
		warnings = append(warnings, unsignedWarning)
	}

	if !known.joinChain(b, isSigned) {
		return nil, nil, fmt.Errorf("no chain of signed changes links the operators in %s with those in the backup "+
			"(%s). Either the file was changed, or the two are of different histories. %s",
			RosterFile, b.Roster, replaceFileAdvice)
	}
	return known, warnings, nil
}

// joinChain catches up with a newer backup, and reports whether the file and the backup are on one chain.
func (r *TrustedRoster) joinChain(b *BackupContents, isSigned bool) bool {
	if r.Number <= b.Roster.Number && r.followChanges(b.RosterChanges) != nil {
		return false
	}
	present, err := r.Present()
	if err != nil {
		return false
	}
	if r.Number <= b.Roster.Number {
		return present.Equal(&b.Roster)
	}

	// The file is newer than the backup.
	if former, isKnown := r.Former[b.Roster.Number]; isKnown {
		if then, err := parseRoster(former, b.Roster.Number); err != nil || !then.Equal(&b.Roster) {
			return false
		}
	}
	isOfEarlierRelease := b.Level < machine.LevelDrills // which kept no signatures in the file
	return isSigned || isOfEarlierRelease || leadsTo(r.ClusterID, b.Roster, r.Changes, present)
}

// rebuildRoster makes a lost file again from a backup.
func rebuildRoster(b *BackupContents) (known *TrustedRoster, warnings []string) {
	known = &TrustedRoster{
		ClusterID: b.ClusterID, Number: b.Roster.Number, Roster: api.WireRoster(&b.Roster),
		Safes: b.Safes, Changes: b.RosterChanges,
	}
	warnings = []string{RosterFile + " is missing, so the safe knows of no change of the operators and of no restore after " +
		"this backup. If you have a copy of the file, use it"}

	if isSigned, _ := known.verifyChain(b.Safe); !isSigned {
		known.Safes = nil
		warnings = append(warnings, "the backup's operators don't follow from any that this safe has signed. Compare each key")
	}
	return known, warnings
}

// keepStatement adds what a safe has signed, in the place of its earlier statement.
func (r *TrustedRoster) keepStatement(next machine.SafeStatement) {
	r.Safes = slices.DeleteFunc(r.Safes, func(old machine.SafeStatement) bool { return bytes.Equal(old.Safe, next.Safe) })
	r.Safes = append(r.Safes[max(0, len(r.Safes)+1-machine.MaxSafes):], next)
}

// mergeNewer takes what the file of another safe knows better. Otherwise, a copy from an outdated safe would bring back
// former operators, removed nodes, and the number of a past restore. It reports whether this file's operators are the newest.
func (r *TrustedRoster) mergeNewer(other *TrustedRoster) (isNewest bool) {
	r.Epoch = max(r.Epoch, other.Epoch)
	if other.Version > r.Version {
		r.Version, r.Nodes, r.Joined, r.Gone = other.Version, other.Nodes, other.Joined, other.Gone
	}

	_ = r.followChanges(other.Changes) // the number shows how far it has got
	return r.Number >= other.Number
}
