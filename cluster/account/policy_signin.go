package account

import (
	"errors"
	"fmt"
)

// SignInPolicy is the part of a tenant's policy about sign-ins and phones. Zero fields take the defaults of
// base_limits.go.
type SignInPolicy struct {
	SignInMinutes uint8 `cbor:"10,keyasint,omitempty" json:"sign_in_minutes,omitempty"`
	// CodeDomain is the domain to which text messages bind their code; empty: none.
	CodeDomain      string `cbor:"11,keyasint,omitempty" json:"code_domain,omitempty"`
	SendsPerSignIn  uint8  `cbor:"12,keyasint,omitempty" json:"sends_per_sign_in,omitempty"`
	SendsPerPhone   uint8  `cbor:"13,keyasint,omitempty" json:"sends_per_phone,omitempty"`       // an hour
	SendsPerAccount uint8  `cbor:"14,keyasint,omitempty" json:"sends_per_account,omitempty"`     // an hour
	CooldownSeconds uint16 `cbor:"15,keyasint,omitempty" json:"send_cooldown_seconds,omitempty"` // between two
	// StepUpMinutes is the maximum age, in minutes, of the verified sign-in that is needed to change phones. 0: only
	// protected accounts need one, at most DefaultStepUpMinutes old. The same age holds where a device is added.
	StepUpMinutes uint16 `cbor:"16,keyasint,omitempty" json:"step_up_minutes,omitempty"`
	// TellPhones sends a text message to an account's phones when one of them is removed.
	TellPhones bool `cbor:"17,keyasint,omitempty" json:"tell_phones,omitempty"`
}

func (p SignInPolicy) validate() error {
	var errs []error
	most := func(name string, n, most int) {
		if n > most {
			errs = append(errs, fmt.Errorf("%s: must be at most %d", name, most))
		}
	}

	most("sign_in_minutes", int(p.SignInMinutes), MaxSignInMinutes)
	most("sends_per_sign_in", int(p.SendsPerSignIn), MaxSendsPerSignIn)
	most("sends_per_phone", int(p.SendsPerPhone), MaxSendsPerPhone)
	most("sends_per_account", int(p.SendsPerAccount), MaxSendsPerAccount)
	most("send_cooldown_seconds", int(p.CooldownSeconds), MaxSendCooldown)
	most("step_up_minutes", int(p.StepUpMinutes), 24*60)
	if !isValidDomain(p.CodeDomain) {
		errs = append(errs, errors.New("code_domain: must be a domain name in lower-case ASCII"))
	}
	return errors.Join(errs...)
}

func (p SignInPolicy) signInLifetime() Time {
	return Time(orDefaultCapped(p.SignInMinutes, DefaultSignInMinutes, MaxSignInMinutes)) * 60 * 1000
}

func (p SignInPolicy) sendsPerSignIn() int {
	return orDefaultCapped(p.SendsPerSignIn, DefaultSendsPerSignIn, MaxSendsPerSignIn)
}

func (p SignInPolicy) sendsPerPhone() int {
	return orDefaultCapped(p.SendsPerPhone, DefaultSendsPerPhone, MaxSendsPerPhone)
}

func (p SignInPolicy) sendsPerAccount() int {
	return orDefaultCapped(p.SendsPerAccount, DefaultSendsPerAccount, MaxSendsPerAccount)
}

func (p SignInPolicy) sendCooldown() Time {
	return Time(orDefaultCapped(p.CooldownSeconds, DefaultSendCooldown, MaxSendCooldown)) * 1000
}

// maxProofAge returns how old a second-factor proof may be for the changes that need one under every policy.
func (p SignInPolicy) maxProofAge() Time {
	return Time(orDefaultCapped(p.StepUpMinutes, DefaultStepUpMinutes, 24*60)) * 60 * 1000
}

// BrowserPolicy is the part of a tenant's policy about trust in browsers and about new devices. By default, a browser
// whose owner trusts it stays trusted for DefaultBrowserDays.
type BrowserPolicy struct {
	// NoBrowserTrust turns trust in browsers off, also for those that are trusted already.
	NoBrowserTrust bool `cbor:"23,keyasint,omitempty" json:"no_browser_trust,omitempty"`
	// BrowserDays is for how many days a browser is trusted without a code; 0: DefaultBrowserDays. A shorter time
	// applies at once to all browsers.
	BrowserDays uint16 `cbor:"24,keyasint,omitempty" json:"browser_days,omitempty"`
	// OpenEnrolment lets front-ends add devices and apps without a recently verified sign-in, also to accounts that
	// have a device or are protected.
	OpenEnrolment bool `cbor:"25,keyasint,omitempty" json:"open_enrolment,omitempty"`
}

func (p BrowserPolicy) browserTrustLifetime() Time {
	return Time(orDefaultCapped(p.BrowserDays, DefaultBrowserDays, MaxBrowserDays)) * 24 * 60 * 60 * 1000
}

func (b *Browser) hasExpired(policy BrowserPolicy, now Time) bool {
	return now >= min(b.Expires, b.Added+policy.browserTrustLifetime())
}

// TrustedUntil is when the trust ends; 0: the browser isn't trusted now.
func (b *Browser) TrustedUntil(policy BrowserPolicy, now Time) Time {
	if policy.NoBrowserTrust || b.hasExpired(policy, now) {
		return 0
	}
	return min(b.Expires, b.Added+policy.browserTrustLifetime())
}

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
