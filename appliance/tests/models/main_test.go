//go:build e2e || race

// Package models runs random histories of one person's account. Each step is an action, such as an enrolment, a
// suspension or a new policy. After it, the history tries its old cookies, links, codes and seeds, and goes to every door. An
// oracle says for each try whether it has to open, must be refused, or isn't specified. The oracle follows the manual, and
// shares no code with the product.
//
// Each history is in one of the built-in languages, and no page may have another. Tests name English words, which the
// rig translates.
//
// rules_test.go has histories of their own, of access rules, groups and the waiver for several people.
// In reach_test.go, a person with a password and one factor tries to get further than the rules allow.
// In intruder_test.go, an attacker gets in once, and must have nothing left after each response that we recommend.
// In intruder_site_test.go, a thief has the session or the key of a site that calls the API itself.
// In shared_browser_test.go, users take turns at one browser, and must see nothing of each other.
// bystander_test.go asks the opposite: do uninvolved users still get in after routine events? A new safeguard needs a
// row in its routineEvents or its lockoutExceptions. slow_parts_test.go does the same for parts that are slow or half work.
// bystander_owners_test.go has the ways back for an owner without a working factor.
// costs_test.go counts the commands that each kind of sign-in sends to the TPMs.
//
// A failure prints its history. To run one history alone, or many longer ones:
//
//	STRONGROOM_SEED=5 go test -tags e2e ./appliance/tests/models -v -run RandomHistories
//	STRONGROOM_LONG=1 go test -tags e2e ./appliance/tests/models -timeout 1h -run RandomHistories
//	STRONGROOM_SEED=5 STRONGROOM_EVENT=webhook go test -tags e2e ./appliance/tests/models -v -run Bystanders
//	STRONGROOM_EVENT=disk go test -tags e2e ./appliance/tests/models -v -run SlowParts
//
// # Add a feature
//
// First write its rules into the oracle: events_test.go says what an event ends, and oracle_test.go says what opens.
// Then add what the feature has:
//
//   - Something that a person, the staff or a stranger does is a row in actions.
//   - A kind of credential is a row in kinds. Name it in the doors that take it, and add an action that makes one.
//   - A way in is a row in doors. Each step then goes there with credentials that work, and with some that don't.
//   - Something that is kept and may open a door later is a function like keepSession. Call it where the thing is handed out.
//   - Something that has to be true after each step is a row in checks.
//
// Draw all choices from history.random, so that a seed repeats its history. A new row changes the histories of all seeds. So
// take the feature's guard out of the product for a moment, and see that a default seed fails. If none does, raise the weight
// of the action.
package models

import (
	"os"
	"testing"

	"strongroom.internal/appliance/tests/internal/site"
)

func TestMain(m *testing.M) { os.Exit(site.Main(m)) }
