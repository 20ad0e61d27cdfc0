package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/audit/audittest"
	"strongroom.internal/cluster/audit/export"
	"strongroom.internal/tests/codeblock"
)

// These tests run the manual's scheduled job as it is printed. tests/manual runs it against real nodes, which can't
// cheat, and have no turn of a year.

// exporter describes the log at one run of the job, and how its export differs from the one that the job asks for.
type exporter struct {
	Trees     []int64
	Start     time.Time // of the log; zero: a few minutes ago
	Seed      uint64    // 0 is the cluster that the auditor trusts
	Range     export.Asked
	IsDamaged bool
	IsDown    bool
}

const exporterVariable = "TEST_EXPORTER"

func (x exporter) makeLog() (*audittest.Log, error) {
	return audittest.MakeLog(audittest.Config{Trees: x.Trees, Start: x.Start, Seed: x.Seed, Interval: time.Second})
}

// exportForJob stands in for `strongroom audit export`. It exports the log that exporterVariable describes.
func exportForJob() {
	var x exporter
	err := json.Unmarshal([]byte(os.Getenv(exporterVariable)), &x)
	if err == nil {
		err = x.export(os.Args[3:]) // after "strongroom audit export"
	}
	if err != nil {
		log.Fatal(err)
	}
}

func (x exporter) export(args []string) error {
	flags := flag.NewFlagSet("export", flag.ExitOnError)
	from, since, out := flags.String("from", "", ""), flags.String("since", "", ""), flags.String("out", "", "")
	flags.String("client-config", "", "")
	_ = flags.Parse(args) // it exits
	if x.IsDown {
		return errors.New("no node answers")
	}

	source, err := x.makeLog()
	if err != nil {
		return err
	}
	config := export.Config{Out: *out, Asked: export.Asked{From: cmp.Or(x.Range.From, *from), To: x.Range.To}}
	if *since != "" {
		earlier, err := export.ReadClaimedHead(*since)
		if err != nil {
			return err
		}
		if earlier.Size <= x.Trees[0] || len(x.Trees) > 1 { // an honest exporter would refuse a shorter log
			config.Since = &earlier
		}
	}
	if _, err := export.Run(context.Background(), source, config); err != nil || !x.IsDamaged {
		return err
	}

	archive, err := os.ReadFile(*out)
	if err != nil {
		return err
	}
	return os.WriteFile(*out, bytes.Replace(archive, []byte("accepted"), []byte("rejected"), 1), 0o600)
}

// auditJob is a folder with the job and the auditor's policy.
type auditJob struct {
	*testing.T
	dir   string
	start time.Time // of the log
}

func newAuditJob(t *testing.T) *auditJob {
	j := &auditJob{T: t, dir: t.TempDir(), start: time.Now().Add(-10 * time.Minute)}
	source, err := exporter{Start: j.start}.makeLog()
	j.check(err)
	policy, err := source.Policy(t.Context())
	j.check(err)

	j.check(os.WriteFile(filepath.Join(j.dir, "strongroom.policy"), policy, 0o600))
	j.check(os.WriteFile(filepath.Join(j.dir, "audit-job"), []byte(codeblock.Text(t, "block:audit-job")), 0o600))
	return j
}

func (j *auditJob) check(err error) {
	j.Helper()
	if err != nil {
		j.Fatal(err)
	}
}

func (j *auditJob) readRecord() string {
	record, _ := os.ReadFile(filepath.Join(j.dir, "last")) // there is none before the first success
	return string(record)
}

// run runs the job once. Its record has to change after a success, and only then.
func (j *auditJob) run(x exporter, wantCode int, wantText string) {
	j.Helper()
	if x.Start.IsZero() {
		x.Start = j.start
	}
	description, err := json.Marshal(x)
	j.check(err)

	before := j.readRecord()
	job := exec.Command("sh", filepath.Join(j.dir, "audit-job"))
	job.Env = append(os.Environ(), exporterVariable+"="+string(description), "GORACE=atexit_sleep_ms=0")
	said, err := job.CombinedOutput()
	if job.ProcessState.ExitCode() != wantCode || !strings.Contains(string(said), wantText) {
		j.Fatalf("with %s, the job ends with %v, want %d and %q:\n%s", description, err, wantCode, wantText, said)
	}

	if hasAdvanced := j.readRecord() != before; hasAdvanced != (wantCode == 0) {
		j.Fatalf("after exit code %d, the record goes from %q to %q", wantCode, before, j.readRecord())
	}
}

