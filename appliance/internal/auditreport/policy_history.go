package auditreport

import (
	"maps"
	"strings"

	"strongroom.internal/appliance/internal/base/policysetting"
	"strongroom.internal/cluster/audit"
)

// policyHistory follows the settings through all entries that are read, and finds their weakenings. Nodes log a policy
// only when it is set. So it is known from then until entries are missing.
type policyHistory struct {
	Weakenings weakenings
	Start      *startSettings // nil before the period

	policies map[string]policysetting.Values // by tenant; nil if it isn't known
	cluster  policysetting.Effective         // an empty value is known to be the default
	// isWhole is true if no entry is missing so far. Whatever policies and cluster lack then has its default.
	isWhole bool
	// isUnbroken is true if no entry is missing since the period's first.
	isUnbroken bool
	// hasSafeDefaults is true once an entry has shown policysetting.LevelOfSafeDefaults.
	hasSafeDefaults bool

	next    entryMark // the index after the last entry, and that entry's time
	pending *policyUpdate
}

// policyUpdate is a set-policy entry, with the change-policy entries that have followed it so far.
type policyUpdate struct {
	tenant  string
	entry   entryMark
	policy  policysetting.Values // nil if it was cut short
	changes []loggedChange
}

type loggedChange struct {
	change
	entry entryMark
}

// entryMark identifies an entry for the reader.
type entryMark struct {
	index, time int64
	approvers   string
}

func markEntry(e *event) entryMark { return entryMark{e.Index, e.Time, e.describeApprovers()} }

func (m entryMark) String() string { return formatNumber(m.index) + " of " + formatTime(m.time) }

// maxPolicies bounds the tenants whose policies are followed, and maxChanges the changes of one policy.
const (
	maxPolicies = 1000
	maxChanges  = 10_000
)

func newPolicyHistory() *policyHistory {
	return &policyHistory{
		policies: map[string]policysetting.Values{}, cluster: policysetting.Effective{}, isWhole: true,
	}
}

// add takes each event up to the end of the period.
func (h *policyHistory) add(e *event, isInPeriod bool) {
	if e.Index > h.next.index {
		h.forget()
	}
	mark := markEntry(e)
	h.next = entryMark{index: e.Index + 1, time: e.Time}

	if !isInPeriod && e.kind == audit.KindPolicy {
		h.Weakenings.dropEnded()
	}
	if isInPeriod && h.Start == nil {
		h.finishUpdate()
		h.beginPeriod(mark)
	}

	switch {
	case e.Operation == audit.OpContinueDetail, e.Operation == audit.OpCountRefusals: // they can be among the changes
	case e.Operation == audit.OpChangePolicy && e.hasSucceeded():
		h.addChange(e.Tenant, loggedChange{parseChange(e.Detail), mark})
	case e.kind == audit.KindPolicy && e.hasSucceeded():
		h.finishUpdate()
		h.pending = &policyUpdate{tenant: e.Tenant, entry: mark, policy: policysetting.Parse([]byte(e.Detail))}
	default:
		h.finishUpdate()
		h.addClusterChange(e)
		if parseRaisedLevel(e) >= policysetting.LevelOfSafeDefaults {
			h.hasSafeDefaults = true
			h.Weakenings.endFormerDefaults(mark)
		}
	}
}

// resolve returns the settings of a whole policy, with the defaults of the present feature level.
func (h *policyHistory) resolve(policy policysetting.Values) policysetting.Effective {
	if h.hasSafeDefaults {
		return policy.Resolve()
	}
	return policy.ResolveBelowSafeDefaults()
}

// forget is for missing entries, which may have changed anything.
func (h *policyHistory) forget() {
	h.isUnbroken = false // so the pending update may lack changes
	h.finishUpdate()

	h.isWhole = false
	clear(h.policies)
	clear(h.cluster)
	if h.Start == nil {
		h.Weakenings = weakenings{}
	}
}

// finish is for the end of the entries, which may be amid the changes of a policy.
func (h *policyHistory) finish() {
	h.isUnbroken = false
	h.finishUpdate()

	if h.Start == nil {
		h.isWhole = h.isWhole && h.next.index > 0 // without any entry, nothing shows where the log begins
		h.beginPeriod(h.next)
	}
}

