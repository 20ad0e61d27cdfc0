package bootstrap

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"strings"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/machine"
)

// NewProposal returns an order that operators sign while no cluster runs. It has no text yet.
func NewProposal(act machine.Command, roster *machine.Roster, now account.Time) machine.Proposal {
	life := machine.MaxProposalLife
	if act.BeginEpoch != nil && act.BeginEpoch.Overrides {
		life = machine.MaxUptimeAfterRestore // later, it would stop no running node
	}

	return machine.Proposal{
		ID: strings.ToLower(rand.Text()[:16]), Opened: now, Until: now + life,
		Act: act, Roster: roster.Number, Needed: roster.Approvals,
	}
}

// NewEpochFromBackup returns the act that goes on from a backup, without its nodes.
func NewEpochFromBackup(a backup.About) machine.BeginEpoch {
	return machine.BeginEpoch{
		Number: machine.NextEpoch(account.Epoch{Number: a.Epoch}), Entry: a.Entry, Tree: a.Tree, Size: a.Size, Root: [32]byte(a.Root),
		State: [32]byte(a.State), Made: account.Time(a.Made.UnixMilli()), StopsFormer: true,
	}
}

// ChooseRestoreRoster returns the operators who sign the restore of a backup, with the signed changes that the backup
// lacks. It updates the safe's file, and says what operators have to check.
//
// contents is nil while the safe is locked away. Then its file alone answers, which is only enough to write the text.
func ChooseRestoreRoster(s *safe.Safe, a backup.About, contents *safe.BackupContents) (*machine.Roster, [][]byte, error) {
	known, err := s.ReadRoster()
	if contents != nil {
		if known, err = s.FindRestoreRoster(contents); err == nil {
			err = s.KeepRoster(known)
		}
	}
	if err != nil {
		return nil, nil, err
	}
	if known == nil {
		return nil, nil, fmt.Errorf("%s has no %s beside it: attach the safe, which finds the operators in the backup",
			s.Path, safe.RosterFile)
	}

	roster, err := known.Present()
	if err != nil {
		return nil, nil, err
	}
	var changes [][]byte
	if contents != nil && roster.Number > contents.Roster.Number {
		changes = known.Changes
	}

	s.Say("the newest operators that the safe knows are: %s. If others have taken their place since the backup, change the "+
		"operators again after the restore", roster)
	s.Say("the backup says that its state has the SHA-256 %x, and was signed by %s. "+
		"Compare that with what `strongroom backup verify` has said on a different node from the one "+
		"that made the backup", a.State, cmp.Or(strings.Join(a.Signers, ", "), "nodes that it doesn't name"))
	return roster, changes, nil
}

// ReadCheckpoint returns the text of the checkpoint in a file, without its signatures.
func ReadCheckpoint(path string) (string, error) {
	raw, err := textfile.ReadPublic(path, textfile.Small)
	if err != nil {
		return "", fmt.Errorf("reading the newest checkpoint: %w", err)
	}
	text, _, _ := strings.Cut(string(raw), "\n\n")
	if _, _, _, err := audit.ParseCheckpointText(text + "\n"); err != nil {
		return "", fmt.Errorf("reading the newest checkpoint: the file %s is malformed: %w", path, err)
	}
	return text + "\n", nil
}
