package auditreport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/policysetting"
)

// weakenings are the changes of settings that an auditor should ask about, with what became of them.
type weakenings struct {
	list    []weakening
	leftOut int64
}

type weakening struct {
	policysetting.Weakening
	tenant    string
	entry     entryMark
	end       string // empty while the setting keeps its value
	ruleGone  string // for a rule that was made report_only: the entry since which there is no rule of its name
	isRoutine bool   // each new installation does it
}

// maxWeakenings bounds the weakenings that are followed. Further ones are only counted.
const maxWeakenings = 2000

func (w *weakenings) add(found weakening) {
	if len(w.list) == maxWeakenings {
		w.leftOut++
		return
	}
	w.list = append(w.list, found)
}

// dropEnded makes room before the period.
func (w *weakenings) dropEnded() {
	w.list = slices.DeleteFunc(w.list, func(x weakening) bool { return x.end != "" })
}

// follow takes new values of some of a tenant's settings.
func (w *weakenings) follow(tenant string, values policysetting.Effective, entry entryMark) {
	w.visitStanding(tenant, func(x *weakening) {
		if value, isSet := values[x.Key]; isSet {
			x.follow(value, func(string) entryMark { return entry })
		}
	})
}

// followAll takes a tenant's whole new policy.
func (w *weakenings) followAll(tenant string, policy policysetting.Effective, findEntry func(key string) entryMark) {
	w.visitStanding(tenant, func(x *weakening) {
		if ruleKey, field, isOfRule := policysetting.CutRule(x.Key); isOfRule {
			x.followRule(ruleKey, field, policy, findEntry)
		} else {
			x.follow(policy[x.Key], findEntry)
		}
	})
}

// loseTrack is for a new policy that can't be read.
func (w *weakenings) loseTrack(tenant string, entry entryMark) {
	w.visitStanding(tenant, func(x *weakening) { x.end = "Not known from entry " + entry.String() })
}

// endFormerDefaults takes the entry that has raised the feature level to that of the safe defaults.
func (w *weakenings) endFormerDefaults(entry entryMark) {
	for i := range w.list {
		if x := &w.list[i]; x.end == "" && x.EndsWithSafeDefaults() {
			x.end = "Ended by entry " + entry.String() + ", which has made the safeguard the default for every tenant"
		}
	}
}

func (w *weakenings) visitStanding(tenant string, visit func(*weakening)) {
	for i := range w.list {
		if x := &w.list[i]; x.tenant == tenant && x.end == "" {
			visit(x)
		}
	}
}

func (x *weakening) follow(value string, findEntry func(key string) entryMark) {
	switch value {
	case x.After:
	case x.Before:
		x.end = "Undone by entry " + findEntry(x.Key).String()
	default:
		x.end = "Changed again by entry " + findEntry(x.Key).String()
	}
}

// followRule is follow for an access rule or one of its fields. The fields of a deleted rule are absent like those that
// have their defaults, but the deletion undoes nothing.
func (x *weakening) followRule(
	ruleKey, field string, policy policysetting.Effective, findEntry func(key string) entryMark,
) {
	exists := policy[ruleKey] != ""
	isSwitchedOff := field == "report_only" && x.After != ""
	switch {
	case field == "" && exists:
		x.end = "A rule of this name was added by entry " + findEntry(ruleKey).String()
	case field == "":
	case exists:
		x.ruleGone = ""
		x.follow(policy[x.Key], findEntry)
	case isSwitchedOff: // it still refuses nobody
		x.ruleGone = cmp.Or(x.ruleGone, describeRuleGone(findEntry(ruleKey)))
	default:
		x.end = describeRuleGone(findEntry(ruleKey))
	}
}

func describeRuleGone(entry entryMark) string {
	return "The rule was deleted or renamed by entry " + entry.String()
}

func (x *weakening) describeEnd() string {
	return cmp.Or(x.end, x.ruleGone, "Still set at the end of this report")
}

// Warnings describes the worst weakenings. Among equals, those that are still set come first.
func (w *weakenings) Warnings() []string {
	var standing, ended []weakening
	for _, x := range w.list {
		switch {
		case x.isRoutine:
		case x.end == "":
			standing = append(standing, x)
		default:
			ended = append(ended, x)
		}
	}

	all := slices.Concat(standing, ended)
	slices.SortStableFunc(all, worstFirst)
	shown := min(len(all), maxRemarks)
	var warnings []string
	for _, x := range all[:shown] {
		warnings = append(warnings, fmt.Sprintf("In %s, entry %s changed %s. %s %s.",
			x.tenant, x.entry, x.DescribeChange(), x.DescribeRisk(), x.describeEnd()))
	}

	if more := int64(len(all)-shown) + w.leftOut; more > 0 {
		warnings = append(warnings,
			fmt.Sprintf("Further such changes: %d%s. Question 4 lists them.", more, nameSettings(all[shown:])))
	}
	return warnings
}

func worstFirst(a, b weakening) int { return policysetting.WorstFirst(a.Weakening, b.Weakening) }

// nameSettings continues a sentence with each setting's name once, so that many small changes can't hide a grave one.
func nameSettings(list []weakening) string {
	var names []string
	for _, x := range list {
		if _, isKnown := policysetting.Find(x.Key); isKnown {
			names = append(names, x.Name)
		}
	}
	if names == nil {
		return ""
	}

	slices.Sort(names)
	return ", which concern " + strings.Join(slices.Compact(names), ", ")
}

func (w *weakenings) makeTable() *table {
	t := newEventTable(table{
		ID: "weakenings", Title: "Changes that weaken a setting, or may do so", room: roomForWeakenings,
		Columns: []string{"Tenant", "Setting", "Before", "After", "What it means", "Approved by", "Afterwards"},
	})
	for _, x := range w.list {
		t.addRow(formatNumber(x.entry.index), formatTime(x.entry.time), x.tenant, x.Key,
			x.DescribeValue(x.Before), x.DescribeValue(x.After), x.DescribeRisk(), x.entry.approvers, x.describeEnd())
	}
	t.LeftOut += w.leftOut
	return t
}
