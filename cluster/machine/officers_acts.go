package machine

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
)

// ResetAccounts is the act with which a managed tenant's officers reset accounts. It changes all listed accounts, or
// none. If Unlock, Resume, Invite, PassHours or Remove is set, it does that instead of a reset. State.Deciders says
// which of these the operators approve for other tenants.
type ResetAccounts struct {
	Tenant   string         `cbor:"1,keyasint"`
	Accounts []AccountReset `cbor:"2,keyasint"`
	Unlock   bool           `cbor:"3,keyasint,omitempty"` // only the locks end

	// These need feature level 5.
	Resume    bool   `cbor:"4,keyasint,omitempty"` // see account.Resume
	Invite    bool   `cbor:"5,keyasint,omitempty"` // see account.InviteToAdd
	PassHours uint16 `cbor:"6,keyasint,omitempty"` // see account.IssuePass
	// Explained adds a line about the effect to the signed text of a reset or an unlock. The other variants always have
	// that line.
	Explained bool `cbor:"7,keyasint,omitempty"`

	Remove bool `cbor:"8,keyasint,omitempty"` // see account.RemoveFactors; it needs account.LevelPermits
}

// AccountReset is one account of a ResetAccounts: see account.Reset.
type AccountReset struct {
	Name        string              `cbor:"1,keyasint"`
	Credentials []string            `cbor:"2,keyasint,omitempty"`
	Invitation  [sha256.Size]byte   `cbor:"3,keyasint"`
	PassCodes   [][sha256.Size]byte `cbor:"4,keyasint,omitempty"`
}

// MaxResets is the maximum number of accounts in one ResetAccounts. Officers have to read all of them.
const MaxResets = 50

func (q *ResetAccounts) check(string) error {
	if strings.Contains(q.Tenant, "\x00") || len(q.Accounts) == 0 || len(q.Accounts) > MaxResets {
		return fmt.Errorf("a reset must have a tenant, and 1 to %d accounts", MaxResets)
	}
	if boolToInt(q.Unlock)+boolToInt(q.Resume)+boolToInt(q.Invite)+boolToInt(q.PassHours != 0)+boolToInt(q.Remove) > 1 {
		return errors.New("a proposal of officers can do only one of these: unlock, resume, remove, invite, " +
			"or issue a temporary pass")
	}
	for i, target := range q.Accounts {
		if err := q.accountCommandFor(target, 1).Validate(); err != nil {
			return err
		}
		if slices.ContainsFunc(q.Accounts[:i], func(b AccountReset) bool { return target.Name == b.Name }) {
			return errors.New("a reset lists the same account twice")
		}
	}
	return nil
}

func (q *ResetAccounts) accountCommandFor(target AccountReset, now account.Time) *account.Command {
	cmd := &account.Command{Time: now, Tenant: q.Tenant, Account: target.Name, Strict: true}
	switch {
	case q.Resume:
		cmd.Resume = &account.Resume{Credentials: target.Credentials}
	case q.Remove:
		cmd.RemoveFactors = &account.RemoveFactors{Credentials: target.Credentials}
	case q.Invite:
		cmd.InviteToAdd = &account.InviteToAdd{Invitation: target.Invitation}
	case q.PassHours != 0:
		cmd.IssuePass = &account.IssuePass{Codes: target.PassCodes, Hours: q.PassHours}
	default:
		cmd.Reset = &account.Reset{Credentials: target.Credentials, Invitation: target.Invitation, Unlock: q.Unlock}
	}
	return cmd
}

// describe returns the operation's name, and its effect in plain words. Both are part of signed texts, so never change
// them. Each name must end with "-accounts", because prepareProposalErasure finds proposals by that suffix.
func (q *ResetAccounts) describe() (name, effect string) {
	switch {
	case q.Unlock:
		return "unlock-accounts", "The lock after too many wrong codes ends, so codes are compared again. No credential ends, and none is added."
	case q.Resume:
		return "resume-accounts", "What is named above signs in again, for whoever has it now. A suspension by the directory stays."
	case q.Remove:
		return "remove-from-accounts", "The factors named above end at once, and their owner is told. No invitation is issued. " +
			"If no factor is left, the password alone doesn't sign in, and the wait of a removal begins."
	case q.Invite:
		return "invite-to-accounts", "After the wait, whoever has the invitation's link can add one credential, for 7 days. " +
			"No credential ends. An earlier invitation ends."
	case q.PassHours != 0:
		return "issue-pass-for-accounts", "After the wait, whoever has the codes and the password can sign in, once with each code. " +
			"The codes add and change nothing. No credential ends. An earlier pass ends."
	}
	return "reset-accounts", "The credentials named above end at once, with all sessions and the lock. " +
		"After the wait, whoever has the invitation's link can add one credential, for 7 days."
}

func (q *ResetAccounts) operationName() string {
	name, _ := q.describe()
	return name
}

func (q *ResetAccounts) changedRecord() string {
	about := q.operationName() + "\x00" + q.Tenant
	for _, target := range q.Accounts {
		about += "\x00" + target.Name
	}
	return about
}

