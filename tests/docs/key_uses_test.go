package docs

import (
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

const keyUsesPage = "key-uses.md"

// notLogged marks a call that leaves no entry. The page gives the reason.
const notLogged = ""

// These tables have each method of a module, and one of the operations that log its use.
var (
	nodeCalls = map[string]string{
		"Match":                       "verify",
		"MAC":                         "verify",
		"SealSent":                    "make-code",
		"TextSent":                    "make-code",
		"KeyedMAC":                    "make-code",
		"Pepper":                      "make-backup-codes",
		"PepperOfVersion":             "make-backup-codes",
		"GenerateSeed":                "enrol-device",
		"RevealSeed":                  "reveal-seed",
		"ImportSeed":                  "reveal-seed",
		"Sign":                        "issue-certificate",
		"Signer":                      "issue-certificate",
		"BackupKey":                   "make-backup",
		"SnapshotMAC":                 "open-backup",
		"CreateNodeKey":               "create-node-key",
		"CreateTransportKey":          "found-cluster",
		"CreateTransportKeyInService": "found-cluster",
		"ImportFrom":                  "found-cluster",
		"InstallClusterKeys":          "install-keys",
		"ReplaceSeed":                 "reseal-seeds",
		"ReplaceClusterKey":           "reseal-seeds",
		"DestroyWrappingKey":          "retire-key",
		"CreateDayKey":                "create-prior-key",
		"DestroyDayKey":               "create-prior-key",
		"OpenDay":                     "open-earlier-settings",
		"SignNotice":                  notLogged,
		"Start":                       notLogged,
		"KeyChecks":                   notLogged,
		"Info":                        notLogged,
		"State":                       notLogged,
		"DayKeys":                     notLogged,
		"Forget":                      notLogged,
		"SealUnder":                   notLogged,
		"Unwatched":                   notLogged,
		"CheckNow":                    notLogged,
		"Close":                       notLogged,
	}
	portalCalls = map[string]string{
		"Sign":         "issue-token",
		"CreateKey":    notLogged,
		"DestroyKey":   notLogged,
		"Info":         notLogged,
		"CheckFitness": notLogged,
		"ListKeys":     notLogged,
		"Close":        notLogged,
	}
	safeCalls = map[string]string{
		"CreateWrappingKey":  "create-key",
		"GenerateClusterKey": "create-key",
		"ExportTo":           "wrap-keys",
		"CreateResealingKey": "reseal-seeds",
		"StartResealing":     "reseal-seeds",
		"Reseal":             "reseal-seeds",
		"Sign":               "report-safe",
		"Signer":             "report-safe",
		"BackupKey":          "drill-recovery",
		"TrySeed":            "drill-recovery",
		"TryClusterKey":      "drill-recovery",
		"GenerateSeed":       notLogged,
		"CreateSpareKey":     notLogged,
		"ImportFrom":         notLogged,
	}
)

func TestKeyUsesListEachCallToAModule(t *testing.T) {
	poolCalls := maps.Clone(nodeCalls)
	maps.Copy(poolCalls, safeCalls)

	isMethod := map[string]bool{}
	for module, calls := range map[reflect.Type]map[string]string{
		reflect.TypeFor[node.Module]():       nodeCalls,
		reflect.TypeFor[hsm.SigningModule](): portalCalls,
		reflect.TypeFor[*hsm.Pool]():         poolCalls,
	} {
		for method := range module.Methods() {
			isMethod[method.Name] = true
			if _, isListed := calls[method.Name]; !isListed {
				t.Errorf("list %s of %v here, and say in %s whether it is logged", method.Name, module, keyUsesPage)
			}
		}
	}

	documented := matches(codeSpan, prose(t, findPage(t, keyUsesPage)))
	for _, calls := range []map[string]string{nodeCalls, portalCalls, safeCalls} {
		for call, operation := range calls {
			if !isMethod[call] {
				t.Errorf("this test lists the call %s, which no module has", call)
			}
			if operation != notLogged && !slices.Contains(documented, operation) {
				t.Errorf("%s doesn't mention `%s`, which logs the call %s", keyUsesPage, operation, call)
			}
		}
	}
}

// This test reads the tables whose second column has "entry" in its header.
func TestKeyUsesHaveAnEntryOrAReason(t *testing.T) {
	table := regexp.MustCompile(`(?im)^\|[^|\n]+\|[^|\n]*entry.*\n\|[-| :]+\n((?:\|.*\n)+)`)
	rows := strings.Join(matches(table, read(t, findPage(t, keyUsesPage))), "")
	if rows == "" {
		t.Fatalf("%s has no table of entries", keyUsesPage)
	}

	for row := range strings.Lines(rows) {
		cells := strings.Split(row, "|")
		use, operations := cells[1], matches(codeSpan, cells[2])
		if hasReason := strings.HasPrefix(cells[2], " None: "); hasReason == (len(operations) > 0) {
			t.Errorf(`%q needs either its entries, or "None: " and a reason`, use)
		}

		for _, operation := range operations {
			if err := audit.CheckOperation(operation); err != nil {
				t.Errorf("%q: %s %v", use, operation, err)
			}
		}
	}
}

func TestPagesDoNotPromiseAnEntryForEachKeyUse(t *testing.T) {
	promise := regexp.MustCompile(`(?i)(each|every)\s+use\s+of\s+a\s+key\b`)
	for _, page := range append(manualPages(t), "README.md") {
		if found := promise.FindString(read(t, page)); found != "" {
			t.Errorf("%s says %q: say no more than %s", page, found, keyUsesPage)
		}
	}
}
