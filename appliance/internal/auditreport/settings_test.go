package auditreport

import (
	"encoding/json"
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write settings.tsv")

// The verifier can't link the API's documentation, so it has a copy of that of the policy.
func TestSettingsAreCurrent(t *testing.T) {
	raw, err := os.ReadFile("../../../api/internal/server/fields.json")
	check(t, err)
	var fields map[string]string
	check(t, json.Unmarshal(raw, &fields))
	want := "# Generated from api/internal/server/fields.json by go generate. DO NOT EDIT.\n"
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		if setting, isOfPolicy := strings.CutPrefix(field, "Policy."); isOfPolicy {
			want += setting + "\t" + fields[field] + "\n"
		}
	}
	if *update {
		check(t, os.WriteFile("settings.tsv", []byte(want), 0o644))
	} else if settingMeanings != want {
		t.Error("settings.tsv is out of date: run go generate ./appliance/internal/auditreport")
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
