package tokenfile

import (
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/hsm/otp"
	"strongroom.internal/hsm/otp/text"
)

// How databases and spreadsheets write a truth value, and the state of a token.
var (
	yes      = strings.Fields("true t yes y 1 on x wahr ja vrai oui verdadero")
	no       = strings.Fields("false f no n 0 off falsch nein faux non falso")
	inUse    = strings.Fields("active enabled activated assigned ok")
	notInUse = strings.Fields("inactive disabled deactivated revoked locked blocked suspended lost stolen expired deleted")
)

// checkTokenInUse refuses a token that the old system doesn't accept. Otherwise, the import would make it work again.
func checkTokenInUse(row text.Row, record *otp.Record) error {
	for _, column := range []string{"enabled", "active", "disabled", "revoked", "locked", "status"} {
		works, stopped := yes, no
		if column == "disabled" || column == "revoked" || column == "locked" {
			works, stopped = no, yes
		}
		switch value := strings.ToLower(row.Get(column)); {
		case value == "" || slices.Contains(nulls, value) || slices.Contains(works, value) || slices.Contains(inUse, value):
		case slices.Contains(stopped, value) || slices.Contains(notInUse, value):
			return fmt.Errorf("its column %s says that it is not in use; remove the row, or leave it out with --skip-bad", column)
		case column == "status":
			record.Note("its status is not known; it is taken as active")
		default:
			return fmt.Errorf("its column %s must be true or false", column)
		}
	}
	return nil
}
