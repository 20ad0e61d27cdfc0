package account

import (
	"fmt"
	"strings"
)

// WebPlatform is the platform of a device that is a web app. Its key isn't in hardware, and a front-end supplies its code.
const WebPlatform = "web"

func isWebPlatform(name string) bool { return strings.EqualFold(strings.TrimSpace(name), WebPlatform) }

// IsWebApp reports whether the credential is a trusted device that is a web app, whose key isn't in hardware (see
// WebPlatform). It is false for nil.
func (c *Credential) IsWebApp() bool {
	return c != nil && c.Kind == Device && isWebPlatform(c.Platform)
}

// canRing reports whether a device can be notified of a sign-in while its app is closed. A web app needs a push
// subscription for that. Other devices have their own way.
func (c *Credential) canRing() bool { return !c.IsWebApp() || c.Push != "" }

// WebPolicy is the part of a tenant's policy about web apps. It needs feature level 5. The zero value accepts them as devices, and
// lets none of them reset a password.
type WebPolicy struct {
	// NoWebDevices refuses new web apps. Existing ones prove nothing, and still count as factors.
	NoWebDevices bool `cbor:"70,keyasint,omitempty" json:"no_web_devices,omitempty"`
	// AllowWebReset lets a locked web app ask for a new password, WebResetDays after it was added; 0: DefaultWebResetDays.
	AllowWebReset bool  `cbor:"71,keyasint,omitempty" json:"allow_web_reset,omitempty"`
	WebResetDays  uint8 `cbor:"72,keyasint,omitempty" json:"web_reset_days,omitempty"`
}

func (p WebPolicy) validate() error {
	if p.WebResetDays > MaxRecoveryDays {
		return fmt.Errorf("web_reset_days: must be at most %d", MaxRecoveryDays)
	}
	return nil
}

// refusesWebApp reports that the credential is a web app, and that policy accepts none. credential may be nil.
func (p WebPolicy) refusesWebApp(credential *Credential) bool {
	return p.NoWebDevices && credential.IsWebApp()
}

// isBarredUnder reports whether a credential or channel is unusable now: either isBarred says so, or it is a web app
// and the policy refuses those.
func (s *State) isBarredUnder(policy Policy, by string) bool {
	return s.isBarred(by) || policy.refusesWebApp(s.Find(credentialOfChannel(by)))
}

// WebResetFrom returns the time from which a web app may request a password reset, or 0 if it may not. Whoever has such
// an app and can unlock it has both factors. The wait gives the owner time to notice an app that somebody else has
// added.
func (s *State) WebResetFrom(policy Policy, credential *Credential) Time {
	if !credential.IsWebApp() || !credential.Locked || !policy.AllowWebReset || policy.IsOfficer ||
		policy.PasskeyRequired || !policy.ShowsCodes(credential) || s.isBarred(credential.ID) {
		return 0
	}
	return credential.Added +
		Time(orDefaultCapped(policy.WebResetDays, DefaultWebResetDays, MaxRecoveryDays))*24*60*60*1000
}

// refusesWebReset reports whether the device is a web app that may not request a password reset now. That is so if
// the policy forbids it, if the app's waiting period isn't over, or if the owner didn't unlock the app for this request
// (isPresent is false).
func (s *State) refusesWebReset(policy Policy, device *Credential, isPresent bool, now Time) bool {
	if policy.Level < levelWebApps || !device.IsWebApp() {
		return false
	}
	from := s.WebResetFrom(policy, device)
	return from == 0 || now < from || !isPresent
}

// refusesWebGrant reports whether a grant for a password reset was given to a web app that the current policy no longer
// allows to use it.
func (s *State) refusesWebGrant(policy Policy, grant *Grant, now Time) bool {
	credential := s.Find(credentialOfChannel(grant.By))
	return policy.refusesWebApp(credential) || !policy.Reset.ByCode && s.refusesWebReset(policy, credential, true, now)
}
