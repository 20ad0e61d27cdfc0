package oidc

import (
	"cmp"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// keySchedule has keys in the order in which they begin to sign.
type keySchedule []tokenKey

// newKeySchedule sorts the keys, and keeps one of each.
func newKeySchedule(keys []tokenKey) (schedule keySchedule) {
	slices.SortFunc(keys, func(x, y tokenKey) int {
		return cmp.Or(x.signsFrom.Compare(y.signsFrom), cmp.Compare(x.KeyID, y.KeyID))
	})
	for _, key := range keys {
		if !schedule.hasKey(key.KeyID) {
			schedule = append(schedule, key)
		}
	}
	return schedule
}

func (s keySchedule) hasKey(id string) bool {
	return slices.ContainsFunc(s, func(key tokenKey) bool { return key.KeyID == id })
}

func (s keySchedule) newest() tokenKey { return s[len(s)-1] }

func (s keySchedule) filterByAlgorithm(algorithm jose.SignatureAlgorithm) keySchedule {
	return slices.DeleteFunc(slices.Clone(s), func(key tokenKey) bool { return key.Algorithm != string(algorithm) })
}

// findCurrent returns the newest key that is due, or else the first one. There must be one, and all must have the same algorithm.
func (s keySchedule) findCurrent(now time.Time) tokenKey {
	for len(s) > 1 && !s[1].signsFrom.After(now) {
		s = s[1:]
	}
	return s[0]
}

// isReplaced reports whether a later key has taken the place of this one by then.
func (s keySchedule) isReplaced(key tokenKey, at time.Time) bool {
	return slices.ContainsFunc(s, func(next tokenKey) bool {
		return next.Algorithm == key.Algorithm && next.signsFrom.After(key.signsFrom) && !next.signsFrom.After(at)
	})
}

// dropRetired leaves out the keys whose successor has signed for long enough.
func (s keySchedule) dropRetired(now time.Time) keySchedule {
	return slices.DeleteFunc(slices.Clone(s), func(key tokenKey) bool { return s.isReplaced(key, now.Add(-keepFor)) })
}

func (s keySchedule) encodePEM() (text []byte) {
	for _, key := range s {
		text = append(text, key.pem...)
	}
	return text
}
