package directory

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// PasswordMark says which password a sign-in began with. The zero value is that of a sign-in without the directory.
type PasswordMark struct {
	Set string `json:",omitzero"` // Person.PasswordSet
	At  int64  `json:",omitzero"` // when the password was checked, in seconds since 1970
}

// ErrOldPassword ends whatever began with a password that was replaced, or may have been.
const ErrOldPassword Refusal = "the password was changed after the sign-in, or in the hour before it"

const (
	// oldPasswordPeriod is the hour in which a domain controller by default still takes the former password, and the five minutes
	// by which clocks in a domain may differ.
	oldPasswordPeriod = 65 * time.Minute
	// mustChangeMark is the pwdLastSet of somebody who has to change their password.
	mustChangeMark = "0"
)

// MarkPassword returns the mark of a sign-in whose password has just been checked.
func (p Person) MarkPassword(now time.Time) PasswordMark {
	return PasswordMark{Set: p.PasswordSet, At: now.Unix()}
}

// Encode returns the text that a session stores; empty for the zero mark.
func (m PasswordMark) Encode() string {
	if m == (PasswordMark{}) {
		return ""
	}
	return strconv.FormatInt(m.At, 10) + " " + m.Set
}

// ParsePasswordMark is the reverse of Encode.
func ParsePasswordMark(text string) PasswordMark {
	at, set, _ := strings.Cut(text, " ")
	seconds, _ := strconv.ParseInt(at, 10, 64) // 0 for an empty text
	return PasswordMark{Set: set, At: seconds}
}

// IsOutdated compares the mark with the person's present entry. An earlier time there is no new password: that server lags.
//
// A bind doesn't say whether a domain controller has taken the former password. So a sign-in in that period ends with it.
func (m PasswordMark) IsOutdated(person Person, now time.Time) bool {
	if m == (PasswordMark{}) {
		return false
	}
	then, isWindows := parsePasswordSet(m.Set)
	latest, _ := parsePasswordSet(person.PasswordSet)
	if latest.After(then) || person.PasswordSet == mustChangeMark && m.Set != mustChangeMark {
		return true
	}
	endOfPeriod := then.Add(oldPasswordPeriod)
	return isWindows && m.At < endOfPeriod.Unix() && !now.Before(endOfPeriod)
}

// parsePasswordSet reads pwdLastSet or pwdChangedTime. It returns zero for neither.
func parsePasswordSet(text string) (_ time.Time, isWindows bool) {
	if ticks, err := strconv.ParseInt(text, 10, 64); err == nil {
		return convertWindowsTime(ticks), true
	}
	return parseTime(text), false
}

// convertWindowsTime takes units of 100 ns since the year 1601.
func convertWindowsTime(ticks int64) time.Time {
	const ticksPerSecond, secondsFrom1601To1970 = 10_000_000, 11_644_473_600
	return time.Unix(ticks/ticksPerSecond-secondsFrom1601To1970, ticks%ticksPerSecond*100)
}

// rereadPasswordSet is called after a bind. A domain controller that lacks a new password learns of it only through that bind,
// and OpenLDAP may hash the password anew, which looks like a change.
func rereadPasswordSet(conn *ldap.Conn, p *Person) error {
	if p.PasswordSet == "" {
		return nil
	}
	entry, err := readEntry(conn, p.DN, anyEntry, "pwdLastSet", "pwdChangedTime")
	if entry != nil {
		value := entry.GetEqualFoldAttributeValue
		p.PasswordSet = cmp.Or(value("pwdLastSet"), value("pwdChangedTime"), p.PasswordSet)
	}
	return err
}
