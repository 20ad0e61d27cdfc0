package tokenfile

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm/otp"
)

// ReadURIs reads otpauth URIs, one a line, as otp.ParseURI does. Lines that begin with # are comments.
func ReadURIs(r io.Reader) iter.Seq2[tokenrecord.Record, error] {
	return readRecords(r, func(f *file) error {
		return f.forEachLine(func(number int, line string) error {
			if autheliaSummary.MatchString(line) {
				return nil
			}
			record := tokenrecord.Record{Line: number}
			wrong := parseURI(stripURIDecoration(line), &record)
			return f.addRecord(record, wrong)
		})
	})
}

// autheliaSummary is the last line that `authelia storage user totp export uri` prints.
var autheliaSummary = text.NewPattern(`^Successfully exported \d+ TOTP configurations?[\w ']*$`)

// stripURIDecoration removes what zbarimg, a spreadsheet and a web page add to a URI.
func stripURIDecoration(line string) string {
	line = strings.Trim(strings.TrimPrefix(line, "QR-Code:"), ",;\t \"'<>\u200b")
	return strings.ReplaceAll(line, "&amp;", "&")
}

// issuerNormalizer removes what may differ between two spellings of one issuer.
var issuerNormalizer = strings.NewReplacer(":", "", "-", "", "+", "", " ", "", "/", "")

func parseURI(line string, record *tokenrecord.Record) (err error) {
	if strings.Count(strings.ToLower(line), "otpauth://") > 1 {
		return errors.New("it has several URIs; put each on a line of its own")
	}
	if record.URI, err = otp.ParseURI(line); err != nil {
		if !utf8.ValidString(line) {
			return fmt.Errorf("it %w", text.ErrNotUTF8)
		}
		return errors.New(strings.TrimPrefix(err.Error(), otp.ErrURI.Error()+": "))
	}
	u, _ := url.Parse(line) // it has just been parsed
	if err := checkDroppedParams(u.Query(), &record.URI); err != nil {
		return err
	}
	noteUnusualLength(u.Query().Get("secret"), record)
	if at := strings.LastIndex(u.Path, ":"); at > 1 && issuerNormalizer.Replace(u.Path[:at]) != issuerNormalizer.Replace(record.URI.Issuer) {
		record.Note("its label and its issuer parameter name different issuers; the parameter is taken")
	}
	return nil
}

// checkDroppedParams refuses a URI with a parameter that otp.ParseURI ignores, but that could change the token's codes.
func checkDroppedParams(query url.Values, uri *otp.URI) error {
	for _, name := range slices.Sorted(maps.Keys(query)) {
		switch lower, value := strings.ToLower(name), strings.ToLower(query.Get(name)); {
		case strings.HasPrefix(lower, "2step_"):
			return errors.New("it comes from privacyIDEA's two-step enrolment, and has only a part of the seed; " +
				"export the token as PSKC")
		case lower == "encoder" && value != "":
			return errors.New("it has an encoder, such as Steam's, whose codes are not digits; leave it out")
		case lower == "encoding" && value != "" && value != "base32":
			return errors.New("its encoding is not base32; put the token into a csv file, which may have hexadecimal seeds")
		case lower != name && slices.Contains([]string{"algorithm", "digits", "period", "counter"}, lower):
			return errors.New("its parameter " + lower + " has capitals, which some apps ignore; write it in lower case, or remove it")
		case slices.Contains([]string{"secret", "issuer", "algorithm", "digits", "period", "counter"}, lower):
		case tabular.SaysNotInUse(lower) && !tabular.IsNo(value), tabular.SaysNotInUse(value) && strings.HasPrefix(lower, "stat"):
			return errors.New("a parameter marks it as disabled" + leaveOutAdvice)
		case findContradiction(lower, value, uri) != "":
			return errors.New("a parameter that apps don't know gives the token a different " +
				findContradiction(lower, value, uri) + "; use algorithm, digits, period and counter")
		}
	}
	return nil
}
