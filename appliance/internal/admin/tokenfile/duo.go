package tokenfile

import (
	"errors"
	"io"
	"iter"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/cluster/text"
)

// duoParams are the types of token that Duo's import asks for. Its file doesn't have them.
var duoParams = map[Format]params{
	DuoHOTP6: {mode: "hotp", digits: "6"},
	DuoHOTP8: {mode: "hotp", digits: "8"},
	DuoTOTP6: {mode: "totp", digits: "6"},
	DuoTOTP8: {mode: "totp", digits: "8"},
}

var (
	errDuo = errors.New("it looks like the CSV for Duo, which has neither mode nor digits; " +
		"give --format duo-totp6, duo-totp8, duo-hotp6 or duo-hotp8, as you chose in Duo")
	onlyDigits = text.NewPattern(`^\d+$`)
)

// isDuo reports whether a row is: serial, seed, a number.
func isDuo(row tabular.Row) bool {
	return len(row.Cells) == 3 && tabular.LooksSecret(row.At(1)) && onlyDigits.MatchString(row.At(2))
}

// readDuo reads the CSV in which makers ship seeds for Duo. The hash is SHA-1.
//
//	serial, seed in hexadecimal, [counter of HOTP, or period of TOTP]
func readDuo(r io.Reader, format Format) iter.Seq2[tokenrecord.Record, error] {
	return readRecords(r, func(f *file) error {
		return f.addHeaderlessRows(func(row tabular.Row, record *tokenrecord.Record) error {
			return parseDuo(row, duoParams[format], record)
		})
	})
}

func parseDuo(row tabular.Row, p params, record *tokenrecord.Record) (err error) {
	if record.Serial = row.At(0); record.Serial == "" {
		return errNoSerial
	}
	if isMode(row.At(2)) {
		return errors.New("it names its mode, unlike the CSV for Duo; read it as linotp or privacyidea")
	}
	if record.URI.Secret, err = parseHexSecret(row.At(1)); err != nil {
		return err
	}
	if hashByLength(record.URI.Secret, linotpHashes) != "SHA1" {
		record.Note(noteLongSeed)
	}
	if p.mode == "totp" {
		p.period = row.At(2)
	} else if p.counter = row.At(2); p.counter == "" {
		p.counter = "0"
		record.Note(noteNoCounter)
	}
	if err := p.parseInto(record); err != nil {
		return err
	}
	return checkExtraCells(row, 3, record)
}
