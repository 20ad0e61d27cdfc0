package access

import (
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// Application is what somebody signs in to, as a connector's configuration describes it. Each group is a directory.NormalGroup.
type Application struct {
	Name           string   // as rules name it
	ShownName      string   // as people know it; may be empty
	Methods        []string // that it can take, as rules name them
	IgnoresAddress bool     // it doesn't learn the person's address
	CanWaive       bool     // its password is checked, and nobody takes its answer for a second factor
	WaiverGroup    string   // only its members are waived; empty: all whom the policy lists
	// CanBeExempt says that only the rules that name it hold while its connector's key is exempt.
	CanBeExempt bool
	// CanChangeAccount says that people can enrol, or change an expired password, while they sign in to it.
	CanChangeAccount bool
	// CanEnrol says that a newcomer's password gets them a first factor while they sign in to it.
	CanEnrol bool

	Origin          string // of the page that asks for passkeys; empty: unknown
	PasswordChecker PasswordChecker
	NeedsReceipts   bool // also for codes. A receipt is bound to its sign-in by a passkey challenge

	AllowedGroups []string // empty: everybody
	// RequiredGroups must exist: the application is told of groups, and may restrict by them.
	RequiredGroups  []directory.GroupSetting
	AttributeGroups []AttributeGroup
	// CheckGroupList says why the list of a person's groups can't be sent to it; nil if it gets no list.
	CheckGroupList func(Request) error `json:"-"`
}

// AttributeGroup is a group that picks the attributes of a RADIUS answer. The first one that has the person counts.
type AttributeGroup struct {
	Group string
	// Restricts is nil if the configuration doesn't say. Then whoever might gain from a guess is refused.
	Restricts *bool
}

// The methods that applications can take.
var (
	CodeMethods = []string{wire.MethodOTP, wire.MethodPhone, wire.MethodBackupCode}
	WebMethods  = slices.Clip(append([]string{wire.MethodPasskey}, CodeMethods...))
)

// obeysRule reports whether a rule of a list is for this application.
func (a Application) obeysRule(list *wire.AccessRules, rule *wire.Rule) bool {
	if len(rule.Applications) == 0 {
		return !a.CanBeExempt || list.BindsCaller
	}
	return isRuleFor(rule, a.Name)
}

// ListSkippedRules names the rules for all applications that don't hold here, because the connector's key is exempt.
func (a Application) ListSkippedRules(list *wire.AccessRules) (names []string) {
	for _, rule := range list.Rules {
		if isRuleFor(&rule, a.Name) && !a.obeysRule(list, &rule) {
			names = append(names, rule.Name)
		}
	}
	return names
}

// HasMethodRules reports whether a rule limits anybody's methods at this application.
func (a Application) HasMethodRules(list *wire.AccessRules) bool {
	return slices.ContainsFunc(list.Rules, func(rule wire.Rule) bool {
		return len(rule.Methods) > 0 && !rule.ReportOnly && a.obeysRule(list, &rule)
	})
}

// ListGroupSettings lists all groups that the application's own settings name.
func (a Application) ListGroupSettings() (settings []directory.GroupSetting) {
	for _, group := range a.AllowedGroups {
		settings = append(settings, directory.GroupSetting{Key: a.Name + ": allowed_groups", Group: group, Use: directory.GivesRights})
	}
	for _, group := range a.AttributeGroups {
		setting := directory.GroupSetting{Key: a.Name + ": groups", Group: group.Group, Use: directory.GivesRights}
		if group.Restricts == nil {
			setting.Use = directory.MayRestrict
		} else if *group.Restricts {
			setting.Use = directory.Restricts
		}
		settings = append(settings, setting)
	}
	return append(settings, a.RequiredGroups...)
}

// WarnOfMisspellings names the rules that seem meant for one of these applications, and miss it. Any other name may be that of another
// connector's application.
func WarnOfMisspellings(list *wire.AccessRules, applications []Application) (warnings []string) {
	for _, rule := range list.Rules {
		for _, a := range applications {
			isMisspelt := func(name string) bool {
				name = strings.TrimSpace(name)
				isSame := func(known string) bool { return strings.EqualFold(name, known) }
				return isSame(a.Name) || isSame(a.ShownName) || isSame(strings.ReplaceAll(a.Name, "-", " "))
			}
			if i := slices.IndexFunc(rule.Applications, isMisspelt); i >= 0 && !isRuleFor(&rule, a.Name) {
				warnings = append(warnings, fmt.Sprintf("the rule %s doesn't hold for %q, because it has %q: write the id exactly", rule.Name, a.Name, rule.Applications[i]))
			}
		}
	}
	return warnings
}

// checkAllowedGroups returns the zero Refusal if the person passes.
func (f facts) checkAllowedGroups() Refusal {
	allowed := f.application.AllowedGroups
	findGroup := func(standing directory.Standing) int {
		return slices.IndexFunc(allowed, func(group string) bool { return f.standings[group] == standing })
	}
	if len(allowed) == 0 || findGroup(directory.Member) >= 0 {
		return Refusal{}
	}
	if i := findGroup(directory.GroupMissing); i >= 0 {
		return refuseForMissingGroup("allowed_groups", allowed[i])
	}
	if findGroup(directory.RestrictedOnly) >= 0 {
		return Refusal{Cause: NotAllowed, Reason: "the person is in one of allowed_groups, " + withoutRights}
	}
	return Refusal{Cause: NotAllowed, Reason: "the person is in none of allowed_groups"}
}

func (f facts) checkRequiredGroups() Refusal {
	for _, setting := range f.application.RequiredGroups {
		switch f.standings[setting.Group] {
		case directory.GroupMissing:
			return refuseForMissingGroup(setting.Key, setting.Group)
		case directory.MembersHidden:
			return refuseForHiddenMembers(setting.Key, setting.Group)
		}
	}
	return Refusal{}
}

// pickAttributeGroup returns no group if the gateway's own attributes count.
func (f facts) pickAttributeGroup() (group string, _ Refusal) {
	for _, g := range f.application.AttributeGroups {
		switch standing := f.standings[g.Group]; {
		case standing == directory.Member:
			return g.Group, Refusal{}
		case standing == directory.NotMember, g.Restricts != nil && !*g.Restricts:
		case standing == directory.GroupMissing:
			return "", refuseForMissingGroup("groups", g.Group)
		case standing == directory.MembersHidden: // its attributes may also give a stranger rights
			return "", refuseForHiddenMembers("groups", g.Group)
		case g.Restricts == nil:
			return "", Refusal{Cause: BrokenGroup, Reason: fmt.Sprintf("groups: the person is in %q, %s: set the key restricts there", g.Group, withoutRights)}
		default:
			return g.Group, Refusal{}
		}
	}
	return "", Refusal{}
}

func refuseForMissingGroup(key, group string) Refusal {
	return Refusal{Cause: BrokenGroup, Reason: fmt.Sprintf("%s: the directory lacks %q", key, group)}
}

func refuseForHiddenMembers(key, group string) Refusal {
	return Refusal{Cause: BrokenGroup, Reason: fmt.Sprintf("%s: the directory shows no members of %q", key, group)}
}
