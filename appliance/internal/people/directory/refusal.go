package directory

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/cluster/text"
)

// Refusal is an error with which the directory has decided against a person. After any other error, nothing is decided. Its text
// is for logs and operators: it would tell a stranger that a name exists.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// The refusals that callers tell apart.
const (
	ErrUnknownPerson Refusal = "the directory has no such person, or the filter excludes them"
	ErrDisabled      Refusal = "the person is disabled in the directory"
	ErrEnded         Refusal = "the person's end date in the directory has passed"

	ErrWrongPassword      Refusal = "the directory refuses the password"
	ErrLocked             Refusal = "the directory has locked the person after wrong passwords"
	ErrPasswordExpired    Refusal = "the person's password has expired"
	ErrPasswordMustChange Refusal = "the person must change their password first"
	ErrWrongMachine       Refusal = "the directory limits the person to certain computers: add the domain controllers to that list"
	ErrWrongHour          Refusal = "the directory doesn't let the person sign in at this hour"
)

const (
	errEmptyPassword       Refusal = "the password is empty"
	errRestricted          Refusal = `the directory takes no password of this person over LDAP: see whether they are in "Protected Users"`
	errAmbiguousName       Refusal = "the directory has several people with this name"
	errBadAccountAttribute Refusal = "the person's account_attribute must have one value of 1 to 128 bytes of text"
	errTooManyGroups       Refusal = "the person has more groups than the server returns: " +
		"raise its limits for bind_dn; in OpenLDAP, size.prtotal"
	errSharedAccount Refusal = "the directory has several people with this value of account_attribute"
)

// MeansLeaver reports whether the person is deleted, disabled or past their end date. A lock is no such reason: any stranger can
// cause one.
func (r Refusal) MeansLeaver() bool {
	return r == ErrUnknownPerson || r == ErrDisabled || r == ErrEnded
}

// NeedsNewPassword reports whether the password has expired, or must be changed. Authenticate says so only for the right password.
func (r Refusal) NeedsNewPassword() bool {
	return r == ErrPasswordExpired || r == ErrPasswordMustChange
}

// RefusalOf returns the refusal in an error, or "" if there is none.
func RefusalOf(err error) Refusal {
	refusal, _ := errors.AsType[Refusal](err)
	return refusal
}

const computedFlagsAttribute = "msDS-User-Account-Control-Computed"

// What whyBarred reads. A server computes some of passwordAttributes for each entry, so lists leave them out.
var (
	leaverAttributes   = []string{"userAccountControl", "accountExpires", "pwdAccountLockedTime", "pwdEndTime", "shadowExpire", "nsAccountLock"}
	passwordAttributes = []string{computedFlagsAttribute, "pwdLastSet", "pwdChangedTime", "pwdReset"}
)

// Flags of userAccountControl and of its computed twin: [MS-ADTS], Section 2.2.16.
const (
	flagDisabled        = 0x2
	flagLocked          = 0x10
	flagPasswordExpired = 0x800000
)

// lockedByAdministrator begins the value of pwdAccountLockedTime that no wrong password can cause: slapo-ppolicy(5). It is the first
// day of the year 0, and programs write its time with and without seconds.
const lockedByAdministrator = "00000101"

// whyBarred returns the gravest reason in an entry against signing in, or "".
func (c Config) whyBarred(entry *ldap.Entry, now time.Time) Refusal {
	value := entry.GetEqualFoldAttributeValue
	computed, lockedAt, end := numberOf(entry, computedFlagsAttribute), value("pwdAccountLockedTime"), c.endDateOf(entry)
	switch {
	case numberOf(entry, "userAccountControl")&flagDisabled != 0, strings.HasPrefix(lockedAt, lockedByAdministrator),
		strings.EqualFold(value("nsAccountLock"), "true"):
		return ErrDisabled
	case !end.IsZero() && !now.Before(end):
		return ErrEnded
	case computed&flagLocked != 0, lockedAt != "":
		return ErrLocked
	case computed&flagPasswordExpired != 0 && value("pwdLastSet") == "0", value("pwdReset") == "TRUE":
		return ErrPasswordMustChange
	case computed&flagPasswordExpired != 0:
		return ErrPasswordExpired
	}
	return ""
}

// endDateOf returns the time from which an entry may not sign in, or zero.
func (c Config) endDateOf(entry *ldap.Entry) time.Time {
	const secondsPerDay = 24 * 60 * 60
	if ticks := numberOf(entry, "accountExpires"); ticks > 0 { // "never" is 0, or the year 30828
		return convertWindowsTime(ticks).Truncate(time.Second)
	}
	end := parseTime(entry.GetEqualFoldAttributeValue("pwdEndTime"))
	// The server itself ignores shadowExpire, so old values may lie around. The kind Other ignores them too.
	if days := numberOf(entry, "shadowExpire"); days > 0 && c.checkedKind() == OpenLDAP {
		const maxDays = 1 << 22
		if shadowEnd := time.Unix(min(days, maxDays)*secondsPerDay, 0); end.IsZero() || shadowEnd.Before(end) {
			return shadowEnd
		}
	}
	return end
}

// numberOf returns 0 if the entry has no number in the attribute.
func numberOf(entry *ldap.Entry, attribute string) int64 {
	n, _ := strconv.ParseInt(entry.GetEqualFoldAttributeValue(attribute), 10, 64)
	return n
}

// windowsCodePattern finds the Windows error code in Active Directory's text for a refused bind.
var windowsCodePattern = text.NewPattern(`\bdata ([0-9a-f]+),`)

// refusalByWindowsCode has codes of [MS-ERREF], Section 2.2, in hexadecimal.
var refusalByWindowsCode = map[string]Refusal{
	"52f": errRestricted, "530": ErrWrongHour, "531": ErrWrongMachine, "532": ErrPasswordExpired, "533": ErrDisabled,
	"701": ErrEnded, "773": ErrPasswordMustChange, "775": ErrLocked,
}

var refusalByPolicyError = map[int8]Refusal{
	ldap.BeheraPasswordExpired: ErrPasswordExpired, ldap.BeheraAccountLocked: ErrLocked, ldap.BeheraChangeAfterReset: ErrPasswordMustChange,
}

// refusalOfBind reads the answer to a bind that asked for the password policy control. It returns "" if the answer has no refusal.
func refusalOfBind(result *ldap.SimpleBindResult, err error) Refusal {
	if result != nil {
		policy, has := ldap.FindControl(result.Controls, ldap.ControlTypeBeheraPasswordPolicy).(*ldap.ControlBeheraPasswordPolicy)
		if has && refusalByPolicyError[policy.Error] != "" {
			return refusalByPolicyError[policy.Error]
		}
	}
	switch {
	case ldap.IsErrorWithCode(err, ldap.LDAPResultInvalidCredentials):
		if code := windowsCodePattern.FindStringSubmatch(err.Error()); code != nil && refusalByWindowsCode[code[1]] != "" {
			return refusalByWindowsCode[code[1]]
		}
		return ErrWrongPassword
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultConstraintViolation, ldap.LDAPResultInappropriateAuthentication,
		ldap.LDAPResultInsufficientAccessRights, ldap.LDAPResultUnwillingToPerform):
		return Refusal("the directory doesn't let this person sign in: " + stripServerText(err).Error())
	}
	return ""
}
