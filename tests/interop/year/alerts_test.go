//go:build interop

package year

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

// target is a page of metrics. It is empty if the program is down.
type target struct{ job, instance, page string }

var sample = regexp.MustCompile(`(?m)^(\w+)(?:\{(.*)\})? (\S+)$`)

// value is the first sample of a metric.
func (g target) value(name string) (float64, error) {
	for _, m := range sample.FindAllStringSubmatch(g.page, -1) {
		if m[1] == name {
			return strconv.ParseFloat(m[3], 64)
		}
	}
	return 0, fmt.Errorf("%s has no metric %s", g.instance, name)
}

// awaitDrill matches the alerts that stay on at this site, whose team has one safe and holds no drill.
const awaitDrill = "StrongroomRecovery(NotProved|AtRisk)"

// firing has promtool say which alerts of alerts.yml fire if the metrics stay as they are for six hours. So it sees no rates.
func firing(t *testing.T, targets []target) (names []string) {
	path, err := filepath.Abs(root + "/appliance/monitoring/alerts.yml")
	rig.Check(t, err)
	rules, err := os.ReadFile(path)
	rig.Check(t, err)
	type object = map[string]any
	var series []object
	for _, g := range targets {
		up := "\nup 1"
		if g.page == "" {
			up = "up 0"
		}
		for _, m := range sample.FindAllStringSubmatch(g.page+up, -1) {
			if strings.Contains(string(rules), m[1]) {
				series = append(series, object{
					"series": fmt.Sprintf("%s{job=%q,instance=%q,%s}", m[1], g.job, g.instance, m[2]), "values": strings.Repeat(m[3]+" ", 7),
				})
			}
		}
	}
	// The test expects no alert, so promtool lists those that fire. JSON is YAML.
	test, err := json.Marshal(object{"rule_files": []string{path}, "evaluation_interval": "1h", "tests": []object{{
		"interval": "1h", "input_series": series,
		"promql_expr_test": []object{{"expr": `count by (alertname) (ALERTS{alertstate="firing", alertname!~"` + awaitDrill + `"})`, "eval_time": "6h"}},
	}}})
	rig.Check(t, err)
	out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", rig.Write(t, t.TempDir()+"/test.yml", string(test))).CombinedOutput()
	for _, m := range regexp.MustCompile(`alertname="Strongroom(\w+)"`).FindAllSubmatch(out, -1) {
		names = append(names, string(m[1]))
	}
	if err != nil && names == nil {
		t.Fatalf("promtool (apt-get install prometheus): %v: %s", err, out)
	}
	slices.Sort(names)
	return names
}
