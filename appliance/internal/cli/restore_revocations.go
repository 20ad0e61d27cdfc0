package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/revocation"
)

// addRevocationFlags adds the flags with which both restores take an export of the audit log.
func addRevocationFlags(c *cobra.Command, request *revocation.Request) {
	flags := c.Flags()
	flags.StringArrayVar(&request.Exports, "export", nil, "Export of the audit log, or a keeper's folder; can be repeated. "+
		"The restore suspends what was revoked after the backup, and skips the used codes of HOTP tokens")
	flags.StringVar(&request.Policy, "policy", "", "Auditor's policy `file` for --export (default: the keys of the nodes in the backup)")
	flags.Func("strike", "Log `entry`, such as 120, or range, such as 120-135, that --export ignores; can be repeated",
		func(text string) error {
			strike, err := revocation.ParseRange(text)
			request.Strikes = append(request.Strikes, strike)
			return err
		})

	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if request.IsEmpty() && (request.Policy != "" || len(request.Strikes) > 0) {
			return term.WithExit(term.ExitUsage, errors.New("--strike and --policy need --export"))
		}
		return run(c, args)
	}
}
