package policysetting

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Weakening is a change that makes a setting weaker, or may do so.
type Weakening struct {
	Key           string
	Before, After string // as in Effective
	// IsUnclear is true if the values don't show whether the change is weaker or stricter.
	IsUnclear bool
	Setting
}

// WorstFirst orders weakenings by their harm: the grave ones, then the other sure ones, and then the unclear ones.
func WorstFirst(a, b Weakening) int { return cmp.Compare(a.rankHarm(), b.rankHarm()) }

func (w Weakening) rankHarm() int {
	switch {
	case w.IsUnclear:
		return 2
	case w.IsGrave:
		return 0
	}
	return 1
}

// verdict is the direction of one change.
type verdict int

const (
	notWeaker verdict = iota
	weaker
	unclear
)

func weakerIf(condition bool) verdict {
	if condition {
		return weaker
	}
	return notWeaker
}

// Compare lists the weakenings between two whole policies, sorted by key. If old is empty, it lists the settings of
// next that are weaker than their defaults.
func Compare(old, next Effective) (found []Weakening) {
	old = old.withRuleNamesOf(next)
	for _, key := range listChangedKeys(old, next) {
		setting, _ := Find(key)
		if len(old) == 0 && setting.IsSetup {
			continue
		}
		if v := setting.judgeInPolicy(key, old, next); v != notWeaker {
			found = append(found, Weakening{key, old[key], next[key], v == unclear, setting})
		}
	}
	return found
}

// CompareParts is Compare for some settings of policies whose other settings aren't known.
func CompareParts(old, next Effective) (found []Weakening) {
	for _, key := range listChangedKeys(old, next) {
		setting, _ := Find(key)
		v := setting.judge(old[key], next[key])
		if strings.Contains(key, ".") || key == "officers" { // these depend on other settings
			v = unclear
		}
		if setting.hasFormerNumber() && (old[key] == "" || next[key] == "") { // it depends on the feature level
			v = unclear
		}
		if v != notWeaker {
			found = append(found, Weakening{key, old[key], next[key], v == unclear, setting})
		}
	}
	return found
}

func listChangedKeys(old, next Effective) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(next))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return old[key] == next[key] })
}

// judgeInPolicy is judge with the exceptions that depend on the rest of a policy.
func (s Setting) judgeInPolicy(key string, old, next Effective) verdict {
	isAdded, isRemoved := old[key] == "", next[key] == ""
	isListedOnly := next["listed_only"] != ""
	switch {
	case strings.HasPrefix(key, "rules."):
		return s.judgeRule(key, old, next)
	case s.Name == "groups" && (isAdded || isRemoved): // a group that only one policy has matters only through a rule
		return notWeaker
	case s.Name == "officers" && (isAdded || isRemoved): // without officers, the operators take their place
		return unclear
	case s.Name == "minimum_versions" && isListedOnly && (isAdded || isRemoved):
		return weakerIf(isAdded && old["listed_only"] != "")
	}
	return s.judge(old[key], next[key])
}

// judge compares two different values. An absent one is empty.
func (s Setting) judge(before, after string) verdict {
	switch s.Weaker {
	case IfOn:
		return weakerIf(after != "")
	case IfOff:
		return weakerIf(after == "")
	case IfHigher, IfLower:
		return s.judgeNumbers(before, after)
	case IfLater:
		return judgeTimes(before, after)
	case IfOlder:
		return judgeVersions(before, after)
	case IfAdded:
		return s.judgeGrowth(before, after)
	case IfRemoved:
		return s.judgeGrowth(after, before)
	case Never:
		return notWeaker
	}
	return unclear
}

func (s Setting) judgeNumbers(before, after string) verdict {
	old, isOldValid := s.parseNumber(before)
	next, isNextValid := s.parseNumber(after)
	isSummary := strings.HasPrefix(after, `"`)
	switch {
	case !isOldValid || !isNextValid:
		return unclear
	case s.Weaker == IfLower:
		return weakerIf(next < old)
	case next > old:
		return weaker
	case isSummary: // a list that is no longer than before can still have new items
		return unclear
	case s.IsWeakerIfAbsent && after == "" && next < old:
		return unclear
	}
	return weakerIf(s.IsWeakerIfAbsent && after == "")
}

func judgeTimes(before, after string) verdict {
	old, isOldValid := parseTime(before)
	next, isNextValid := parseTime(after)
	if !isOldValid || !isNextValid {
		return unclear
	}
	return weakerIf(next.After(old))
}

func judgeVersions(before, after string) verdict {
	old, isOldValid := parseVersion(before)
	next, isNextValid := parseVersion(after)
	if !isOldValid || !isNextValid {
		return unclear
	}
	return weakerIf(slices.Compare(next, old) < 0)
}

// judgeGrowth calls it weaker if a list gains items. If it also loses some, the new ones may only be narrower forms of
// those, such as a smaller network.
func (s Setting) judgeGrowth(from, to string) verdict {
	if s.IsAllIfAbsent && (from == "" || to == "") {
		return weakerIf(to == "")
	}

	old, isOldValid := parseList(from)
	next, isNextValid := parseList(to)
	switch {
	case !isOldValid || !isNextValid:
		return unclear
	case len(listItemsBeyond(next, old)) == 0:
		return notWeaker
	case len(listItemsBeyond(old, next)) > 0:
		return unclear
	}
	return weaker
}

// listItemsBeyond returns the items of a list that another one lacks.
func listItemsBeyond(list, other []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool { return slices.Contains(other, item) })
}
