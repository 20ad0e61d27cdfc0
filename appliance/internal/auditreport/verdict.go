package auditreport

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/cluster/audit/export"
)

// verdict is what is known about the exports once they are verified.
type verdict struct {
	*export.Report
	Command     *Command
	Selected    int64 // entries that pass the filters
	HasCutLists bool
	policyText  string
}

// HasAnswers is false if all entries of the period may be missing. Counts of zero would then look like answers.
func (v *verdict) HasAnswers() bool { return v.Complete || v.Entries > 0 }

// DescribePeriod names both ends of the period.
func (v *verdict) DescribePeriod() string {
	describe := func(bound, ifOpen string) string {
		if _, err := strconv.ParseInt(bound, 10, 64); err == nil {
			return "entry " + bound
		}
		return cmp.Or(bound, ifOpen)
	}
	return describe(v.Asked.From, "the beginning of the log") + " to " +
		describe(v.Asked.To, cmp.Or(reformatTime(v.LastTime), "its end"))
}

// Newest is the tree whose checkpoint covers the export.
func (v *verdict) Newest() export.TreeReport { return v.Trees[len(v.Trees)-1] }

// ListSignerKeys returns the key of each signer, as the policy file has it.
func (v *verdict) ListSignerKeys() (keys []string) {
	signed := v.Newest().Signed
	for line := range strings.Lines(v.policyText) {
		switch f := strings.Fields(line); {
		case len(f) >= 3 && f[0] == "witness" && slices.Contains(signed, f[1]):
			keys = append(keys, f[1]+": "+f[2])
		case len(f) >= 2 && f[0] == "log" && len(signed) == 0:
			keys = append(keys, f[1])
		}
	}
	return keys
}

// LastIndex is that of the period's last entry.
func (v *verdict) LastIndex() int64 { return v.To - 1 }

// CommandLine makes a report of the same files, if --out is added.
func (v *verdict) CommandLine() string {
	c := v.Command
	line := "strongroom-verify report"
	for _, path := range c.listExports() {
		line += fmt.Sprintf(" %q", filepath.Base(path))
	}
	line += fmt.Sprintf(" --policy %q", filepath.Base(c.Policy))
	if c.Since != "" {
		line += fmt.Sprintf(" --since %q", filepath.Base(c.Since))
	}
	if c.Follow != "" {
		line += fmt.Sprintf(" --follow %q", filepath.Base(c.Follow))
	}
	for _, path := range c.listNamesPaths() {
		line += fmt.Sprintf(" --names %q", filepath.Base(path))
	}
	if from := c.Filter.Range.From; from != "" {
		line += " --from " + from
	}
	if to := c.Filter.Range.To; to != "" {
		line += " --to " + to
	}
	return line
}

func formatTime(milli int64) string { return time.UnixMilli(milli).UTC().Format(time.DateTime) }

func formatDay(milli int64) string { return time.UnixMilli(milli).UTC().Format(time.DateOnly) }

// reformatTime writes an RFC 3339 time as the report does. Other text stays as it is.
func reformatTime(text string) string {
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return formatTime(at.UnixMilli())
	}
	return text
}

// DescribeDoubt says why the command fails although the period is complete, or returns "".
func (v verdict) DescribeDoubt() string {
	if err := v.Check(); v.Complete && err != nil {
		return err.Error()
	}
	return ""
}
