package compat

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	successorCell = regexp.MustCompile("(?m)^\\| `.* \\| (.*) \\|$")
	codeSpan      = regexp.MustCompile("`([^`]+)`")
)

// checkSuccessors finds each route, field, value, command and flag that upgrade-programs.md names as a successor.
func checkSuccessors(t *testing.T, page string, api, commands facts) {
	_, tables, _ := strings.Cut(page, "\n## Routes\n")
	routeTable, commandTable, _ := strings.Cut(tables, "\n## Commands\n")
	for _, name := range successors(t, routeTable) {
		name = strings.Replace(name, "…", "/v1/accounts/{account}", 1)
		found := false
		for subject, claims := range api {
			found = found || subject == name || strings.HasSuffix(subject, "."+name) || strings.HasSuffix(subject, " query "+name) ||
				slices.Contains(claims, `value "`+name+`"`)
		}
		if !found {
			t.Errorf("upgrade-programs.md names %s, which the API doesn't have", name)
		}
	}
	for _, name := range successors(t, commandTable) {
		parts := strings.Split("strongroom "+name, " --")
		for _, flag := range parts[1:] {
			if _, found := commands[parts[0]+" --"+flag]; !found {
				t.Errorf("upgrade-programs.md names --%s, which `%s` doesn't have", flag, parts[0])
			}
		}
		if _, found := commands[parts[0]]; !found {
			t.Errorf("upgrade-programs.md names `%s`, which doesn't exist", parts[0])
		}
	}
}

func successors(t *testing.T, table string) (names []string) {
	t.Helper()
	for _, cell := range successorCell.FindAllStringSubmatch(table, -1) {
		for _, span := range codeSpan.FindAllStringSubmatch(cell[1], -1) {
			names = append(names, span[1])
		}
	}
	if names == nil {
		t.Error("a table of successors is missing in upgrade-programs.md")
	}
	return names
}