// runHonestly has the job verify a log with trees of these sizes up to its end.
func (j *auditJob) runHonestly(trees ...int64) {
	j.Helper()
	j.run(exporter{Trees: trees}, 0, "")

	var entries int64
	for _, size := range trees {
		entries += size
	}
	if record := j.readRecord(); !strings.HasSuffix(record, fmt.Sprintf(" %d\n", entries-1)) {
		j.Fatalf("with %d entries, the record is %q", entries, record)
	}
}

// timeOf returns the time of an entry.
func (j *auditJob) timeOf(index int) string {
	return j.start.Add(time.Duration(index/3) * time.Second).UTC().Format("2006-01-02T15:04:05.000Z")
}

func TestJobAcceptsHonestExports(t *testing.T) {
	t.Parallel()
	j := newAuditJob(t)
	j.runHonestly(300)
	j.runHonestly(600)
	j.runHonestly(601) // a quiet day has only the export's own entry
	j.run(exporter{IsDown: true}, 1, "no node answers")
	j.runHonestly(900)
	j.runHonestly(901, 2) // the turn of a year
	j.runHonestly(901, 100)
	j.runHonestly(901, 200, 2, 50) // two turns since the last run
}

func TestJobRefusesExportsThatLeaveSomethingOut(t *testing.T) {
	t.Parallel()
	const gapAfterSince = "This copy begins after the earlier one, which ends with entry 299"
	tomorrow := time.Now().UTC().AddDate(0, 0, 1).Format(time.DateOnly)
	j := newAuditJob(t)
	j.runHonestly(300)

	for _, test := range []struct {
		name     string
		exporter exporter
		code     int
		text     string
	}{
		{"one entry after --since", exporter{Range: export.Asked{From: "301"}}, 3, gapAfterSince},
		{"a time after --since", exporter{Range: export.Asked{From: j.timeOf(450)}}, 3, gapAfterSince},
		{"the last entry", exporter{Range: export.Asked{To: "598"}}, 3, "(entry 598) are missing"},
		{"the last minute", exporter{Range: export.Asked{To: j.timeOf(400)}}, 3, "(entry 402) are missing"},
		{"the same as in --since", exporter{Trees: []int64{300}}, 3, "nothing that is newer"},
		{"an unsigned end", exporter{Range: export.Asked{To: tomorrow}}, 3, "proves nothing about the rest"},
		{"the end of a year", exporter{Trees: []int64{400, 9}, Range: export.Asked{From: "400"}}, 3, gapAfterSince},
		{"another cluster's", exporter{Seed: 1}, 4, "the checkpoint is refused"},
		{"damaged", exporter{IsDamaged: true}, 4, "its hash is not the one"},
		{"older than --since", exporter{Trees: []int64{200}, Range: export.Asked{From: "0"}}, 4, "it is older than"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if test.exporter.Trees == nil {
				test.exporter.Trees = []int64{600}
			}
			(&auditJob{T: t, dir: j.dir, start: j.start}).run(test.exporter, test.code, test.text)
		})
	}

	j.runHonestly(600)
}

func TestJobRefusesTheSecondOfTwoExportsWithAGap(t *testing.T) {
	t.Parallel()
	j := newAuditJob(t)
	j.runHonestly(300)
	j.run(exporter{Trees: []int64{600}, Range: export.Asked{From: "400"}}, 3, "are missing")
	j.run(exporter{Trees: []int64{900}, Range: export.Asked{From: "599"}}, 3, "are missing")
}

func TestJobTrustsNothingOnItsFirstDay(t *testing.T) {
	t.Parallel()
	j, trees := newAuditJob(t), []int64{300}
	j.run(exporter{Trees: trees, Range: export.Asked{From: "1"}}, 3, "(entry 1) are missing")
	j.run(exporter{Trees: trees, Range: export.Asked{To: "298"}}, 3, "(entry 298) are missing")
	j.run(exporter{Trees: trees, Start: j.start.Add(-2 * time.Hour)}, 3, "the maximum age is 1h")
	j.run(exporter{Trees: trees, Start: j.start.Add(2 * time.Hour)}, 3, "in the future")
}
