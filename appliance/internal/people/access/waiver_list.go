package access

import (
	"context"
	"fmt"
	"slices"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

const accountsPerPage = 2000 // the API's maximum

// ListWaivable lists the accounts that operators can put into enrol_accounts. It leaves out suspended ones, and those whose person may
// have enrolled under another spelling. It needs the key of an enroller, a help desk or an officer.
func ListWaivable(ctx context.Context, cluster *client.Client) ([]wire.AccountRow, error) {
	var rows []wire.AccountRow
	enrolled := enrolledNames{}
	for query := (wire.AccountQuery{Limit: accountsPerPage}); ; {
		page, err := cluster.ListAccounts(ctx, query)
		if err != nil {
			return nil, fmt.Errorf("listing the accounts without a factor: %w", err)
		}
		for _, row := range page.Accounts {
			if row.WaiverID != "" {
				rows = append(rows, row)
			}
			enrolled.addAccount(row.Account, row.HadFactor, row.Person)
		}
		if query.After = page.Next; page.Next == "" {
			break
		}
	}
	return slices.DeleteFunc(rows, func(row wire.AccountRow) bool {
		return row.Suspended || enrolled.hasAny(row.Account, row.Person.Login)
	}), nil
}
