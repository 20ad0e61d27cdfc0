// Package audit tests that the audit log and its reports agree with what has happened on a site.
//
// # The lives
//
// The files life_*_test.go test the auditor's report. A company lives through two years under a shifted clock: people
// get in and are refused in each way, keys are rotated, backups are restored, and old entries are deleted. The life
// keeps its own list of all that. For random periods, the report must agree with the list row for row, name each part
// that it lacks, and name no other. A new way in or a new refusal is a row in lifeSteps. Here the node is a process
// of its own, so these tests need the tag e2e:
//
//	STRONGROOM_SEED=5 go test -tags e2e ./appliance/tests/audit -v -run RandomYears
package audit

import (
	"os"
	"testing"

	"strongroom.internal/appliance/tests/internal/site"
)

func TestMain(m *testing.M) { os.Exit(site.Main(m)) }
