package account

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
)

// WaiverIDs is the list of the accounts that need no second factor yet: each one's State.WaiverID, sorted and joined. It has no names,
// because a policy outlasts the erasure of an account.
type WaiverIDs string

// Limits on a waiver, which lets listed accounts sign in without a second factor until a deadline.
const (
	MaxWaiver      Time = 90 * dayLength
	maxWaiverIDs        = 4000 // so that a policy fits into one command
	waiverIDLength      = 8    // 48 bits are enough: no client chooses an account's salt
)

// JoinWaiverIDs validates ids, which may be in any order, and joins them into a sorted list without duplicates.
func JoinWaiverIDs(ids []string) (WaiverIDs, error) {
	for i, id := range ids {
		if _, err := base64.RawStdEncoding.DecodeString(id); err != nil || len(id) != waiverIDLength || strings.ContainsAny(id, "\r\n") {
			return "", fmt.Errorf("enrol_accounts: number %d must be the waiver_id of an account, and not its name", i+1)
		}
	}
	return WaiverIDs(strings.Join(slices.Compact(slices.Sorted(slices.Values(ids))), "")), nil
}

// Split returns the separate ids of the accounts in the list. It is the reverse of JoinWaiverIDs.
func (l WaiverIDs) Split() (ids []string) {
	for i := range l.count() {
		ids = append(ids, l.idAt(i))
	}
	return ids
}

// Has reports whether an id is in the list.
func (l WaiverIDs) Has(id string) bool {
	_, isFound := sort.Find(l.count(), func(i int) int { return strings.Compare(id, l.idAt(i)) })
	return isFound
}

func (l WaiverIDs) count() int { return len(l) / waiverIDLength }

func (l WaiverIDs) idAt(i int) string { return string(l[i*waiverIDLength:][:waiverIDLength]) }

// MarshalText returns the number of accounts and the list's SHA-256. Operators sign this summary, and the log records
// it.
func (l WaiverIDs) MarshalText() ([]byte, error) {
	return fmt.Appendf(nil, "%d accounts, SHA-256 %x", l.count(), sha256.Sum256([]byte(l))), nil
}

// Deadline is a Time in whole seconds that operators read as a date.
type Deadline Time

// MarshalText writes RFC 3339.
func (d Deadline) MarshalText() ([]byte, error) { return []byte(Time(d).RFC3339()), nil }

func (p Policy) validateWaiver() error {
	switch joined, err := JoinWaiverIDs(p.EnrolAccounts.Split()); {
	case err != nil || joined != p.EnrolAccounts || joined.count() > maxWaiverIDs:
		return fmt.Errorf("enrol_accounts: must be at most %d ids", maxWaiverIDs)
	case p.EnrolUntil < 0 || Time(p.EnrolUntil) > MaxTime || p.EnrolUntil%1000 != 0:
		return errors.New("enrol_until: must be a time after 1970, in whole seconds")
	case p.EnrolUntil != 0 && (!p.Managed || !p.FoldNames || len(p.EnrolApplications) == 0):
		return errors.New("enrol_until: needs managed, fold_names and enrol_applications")
	}
	return checkItems("enrol_applications", p.EnrolApplications, "a RADIUS service, or an OpenID client with ask_password", func(name string) bool {
		return isShortText(name) && name != "my-account"
	})
}

// NarrowWaiverTo reduces the temporary exemption from the second factor to what both p and next allow: the earlier
// deadline, and the applications and accounts that are in both.
func (p *AccessPolicy) NarrowWaiverTo(next AccessPolicy) {
	p.EnrolUntil = min(p.EnrolUntil, next.EnrolUntil)
	p.EnrolApplications = copyWithout(p.EnrolApplications, func(name string) bool { return !slices.Contains(next.EnrolApplications, name) })
	kept := copyWithout(p.EnrolAccounts.Split(), func(id string) bool { return !next.EnrolAccounts.Has(id) })
	p.EnrolAccounts = WaiverIDs(strings.Join(kept, ""))
	p.RulesVersion = p.ComputeRulesVersion()
}