// Lines describes what happens to each account, for the text that officers sign. Whoever proposes the act compares them
// before signing.
func (q *ResetAccounts) Lines() []string {
	lines := []string{"act: " + q.operationName(), "tenant: " + quoteASCII(q.Tenant)}
	for _, target := range q.Accounts {
		line := "account: " + quoteASCII(target.Name)
		switch {
		case q.Unlock:
		case q.Resume && len(target.Credentials) == 0:
			line += ", lifts the suspension of the account"
		case q.Resume:
			line += fmt.Sprintf(", lifts the suspension of %+q", target.Credentials)
		case q.Remove:
			line += fmt.Sprintf(", ends %+q", target.Credentials)
		case q.Invite:
			line += fmt.Sprintf(", ends no credential, invitation SHA-256 %x", target.Invitation)
		case q.PassHours != 0:
			line += fmt.Sprintf(", gets a temporary pass of %d codes for %d hours, SHA-256 %x",
				len(target.PassCodes), q.PassHours, sha256.Sum256(Encode(target.PassCodes)))
		case len(target.Credentials) == 0:
			line += fmt.Sprintf(", ends all credentials, invitation SHA-256 %x", target.Invitation)
		default:
			line += fmt.Sprintf(", ends %+q, invitation SHA-256 %x", target.Credentials, target.Invitation)
		}
		lines = append(lines, line)
	}
	return lines
}

func (q *ResetAccounts) textLines(state State) ([]string, error) {
	policy, err := state.SharedPolicy(q.Tenant)
	if err != nil {
		return nil, err
	}
	level, err := state.Level()
	if err != nil {
		return nil, err
	}
	policy.Level = level.Number

	lines := q.Lines()
	if q.Resume { // so approvals from before a new suspension don't lift that one
		latest, err := q.findLatestSuspension(state)
		if err != nil {
			return nil, err
		}
		if latest != 0 {
			lines = append(lines, "suspended: "+rfc3339(latest))
		}
	}

	if !q.Unlock && !q.Resume && !q.Remove {
		lines = append(lines, fmt.Sprintf("wait: %d minutes", policy.MinutesOfResetWait()))
	}
	thefts, err := q.describeThefts(state)
	if err != nil {
		return nil, err
	}
	lines = append(lines, thefts...)
	if q.Explained || q.Resume || q.Remove || q.Invite || q.PassHours != 0 {
		_, effect := q.describe()
		lines = append(lines, "effect: "+effect)
	}
	return lines, nil
}

// describeThefts returns a line of the text to sign for each account that has a reported theft. The line warns that the
// reset also removes everything that was added to the account since that report. Accounts for which the operation lists
// no credentials get no line.
func (q *ResetAccounts) describeThefts(state State) (lines []string, _ error) {
	for _, target := range q.Accounts {
		if q.Resume || q.Remove || len(target.Credentials) == 0 {
			continue
		}
		accountState, err := state.Account(q.Tenant, target.Name)
		if err != nil {
			return nil, err
		}
		if accountState != nil && accountState.Management.Theft != 0 {
			lines = append(lines, fmt.Sprintf("also ends: all that was added to %s since a theft was reported at %s",
				quoteASCII(target.Name), rfc3339(accountState.Management.Theft)))
		}
	}
	return lines, nil
}

// findLatestSuspension returns the time of the latest suspension among the act's accounts and credentials, or 0 if none
// is suspended.
func (q *ResetAccounts) findLatestSuspension(state State) (latest account.Time, _ error) {
	for _, target := range q.Accounts {
		accountState, err := state.Account(q.Tenant, target.Name)
		if err != nil {
			return 0, err
		}
		if accountState == nil {
			continue
		}
		if len(target.Credentials) == 0 {
			latest = max(latest, accountState.Suspended)
		}
		for _, id := range target.Credentials {
			latest = max(latest, accountState.SuspendedAt(id))
		}
	}
	return latest, nil
}

func (q *ResetAccounts) decide(tx Tx, now account.Time) (decision, error) {
	result := decision{
		entryDraft: entryDraft{operation: q.operationName(), subject: q.Tenant}, outcome: account.NotFound,
	}
	decided := make([]account.Decision, len(q.Accounts))
	var notices []account.Notice
	var indexUpdates []func()
	for i, target := range q.Accounts {
		decision, err := State{tx}.Decide(q.accountCommandFor(target, now))
		if err != nil || decision.Result.Outcome != account.Done {
			if decision.Result.Outcome != account.Stale { // which is the outcome for a name without a record
				result.outcome = decision.Result.Outcome
			}
			return result, err
		}
		decided[i], notices = decision, append(notices, decision.Notices...)

		if q.Resume { // which can cancel an erasure
			updateIndexes, err := prepareIndexes(tx, q.accountCommandFor(target, now), &decided[i])
			if err != nil {
				return result, err
			}
			indexUpdates = append(indexUpdates, updateIndexes)
		}
	}

	keep, err := prepareNotices(tx, q.Tenant, notices)
	if err != nil {
		return result, err
	}
	for i := range decided {
		for _, entry := range decided[i].Entries() {
			result.accounts = append(result.accounts, changedAccount{q.Tenant, q.Accounts[i].Name, entry})
		}
	}

	result.outcome = account.Done
	result.write = func() {
		keep()
		for _, updateIndexes := range indexUpdates {
			updateIndexes()
		}
		for i, target := range q.Accounts {
			tx.Set(accountKey(q.Tenant, target.Name), account.EncodeState(decided[i].Next))
			writeApplications(tx, q.accountCommandFor(target, now), &decided[i])
			indexRefusals(tx, &account.Command{Tenant: q.Tenant, Account: target.Name}, &decided[i])
		}
	}
	return result, nil
}
