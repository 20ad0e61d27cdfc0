package texts

import "strings"

// retiredIDs name the texts of earlier releases that no page shows. A company's file may still have them, and must load.
var retiredIDs = strings.Fields(`
	account.app-passwords.title
	account.apps.title
	account.browsers.none
	account.browsers.title
	account.devices.title
	account.lost.sessions-stay
	account.passkeys.title
	account.phones.title
	account.row.change
	app.problem.feature-level
	step.use-phone-or-backup
`)
