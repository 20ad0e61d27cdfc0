package sms

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nyaruka/phonenumbers/v2"

	"strongroom.internal/appliance/internal/base/ratelimit"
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

// IsPremiumRate reports whether the number's owner earns from what is sent to it. No person's own phone has such a number.
func IsPremiumRate(number string) bool {
	parsed, err := phonenumbers.Parse(number, "")
	if err != nil {
		return false
	}
	kind := phonenumbers.GetNumberType(parsed)
	return kind == phonenumbers.PREMIUM_RATE || kind == phonenumbers.SHARED_COST
}

// hourlyBucket allows perHour messages at once, and refills in an hour.
func hourlyBucket(perHour int, key [4]string) ratelimit.Bucket {
	return ratelimit.Bucket{Key: key, Burst: perHour, Interval: time.Hour / time.Duration(perHour)}
}
