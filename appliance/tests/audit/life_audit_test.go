//go:build e2e

package audit

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/appliance/internal/auditreport"
	"strongroom.internal/appliance/internal/auditreport/reporttest"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/cluster/audit/export"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// archiver is the name of the client that fetches the policy, and fills the SQL archive.
const archiver = "archiver"

func (l *life) policyFile() string { return l.path("log.policy") }

// fetchPolicy gets the keys of the present node. The archiver also keeps those of all earlier nodes, as the manual says.
func (l *life) fetchPolicy() {
	policy := l.runAs(archiver, "audit", "policy").requireSuccess().stdout
	rig.Write(l.T, l.policyFile(), policy)

	keys, _, _ := strings.Cut(policy, "\ngroup ")
	l.allNodeKeys += keys
	l.allNodeIDs += " " + l.chassis().ID()
	rig.Write(l.T, l.path("archive.policy"), l.allNodeKeys+"group nodes any"+l.allNodeIDs+"\nquorum nodes\n")
}

// evidence is what an auditor is given.
type evidence struct {
	source  string // for people
	exports []string
	names   string

	isFromNode bool   // so it may lack what was deleted
	leftOut    period // no export has it
}

// audit checks some periods against each source of exports.
func (l *life) audit() {
	// Each audit has its own auditor. One can make 60 exports in an hour, and no step of the clock ends that hour.
	l.auditor = filepath.Base(l.newPath("auditor"))
	l.admitVisitor("auditor/" + l.auditor)

	l.useCode()
	l.updateCopies()
	folder := l.copyFolder(choose(l, keepers))
	kept := evidence{source: "a keeper's folder", exports: []string{folder}, names: folder}

	path, names := l.newPath("all.tar"), l.newPath("all.names")
	whole := evidence{source: "all that the node has", exports: []string{path}, names: names, isFromNode: true}
	l.runAs(l.auditor, "audit", "export", "--out", path, "--names", names).requireSuccess()

	for _, p := range l.choosePeriods() {
		l.checkReport(kept, p)
		l.checkReport(whole, p)
		l.checkExportOfNode(p, names)
		if l.database != "" {
			l.checkArchive(p, names)
		}
	}
	l.checkExportsInParts(names)
}

// choosePeriods returns the whole life, the periods around the newest loss, and random ones.
func (l *life) choosePeriods() []period {
	periods := []period{{l.began, l.slot}, {l.chooseBound(), l.slot.Add(site.Day)}}
	if len(l.losses) > 0 {
		loss := l.losses[len(l.losses)-1]
		beforeRestore := loss.to.Add(-slotLength)
		periods = append(periods,
			period{loss.from.Add(-site.Day), loss.from},
			period{loss.from.Add(-site.Day), beforeRestore},
			period{loss.from.Add(slotLength), beforeRestore},
			period{loss.to, l.slot})
	}

	for range long.Times(2, 10) {
		bounds := []time.Time{l.chooseBound(), l.chooseBound()}
		slices.SortFunc(bounds, time.Time.Compare)
		periods = append(periods, period{bounds[0], bounds[1]})
	}
	return slices.DeleteFunc(periods, period.isEmpty)
}

// chooseBound returns a time just before or after a deed, or the midnight before it.
func (l *life) chooseBound() time.Time {
	var slots []time.Time
	for _, d := range l.deeds {
		slots = append(slots, d.Slot)
	}
	slot := choose(l, slices.Compact(slots))
	bound := choose(l, []time.Time{slot, slot.Add(slotLength), slot.Truncate(site.Day)})
	return earlierOf(laterOf(bound, l.began), l.slot)
}

func (l *life) checkExportOfNode(p period, names string) {
	path := l.newPath("node.tar")
	result := l.runAs(l.auditor, p.addFlags("audit", "export", "--out", path)...)
	if result.code != 0 && strings.Contains(result.stderr, "deleted") && p.from.Before(l.deletableBefore) {
		return
	}
	result.requireSuccess()
	l.checkOneVerdict(evidence{source: "the node's export of it", exports: []string{path}, names: names, isFromNode: true}, p)
}

func (l *life) checkArchive(p period, names string) {
	path := l.newPath("archive.tar")
	archive := l.archiveFlags()
	l.run(append(p.addFlags("audit", "export", "--out", path), archive...)...).requireSuccess()

	gaps := l.checkOneVerdict(evidence{source: "the archive's export of it", exports: []string{path}, names: names}, p)
	l.compareVerdict(gaps, l.run(append(p.addFlags("audit", "archive", "check", "--output", "json"), archive...)...))
}

