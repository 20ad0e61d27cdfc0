package connect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
)

// accessSettings are the parts of a connector that depend on groups and rules, for its check and its metric.
type accessSettings struct {
	gate         *access.Gate // nil if it applies no rules
	applications []access.Application
	groups       []directory.GroupSetting // besides those of the applications
	// mayServeOthers says that applications has only those that the check was told of, as with PAM.
	mayServeOthers bool
	// tryProxy is asked if a rule looks at addresses; nil except for the portal.
	tryProxy func(context.Context) error
}

// openGate creates the gate that applies the access rules. Call it after createClusterClient and useDirectory.
func (s *service) openGate() *access.Gate {
	s.access.gate = &access.Gate{Cluster: s.cluster, Directory: s.directory, StripDomains: s.names.StripDomains}
	return s.access.gate
}

// openGateForCodes is openGate for a connector without pages. It finds people without their groups, and leaves it to
// the gate to ask about those that matter.
func (s *service) openGateForCodes() *access.Gate {
	if s.directory != nil {
		s.directory.DeferGroups()
	}
	return s.openGate()
}

// watchGroups adds the groups of a setting that has been checked. It skips an empty one.
func (s *service) watchGroups(key string, use directory.GroupUse, groups ...string) {
	for _, text := range groups {
		if group, err := directory.NormalGroup(text); err == nil {
			s.access.groups = append(s.access.groups, directory.GroupSetting{Key: key, Group: group, Use: use})
		}
	}
}

func readAllowedGroups(report config.Report, texts []string) (groups []string) {
	for _, text := range texts {
		group, err := directory.NormalGroup(text)
		if err != nil {
			report.Addf("allowed_groups: %w", err)
		}
		groups = append(groups, group)
	}
	if texts != nil && len(texts) == 0 {
		report.Addf("allowed_groups: is empty; name a group, or leave the key out to allow everybody")
	}
	return groups
}

// waiverSettings are those of each connector that lets people in during a gradual start.
type waiverSettings struct {
	// The directory sync's `group`. A user who leaves it is no longer exempt under `enrol_until`, even before the next
	// run. `connect apply` writes it. Limits: needs `ldap`.
	EnrolGroup string `toml:"enrol_group" example:"\"cn=Staff,ou=Groups,dc=acme,dc=example\""`
}

func (s waiverSettings) readWaiverGroup(report config.Report, ldap *ldapSettings) string {
	if s.EnrolGroup == "" {
		return ""
	}
	if ldap == nil {
		report.Addf("enrol_group: needs the table [ldap]")
	}

	group, err := directory.NormalGroup(s.EnrolGroup)
	if err != nil {
		report.Addf("enrol_group: %w", err)
	}
	return group
}

func (a accessSettings) listGroupSettings() []directory.GroupSetting {
	settings := slices.Clone(a.groups)
	for _, application := range a.applications {
		settings = append(settings, application.ListGroupSettings()...)
	}
	if a.gate != nil {
		settings = append(settings, access.ListRuleGroups(a.gate.KnownRules(), a.applications...)...)
	}
	return settings
}

// fetchRules reads the access rules from the cluster.
// Its timeout is short, because a check also runs before operators have admitted the connector.
func (a accessSettings) fetchRules(ctx context.Context) (*wire.AccessRules, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return a.gate.FetchRules(ctx)
}

// tryAccess checks the access rules and the groups that the connector depends on.
// It fails for a missing group, for hidden members, and for rules that this connector can't apply as they are meant.
func (s *service) tryAccess(ctx context.Context, result *TrialResult) error {
	var failures []error
	if s.access.gate != nil {
		if list, err := s.access.fetchRules(ctx); err != nil {
			s.log.Info("the access rules aren't checked, because the cluster doesn't give them to this key")
		} else {
			failures = s.tryRules(ctx, list)
		}
	}
	if s.directory == nil {
		return errors.Join(failures...)
	}
	groups, errGroups := s.checkGroups(ctx)
	warnings, errLists := s.directory.WarnOfLists(ctx, s.access.listGroupSettings())
	warnings = slices.Concat(warnings, groups.Outdated, groups.PartlyHidden, groups.NearlyEmpty, groups.NotChecked)
	if groups.Forgotten != nil {
		warnings = append(warnings, groups.Forgotten)
	}
	for _, warning := range warnings {
		s.log.Warn(warning.Error())
	}
	if err := errors.Join(errGroups, errLists); err != nil {
		failures = append(failures, fmt.Errorf("ldap: %s", err.Error())) // as in tryServers
	}
	result.addCritical(slices.Concat(groups.Missing, groups.Hidden)...)
	return errors.Join(slices.Concat(failures, groups.Missing, groups.Hidden)...)
}

// checkGroups judges the groups of the connector's settings, and of the rules that it knows.
func (s *service) checkGroups(ctx context.Context) (directory.GroupReport, error) {
	var mayBeEmpty []string
	if s.access.gate != nil {
		mayBeEmpty = access.ListMayBeEmpty(s.access.gate.KnownRules())
	}
	return s.directory.CheckGroups(ctx, s.access.listGroupSettings(), mayBeEmpty...)
}

func (s *service) listMissingFacts(list *wire.AccessRules) (missing []access.MissingFact) {
	for _, application := range s.access.applications {
		missing = append(missing, access.ListMissingFacts(list, application, s.directory != nil)...)
	}
	return missing
}

// warnOfExemption names the rules that the connector skips, and what it lacks to apply them. Operators read that before
// they end the exemption, which would otherwise deny everybody.
func (s *service) warnOfExemption(list *wire.AccessRules) {
	for _, a := range s.access.applications {
		if skipped := a.ListSkippedRules(list); len(skipped) > 0 {
			const text = "%q skips the rules %+q, because this client is exempt: see rule_exemptions in the policy"
			s.log.Warn(fmt.Sprintf(text, a.Name, skipped))
		}
	}

	withoutExemption := *list
	withoutExemption.BindsCaller = true
	missingNow := s.listMissingFacts(list)
	for _, fact := range s.listMissingFacts(&withoutExemption) {
		if !fact.IsHarmless && !slices.Contains(missingNow, fact) {
			s.log.Warn("don't end this client's exemption yet. Without it, " + fact.Error())
		}
	}
}

func (s *service) tryRules(ctx context.Context, list *wire.AccessRules) (failures []error) {
	for _, fact := range s.listMissingFacts(list) {
		if fact.IsHarmless {
			s.log.Warn(fact.Error())
		} else {
			failures = append(failures, fact)
		}
	}
	s.warnOfExemption(list)
	for _, warning := range append(access.WarnOfMisspellings(list, s.access.applications), access.WarnOfHiddenRules(list.Rules)...) {
		s.log.Warn(warning)
	}
	if s.access.mayServeOthers {
		s.warnOfUncheckedServices(list)
	}

	hasNetworkRules := false
	for _, a := range s.access.applications {
		if !a.CanWaive && time.Now().Before(list.EnrolUntil) && slices.Contains(list.EnrolApplications, a.Name) {
			failures = append(failures, fmt.Errorf(`enrol_applications has %q, which can't waive the second factor. `+
				`See "Where the grace period applies" in gradual-start.md`, a.Name))
		}
		hasNetworkRules = hasNetworkRules || access.HasNetworkRules(list, a.Name)
	}
	if hasNetworkRules && s.access.tryProxy != nil {
		failures = append(failures, s.access.tryProxy(ctx))
	}
	return failures
}
