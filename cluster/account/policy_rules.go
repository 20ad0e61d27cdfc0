package account

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// AccessPolicy is the part of a tenant's policy that depends on the application. The cluster sees neither the directory
// nor the person. So a connector (a client that speaks another product's protocol, such as RADIUS) picks the access
// rules for a request, and the cluster enforces the rules that the connector names.
type AccessPolicy struct {
	Groups      map[string]string `cbor:"110,keyasint,omitempty" json:"groups,omitempty"` // ids in the directory, by their names in Rules
	Rules       Rules             `cbor:"111,keyasint,omitempty" json:"rules,omitempty"`
	RuleClients []string          `cbor:"112,keyasint,omitempty" json:"rule_clients,omitempty"` // known to apply Rules

	// RuleExemptions has the names of the clients that may skip Rules. See BindsClient.
	RuleExemptions []string `cbor:"122,keyasint,omitempty" json:"rule_exemptions,omitempty"`

	// GroupsMayBeEmpty lists the names in Groups that are allowed to have no members. Connectors treat such a group as
	// empty if they see no member of it.
	GroupsMayBeEmpty []string `cbor:"117,keyasint,omitempty" json:"groups_may_be_empty,omitempty"`

	EnrolUntil        Deadline  `cbor:"113,keyasint,omitempty" json:"enrol_until,omitempty"`
	EnrolApplications []string  `cbor:"114,keyasint,omitempty" json:"enrol_applications,omitempty"`
	EnrolAccounts     WaiverIDs `cbor:"115,keyasint,omitempty" json:"enrol_accounts,omitempty"`

	// RulesVersion is the result of ComputeRulesVersion, so that no sign-in has to compute it.
	RulesVersion string `cbor:"116,keyasint,omitempty" json:"-"`
}

// Rule is an access rule. Package wire describes its fields.
type Rule struct {
	Name           string   `cbor:"1,keyasint" json:"-"`
	Groups         []string `cbor:"2,keyasint,omitempty" json:"groups,omitempty"`
	ExceptGroups   []string `cbor:"3,keyasint,omitempty" json:"except_groups,omitempty"`
	Applications   []string `cbor:"4,keyasint,omitempty" json:"applications,omitempty"`
	Networks       []string `cbor:"5,keyasint,omitempty" json:"networks,omitempty"`
	ExceptNetworks []string `cbor:"6,keyasint,omitempty" json:"except_networks,omitempty"`
	Methods        []string `cbor:"7,keyasint,omitempty" json:"methods,omitempty"`
	RememberDays   *int     `cbor:"8,keyasint,omitzero" json:"remember_days,omitempty"`
	Deny           bool     `cbor:"9,keyasint,omitempty" json:"deny,omitempty"`
	ReportOnly     bool     `cbor:"10,keyasint,omitempty" json:"report_only,omitempty"`
}

// Rules is a list of access rules, in the order in which they are tried.
type Rules []Rule

// MarshalJSON writes the rules as an object: each rule is under its name, and has the name of the rule before it. So
// the description of a policy change, which operators sign, has lines only for the rules that change or move.
func (l Rules) MarshalJSON() ([]byte, error) {
	type placedRule struct {
		Rule
		After string `json:"after"`
	}
	byName, previous := map[string]placedRule{}, "(the start)"
	for _, rule := range l {
		byName[rule.Name], previous = placedRule{rule, previous}, rule.Name
	}
	return json.Marshal(byName)
}

const (
	maxRules      = 100
	maxRuleGroups = 200
	maxRuleItems  = 32 // of each list
	maxRuleName   = 32
)

