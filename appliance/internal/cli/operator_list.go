package cli

import (
	"slices"
	"time"

	"github.com/spf13/cobra"

	"strongroom.internal/api/wire"
)

// operatorList is the answer of `operators list`.
type operatorList struct {
	Operators []listedOperator `json:"operators"`
	Approvals int              `json:"approvals"`
}

type listedOperator struct {
	Name     string `json:"name"`
	Key      string `json:"key"`
	LastUsed string `json:"last_used"` // see describeLastUse
}

func newOperatorListCommand(o *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the operators, when each key was last used, and how many must approve",
		Long: `The last use is a day in UTC, or never. For a key that is older than the cluster's record of uses, it can
be "not since" the day on which that record began.`,
		Example: "  strongroom operators list",
		RunE: o.runRequest(func(q request) (any, error) {
			cluster, err := q.GetCluster(q.ctx)
			if err != nil {
				return nil, err
			}

			list := operatorList{Approvals: cluster.Approvals}
			for _, operator := range cluster.Operators {
				list.Operators = append(list.Operators, listedOperator{
					Name: operator.Name, Key: operator.Key, LastUsed: describeLastUse(cluster.KeyUses, operator.Name),
				})
			}
			return list, nil
		}),
	}
}

func describeLastUse(uses []wire.OperatorKeyUse, operator string) string {
	i := slices.IndexFunc(uses, func(use wire.OperatorKeyUse) bool { return use.Name == operator })
	switch {
	case i < 0:
		return "unknown"
	case uses[i].NeverUsed:
		return "never"
	case uses[i].LastUsedAt.IsZero():
		return "not since " + uses[i].RecordedSince.UTC().Format(time.DateOnly)
	}
	return uses[i].LastUsedAt.UTC().Format(time.DateOnly)
}