func (h *policyHistory) addChange(tenant string, c loggedChange) {
	update := h.pending
	if update != nil && update.tenant == tenant && update.policy != nil && len(update.changes) < maxChanges {
		update.changes = append(update.changes, c)
		return
	}

	// The whole policy is outside the export or the period, or was cut short.
	h.finishUpdate()
	old := policysetting.Values{c.setting: c.before}.Resolve()
	next := policysetting.Values{c.setting: c.after}.Resolve()
	h.Weakenings.follow(tenant, policysetting.Effective{c.setting: next[c.setting]}, c.entry)
	for _, found := range policysetting.CompareParts(old, next) {
		h.Weakenings.add(weakening{Weakening: found, tenant: tenant, entry: c.entry})
	}

	if policy := h.findPolicy(tenant); policy != nil {
		policy[c.setting] = c.after
		h.storePolicy(tenant, policy)
	}
}

// findPolicy returns nil if the tenant's policy isn't known.
func (h *policyHistory) findPolicy(tenant string) policysetting.Values {
	policy, isSet := h.policies[tenant]
	if !isSet && h.isWhole {
		return policysetting.Values{}
	}
	return policy
}

func (h *policyHistory) storePolicy(tenant string, policy policysetting.Values) {
	if _, isSet := h.policies[tenant]; !isSet && len(h.policies) == maxPolicies {
		h.isWhole, h.isUnbroken = false, false
		return
	}
	h.policies[tenant] = policy
}

// finishUpdate compares the pending policy with the one before it.
func (h *policyHistory) finishUpdate() {
	update := h.pending
	if update == nil {
		return
	}
	h.pending = nil
	h.hasSafeDefaults = h.hasSafeDefaults || update.policy.IsOfSafeDefaults()

	old := h.findPolicy(update.tenant)
	if old == nil && len(update.changes) > 0 {
		old = update.undoChanges()
		if _, wasSet := h.policies[update.tenant]; h.isUnbroken && !wasSet {
			h.Start.addPolicy(update.tenant, h.resolve(old))
		}
	}
	h.storePolicy(update.tenant, update.policy)

	uncompared := weakening{Weakening: uncomparedPolicy, tenant: update.tenant, entry: update.entry}
	if update.policy == nil {
		h.Weakenings.loseTrack(update.tenant, update.entry)
		h.Weakenings.add(uncompared)
		return
	}

	before, after := h.resolve(update.addSecondFactor(old)), h.resolve(update.policy)
	h.Weakenings.followAll(update.tenant, after, update.findEntry)
	if old == nil {
		h.Weakenings.add(uncompared)
	}
	for _, found := range policysetting.Compare(before, after) {
		if old == nil {
			found.Before, found.IsUnclear = notRecorded, true
		}
		h.Weakenings.add(weakening{
			Weakening: found, tenant: update.tenant, entry: update.findEntry(found.Key),
			isRoutine: found.IsUsual && len(before) == 0,
		})
	}
}

// uncomparedPolicy is for a policy of release 1.7 or earlier, which logged no changes.
var uncomparedPolicy = policysetting.Weakening{
	Key: "the whole policy", Before: notRecorded, After: "a new one", IsUnclear: true,
	Setting: policysetting.Setting{Risk: "one of the two policies is cut short, or isn't in the exports"},
}

// undoChanges returns the policy before the update.
func (u *policyUpdate) undoChanges() policysetting.Values {
	old := maps.Clone(u.policy)
	for _, c := range u.changes {
		old[c.setting] = c.before
	}
	return old
}

// addSecondFactor returns the old policy with the second_factor that was in force. A policy from before that setting
// lacks it, although its enrolment grace period has made it required.
func (u *policyUpdate) addSecondFactor(old policysetting.Values) policysetting.Values {
	for _, c := range u.changes {
		if old != nil && c.setting == policysetting.SecondFactor {
			old = maps.Clone(old)
			old[c.setting] = c.before
		}
	}
	return old
}

// findEntry returns the entry that has changed a key, or else that of the whole policy.
func (u *policyUpdate) findEntry(key string) entryMark {
	for _, c := range u.changes {
		if c.setting == key || strings.HasPrefix(c.setting, key+".") {
			return c.entry
		}
	}

	whole := u.entry
	if len(u.changes) > 0 { // only the changes name the approvers
		whole.approvers = u.changes[0].entry.approvers
	}
	return whole
}
