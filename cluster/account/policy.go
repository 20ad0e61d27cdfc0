package account

import (
	"errors"
	"fmt"
)

// Policy is a tenant's policy. The zero value is the safe one: seeds can be neither imported nor revealed, and
// front-ends can't tell a spent code from a wrong one.
type Policy struct {
	// AllowReveal lets a seed be shown once as a QR code, for apps that have no key.
	AllowReveal bool `cbor:"1,keyasint,omitempty" json:"allow_reveal"`
	// AllowImport lets the seeds of existing tokens be imported.
	AllowImport bool `cbor:"2,keyasint,omitempty" json:"allow_import"`
	// TellSpent lets front-ends see Spent and Expired instead of Wrong. The node applies it; no transition reads it.
	TellSpent bool `cbor:"3,keyasint,omitempty" json:"tell_spent"`
	// MaxCredentials is how many credentials an account may have; 0: DefaultCredentials. At most MaxCredentials of
	// base_limits.go.
	MaxCredentials uint8 `cbor:"4,keyasint,omitempty" json:"max_credentials,omitempty"`

	// AllowAppPasswords lets accounts have app passwords, which open a service without a second factor. While it is
	// off, existing ones open nothing.
	AllowAppPasswords bool `cbor:"20,keyasint,omitempty" json:"allow_app_passwords,omitempty"`
	// MaxAppPasswords is how many an account may have; 0: MaxAppPasswords of base_limits.go, which is also the maximum.
	MaxAppPasswords uint8 `cbor:"21,keyasint,omitempty" json:"max_app_passwords,omitempty"`
	// AllowTwoStepImport lets two-step verification be imported from another system. Accounts keep what was imported
	// when it is turned off.
	AllowTwoStepImport bool `cbor:"39,keyasint,omitempty" json:"allow_two_step_import,omitempty"`
	SignInPolicy
	BrowserPolicy
	EnrolmentPolicy
	ManagedPolicy
	PasskeyPolicy
	WebPolicy
	LogPolicy
	AccessPolicy
	// SignedStepUps accepts a sign-in as the step-up for a change only with a signature of its session's key, or a
	// passkey's approval of that change: see isStepUpBorrowed. From LevelPermits on, it decides nothing.
	SignedStepUps bool `cbor:"118,keyasint,omitempty" json:"signed_step_ups,omitempty"`
	// EnforceStepUps makes the cluster apply the rules for changes in dispatch_change_rules.go, at
	// levelEnforcedStepUps. From LevelPermits on, they hold for every tenant.
	EnforceStepUps bool `cbor:"119,keyasint,omitempty" json:"enforce_step_ups,omitempty"`
	// SecondFactor is SecondFactorRequired or SecondFactorOptional. It needs LevelPermits, and is empty in older
	// policies: ask RequiresSecondFactor.
	SecondFactor string `cbor:"120,keyasint,omitempty" json:"second_factor,omitempty"`
	// CaseSensitiveNames lets accounts have names that differ only in case. The node applies it; no transition reads
	// it. It needs LevelPermits.
	CaseSensitiveNames bool `cbor:"121,keyasint,omitempty" json:"case_sensitive_names,omitempty"`
	// FoldNames makes names that differ only in case or width one account. The node applies it; no transition reads it.
	FoldNames bool           `cbor:"54,keyasint,omitempty" json:"fold_names,omitempty"`
	Recovery  RecoveryPolicy `cbor:"34,keyasint,omitzero" json:"recovery,omitzero"`
	Reset     ResetPolicy    `cbor:"35,keyasint,omitzero" json:"password_reset,omitzero"`
	// RemovalDays is how long the removal of an account waits without a proof of its owner; 0: DefaultRemovalDays.
	RemovalDays uint8 `cbor:"40,keyasint,omitempty" json:"removal_days,omitempty"`
	// NoticesFull is true if too many of the tenant's notices await delivery. It isn't stored: the engine sets it, like
	// the fields below. Commands that are useless without their notice are refused then.
	NoticesFull bool `cbor:"-" json:"-"`
	// Gateway is true if the tenant has a gateway that can send codes. The engine sets it.
	Gateway bool `cbor:"-" json:"-"`
	// Twin is true if names are folded, and the command's name is a different spelling of an existing account's. The
	// engine sets it.
	Twin bool `cbor:"-" json:"-"`
	// IsOfficer is true if the account is an officer's. The engine sets it where a web app may reset a password.
	IsOfficer bool `cbor:"-" json:"-"`
	// PersonTaken is true if another account has the id of Command.ClaimedPerson. The engine sets it.
	PersonTaken bool `cbor:"-" json:"-"`
	// Level is the cluster's feature level, which the engine sets. Older commands are decided by the rules of their
	// time.
	Level uint32 `cbor:"-" json:"-"`
	// FingerprintKey is the version of the key for the MACs of plain codes, which the engine sets.
	// See command_fingerprints.go.
	FingerprintKey uint32 `cbor:"-" json:"-"`
}

