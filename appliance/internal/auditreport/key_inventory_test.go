package auditreport

import (
	"slices"
	"testing"

	"strongroom.internal/cluster/audit"
)

func TestSystemKeysHaveTheirVersionsAndAges(t *testing.T) {
	const day = 24 * 60 * 60 * 1000
	page := makePage(t, specimenOf(
		audit.Entry{Operation: "create-key", Key: "wrapping", KeyVersion: 1},
		audit.Entry{Operation: "create-node-key", Key: "log", KeyVersion: 1, Subject: "n3"},
		audit.Entry{Operation: "make-backup-codes", Key: "pepper", KeyVersion: 1, Account: pseudonymOf(1)},
		audit.Entry{Time: 7 * day, Operation: "remove-node", Subject: "n3"},
		audit.Entry{Time: 7 * day, Operation: "create-key", Key: "authority", KeyVersion: 2},
		audit.Entry{Time: 7 * day, Operation: "create-key", Key: "pepper", KeyVersion: 2},
		audit.Entry{Time: 8 * day, Operation: "activate-key", Key: "wrapping", KeyVersion: 2},
		audit.Entry{Time: 8 * day, Operation: "activate-key", Key: "pepper", KeyVersion: 2},
		audit.Entry{Time: 9 * day, Operation: "retire-key", Key: "wrapping", KeyVersion: 1},
		audit.Entry{Time: 10 * day, Operation: "activate-key", Key: "wrapping", KeyVersion: 3, Outcome: "too-soon"},
	).export(t, t.TempDir()))
	rows := page.Rows("system-keys", "Key", "Server", "Version", "State", "Age in days")
	expectRows(t, slices.DeleteFunc(rows, func(row []string) bool { return row[2] == "" && row[0] != "binding" }),
		[]string{"wrapping", "", "1", "retired", "10"},
		[]string{"wrapping", "", "2", "in use", "2"},
		[]string{"binding", "", "", "not recorded in the period", ""},
		[]string{"authority", "", "2", "not in use yet", "3"},
		[]string{"pepper", "", "1", "replaced", "older than the period"},
		[]string{"pepper", "", "2", "in use", "3"},
		[]string{"log", "n3", "1", "its server was removed", "10"},
	)
}
