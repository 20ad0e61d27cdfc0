package machine

import (
	"fmt"
	"strings"
)

// maxNamesGrant is for how many tenants one auditor may get the names of accounts.
const maxNamesGrant = 16

// NamesGrantLine is the line with which operators let an auditor get the names of tenants' accounts.
func NamesGrantLine(tenants []string) string {
	return fmt.Sprintf("gets the account names of: %+q", tenants)
}

func (a *AdmitClient) checkNamesGrant() error {
	if len(a.NamesOf) > maxNamesGrant || len(a.NamesOf) > 0 && strings.Contains(a.Identity, "/tenant/") {
		return fmt.Errorf("only an auditor can get names, of at most %d tenants", maxNamesGrant)
	}
	return nil
}