var (
	ruleMethods      = []string{methodPasskey, methodOTP, methodPhone, methodBackupCode, methodAppPassword, methodBrowser}
	ruleNamePattern  = regexp.MustCompile(`^[a-z0-9][a-z0-9-]*$`)
	groupNamePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9 ._-]{0,63}$`)
	groupIDPattern   = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
)

// ComputeRulesVersion returns a digest of the settings that connectors read, or "" if there is nothing for them to
// apply.
func (p AccessPolicy) ComputeRulesVersion() string {
	if len(p.Rules) == 0 && p.EnrolUntil == 0 && len(p.GroupsMayBeEmpty) == 0 {
		return ""
	}
	p.RulesVersion, p.EnrolAccounts, p.RuleExemptions = "", "", nil
	sum := sha256.Sum256(must(encoder.Marshal(p)))
	return hex.EncodeToString(sum[:8])
}

func (p AccessPolicy) validateRules() error {
	switch {
	case len(p.Rules) > maxRules:
		return fmt.Errorf("rules: must have at most %d entries", maxRules)
	case len(p.Groups) > maxRuleGroups:
		return fmt.Errorf("groups: must have at most %d entries", maxRuleGroups)
	case p.RulesVersion != p.ComputeRulesVersion():
		return errors.New("rules: the rules' version isn't the digest of the current access settings")
	}

	for _, name := range slices.Sorted(maps.Keys(p.Groups)) {
		if !groupNamePattern.MatchString(name) {
			return fmt.Errorf("groups: %+.70q must be 1 to 64 characters from A-Z, a-z, 0-9, space, dot, hyphen and underscore; "+
				"it needn't be the group's name in the directory", name)
		}
		if !groupIDPattern.MatchString(p.Groups[name]) {
			return fmt.Errorf("groups: %s: must be an objectGUID or entryUUID; `strongroom connect explain` prints those of a person's groups", name)
		}
	}

	for i, name := range p.GroupsMayBeEmpty {
		if p.Groups[name] == "" || slices.Index(p.GroupsMayBeEmpty, name) != i {
			return fmt.Errorf("groups_may_be_empty: %+.70q must be a name in the table groups, and be given once", name)
		}
	}

	for i := range p.Rules {
		rule := &p.Rules[i]
		if len(rule.Name) > maxRuleName || !ruleNamePattern.MatchString(rule.Name) || p.findRule(rule.Name) != rule {
			return fmt.Errorf("rules: number %d needs a name of its own, with 1 to %d characters from a-z, 0-9 and hyphen",
				i+1, maxRuleName)
		}
		if err := rule.validate(p.Groups); err != nil {
			return fmt.Errorf("rules: %s: %w", rule.Name, err)
		}
	}

	const clientName = "the name of a client, without its tenant and role"
	for _, name := range p.RuleExemptions { // an upgrade can list any number of clients
		if !isClientName(name) {
			return fmt.Errorf("rule_exemptions: %+.70q must be %s", name, clientName)
		}
	}
	return checkItems("rule_clients", p.RuleClients, clientName, isClientName)
}

func isClientName(name string) bool { return isShortText(name) && !strings.ContainsAny(name, "/ ") }

// BindsClient reports whether the client with a name must apply all rules, at a feature level. Any other may ignore
// them, and PAM, privacyIDEA and LemonLDAP::NG then apply only those that name their service.
func (p AccessPolicy) BindsClient(name string, level uint32) bool {
	if slices.Contains(p.RuleClients, name) {
		return true
	}
	return level >= LevelRuleExemptions && !slices.Contains(p.RuleExemptions, name)
}

// HasEnforcedRules reports whether a rule does more than report.
func (p AccessPolicy) HasEnforcedRules() bool {
	return slices.ContainsFunc(p.Rules, func(rule Rule) bool { return !rule.ReportOnly })
}

// findRule returns the rule with this name, or nil if there is none.
func (p AccessPolicy) findRule(name string) *Rule {
	for i := range p.Rules {
		if p.Rules[i].Name == name {
			return &p.Rules[i]
		}
	}
	return nil
}

func (r *Rule) validate(groups map[string]string) error {
	switch days := r.RememberDays; {
	case r.Deny && (len(r.Methods) > 0 || days != nil):
		return errors.New("deny: can't be combined with methods or remember_days")
	case days != nil && (*days < 0 || *days > MaxBrowserDays):
		return fmt.Errorf("remember_days: must be 0 to %d", MaxBrowserDays)
	case days != nil && *days > 0 && len(r.Methods) > 0 && !slices.Contains(r.Methods, methodBrowser):
		return errors.New("remember_days: has no effect unless methods includes \"browser\"")
	}

	isGroup := func(name string) bool { return groups[name] != "" }
	isMethod := func(name string) bool { return slices.Contains(ruleMethods, name) }
	const group, network = "a name in the table groups", "a network such as 192.0.2.0/24, without bits behind its mask"
	return errors.Join(
		checkItems("groups", r.Groups, group, isGroup),
		checkItems("except_groups", r.ExceptGroups, group, isGroup),
		checkItems("applications", r.Applications, "1 to 128 bytes of text", isShortText),
		checkItems("networks", r.Networks, network, isRuleNetwork),
		checkItems("except_networks", r.ExceptNetworks, network, isRuleNetwork),
		checkItems("methods", r.Methods, "one of "+strings.Join(ruleMethods, ", "), isMethod),
	)
}

func checkItems(key string, items []string, expected string, isValid func(string) bool) error {
	if len(items) > maxRuleItems {
		return fmt.Errorf("%s: must have at most %d entries", key, maxRuleItems)
	}
	for _, item := range items {
		if !isValid(item) {
			return fmt.Errorf("%s: %+.70q must be %s", key, item, expected)
		}
	}
	return nil
}

func isRuleNetwork(text string) bool {
	network, err := netip.ParsePrefix(text)
	return err == nil && network == network.Masked() && !network.Addr().Is4In6()
}

func (m MethodSet) has(method string) bool {
	i := slices.Index(ruleMethods, method)
	return i >= 0 && m&(1<<i) != 0
}