// Validate reports everything that is wrong with the policy.
func (p Policy) Validate() error {
	if p.MaxCredentials > MaxCredentials {
		return fmt.Errorf("max_credentials: must be at most %d", MaxCredentials)
	}
	if p.MaxAppPasswords > MaxAppPasswords {
		return fmt.Errorf("max_app_passwords: must be at most %d", MaxAppPasswords)
	}
	if p.BrowserDays > MaxBrowserDays {
		return fmt.Errorf("browser_days: must be at most %d", MaxBrowserDays)
	}
	if p.RemovalDays > MaxRecoveryDays {
		return fmt.Errorf("removal_days: must be at most %d", MaxRecoveryDays)
	}
	if p.CaseSensitiveNames && p.FoldNames {
		return errors.New("case_sensitive_names: can't be combined with fold_names")
	}

	return errors.Join(p.validateSecondFactor(), p.SignInPolicy.validate(), p.EnrolmentPolicy.validate(),
		p.Recovery.validate(), p.ManagedPolicy.validate(),
		p.PasskeyPolicy.validate(), p.WebPolicy.validate(), p.LogPolicy.validate(), p.validateOfficerOrigins(),
		p.validateRules(), p.validateWaiver())
}

// Judge checks a device's platform and version as EnrolmentPolicy.Judge does, and has the same results. In addition, it
// refuses web apps if NoWebDevices is set.
func (p Policy) Judge(platform, version string) (reason string, codes bool, minimum string) {
	if p.NoWebDevices && isWebPlatform(platform) {
		return ReasonPlatform, false, ""
	}
	return p.EnrolmentPolicy.Judge(platform, version)
}

// Eligible reports whether a device with this platform and version may turn protection on. Unlike
// EnrolmentPolicy.Eligible, it applies NoWebDevices.
func (p Policy) Eligible(platform, version string) bool {
	reason, _, _ := p.Judge(platform, version)
	return reason == ""
}

// ShowsCodes reports whether a device may receive codes. Unlike EnrolmentPolicy.ShowsCodes, it applies NoWebDevices.
func (p Policy) ShowsCodes(credential *Credential) bool {
	return !p.refusesWebApp(credential) && p.EnrolmentPolicy.ShowsCodes(credential)
}

func (p Policy) maxCredentials() int {
	if p.MaxCredentials == 0 {
		return DefaultCredentials
	}
	return min(int(p.MaxCredentials), MaxCredentials)
}

func (p Policy) maxAppPasswords() int {
	if p.MaxAppPasswords == 0 {
		return MaxAppPasswords
	}
	return min(int(p.MaxAppPasswords), MaxAppPasswords)
}

// removalWait is how long a removal waits without a proof of the owner.
func (p Policy) removalWait() Time {
	return Time(orDefaultCapped(p.RemovalDays, DefaultRemovalDays, MaxRecoveryDays)) * 24 * 60 * 60 * 1000
}

func orDefaultCapped[T ~uint8 | ~uint16](n T, otherwise, most int) int {
	if n == 0 {
		return otherwise
	}
	return min(int(n), most)
}

// EnforcesStepUps reports whether the rules in dispatch_change_rules.go hold. Level must be set.
func (p Policy) EnforcesStepUps() bool {
	return p.Level >= LevelPermits || (p.EnforceStepUps && p.Level >= levelEnforcedStepUps)
}

// The values of Policy.SecondFactor. They are stored and signed: never change one.
const (
	SecondFactorRequired = "required"
	SecondFactorOptional = "optional"
)

func (p Policy) validateSecondFactor() error {
	switch {
	case p.SecondFactor == SecondFactorOptional && p.EnrolUntil != 0:
		return errors.New("second_factor: must be required in a tenant with enrol_until")
	case p.SecondFactor != "" && p.SecondFactor != SecondFactorOptional && p.SecondFactor != SecondFactorRequired:
		return errors.New("second_factor: must be required or optional")
	}
	return nil
}

// RequiresSecondFactor reports whether a user without a factor is refused. An enrolment grace period implies that.
func (p Policy) RequiresSecondFactor() bool {
	return p.SecondFactor == SecondFactorRequired || p.EnrolUntil != 0
}

// LogPolicy says what auditors can learn about a tenant's people. Package machine applies it. It needs feature level 6.
type LogPolicy struct {
	// KeepNamesDays is how long the name, the pseudonym and the dates of an erased account are kept.
	KeepNamesDays uint16 `cbor:"90,keyasint,omitempty" json:"keep_names_days,omitempty"`
	// LogCountries puts the country of each sign-in into the log.
	LogCountries bool `cbor:"91,keyasint,omitempty" json:"log_countries,omitempty"`
}

const maxKeepNamesDays = 3660

func (p LogPolicy) validate() error {
	if p.KeepNamesDays > maxKeepNamesDays {
		return fmt.Errorf("keep_names_days: must be at most %d", maxKeepNamesDays)
	}
	return nil
}
