package pskc

import (
	"time"

	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
)

// parsePolicy applies a token's validity dates, from its DeviceInfo and its Policy, to the record. It marks the token
// as unusable if the policy has an element that is unknown (RFC 6030, Section 5), or that Strongroom can't enforce.
func parsePolicy(in *finder, device, policy *node, r *tokenrecord.Record) {
	narrowValidity(in, device, r)
	narrowValidity(in, policy, r)
	if policy == nil {
		return
	}

	usage, otpUse := false, false
	for _, c := range policy.children {
		switch {
		case c.foreign:
			in.fail("its policy has an element that is not known")
		case c.name == "startdate" || c.name == "expirydate":
		case c.name == "keyusage":
			usage = true
			otpUse = otpUse || c.String() == "OTP"
		case c.name == "pinpolicy":
			// The device checks it. Where the PIN becomes a part of the code, the code is no longer one of RFC 4226.
			if c.attrs["pinusagemode"] != "Local" {
				in.fail("its PIN is part of its codes")
			}
		case c.name == "numberoftransactions":
			in.fail("its policy limits how often it may be used, which Strongroom can't enforce")
		default:
			in.fail("its policy has an element that is not known")
		}
	}
	if usage && !otpUse {
		in.fail("its policy forbids using it for one-time passwords")
	}
}

// narrowValidity narrows the record's validity by an element's StartDate and ExpiryDate.
func narrowValidity(in *finder, n *node, r *tokenrecord.Record) {
	if from := parseDate(in, n, "StartDate"); from.After(r.NotBefore) {
		r.NotBefore = from
	}
	if until := parseDate(in, n, "ExpiryDate"); !until.IsZero() && (r.NotAfter.IsZero() || until.Before(r.NotAfter)) {
		r.NotAfter = until
	}
}

// parseDate reads an xs:dateTime, in UTC where it names no zone.
func parseDate(in *finder, n *node, name string) time.Time {
	text := in.childText(n, name)
	if text == "" {
		return time.Time{}
	}
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05.999999999"} {
		if at, err := time.Parse(layout, text); err == nil {
			return at.UTC()
		}
	}
	in.fail(name + " is not a date")
	return time.Time{}
}
