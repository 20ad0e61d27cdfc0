package company

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/policysetting"
	"strongroom.internal/cluster/account"
)

// encodeWire is the inverse of policyfile.Decode.
func encodeWire(value any) (encoded table) {
	_ = json.Unmarshal([]byte(formatValue(value)), &encoded) // it is the JSON of a struct
	maps.DeleteFunc(encoded, func(_ string, value any) bool { return formatValue(value) == "[]" })
	restoreIntegers(encoded)
	return encoded
}

func restoreIntegers(t table) {
	for key, value := range t {
		if number, isNumber := value.(float64); isNumber {
			t[key] = int64(number)
		}
		for _, inner := range append(listAt[table](t, key), tableAt(t, key)) {
			restoreIntegers(inner)
		}
	}
}

var misplacedKeys = map[string]string{
	"groups": "write [groups], outside [policy]", "rules": "write [[rules]], outside [policy]", "enrol_accounts": "leave it out: apply makes this list",
}

// withoutPolicyKeys reports the keys at the top of the file that belong in [policy].
func withoutPolicyKeys(report config.Report, file table) table {
	file = maps.Clone(file)
	for _, key := range sortedKeys(policyfile.Fields(reflect.TypeFor[wire.Policy]())) {
		if file[key] != nil && !slices.Contains([]string{"officers", "groups", "rules"}, key) {
			report.Addf("%s: belongs in the table [policy]", key)
			delete(file, key)
		}
	}
	return file
}

func decodePolicy(report config.Report, values table) wire.Policy {
	values = mergeTables(values)
	for _, key := range sortedKeys(misplacedKeys) {
		if values[key] != nil {
			report.Addf("%s: %s", key, misplacedKeys[key])
			delete(values, key)
		}
	}

	var policy wire.Policy
	policyfile.Decode(report, values, &policy)
	policy.EnrolUntil = policy.EnrolUntil.UTC().Truncate(time.Second)
	if longest := time.Duration(account.MaxWaiver) * time.Millisecond; time.Until(policy.EnrolUntil) > longest {
		report.Addf("enrol_until: can be at most %.0f days ahead", longest.Hours()/24)
	}
	return policy
}

// checkPolicy returns an error that begins with the key at fault. It leaves out the given beginnings.
func checkPolicy(policy wire.Policy, prefixes ...string) error {
	_, err := api.Policy(&policy)
	if err == nil {
		return nil
	}
	text := strings.TrimPrefix(err.Error(), "policy: ")
	for _, prefix := range prefixes {
		text = strings.TrimPrefix(text, prefix)
	}
	return errors.New(strings.ReplaceAll(text, "\n", "; "))
}

// completePolicy adds to [policy] what the connectors need, unless the file says otherwise. Present origins stay, because a portal serves
// its former address until it is restarted.
// isNew says that the tenant has no clients yet. Any other may have front-ends that take codes at other domains.
func (c *Company) completePolicy(present wire.Policy, isNew bool) (_ wire.Policy, warnings []string) {
	policy, hasPortal := c.policy, c.tableOf(portalPart) != nil
	isLeftOut := func(key string) bool { return c.settings.Policy[key] == nil }
	for key, value := range map[string]*bool{"managed": &policy.Managed, "allow_reveal": &policy.AllowReveal, "fold_names": &policy.FoldNames} {
		*value = *value || hasPortal && isLeftOut(key)
	}
	if isLeftOut("officers") {
		policy.Officers = present.Officers
	}
	if isLeftOut("code_domain") && (isNew || present.CodeDomain != "") {
		policy.CodeDomain = codeDomainOf(c.originOf(portalPart))
	}
	if isLeftOut("passkey_rp_id") {
		policy.PasskeyRPID = present.PasskeyRPID
	} else if present.PasskeyRPID != "" && policy.PasskeyRPID != present.PasskeyRPID {
		warnings = append(warnings, "if passkey_rp_id changes, none of today's passkeys works")
	}
	if isLeftOut("passkey_origins") {
		policy.PasskeyOrigins = present.PasskeyOrigins
		warnings = append(warnings, addOrigin(&policy, &policy.PasskeyOrigins, c.originOf(portalPart))...)
	} else if hasPortal && policy.PasskeyRPID != "" && !slices.Contains(policy.PasskeyOrigins, c.originOf(portalPart)) {
		warnings = append(warnings, "passkey_origins lacks the portal's url, so no passkey works there")
	}
	if isLeftOut("officer_origins") {
		policy.OfficerOrigins = present.OfficerOrigins
		warnings = append(warnings, addOrigin(&policy, &policy.OfficerOrigins, c.originOf(deskPart))...)
	} else if c.tableOf(deskPart) != nil && !slices.Contains(policy.OfficerOrigins, c.originOf(deskPart)) {
		warnings = append(warnings, "officer_origins lacks the desk's url, so no officer can approve there")
	}
	return policy, warnings
}

