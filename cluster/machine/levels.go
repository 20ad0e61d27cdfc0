package machine

import (
	"errors"
	"fmt"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/memo"
)

// Known is the highest feature level that this program knows. A rule or a command that nodes of the release before
// don't know waits for the next level: see State.AtLeast. The levels are:
//
//	1  the first command with Command.Strict was decided
//	2  the state names the release that it needs, and nodes can move. Many rules are stricter: the constants below and those
//	   in base_levels.go of package account name them
//	3  the safe signs the whole record of a seed that it has sealed again, and says which seeds are damaged.
//	   Operators can give these up
//	4  suspensions, backup codes, managed tenants, folded names and passkeys. An unused seed is no factor, and a wrong code
//	   counts once
//	5  a suspension, a reset and keys-only mode each end earlier proofs permanently. Unused seeds expire, and sign-ins
//	   of all purposes make room for a new one.
//	   Unanswered prompts are bounded, and web apps have push and a policy. Officers sign with passkeys,
//	   also for a temporary pass. The MACs of plain codes are under a key that is derived from the pepper
//	6  a cluster begins with several nodes that operators have signed for. Modules have labels. Operators approve images.
//	   See also levelAuditDetails
//	7  the cluster records safes, stored backups and drills, and can have two operators. Operators can undo a stop.
//	   Credentials inherit the methods of their proof, and the end of all sessions ends the trust in browsers.
//	   Browsers and unfinished enrolments end with the factor that added them, and a new QR code ends unused ones.
//	   A step-up outlives a removal that it authorised, and can remove the only phone.
//	   A repeated suspension ends the proposals to lift it
//	8  a sign-in begins even if its notice can't be queued. Nodes agree on clock corrections. Clients can be
//	   admitted until they are suspended. Deletions in a managed tenant always wait. A right code that a rule refuses is no
//	   failed attempt. Passkeys record whether they verified their user.
//	   The state records outages, and each backup restores all accounts by itself. Keepers report on their whole copies,
//	   and a hold ends proposals to prune. See also account.LevelWarnings, LevelContainment and LevelLogouts
//	9  a clock correction moves the dates back that were written during the error. After a restore, a password change in
//	   the lost period counts as the response to a break-in. The owner can dismiss warnings.
//	   A replaced session's tokens stay valid with its successor. Every command that ends proofs logs their
//	   applications out. New backup codes end what the old ones have authorised, and the first factor ends all that
//	   needed no proof. A tenant can enforce step-ups. Officers sign a support case. The state records
//	   the use of operators' keys, and which nodes write backups off the nodes
//	10 step-ups are enforced for every tenant, and need the sign-in's secret or a permit. An account remembers that it
//	   had a factor until two-factor is turned off. A tenant says whether a second factor is required.
//	   A trusted browser's token is a MAC under the pepper. Access rules bind every client that isn't exempt.
//	   Phones can be imported without two-step verification. Logouts have an index.
//	   A change of the operators needs signatures of those who stay. A drill says where its backup came from.
//	   Connectors report their readiness, and a monitor's key reads the status. Safes name their custodians.
//	   See also account.LevelSafeDefaults, State.UpgradeTime and State.LastRevocation
//
// Only tests lower it, to simulate the last release.
var Known uint32 = account.NewestLevel

// Floor is the lowest feature level at which a node serves: that of the last release. Below it, a node only votes,
// applies commands and raises the level. So code outside this package and package account knows no lower level,
// except to read old backups.
const Floor = 9

// FloorRelease is the first release that knows Floor. A rolling upgrade starts from it.
const FloorRelease = "1.11.0"

// The feature levels from which rules hold. Pass them to State.AtLeast: older commands are decided by the rules of their time.
const (
	levelStrictCommands    = 1 // every account's command counts as Strict, and a cluster's can't be dated back
	levelResealChecksSlot  = 1 // Reseal is only for a member, and replaces no slot
	levelSafeSignsReseals  = 1 // ReplaceSeals needs the safe's signature
	levelPruneNamesArchive = 1 // the text of a Prune names the archive

	levelRefusesUnreadableStates = 2 // see account.Readable
	levelEffectsAreSigned        = 2 // Sign.EffectsSignature
	levelAdmitExtendsClient      = 2 // AdmitClient with the client's present key extends its admission
	levelReopenNeedsAdmission    = 2 // a client whose admission has ended can't be reopened
	levelEpochEndsRemovals       = 2 // account.Epoch.EndsRemovals
	levelRetiresApprovedNodes    = 2 // Retire also ends the approval of a node that hasn't joined
	levelSafeKeyFromEarlierOrder = 2 // without the newest version's order, State.Safe reads an earlier one
	levelDeliveryMatchesPackage  = 2 // Deliver must name the recipient and the version of its package
	levelLinksAreNeverLost       = 2 // a full outbox drops no notice with a link, and refuses to turn protection on
	levelOneActPerProposal       = 2
	levelForgetsRemovedSeeds     = 2 // a damaged seed leaves the list once its credential is removed
	levelArchiveCanBeCorrected   = 2 // an Archive replaces one of the same size
	levelSamePolicyNeedsQuorum   = 2 // one operator alone can't approve a policy that changes nothing
	levelHeldKeysAreSigned       = 2 // HoldKeys counts only with the member's signature

	levelSafeSignsPlacedSeeds = 3 // the safe signs whole records with their bindings, and says which seeds are damaged
	levelGivesUpDamagedSeeds  = 3 // RetireKey.Lose

	levelFoldedNames         = 4 // account.Policy.Twin
	levelAdditionsAreGuarded = 4 // every Enrol and AddPhone counts as Guarded
	levelArchiveRuns         = 4 // Archive.Run
	levelExtendClients       = 4
	levelExpiredKeysRenew    = 4 // an expired key can renew itself for keyGrace
	levelChosenKeyLife       = 4 // AdmitClient.Life
	levelAccountIndexes      = 4 // a deletion or a suspension updates the records of leavers, folded names and officers' proposals

	levelPeople = 5 // people_links.go

	levelSetUpTenant = 5

	levelFingerprintKeys = 5 // State.FingerprintKey

	levelHelpDesk = account.LevelHelpDesk // officers sign with passkeys, and help desks open proposals
)

