// Package policysetting describes each setting of a tenant's policy once: which direction is weaker, and what an auditor
// is told about that. `connect plan` and the audit report find weakenings with it.
//
//	table.go    the descriptions; a new setting needs a row there
//	values.go   a policy as the log has it, by the names of the API
//	compare.go  the weakenings between two policies; rules.go: those of access rules
//	words.go    values and weakenings for people
//
// The state machine has two lists of its own, because nodes must replay old commands as they were decided:
// machine.OnlyRestrictsPolicy and account.Tightenings. The tests compare them with the descriptions.
package policysetting

import (
	"math"
	"slices"
	"strings"
)

// Setting describes one setting.
type Setting struct {
	// Name is the API's name. That of a field of an access rule is "rules.FIELD".
	Name string

	Weaker Direction
	// Default is the number that applies while the setting is absent. An absent switch is off, and a list is empty.
	Default int
	// FormerDefault is what an absent setting means below LevelOfSafeDefaults: a number, or Off. It is empty if the
	// default is the same at all levels.
	FormerDefault string
	// IsWeakerIfAbsent is true if an absent number also allows something that no number does.
	IsWeakerIfAbsent bool
	// IsAllIfAbsent is true if an absent list stands for all items.
	IsAllIfAbsent bool
	// Risk tells an auditor what a weakening means. It is a sentence without its capital letter and its full stop.
	Risk string

	// IsSetup is true if the setting describes an installation, such as its addresses. Its first value is no weakening.
	IsSetup bool
	// IsUsual is true if a new installation has the weaker value.
	IsUsual bool
	// IsGrave is true if the weaker value can let somebody take over accounts or the system, or skip the second factor.
	IsGrave bool

	Access Access
}

// LevelOfSafeDefaults is the feature level that has replaced each FormerDefault.
const LevelOfSafeDefaults = 10

// Off is the FormerDefault of a switch that is always on from LevelOfSafeDefaults.
const Off = "off"

// Direction says which change makes a setting weaker.
type Direction int

// The directions.
const (
	InvalidDirection Direction = iota
	IfOn
	IfOff
	IfHigher // a number, or the number of accounts in a summary
	IfLower
	IfLater   // a time; an absent one is the earliest
	IfOlder   // a version
	IfAdded   // an item of a list
	IfRemoved // likewise
	IfChanged // each change can be a weakening
	Never
)

// Access says whether a change of a setting can let somebody in to an application whom the old value refuses.
type Access int

// The effects on access.
const (
	// MayOpenAll is for settings of which each change may open all applications, unless it tightens a switch.
	MayOpenAll Access = iota
	// MayOpenAllIfOff is for a switch that refuses more sign-ins while it is on, although it has other risks then.
	MayOpenAllIfOff
	// MayOpenByRules is for settings that are compared for each application.
	MayOpenByRules
	// OpensNothing is for settings that decide no sign-in.
	OpensNothing
)

// unlimited is the Default of a limit that doesn't apply while it is absent.
const unlimited = math.MaxInt32

// ListTenantSettings returns the descriptions of a tenant's settings, including the fields of access rules.
func ListTenantSettings() []Setting { return slices.Concat(tenantSettings, ruleFields) }

// Find returns the description for a key of Values, such as "browser_days", "groups.staff" or "rules.vpn.deny". For an
// unknown key, it returns one that treats each change as a possible weakening, and false.
func Find(key string) (Setting, bool) {
	name, rest, _ := strings.Cut(key, ".")
	if _, field, isOfRule := strings.Cut(rest, "."); isOfRule && name == "rules" {
		name = "rules." + field
	}

	for _, table := range [][]Setting{tenantSettings, ruleFields, clusterSettings} {
		if i := slices.IndexFunc(table, func(s Setting) bool { return s.Name == name }); i >= 0 {
			return table[i], true
		}
	}
	return Setting{Name: name, Weaker: IfChanged, Risk: "this program doesn't know the setting; get a newer one"}, false
}

// MayOpenEverything reports whether a change of the setting may let somebody in to any application. isOn is the new
// value of a switch.
func (s Setting) MayOpenEverything(isOn bool) bool {
	switch {
	case s.Access == MayOpenByRules, s.Access == OpensNothing:
		return false
	case s.Access == MayOpenAllIfOff, s.Weaker == IfOff:
		return !isOn
	case s.Weaker == IfOn:
		return isOn
	}
	return true
}