// codeDomainOf returns the domain at which phones should fill a texted code in, or "" if the origin has none.
func codeDomainOf(origin string) string {
	address, err := url.Parse(origin)
	if err != nil {
		return ""
	}

	host := strings.ToLower(address.Hostname())
	if _, err := netip.ParseAddr(host); err == nil || checkPolicy(wire.Policy{CodeDomain: host}) != nil {
		return ""
	}
	return host
}

// addOrigin puts an address into one of a policy's lists, if passkeys can work there. The first one becomes the relying party.
func addOrigin(policy *wire.Policy, list *[]string, origin string) (warnings []string) {
	address, err := url.Parse(origin)
	if err != nil || origin == "" || slices.Contains(*list, origin) {
		return nil
	}
	host := address.Hostname()
	if _, err := netip.ParseAddr(host); err == nil {
		return []string{fmt.Sprintf("%s offers no passkeys, because browsers make none for an IP address", origin)}
	}
	if policy.PasskeyRPID == "" {
		policy.PasskeyRPID = host
	}
	if !strings.HasSuffix("."+host, "."+policy.PasskeyRPID) {
		return []string{fmt.Sprintf("passkeys won't work at %s, because the tenant's passkey_rp_id is %s", host, policy.PasskeyRPID)}
	}
	*list = append(slices.Clone(*list), origin)
	return nil
}

// describePolicyChanges has one line for each setting, officer and key.
func describePolicyChanges(present, wanted wire.Policy) []string {
	ofLists := describeOfficerChanges(present.Officers, wanted.Officers)
	if !slices.Equal(present.EnrolAccounts, wanted.EnrolAccounts) {
		ofLists = append(ofLists, fmt.Sprintf("enrol_accounts: %d accounts -> %d accounts", len(present.EnrolAccounts), len(wanted.EnrolAccounts)))
	}
	present.Officers, present.EnrolAccounts = wanted.Officers, wanted.EnrolAccounts
	return append(describeDifferences(encodeWire(present), encodeWire(wanted)), ofLists...)
}

// describeWeakenings warns of the changes that the audit report will call out.
func describeWeakenings(present, wanted *account.Policy, level uint32) (warnings []string) {
	resolve := policysetting.Values.Resolve
	if level < policysetting.LevelOfSafeDefaults {
		resolve = policysetting.Values.ResolveBelowSafeDefaults
	}

	old := resolve(policysetting.Parse([]byte(formatValue(present))))
	next := resolve(policysetting.Parse([]byte(formatValue(wanted))))
	for _, w := range policysetting.Compare(old, next) {
		if isNewTenant := len(old) == 0; isNewTenant && w.IsUsual {
			continue
		}
		warning := "this changes " + w.DescribeChange() + ". " + w.DescribeRisk()
		warnings = append(warnings, strings.TrimSuffix(warning, "."))
	}
	return warnings
}
