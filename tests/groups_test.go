package tests

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const (
	groupsFolder = "appliance/internal/"
	mainFolder   = "appliance/cmd/strongroom"
)

// groupRule says what the packages in one folder of appliance/internal may import.
type groupRule struct {
	groups []string // the other folders of appliance/internal
	server bool     // serverPackages too; otherwise the API is its only way into the cluster
}

var groupRules = map[string]groupRule{
	"base":        {},
	"auditreport": {groups: []string{"base"}},
	"people":      {groups: []string{"base"}},
	"portal":      {groups: []string{"base", "people"}},
	"helpdesk":    {groups: []string{"base", "people"}},
	"connect":     {groups: []string{"base", "people", "portal", "helpdesk"}},
	"node":        {groups: []string{"base"}, server: true},
	"image":       {groups: []string{"base", "node"}, server: true},
	"admin":       {groups: []string{"base", "people", "portal", "connect", "node"}, server: true},
	"cli":         {groups: []string{"base", "people", "portal", "connect", "node", "admin", "auditreport"}, server: true},
}

var serverPackages = []string{"api", "cluster/engine", "cluster/account", "cluster/machine", "cluster/node"}

// groupOf returns the folder of appliance/internal that has a package, or "" for a package elsewhere.
func groupOf(path string) string {
	rest, isInGroup := strings.CutPrefix(path, groupsFolder)
	if !isInGroup {
		return ""
	}
	group, _, _ := strings.Cut(rest, "/")
	return group
}

// checkGroupImport returns an error if a package may not have an import. Our own paths are relative to the module.
func checkGroupImport(importer, imported string) error {
	group, other := groupOf(importer), groupOf(imported)
	rule, hasRule := groupRules[group]
	isFlagLibrary := within(imported, "github.com/spf13")

	why := ""
	switch {
	case other == "cli" && importer != mainFolder && !within(importer, "appliance/tests"):
		why = "only " + mainFolder + " does"
	case isFlagLibrary && (importer == mainFolder || group != "" && group != "cli"):
		why = "only cli knows commands and flags"
	case group == "":
		return nil
	case !hasRule:
		why = "it belongs in the group of those who run it"
	case other != "" && other != group && !slices.Contains(rule.groups, other):
		why = fmt.Sprintf("%s may import only the groups %q", group, rule.groups)
	case !rule.server && slices.Contains(serverPackages, imported):
		why = group + " has no other way into the cluster than the API"
	default:
		return nil
	}
	return fmt.Errorf("%s imports %s: %s", importer, imported, why)
}

func TestApplianceImportsRunOneWay(t *testing.T) {
	_, packages := packagesOfOurs(t)
	for p, imports := range packages {
		for _, i := range imports {
			if err := checkGroupImport(p, strings.TrimPrefix(i, module)); err != nil {
				t.Error(err)
			}
		}
	}

	for group := range groupRules {
		if _, found := packages[groupsFolder+group]; !found {
			t.Errorf("%s needs a doc.go that says what belongs there", group)
		}
	}
}

func TestGroupRulesRefuseWrongImports(t *testing.T) {
	for importer, imported := range map[string]string{
		"portal/oidc": groupsFolder + "node/module",
		"node/daemon": groupsFolder + "people/mail",
		"base/term":   groupsFolder + "node/datadir",
		"connect":     "cluster/node",
		"admin/setup": "github.com/spf13/cobra",
		"newcomer":    "fmt",
	} {
		if checkGroupImport(groupsFolder+importer, imported) == nil {
			t.Errorf("%s may import %s", importer, imported)
		}
	}
}
