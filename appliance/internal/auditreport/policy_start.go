package auditreport

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/base/policysetting"
)

// startSettings are the weak settings that were in force before the period's first entry.
type startSettings struct {
	Table *table
	// IsLogBeginning is true if there was nothing before. IsWhole is true if Table covers all tenants and the cluster.
	IsLogBeginning, IsWhole bool

	time    time.Time
	tenants []string           // whose whole policy is known
	listed  map[[2]string]bool // by tenant and key
	worst   []weakening        // one more than Warnings shows
}

// beginPeriod takes the period's first entry, or the time of the last one before a period without any.
func (h *policyHistory) beginPeriod(first entryMark) {
	start := &startSettings{
		IsLogBeginning: first.index == 0, IsWhole: h.isWhole, time: time.UnixMilli(first.time),
		listed: map[[2]string]bool{},
		Table: &table{
			ID: "weak-at-start", Title: "Weak settings at the start of the period", room: roomForWeakSettings,
			Columns: []string{"Tenant", "Setting", "Value", "What it means"},
		},
	}

	for _, tenant := range slices.Sorted(maps.Keys(h.policies)) {
		if policy := h.policies[tenant]; policy != nil {
			start.addPolicy(tenant, h.resolve(policy))
		} else {
			start.IsWhole = false
		}
	}
	for _, found := range policysetting.Compare(nil, h.cluster) {
		start.addSetting(wholeSystem, found)
	}

	// A restriction that was lifted is no weaker than the default, but the tenant has once wanted it.
	for _, earlier := range h.Weakenings.list {
		if earlier.end == "" && earlier.easesRestriction() {
			start.addSetting(earlier.tenant, earlier.Weakening)
		}
	}

	h.Start, h.isUnbroken, h.Weakenings = start, true, weakenings{}
}

// easesRestriction is true if the change has lifted or eased a restriction. A permission that it has given is
// found by comparing the policy with the defaults.
func (x *weakening) easesRestriction() bool {
	_, field, isOfRule := policysetting.CutRule(x.Key)
	isRuleDeleted := isOfRule && field == ""
	isRuleSwitchedOff := field == "report_only" && x.After != ""
	switch {
	case isRuleDeleted, isRuleSwitchedOff:
		return true
	case x.IsUnclear:
		return false
	case isOfRule:
		return true
	case x.Weaker == policysetting.IfHigher:
		return x.Default > 0 // so there was a stricter limit than the default
	}
	return x.Weaker == policysetting.IfOff || x.Weaker == policysetting.IfLower || x.Weaker == policysetting.IfRemoved
}

// addPolicy lists the settings that are weaker than their defaults.
func (s *startSettings) addPolicy(tenant string, policy policysetting.Effective) {
	s.tenants = append(s.tenants, tenant)
	for _, found := range policysetting.Compare(nil, policy.WithoutExpired(s.time)) {
		s.addSetting(tenant, found)
	}
}

func (s *startSettings) addSetting(tenant string, found policysetting.Weakening) {
	id := [2]string{tenant, found.Key}
	if s.listed[id] {
		return
	}
	s.listed[id] = true

	value := found.DescribeValue(found.After)
	s.Table.addRow(tenant, found.Key, value, found.Risk)
	if !found.IsUsual {
		s.worst = append(s.worst, weakening{Weakening: found, tenant: tenant})
		slices.SortStableFunc(s.worst, worstFirst)
		s.worst = s.worst[:min(len(s.worst), maxRemarks+1)]
	}
}

// Warnings names the first weak settings that a new installation doesn't have.
func (s *startSettings) Warnings() (warnings []string) {
	for _, x := range s.worst[:min(len(s.worst), maxRemarks)] {
		warnings = append(warnings, fmt.Sprintf("At the start of the period, %s was %s in %s: %s.",
			x.Key, x.DescribeValue(x.After), x.tenant, x.Risk))
	}
	if len(s.worst) > maxRemarks {
		warnings = append(warnings, "There were more weak settings. Question 4 lists them.")
	}
	return warnings
}

// ListKnownTenants names the first tenants whose policies were compared with the defaults.
func (s *startSettings) ListKnownTenants() string {
	if len(s.tenants) > maxRemarks {
		return fmt.Sprintf("%s and %d others", strings.Join(s.tenants[:maxRemarks], ", "), len(s.tenants)-maxRemarks)
	}
	return strings.Join(s.tenants, ", ")
}
