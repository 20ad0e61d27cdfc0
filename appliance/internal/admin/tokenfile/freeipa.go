package tokenfile

import (
	"cmp"
	"errors"
	"io"
	"iter"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm/otp"
)

// readFreeIPA reads the tokens in LDIF from FreeIPA's directory (daemons/ipa-slapi-plugins/libotp/otp_token.c). The key is the
// raw seed, the counter is that of the next code, and the clock's offset is in seconds. If the file has the owners' entries
// too, the tokens of disabled people are bad rows.
func readFreeIPA(r io.Reader) iter.Seq2[tokenrecord.Record, error] {
	return readRecords(r, func(f *file) error {
		isEnabled := map[string]bool{} // by the DN in lower case
		for entry, err := range tabular.Entries(f.content) {
			if err != nil {
				return err
			}
			if !strings.HasPrefix(strings.ToLower(entry.Get("dn")), "uid=") {
				continue
			}
			if err := entry.CheckUTF8("nsAccountLock"); err != nil {
				return err
			}
			isEnabled[strings.ToLower(entry.Get("dn"))] = !isDisabledInFreeIPA(entry)
		}
		if len(isEnabled) == 0 {
			f.notes = append(f.notes, "the file has no entries of people, so it doesn't say whether a token's owner is disabled")
		}

		for entry := range tabular.Entries(f.content) {
			if !isFreeIPAToken(entry) {
				continue
			}
			record := tokenrecord.Record{Line: entry.Line}
			wrong := parseFreeIPAToken(entry, &record)
			if enabled, isKnown := isEnabled[strings.ToLower(entry.Get("ipatokenOwner"))]; isKnown && !enabled {
				wrong = errors.New("its owner is disabled in FreeIPA" + leaveOutAdvice)
			}
			if err := f.addRecord(record, wrong); err != nil {
				return err
			}
		}
		return nil
	})
}

func isDisabledInFreeIPA(person tabular.Entry) bool {
	return strings.EqualFold(person.Get("nsAccountLock"), "true")
}

func isFreeIPAToken(e tabular.Entry) bool {
	return e.HasClass("ipaToken", "ipatokenTOTP", "ipatokenHOTP") || e.Get("ipatokenOTPkey") != "" ||
		strings.HasPrefix(strings.ToLower(e.Get("dn")), "ipatokenuniqueid=")
}

// freeIPAOwner matches the DN of a person, whose login can have no character that a DN escapes.
var freeIPAOwner = text.NewPattern(`(?i)^uid=([^,\\]+),`)

func parseFreeIPAToken(e tabular.Entry, record *tokenrecord.Record) (err error) {
	record.Owner, record.Serial, record.Manufacturer = e.Get("ipatokenOwner"), e.Get("ipatokenSerial"), e.Get("ipatokenVendor")
	if login := freeIPAOwner.FindStringSubmatch(record.Owner); login != nil {
		record.Owner = login[1]
	}
	err = e.CheckUTF8("ipatokenOwner", "ipatokenSerial", "ipatokenVendor", "ipatokenDisabled", "ipatokenOTPkey",
		"ipatokenNotBefore", "ipatokenNotAfter")
	if err != nil {
		return err
	}

	p := params{hash: e.Get("ipatokenOTPalgorithm"), digits: e.Get("ipatokenOTPdigits")}
	switch {
	case !strings.EqualFold(cmp.Or(e.Get("ipatokenDisabled"), "false"), "false"):
		return errors.New("it is disabled in FreeIPA" + leaveOutAdvice)
	case e.Get("ipatokenOTPkey") == "":
		return errors.New("it has no ipatokenOTPkey; only cn=Directory Manager can read that")
	case p.digits == "" || !e.HasClass("ipatokenTOTP", "ipatokenHOTP"):
		return errors.New("it lacks its objectClass or ipatokenOTPdigits; export all attributes")
	case e.HasClass("ipatokenTOTP"):
		p.mode, p.period = "totp", e.Get("ipatokenTOTPtimeStep")
	default:
		if p.mode, p.counter = "hotp", e.Get("ipatokenHOTPcounter"); p.counter == "" {
			p.counter = "0"
			record.Note(noteNoCounter)
		}
	}

	if p.hash == "" {
		record.Note(noteNoHash)
	}
	record.URI.Secret = otp.NewSecret([]byte(e.Get("ipatokenOTPkey")))
	if err := p.parseInto(record); err != nil {
		return err
	}
	if offset, _ := strconv.ParseInt(e.Get("ipatokenTOTPclockOffset"), 10, 32); p.mode == "totp" {
		record.Drift = offset / int64(record.URI.Params.Period)
	}
	if record.NotBefore, err = parseGeneralizedTime(e.Get("ipatokenNotBefore")); err != nil {
		return err
	}
	record.NotAfter, err = parseGeneralizedTime(e.Get("ipatokenNotAfter"))
	return err
}

// parseGeneralizedTime parses an LDAP GeneralizedTime. An empty string gives the zero time.
func parseGeneralizedTime(s string) (time.Time, error) {
	t, err := time.Parse("20060102150405Z0700", s)
	if err != nil && s != "" {
		return t, errors.New("its ipatokenNotBefore or ipatokenNotAfter is not a time such as 20260701080000Z")
	}
	return t, nil
}
