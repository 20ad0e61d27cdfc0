package machine

import (
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
)

// Texts for log entries and proposals that restrict an auditor's access to account names. They are signed: never change
// one.
const (
	opWithholdNames  = "withhold-names"
	noNameSearchLine = "searches by account name: no"
)

// maxNamesGrant is the maximum number of tenants whose account names one auditor may get.
const maxNamesGrant = 16

// NamesGrantLine returns the line of a proposal that lets an auditor read the account names of these tenants.
func NamesGrantLine(tenants []string) string {
	return fmt.Sprintf("gets the account names of: %+q", tenants)
}

func (a *AdmitClient) checkNamesGrant() error {
	if len(a.NamesOf) > maxNamesGrant || len(a.NamesOf) > 0 && strings.Contains(a.Identity, "/tenant/") {
		return fmt.Errorf("only an auditor can get account names, and for at most %d tenants", maxNamesGrant)
	}
	return nil
}

// withholdNames revokes an auditor's rights to read account names and to search by name, for all its keys.
func withholdNames(tx Tx, identity string) (decision, error) {
	result := decision{entryDraft: entryDraft{operation: opWithholdNames, subject: identity}, outcome: account.NotFound}
	all, err := State{tx}.Clients()
	keys := slices.DeleteFunc(all, func(c Client) bool { return c.Identity != identity })
	if err != nil || len(keys) == 0 {
		return result, err
	}

	result.outcome = account.Done
	result.write = func() {
		for _, client := range keys {
			client.NamesOf, client.NoNameSearch = nil, true
			tx.Set(clientKey(client.Key), Encode(client))
		}
	}
	return result, nil
}
