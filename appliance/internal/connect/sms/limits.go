package sms

import (
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nyaruka/phonenumbers"
)

// Countries are ISO 3166 codes, or "*" for all numbers.
type Countries []string

// Check refuses a code that no numbering plan has.
func (c Countries) Check() error {
	if len(c) == 0 {
		return errors.New(`is needed: the countries that get codes, such as ["CH", "DE"], or ["*"] for all`)
	}
	for _, code := range c {
		if code != "*" && !phonenumbers.GetSupportedRegions()[code] {
			return fmt.Errorf(`%q must be a two-letter ISO 3166 code in capitals, such as "GB" or "US"`, code)
		}
	}
	return nil
}

// checkNumber returns a number's country, and whether it is allowed. It goes by the numbering plans and not by prefix: +1 is
// also Jamaica, and +7 is also Kazakhstan.
func (c Countries) checkNumber(number string) (country string, ok bool) {
	if parsed, err := phonenumbers.Parse(number, ""); err == nil {
		country = phonenumbers.GetRegionCodeForNumber(parsed)
	}
	return country, slices.Contains(c, "*") || slices.Contains(c, country)
}

// isPremiumRate reports whether the number's owner earns from what is sent to it. No person's own phone has such a number.
func isPremiumRate(number string) bool {
	parsed, err := phonenumbers.Parse(number, "")
	if err != nil {
		return false
	}
	kind := phonenumbers.GetNumberType(parsed)
	return kind == phonenumbers.PREMIUM_RATE || kind == phonenumbers.SHARED_COST
}

// bucket allows perHour messages at once, and refills in an hour.
type bucket struct {
	key     [4]string
	perHour int
}

// maxBuckets bounds the memory to a few megabytes.
const maxBuckets = 100_000

// limiter has token buckets, each as the time at which it is full again. It keeps no numbers.
type limiter struct {
	seed   maphash.Seed
	mu     sync.Mutex
	fullAt map[uint64]time.Time
}

func newLimiter() *limiter { return &limiter{seed: maphash.MakeSeed(), fullAt: map[uint64]time.Time{}} }

// charge takes a token from each bucket, or from none.
func (l *limiter) charge(buckets ...bucket) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now, next := time.Now(), map[uint64]time.Time{}
	for _, b := range buckets {
		key, full := maphash.Comparable(l.seed, b.key), now
		if l.fullAt[key].After(now) {
			full = l.fullAt[key]
		}
		if next[key] = full.Add(time.Hour / time.Duration(b.perHour)); next[key].Sub(now) > time.Hour {
			return false
		}
	}
	// Forget the fullest buckets first. Refusing new numbers would lock everybody out.
	for ahead := time.Duration(0); len(l.fullAt) >= maxBuckets || ahead > 0 && len(l.fullAt) > maxBuckets*9/10; ahead += 5 * time.Minute {
		maps.DeleteFunc(l.fullAt, func(_ uint64, full time.Time) bool { return full.Sub(now) <= ahead })
	}
	maps.Copy(l.fullAt, next)
	return true
}

func (l *limiter) refund(buckets ...bucket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, b := range buckets {
		if key := maphash.Comparable(l.seed, b.key); !l.fullAt[key].IsZero() {
			l.fullAt[key] = l.fullAt[key].Add(-time.Hour / time.Duration(b.perHour))
		}
	}
}