// checkExportsInParts cuts what the node surely has into three exports. Together they lack nothing, and two lack the
// third.
func (l *life) checkExportsInParts(names string) {
	from := laterOf(l.began, l.deletableBefore)
	third := (l.slot.Sub(from) / 3).Truncate(slotLength)
	parts := []period{{from, from.Add(third)}, {from.Add(third), from.Add(2 * third)}, {from.Add(2 * third), l.slot}}

	given := evidence{source: "three exports", names: names, isFromNode: true}
	for _, p := range parts {
		path := l.newPath("part.tar")
		l.runAs(l.auditor, p.addFlags("audit", "export", "--out", path)...).requireSuccess()
		given.exports = append(given.exports, path)
	}
	l.checkReport(given, period{from, l.slot})

	i := l.random.IntN(len(parts))
	given.source, given.leftOut = fmt.Sprint("exports without ", parts[i]), parts[i]
	given.exports = slices.Delete(given.exports, i, i+1)
	slices.Reverse(given.exports)
	l.checkReport(given, period{from, l.slot})
}

// checkOneVerdict takes one export of exactly the period. The spreadsheet, the page and `verify` must say the same of it.
func (l *life) checkOneVerdict(given evidence, p period) []export.Gap {
	gaps := l.checkReport(given, p)
	l.compareVerdict(gaps, l.run(p.addFlags("audit", "verify", given.exports[0], "--policy", l.policyFile(), "--output", "json")...))

	path, wantCode := l.newPath("report.html"), 0
	if len(gaps) > 0 {
		wantCode = export.ExitIncomplete
	}
	result := l.run(p.addFlags("audit", "report", given.exports[0], "--policy", l.policyFile(), "--out", path)...)
	if result.code != wantCode {
		l.T.Errorf("the spreadsheet of %v has %d gaps, but %v", p, len(gaps), result)
		return gaps
	}
	said := reporttest.ReadPage(l.T, path).Text("verdict")
	if strings.Contains(said, "Genuine and complete") != (len(gaps) == 0) {
		l.T.Errorf("the spreadsheet of %v has %d gaps, but the page says: %s", p, len(gaps), said)
	}
	return gaps
}

// compareVerdict compares a command's verdict in JSON with the gaps that the report has named.
func (l *life) compareVerdict(gaps []export.Gap, result commandResult) {
	var said export.Verdict
	rig.Check(l.T, json.Unmarshal([]byte(result.stdout), &said))
	if wantCode := min(len(gaps), 1) * export.ExitIncomplete; result.code != wantCode {
		l.T.Errorf("with %d gaps, %v", len(gaps), result)
	}
	if diff := cmp.Diff(describeGaps(gaps), describeGaps(said.Gaps)); diff != "" || said.Complete != (len(gaps) == 0) {
		l.T.Errorf("%q says complete=%t, and differs from the report (-report +command):\n%s", result.args, said.Complete, diff)
	}
}

// checkReport has the oracle judge the spreadsheet of a period. It returns the gaps that the report has named.
func (l *life) checkReport(given evidence, p period) (gaps []export.Gap) {
	command := auditreport.Command{
		Export: given.exports[0], MoreExports: given.exports[1:], Names: given.names, Policy: l.policyFile(),
		Filter: auditreport.Filter{Range: p.asRange()}, Out: l.newPath("report.csv"), Say: func(string, ...any) {},
	}
	err := command.Run(l.T.Context())
	if incomplete, is := errors.AsType[*export.IncompleteError](err); is {
		gaps = incomplete.Gaps
	} else if err != nil {
		l.T.Errorf("the report of %v from %s: %v", p, given.source, err)
		return nil
	}

	rows := l.readRows(command.Out)
	summary := fmt.Sprintf("the report of %v from %s has %d rows, and the gaps %q",
		p, given.source, len(rows), describeGaps(gaps))
	l.tell("%s", summary)

	faults := append(l.judgeGaps(given, p, gaps), l.judgeRows(p, gaps, rows)...)
	faults = slices.DeleteFunc(faults, func(fault string) bool { return slices.Contains(l.toldFaults, fault) })
	if len(faults) > 0 {
		l.toldFaults = append(l.toldFaults, faults...)
		l.T.Errorf("%s:\n%s", summary, strings.Join(faults, "\n"))
	}
	return gaps
}
