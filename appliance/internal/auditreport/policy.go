package auditreport

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/policysetting"
	"strongroom.internal/cluster/audit"
)

// policyChanges answers who has changed which setting, and who has approved it.
type policyChanges struct {
	Table    *table
	Meanings map[string]string // of the settings in Table
	// Recording says what the last policy of each of the first tenants lets the report know.
	Recording map[string]recording
	// stored is a set-policy whose changes may follow. Before feature level 6 none do, and it is compared with the one before.
	stored   *event
	policies audit.Recent[string] // the detail of each tenant's last set-policy
}

// settingMeanings has a line for each setting: its name, a tab, and the API's documentation.
//
//go:embed settings.tsv
var settingMeanings string

const unsetValue = policysetting.Absent

// change is one setting with its values as JSON.
type change struct{ setting, before, after string }

// recording is the part of a policy that decides what is recorded.
type recording struct {
	Entry         int64 `json:"-"`
	LogCountries  bool  `json:"log_countries"`
	KeepNamesDays int   `json:"keep_names_days"`
}

// maxRemarks bounds the warnings, and the tenants whose recording is shown.
const maxRemarks = 10

func newPolicyChanges() *policyChanges {
	return &policyChanges{Meanings: map[string]string{}, Recording: map[string]recording{}, Table: newEventTable(table{
		ID: "policy", Title: "Changes of a tenant's policy", room: roomForPolicy,
		Columns: []string{"Tenant", "Setting", "Before", "After", "Proposed by", "Approved by", "Proposal"},
	})}
}

func (p *policyChanges) add(e *event) {
	if !e.hasSucceeded() {
		return
	}
	if e.Operation == audit.OpChangePolicy {
		p.stored = nil
		p.addRow(e, parseChange(e.Detail))
		return
	}
	p.finish()
	p.stored = new(*e)
	_, isShown := p.Recording[e.Tenant]
	if r := (recording{Entry: e.Index}); (isShown || len(p.Recording) < maxRemarks) && json.Unmarshal([]byte(e.Detail), &r) == nil {
		p.Recording[e.Tenant] = r
	}
}

// parseChange reads "NAME: OLD -> NEW". A value can have an arrow of its own, so the old one is read as JSON.
func parseChange(line string) change {
	setting, values, _ := strings.Cut(line, ": ")
	before, after, _ := strings.Cut(values, " -> ")
	var old json.RawMessage
	if json.NewDecoder(strings.NewReader(values)).Decode(&old) == nil {
		before, after = string(old), strings.TrimPrefix(values, string(old)+" -> ")
	}
	return change{setting, before, after}
}

// finish lists the changes of a set-policy that no change-policy has followed.
func (p *policyChanges) finish() {
	if e := p.stored; e != nil {
		for _, c := range comparePolicies(p.policies.Get(e.Tenant), e.Detail) {
			p.addRow(e, c)
		}
		p.policies.Put(e.Tenant, e.Detail)
		p.stored = nil
	}
}

func comparePolicies(oldJSON, newJSON string) (changes []change) {
	old, next := policysetting.Parse([]byte(oldJSON)), policysetting.Parse([]byte(newJSON))
	if next == nil {
		return []change{{notRecorded + ": an older release has cut this policy short", notRecorded, notRecorded}}
	}
	if old == nil {
		return []change{{"the whole policy", notRecorded, newJSON}}
	}
	settings := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(next))
	slices.Sort(settings)
	for _, setting := range slices.Compact(settings) {
		if before, after := old[setting], next[setting]; before != after {
			changes = append(changes, change{setting, cmp.Or(before, unsetValue), cmp.Or(after, unsetValue)})
		}
	}
	if changes == nil {
		return []change{{setting: "no setting differs"}}
	}
	return changes
}

func (p *policyChanges) addRow(e *event, c change) {
	p.Table.addEvent(e, func() []string {
		maps.Copy(p.Meanings, findMeanings(c.setting))
		before, after := c.describeValues()
		return []string{e.Tenant, c.setting, before, after, cmp.Or(e.proposer, e.client), cmp.Or(e.approvers, notRecorded), e.proposal}
	})
}

func (c change) describeValues() (before, after string) {
	switch {
	case c.setting == "officers":
		return c.describeOfficers()
	case c.after == "true":
		return "off", "on"
	case c.before == "true":
		return "on", "off"
	case c.before == unsetValue:
		return "the default", c.after
	case c.after == unsetValue:
		return c.before, "the default"
	}
	return c.before, c.after
}

// describeOfficers names the officers without their keys, and says who differs.
func (c change) describeOfficers() (before, after string) {
	var old, next []string
	errOld, errNext := json.Unmarshal([]byte(c.before), &old), json.Unmarshal([]byte(c.after), &next)
	if errOld != nil && c.before != unsetValue || errNext != nil && c.after != unsetValue {
		return c.before, c.after
	}
	describe := func(officers, others []string, differing string) string {
		if len(officers) == 0 {
			return "the default"
		}
		text := fmt.Sprintf("%d in all: %s", len(officers), listOfficers(officers, nil))
		if names := listOfficers(officers, others); names != "" && len(others) > 0 {
			text += ". " + differing + ": " + names
		}
		return text
	}
	return describe(old, next, "Removed, or changed in keys or account"), describe(next, old, "Added, or changed in keys or account")
}

func listOfficers(lines, without []string) string {
	var names []string
	for _, line := range lines {
		if name, _, _ := strings.Cut(line, " "); !slices.Contains(without, line) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}
