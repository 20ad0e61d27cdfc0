package account

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// EnrolmentPolicy is the part of a tenant's policy about two-factor protection. By default it protects no account on
// its own, lets people turn protection off within two weeks, and accepts all platforms and classes.
type EnrolmentPolicy struct {
	BornProtected bool `cbor:"27,keyasint,omitempty" json:"born_protected,omitempty"`
	// NoWayBack says that protection can never be turned off, not even in the first two weeks.
	NoWayBack bool `cbor:"28,keyasint,omitempty" json:"no_way_back,omitempty"`
	// Platforms are the known operating systems of devices, with their minimum versions.
	Platforms []Platform `cbor:"29,keyasint,omitempty" json:"platforms,omitempty"`
	// ListedOnly excludes devices of all other platforms.
	ListedOnly bool `cbor:"30,keyasint,omitempty" json:"listed_only,omitempty"`
	// Excluded are the classes of accounts that can't turn protection on.
	Excluded []string `cbor:"31,keyasint,omitempty" json:"excluded_classes,omitempty"`
}

// Platform is an operating system.
type Platform struct {
	Name    string `cbor:"1,keyasint" json:"name"`                        // as devices give it, in any case
	Minimum string `cbor:"2,keyasint,omitempty" json:"minimum,omitempty"` // first eligible version; empty: all
	NoCodes bool   `cbor:"3,keyasint,omitempty" json:"no_codes,omitempty"`
}

func (p EnrolmentPolicy) validate() error {
	var errs []error
	if len(p.Platforms) > MaxPlatforms {
		errs = append(errs, fmt.Errorf("platforms: must have at most %d entries", MaxPlatforms))
	}

	for i, platform := range p.Platforms {
		v := &validation{}
		v.checkText(fmt.Sprintf("platforms[%d].name", i), platform.Name, 1, MaxPlatform)
		errs = append(errs, v.errs...)
		if _, ok := parseVersion(platform.Minimum); platform.Minimum != "" &&
			(!ok || len(platform.Minimum) > MaxVersion) {
			errs = append(errs, fmt.Errorf("platforms[%d].minimum: must be numbers with dots between them, at most %d bytes",
				i, MaxVersion))
		}
		if slices.ContainsFunc(p.Platforms[:i], func(y Platform) bool {
			return strings.EqualFold(platform.Name, y.Name)
		}) {
			errs = append(errs, fmt.Errorf("platforms[%d].name: is listed twice", i))
		}
	}

	if len(p.Excluded) > MaxClasses {
		errs = append(errs, fmt.Errorf("excluded_classes: must have at most %d entries", MaxClasses))
	}
	for i, class := range p.Excluded {
		if class == "" || !isValidClass(class) {
			errs = append(errs, fmt.Errorf("excluded_classes[%d]: must consist of lower-case letters, digits and hyphens", i))
		}
	}
	return errors.Join(errs...)
}

// Reasons why a device or an account isn't eligible. They are in the API: never change one.
const (
	ReasonPlatform = "platform-not-listed"
	ReasonVersion  = "version-below-minimum"
	ReasonUnclear  = "version-not-readable" // only if there is a minimum
	ReasonClass    = "class-excluded"
	ReasonDevice   = "no-eligible-device"
	ReasonOn       = "already-on"
	ReasonTwoStep  = "two-step-on" // end it, or move
)

func (p EnrolmentPolicy) findPlatform(name string) (Platform, bool) {
	name = strings.TrimSpace(name)
	for _, platform := range p.Platforms {
		if strings.EqualFold(platform.Name, name) {
			return platform, true
		}
	}
	return Platform{}, false
}

// Judge checks a device's platform and version against the policy. It returns why the device isn't eligible (empty if
// it is), whether it may show codes, and the platform's minimum version.
func (p EnrolmentPolicy) Judge(platform, version string) (reason string, codes bool, minimum string) {
	required, listed := p.findPlatform(platform)
	switch {
	case !listed && p.ListedOnly:
		return ReasonPlatform, false, ""
	case !listed || required.Minimum == "":
		return "", !required.NoCodes, ""
	}

	have, ok := parseVersion(version)
	if !ok {
		return ReasonUnclear, false, required.Minimum
	}
	if least, _ := parseVersion(required.Minimum); compareVersions(have, least) < 0 {
		return ReasonVersion, false, required.Minimum
	}
	return "", !required.NoCodes, required.Minimum
}

// Eligible reports whether a device with this platform and version may turn protection on.
func (p EnrolmentPolicy) Eligible(platform, version string) bool {
	reason, _, _ := p.Judge(platform, version)
	return reason == ""
}

// ShowsCodes reports whether a device receives codes. A device that doesn't is still told of everything, and may deny
// sign-ins. Anybody with a front-end's key can change the version that a device is said to have.
func (p EnrolmentPolicy) ShowsCodes(credential *Credential) bool {
	if credential.Kind != Device || len(p.Platforms) == 0 && !p.ListedOnly {
		return true
	}
	_, codes, _ := p.Judge(credential.Platform, credential.SystemVersion)
	return codes
}

func (p EnrolmentPolicy) excludesClass(class string) bool {
	return class != "" && slices.Contains(p.Excluded, class)
}

// AccountReasons lists why an account's class or current mode keeps it from turning two-factor protection on.
func (p EnrolmentPolicy) AccountReasons(state *State) (reasons []string) {
	if p.excludesClass(state.Enrolment.Class) {
		reasons = append(reasons, ReasonClass)
	}
	if state.Enrolment.Mode == TwoFactor {
		reasons = append(reasons, ReasonOn)
	}
	if state.Enrolment.Mode == TwoStep {
		reasons = append(reasons, ReasonTwoStep)
	}
	return reasons
}

// parseVersion reads numbers with dots between them, up to the first space, such as "10.11.6" or "15.1 (24B83)". The
// numbers come without leading zeros, so that they can be compared by length and then as text.
func parseVersion(s string) (parts []string, ok bool) {
	s, _, _ = strings.Cut(strings.TrimSpace(s), " ")
	for part := range strings.SplitSeq(s, ".") {
		if part == "" || strings.ContainsFunc(part, func(r rune) bool { return r < '0' || r > '9' }) {
			return nil, false
		}
		parts = append(parts, strings.TrimLeft(part, "0"))
	}
	return parts, true
}

// compareVersions compares number by number. A missing number is 0, so 9 and 9.0 are equal.
func compareVersions(a, b []string) int {
	for i := range max(len(a), len(b)) {
		var x, y string
		if i < len(a) {
			x = a[i]
		}
		if i < len(b) {
			y = b[i]
		}
		if len(x) != len(y) {
			return len(x) - len(y)
		}
		if c := strings.Compare(x, y); c != 0 {
			return c
		}
	}
	return 0
}

// WhyNoTwoFactor returns why the policy excludes the account from two-factor protection, or "" if it doesn't. platform
// and version describe one more device to consider, which needn't be registered. If platform is empty, only the
// account's own devices count. An account without devices isn't excluded for that, because it can still add an eligible
// one.
func (p EnrolmentPolicy) WhyNoTwoFactor(state *State, platform, version string) (reason string) {
	if p.excludesClass(state.Enrolment.Class) {
		return ReasonClass
	}

	devices := false
	for i := range state.Credentials {
		if credential := &state.Credentials[i]; credential.Kind == Device {
			if p.Eligible(credential.Platform, credential.SystemVersion) {
				return ""
			}
			devices = true
		}
	}

	switch {
	case platform != "":
		reason, _, _ = p.Judge(platform, version)
		return reason
	case devices:
		return ReasonDevice
	}
	return ""
}