// levelModuleLabels is the feature level from which nodes and safes have labels, and two members can't have the same TPM.
const levelModuleLabels = 6

// Level is the feature level of a state. It rises when all members know the next one, and never falls.
type Level struct {
	Number uint32 `cbor:"1,keyasint" json:"number"`
	// Release is the release of the node that raised the level. Earlier releases may not support the level.
	Release string `cbor:"2,keyasint" json:"release"`
}

// ErrOldProgram means that the cluster's feature level is higher than this program supports.
var ErrOldProgram = errors.New("this program is too old for the cluster")

// Fits returns ErrOldProgram if this program doesn't support the level.
func (l *Level) Fits() error {
	if l.Number <= Known {
		return nil
	}
	return fmt.Errorf("%w: start Strongroom %s or a later release. The cluster has feature level %d, and this program knows %d",
		ErrOldProgram, quoteASCII(l.Release), l.Number, Known)
}

var decodedLevels memo.Memo[Level]

// Level returns the cluster's feature level. Until the level is first raised, the stored record is only a flag: the
// level is 1 if it is set, and 0 if it is missing.
func (s State) Level() (level Level, err error) {
	raw, err := s.Get(levelKey)
	if err != nil || raw == nil {
		return level, err
	}
	if len(raw) == 1 && raw[0] == 0xf5 { // true
		return Level{Number: 1}, nil
	}
	if level, err = decodeCached(&decodedLevels, raw); err != nil {
		return level, fmt.Errorf("decoding the feature level: %w", err)
	}
	return level, nil
}

// AtLeast reports whether the state has reached a feature level. A node that replays older commands has to decide them
// as they were decided.
func (s State) AtLeast(level uint32) (bool, error) {
	current, err := s.Level()
	return current.Number >= level, err
}

// Fits returns an error if this program is too old for a state.
func (*Machine) Fits(reader Reader) error {
	level, err := State{reader}.Level()
	if err != nil {
		return err
	}
	return level.Fits()
}

// check refuses a feature level that this node doesn't support. Otherwise, a leader could stop the other nodes by
// committing such a level.
func (l *Level) check(string) error {
	if len(l.Release) > 64 {
		return errors.New("the release's name is longer than 64 bytes")
	}
	return l.Fits()
}

// decide raises the level. It returns an error, which stops the node, if a program that is too old finds the command in
// the node's own Raft log.
func (l *Level) decide(tx Tx, at account.Time) (decision, error) {
	result := decision{
		entryDraft: entryDraft{operation: "raise-level", detail: fmt.Sprintf("to %d, by release %s", l.Number, quoteASCII(l.Release))},
		outcome:    account.Exists,
	}
	now, err := State{tx}.Level()
	if err == nil {
		err = l.Fits()
	}
	if err != nil || l.Number <= now.Number {
		return result, err
	}
	result.outcome = account.Done
	result.write = func() { tx.Set([]byte(levelRecord), Encode(*l)) }
	if now.Number < account.LevelSafeDefaults && l.Number >= account.LevelSafeDefaults {
		if err := result.addUpgradeTimes(tx, at); err != nil {
			return result, err
		}
	}
	if now.Number < account.LevelRuleExemptions && l.Number >= account.LevelRuleExemptions {
		if err := result.addRuleExemptions(tx); err != nil {
			return result, err
		}
	}

	if now.Number < levelLogoutIndex && l.Number >= levelLogoutIndex {
		if err := result.addLogoutIndex(tx); err != nil {
			return result, err
		}
	}

	roster, _, err := State{tx}.Roster()
	if err != nil {
		return result, err
	}
	err = result.addKeyUses(tx, l.Number, keyUseChange{roster: &roster, start: KeyUse{Since: at}})
	return result, err
}
