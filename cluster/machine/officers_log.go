package machine

import (
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

// levelProposalAccounts is the feature level from which the log says whom a proposal to officers is about, even if it
// is never carried out.
const levelProposalAccounts = 10

// logAccounts returns the part that the accounts of an act add to the log entry of its proposal. q may be nil.
func (q *ResetAccounts) logAccounts(state State) (string, error) {
	if isLogged, err := state.AtLeast(levelProposalAccounts); err != nil || !isLogged || q == nil {
		return "", err
	}

	var pseudonyms []string
	for _, target := range q.Accounts {
		stored, err := state.Account(q.Tenant, target.Name)
		if err != nil {
			return "", err
		}
		if stored != nil {
			pseudonyms = append(pseudonyms, account.Pseudonym(stored.Salt, q.Tenant, target.Name))
		}
	}

	if len(pseudonyms) == 0 {
		return "", nil
	}
	return audit.DetailAbout + strings.Join(pseudonyms, " "), nil
}
