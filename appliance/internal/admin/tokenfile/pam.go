package tokenfile

import (
	"cmp"
	"errors"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/cluster/text"
)

// oathType matches HOTP, HOTP/E/8, HOTP/T30 and HOTP/T60/7: the period, and the digits.
var oathType = text.NewPattern(`^HOTP(?:/(?:E|T(\d+))(?:/(\d+))?)?$`)

// readUsersOATH reads the users file of pam_oath (OATH Toolkit, liboath/usersfile.c):
//
//	type user PIN seed [counter [last code [time]]]
//
// The PIN is - or + if there is none. The seed is hexadecimal. After a login, the counter is that of the last code, not the next.
// pam_oath ignores the digits in the type, and takes a code as long as it is typed. So the last code decides the digits.
//
// It also reads the users file of Apache's mod_authn_otp, which has the same first five fields. Its counter is that of
// the next code, and its type decides the digits.
func readUsersOATH(r io.Reader) iter.Seq2[tokenrecord.Record, error] {
	return readRecords(r, func(f *file) error {
		return f.forEachLine(func(number int, line string) error {
			record := tokenrecord.Record{Line: number}
			line, _, _ = strings.Cut(strings.ReplaceAll(line, "\t", " "), " # ")
			wrong := parseOATHUser(strings.Fields(line), &record)
			return f.addRecord(record, wrong)
		})
	})
}

func parseOATHUser(fields []string, record *tokenrecord.Record) (err error) {
	if len(fields) < 4 {
		return errors.New("it must have a type, a user, a PIN or -, and a secret, with spaces between them")
	}
	kind := oathType.FindStringSubmatch(strings.ToUpper(fields[0]))
	if kind == nil {
		return errors.New("its type must be HOTP, HOTP/E, HOTP/T30 or HOTP/T60, with or without digits")
	}
	if record.URI.Secret, err = parseHexSecret(fields[3]); err != nil {
		return err
	}

	record.Owner = fields[1]
	if fields[2] != "-" && fields[2] != "+" {
		record.Note("its PIN is not imported: the person types the code alone")
	}
	p := params{mode: "totp", period: kind[1], digits: kind[2]}
	isOfApache := isApacheUser(fields)
	switch hasLastCode := len(fields) > 5 && onlyDigits.MatchString(fields[5]); {
	case isOfApache:
		record.Note("it is read as a line of Apache's mod_authn_otp")
	case hasLastCode && strconv.Itoa(len(fields[5])) != cmp.Or(p.digits, "6"):
		p.digits = strconv.Itoa(len(fields[5]))
		record.Note("its number of digits is taken from its last code, and is not that of its type")
	case !hasLastCode && p.digits == "":
		record.Note("it has neither digits nor a last code; 6 digits are taken, " +
			"so use a type such as HOTP/E/8 or HOTP/T30/8 if pam_oath has digits=8")
	}

	if p.period == "" {
		p.mode, p.counter = "hotp", "0"
		if len(fields) > 4 {
			p.counter = fields[4]
		}
	}
	if err := p.parseInto(record); err != nil {
		return err
	}
	if p.mode == "hotp" && len(fields) > 5 && !isOfApache {
		record.URI.Counter++
	}
	return nil
}

var (
	apacheTime   = text.NewPattern(`^\d{4}-\d\d-\d\dT[\d:]{8}Z$`) // those of pam_oath end in L
	failureCount = text.NewPattern(`^\d{1,3}$`)
)

// isApacheUser reports whether mod_authn_otp has written a line. Its newer releases put a count of failures after the counter.
func isApacheUser(fields []string) bool {
	return len(fields) > 5 && (failureCount.MatchString(fields[5]) || slices.ContainsFunc(fields[5:], apacheTime.MatchString))
}

var (
	scratchCode = text.NewPattern(`^\d{8}$`)
	forkOption  = text.NewPattern(`DIGIT|LENGTH|ALGO|HASH|SHA\d`) // Google's module has none of these
)

// readGooglePAM reads one person's ~/.google_authenticator (google-authenticator-libpam, FILEFORMAT): the seed in base32,
// options that begin with a quote, and scratch codes. HOTP_COUNTER is the counter of the next code, and overrides TOTP_AUTH.
func readGooglePAM(r io.Reader) iter.Seq2[tokenrecord.Record, error] {
	return readRecords(r, func(f *file) error {
		var record tokenrecord.Record
		p := params{period: "30"} // the module's default, and so no guess
		secret, scratch, isDisabled := "", false, false
		err := f.forEachLine(func(number int, line string) error {
			option := append(strings.Fields(line), "", "")
			switch {
			case record.Line == 0:
				record.Line, secret = number, line
			case scratchCode.MatchString(line):
				scratch = true
			case option[0] != `"`:
				return errors.New("line " + strconv.Itoa(number) + " is neither an option nor a scratch code; import each person's file by itself")
			case option[1] == "TOTP_AUTH":
				p.mode = cmp.Or(p.mode, "totp")
			case option[1] == "HOTP_COUNTER":
				p.mode, p.counter = "hotp", option[2]
			case option[1] == "STEP_SIZE":
				p.period = option[2]
			case slices.ContainsFunc(strings.Split(option[1], "_"), tabular.SaysNotInUse) && !tabular.IsNo(option[2]):
				isDisabled = true
			case forkOption.MatchString(option[1]):
				return errors.New("line " + strconv.Itoa(number) + " has an option that may change the codes; put the token into a csv file")
			case option[1] == "TIME_SKEW":
				record.Drift, _ = strconv.ParseInt(option[2], 10, 32) // only for a note
			}
			return nil
		})
		if err != nil || record.Line == 0 {
			return err
		}

		if scratch {
			record.Note("its scratch codes are not imported; make backup codes instead")
		}
		if record.URI.Secret, err = parseBase32Secret(secret, &record); err != nil {
			return f.addRecord(record, err)
		}
		if isDisabled {
			return f.addRecord(record, errors.New("an option marks it as disabled"+leaveOutAdvice))
		}
		if p.mode == "" {
			return f.addRecord(record, errors.New("it has neither the option TOTP_AUTH nor HOTP_COUNTER"))
		}
		wrong := p.parseInto(&record)
		return f.addRecord(record, wrong)
	})
}
