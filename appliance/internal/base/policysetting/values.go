package policysetting

import (
	"cmp"
	"encoding/json"
	"maps"
	"strconv"
	"strings"
	"time"
)

// Values has a policy's settings as JSON, by keys such as "browser_days", "groups.staff" and "rules.vpn.deny".
type Values map[string]string

// Absent is how the log writes a value that a policy doesn't have.
const Absent = "none"

const platformsKey = "minimum_versions and no_codes"

// namesInAPI has the name in the API and the manual of each setting that the log calls otherwise. The log's names are
// in the texts that operators sign, so they stay.
var namesInAPI = map[string]string{
	"password_reset.by_code":            "reset_by_code",
	"password_reset.local_presence":     "reset_local_presence",
	"recovery.allow":                    "allow_recovery",
	"recovery.wait_days":                "recovery_wait_days",
	"recovery.floor_days":               "recovery_floor_days",
	"recovery.pause_days":               "recovery_pause_days",
	"recovery.shorten.phone_code_hours": "recovery_hours.phone_code",
	"recovery.shorten.device_hours":     "recovery_hours.device",
	"recovery.shorten.password_hours":   "recovery_hours.password",
	"recovery.shorten.email_hours":      "recovery_hours.email",
	"platforms":                         platformsKey,
}

// TranslateName returns the API's name for the log's name of a setting.
func TranslateName(logged string) string { return cmp.Or(namesInAPI[logged], logged) }

// maxDepth is the number of parts in the longest name that the log has for a setting.
const maxDepth = 3

// Parse returns the values of a policy as the log has it, which is the JSON of an account.Policy. It returns nil if
// that isn't a JSON object.
func Parse(policy []byte) Values { return parseObject(policy) }

func parseObject(object []byte, path ...string) Values {
	var fields map[string]json.RawMessage
	if len(path) == maxDepth || json.Unmarshal(object, &fields) != nil || fields == nil {
		return nil
	}

	values := Values{}
	for field, value := range fields {
		inner := append(path, field)
		if nested := parseObject(value, inner...); nested != nil {
			maps.Copy(values, nested)
		} else {
			values[TranslateName(strings.Join(inner, "."))] = string(value)
		}
	}
	return values
}

// Effective has the settings that apply, in a form that can be compared. Keys with default values are left out.
type Effective map[string]string

// Resolve works out the settings that the log has only indirectly.
func (v Values) Resolve() Effective {
	e := Effective(maps.Clone(v))
	maps.DeleteFunc(e, func(_, value string) bool { return value == "false" || value == Absent })
	if e[SecondFactor] == `"optional"` {
		delete(e, SecondFactor)
	}

	e.splitPlatforms()
	e.resolveRules()
	return e
}

// ResolveBelowSafeDefaults is Resolve for a policy that is in force below LevelOfSafeDefaults. It adds each number
// whose FormerDefault applies. Only managed tenants have such a number.
func (v Values) ResolveBelowSafeDefaults() Effective {
	e := v.Resolve()
	for _, s := range tenantSettings {
		if s.hasFormerNumber() && e[s.Name] == "" && e["managed"] != "" {
			e[s.Name] = s.FormerDefault
		}
	}
	return e
}

func (s Setting) hasFormerNumber() bool { return s.FormerDefault != "" && s.FormerDefault != Off }

// IsOfSafeDefaults reports whether a whole policy was set at LevelOfSafeDefaults or later. Only those name SecondFactor.
func (v Values) IsOfSafeDefaults() bool { return v[SecondFactor] != "" && v[SecondFactor] != Absent }

// EndsWithSafeDefaults reports whether the weakening has led to a FormerDefault, and so ends at LevelOfSafeDefaults.
func (w Weakening) EndsWithSafeDefaults() bool {
	return w.FormerDefault == Off || (w.hasFormerNumber() && cmp.Or(w.After, w.FormerDefault) == w.FormerDefault)
}

// splitPlatforms gives each listed platform a minimum version, which is 0 if any will do.
func (e Effective) splitPlatforms() {
	var platforms []struct {
		Name    string `json:"name"`
		Minimum string `json:"minimum"`
		NoCodes bool   `json:"no_codes"`
	}
	if json.Unmarshal([]byte(e[platformsKey]), &platforms) != nil {
		return
	}
	delete(e, platformsKey)

	var withoutCodes []string
	for _, platform := range platforms {
		name := strings.ToLower(platform.Name)
		e["minimum_versions."+name] = strconv.Quote(cmp.Or(platform.Minimum, "0"))
		if platform.NoCodes {
			withoutCodes = append(withoutCodes, name)
		}
	}
	if withoutCodes != nil {
		e["no_codes"] = FormatList(withoutCodes)
	}
}

// WithoutExpired returns the settings without a grace period for enrolment that is over at a time.
func (e Effective) WithoutExpired(now time.Time) Effective {
	until, isValid := parseTime(e["enrol_until"])
	if !isValid || until.After(now) {
		return e
	}

	rest := maps.Clone(e)
	maps.DeleteFunc(rest, func(key, _ string) bool { return strings.HasPrefix(key, "enrol_") })
	return rest
}

// FormatList returns the value of a list.
func FormatList(items []string) string {
	if len(items) == 0 {
		return ""
	}
	encoded, _ := json.Marshal(items) // strings can always be encoded
	return string(encoded)
}

func parseList(value string) (items []string, isValid bool) {
	isValid = value == "" || json.Unmarshal([]byte(value), &items) == nil
	return items, isValid
}

// parseNumber also reads the beginning of a summary such as "3 accounts, SHA-256 …".
func (s Setting) parseNumber(value string) (number int, isValid bool) {
	if value == "" {
		return s.Default, true
	}
	digits, _, _ := strings.Cut(strings.Trim(value, `"`), " ")
	number, err := strconv.Atoi(digits)
	return number, err == nil
}

func parseTime(value string) (at time.Time, isValid bool) {
	isValid = value == "" || json.Unmarshal([]byte(value), &at) == nil
	return at, isValid
}

// parseVersion returns the numbers of a version such as "17.4", without the zeros at its end.
func parseVersion(value string) (numbers []int, isValid bool) {
	version, _, _ := strings.Cut(strings.Trim(value, `" `), " ")
	for part := range strings.SplitSeq(cmp.Or(version, "0"), ".") {
		number, err := strconv.Atoi(part)
		if err != nil {
			return nil, false
		}
		numbers = append(numbers, number)
	}

	for len(numbers) > 0 && numbers[len(numbers)-1] == 0 {
		numbers = numbers[:len(numbers)-1]
	}
	return numbers, true
}
