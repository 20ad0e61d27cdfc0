package auditreport

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/export"
)

// verdict is what is known about an export once it is verified.
type verdict struct {
	*export.Report
	Command     *Command
	Selected    int64 // entries that pass the filters
	HasCutLists bool
	policyText  string
	restores    []int64 // entries that begin an epoch
}

func (v *verdict) count(e *event, isSelected bool) {
	if isSelected {
		v.Selected++
	}
	if e.Operation == audit.OpBeginEpoch {
		v.restores = append(v.restores, e.Index)
	}
}

// ListGaps says why entries of the period may be missing. It is empty if none can be.
func (v *verdict) ListGaps() (gaps []string) {
	if v.ReachesTo != "" {
		gaps = append(gaps, fmt.Sprintf("The export reaches only to %s UTC, and proves nothing about the rest of the period. "+
			"Ask for an export that is made after the period.", reformatTime(v.ReachesTo)))
	}
	for _, tree := range v.Trees {
		// The lost entries followed the tree's last one. That can be the period's last entry, with the restore after the period.
		if end := tree.First + tree.Size; tree.Lost > 0 && v.From <= end && end <= v.To {
			gaps = append(gaps, fmt.Sprintf("At least %d entries that followed entry %d are lost.", tree.Lost, end-1))
		}
	}
	for _, index := range v.restores {
		gaps = append(gaps, fmt.Sprintf("At entry %d, the system was restored from a backup. Whatever happened after that backup was made "+
			"and before the restore is not in the log.", index))
	}
	return gaps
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
	line := fmt.Sprintf("strongroom-verify report %q --policy %q", filepath.Base(c.Export), filepath.Base(c.Policy))
	if c.Follow != "" {
		line += fmt.Sprintf(" --follow %q", filepath.Base(c.Follow))
	}
	if c.Names != "" {
		line += fmt.Sprintf(" --names %q", filepath.Base(c.Names))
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
