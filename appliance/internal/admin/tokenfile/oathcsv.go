package tokenfile

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm/otp"
)

// This file reads the OATH CSV of LinOTP and of its fork privacyIDEA: tables without a header. OCRA and TAN tokens,
// which are in the same files, are bad rows.

// versionLine begins a file of privacyIDEA with owners. A spreadsheet may add quotes and empty columns.
var versionLine = text.NewPattern(`(?i)^[\s",;]*#\s*version:\s*2[ \t",;]*(\n|$)`)

func hasVersionLine(content []byte) bool {
	return versionLine.Match(content[:min(len(content), tabular.MaxLine)])
}

var (
	errNoSerial     = errors.New("it has no serial number")
	errNoCounter    = errors.New("privacyIDEA's CSV has no HOTP counter, so used codes would work again; export with --format pskc, or add the counter as the last value")
	errMultiOTP     = errors.New("it is in multiOTP's CSV format; add the header serial;manufacturer;mode;secret hex;digits;period, with counter for period if the tokens are HOTP, and read it as csv")
	errYubicoFormat = errors.New("it is in the Yubico format of the YubiKey Personalization Tool, which has neither mode nor digits; add the header serial,id,counter,secret hex,code,time,mode,digits, fill in the last two columns, and read it as csv")
)

func isMode(s string) bool { return strings.EqualFold(s, "hotp") || strings.EqualFold(s, "totp") }

// isPrivacyIDEAExport reports whether a row is of privacyIDEA's export, which begins with the owner.
func isPrivacyIDEAExport(row tabular.Row) bool { return !isMode(row.At(2)) && isMode(row.At(3)) }

// isMultiOTP reports whether a row is: serial, manufacturer, type, seed, digits, period or counter.
func isMultiOTP(row tabular.Row) bool {
	return strings.HasSuffix(strings.ToLower(row.At(2)), "otp") && tabular.LooksSecret(row.At(3)) && !tabular.LooksSecret(row.At(1))
}

// isYubicoFormat reports whether a row is: serial, public id, counter, seed, access code, time.
func isYubicoFormat(row tabular.Row) bool {
	_, err := time.Parse("2006-01-02T15:04:05", row.At(5))
	return err == nil && tabular.LooksSecret(row.At(3))
}

// isHeading reports whether a row is a title, a spreadsheet's sep= line, or the names of columns.
func isHeading(row tabular.Row) bool {
	if slices.ContainsFunc(row.Cells, tabular.LooksSecret) {
		return false
	}
	return len(row.Cells) == 1 && strings.ContainsAny(row.At(0), " =") || slices.ContainsFunc(row.Cells, func(c string) bool {
		return slices.Contains([]string{"serial", "serial number", "seed", "secret"}, strings.ToLower(c))
	})
}

// addHeaderlessRows adds a record for each row of a table whose format has no header. It skips titles and column names
// that somebody has added at the top.
func (f *file) addHeaderlessRows(parse func(tabular.Row, *tokenrecord.Record) error) error {
	top := true
	return f.addTableRows(tabular.NewPlainTable(f.content), func(row tabular.Row, record *tokenrecord.Record) error {
		if top = top && len(f.notes) < 10 && isHeading(row); top {
			f.notes = append(f.notes, fmt.Sprintf("line %d is left out as a title or header; the columns are read by their places", row.Line))
			return errSkip
		}
		if isMultiOTP(row) {
			return errMultiOTP
		}
		if err := findKeyInRow(row).Kind.refusal(); err != nil {
			return err
		}
		return parse(row, record)
	})
}

// ReadLinOTP reads the file that LinOTP 2 and 3 import (linotp/lib/ImportOTP/oath.py):
//
//	serial, seed in hexadecimal, [hotp|totp], [digits], [seconds], [sha1|sha256|sha512]
//
// Defaults: hotp, 6, 30, and the hash by the seed's length: SHA-256 for 32 bytes, SHA-512 for 64, SHA-1 else. There is no
// counter: 0 is taken. LinOTP has no command that exports seeds (its "export token info" is a list without them), so this
// is what makers ship for it and what scripts write out of its database.
func ReadLinOTP(r io.Reader) iter.Seq2[tokenrecord.Record, error] {
	return readRecords(r, func(f *file) error { return f.addHeaderlessRows(parseLinOTP) })
}

func parseLinOTP(row tabular.Row, record *tokenrecord.Record) (err error) {
	if isDuo(row) {
		return errDuo
	}
	if record.Serial = row.At(0); record.Serial == "" {
		return errNoSerial
	}
	if record.URI.Secret, err = parseHexSecret(row.At(1)); err != nil {
		return err
	}

	p := params{mode: normalizeMode(row.At(2)), digits: row.At(3), period: row.At(4), hash: row.At(5)}
	if p.hash == "" {
		if p.hash = hashByLength(record.URI.Secret, linotpHashes); p.hash != "SHA1" {
			record.Note(noteHashByLength)
		}
	}
	if p.mode == "hotp" {
		if onlyDigits.MatchString(p.period) && !slices.Contains([]string{"0", "30", "60"}, p.period) {
			return errors.New("its column 5 looks like a counter, which LinOTP's format doesn't have; read it as privacyidea")
		}
		p.counter = "0"
		record.Note(noteNoCounter)
	}
	if err := p.parseInto(record); err != nil {
		return err
	}
	return checkExtraCells(row, 6, record)
}

const (
	noteHashByLength = "the file doesn't name the hash; it is taken by the length of the seed"
	noteNoCounter    = "the file has no counter; 0 is taken, so codes that were used before can work again"
	noteNoState      = "privacyIDEA exports disabled and revoked tokens like active ones; export with `pi-tokenjanitor find --active True export`"
)

// normalizeMode returns hotp for LinOTP's default and for its other name, hmac.
func normalizeMode(s string) string {
	switch s = strings.ToLower(s); s {
	case "", "hmac":
		return "hotp"
	}
	return s
}

// Hashes by the length of a seed in bytes; SHA-1 for all others. The two that only privacyIDEA has are refused.
var (
	linotpHashes      = map[int]string{32: "SHA256", 64: "SHA512"}
	privacyIDEAHashes = map[int]string{28: "SHA224", 32: "SHA256", 48: "SHA384", 64: "SHA512"}
)

func hashByLength(secret *otp.Secret, hashes map[int]string) string {
	if name, ok := hashes[len(secret.Reveal())]; ok {
		return name
	}
	return "SHA1"
}

// ReadPrivacyIDEA reads the CSV that privacyIDEA 3 exports and the two that it imports. Which one it is, is told by where
// hotp or totp stands, and by a first line # version: 2.
//
//	owner, serial, seed, hotp|totp, digits, [seconds]               pi-tokenjanitor find --active True export --format csv
//	serial, seed, [hotp|totp], [digits], [seconds or counter]       privacyidea/lib/importotp.py, parseOATHcsv
//	user, resolver, realm, serial, seed, and so on                  the same with # version: 2
//
// An owner is user@realm, or n/a. Seeds are hexadecimal, or base32 as the exporter's --b32 writes them. Defaults: hotp, 6,
// 30, counter 0. Unless somebody has added the hash as the last value, it goes by the seed's length, as privacyIDEA's own import has it
// (privacyidea/lib/tokenclass.py, get_import_csv): SHA-256 for 32 bytes, SHA-512 for 64, SHA-1 else, and SHA-224 and
// SHA-384, which can't be served. The exporter leaves counters out, so its HOTP tokens are bad rows: their used codes would
// work again. Older versions also leave the period out. The PSKC export has hash, period and counter.
func ReadPrivacyIDEA(r io.Reader) iter.Seq2[tokenrecord.Record, error] {
	return readRecords(r, func(f *file) error {
		owners := hasVersionLine(f.content)
		return f.addHeaderlessRows(func(row tabular.Row, record *tokenrecord.Record) error {
			if !owners && isPrivacyIDEAExport(row) && !slices.Contains(f.notes, noteNoState) {
				f.notes = append(f.notes, noteNoState)
			}
			return parsePrivacyIDEA(row, owners, record)
		})
	})
}

func parsePrivacyIDEA(row tabular.Row, owners bool, record *tokenrecord.Record) error {
	exported := !owners && isPrivacyIDEAExport(row)
	skip := 0
	switch {
	case owners:
		record.Owner = readOwnerWithRealm(row)
		skip = 3
	case exported:
		if record.Owner = row.At(0); record.Owner == "n/a" {
			record.Owner = ""
		}
		skip = 1
	}

	if isDuo(row) {
		return errDuo
	}
	if err := kindOfMode(row.At(skip + 2)).refusal(); err != nil {
		return err
	}
	if record.Serial = row.At(skip); record.Serial == "" {
		return errNoSerial
	}

	if err := checkSecretIntact(row.At(skip + 1)); err != nil {
		return err
	}
	secret, err := parseHexSecret(row.At(skip + 1))
	if err != nil {
		secret, err = parseBase32Secret(row.At(skip+1), record)
	}
	if err != nil {
		return errors.New("its secret is neither hexadecimal nor base32")
	}
	record.URI.Secret = secret

	p := params{
		mode: normalizeMode(row.At(skip + 2)), digits: row.At(skip + 3), period: row.At(skip + 4),
		hash: hashByLength(secret, privacyIDEAHashes),
	}
	columns := skip + 5
	isHashGiven := hashValue.MatchString(row.At(columns))
	if isHashGiven { // as in LinOTP's format
		if p.mode == "hotp" && (p.period == "30" || p.period == "60") {
			return errors.New("its column 5 may be a period or a counter; read it as linotp, or add a header and read it as csv")
		}
		p.hash = row.At(columns)
		columns++
	}

	if p.mode == "hotp" {
		if p.counter = p.period; p.counter == "" {
			if exported {
				return errNoCounter
			}
			p.counter = "0"
			record.Note(noteNoCounter)
		}
	}

	if !isHashGiven && (exported || p.hash != "SHA1") {
		record.Note(noteHashByLength)
	}
	if err := p.parseInto(record); err != nil {
		return err
	}
	return checkExtraCells(row, columns, record)
}

// ReadYubico reads the log that the YubiKey Personalization Tool writes in its traditional format (src/yubikeylogger.cpp),
// whose lines for OATH-HOTP have all that is needed:
//
//	OATH-HOTP, time, slot, public id, , seed in hexadecimal, access code, new access code, modhex flags (3), digits,
//	moving factor seed, and five flags of other modes
//
// Lines of other modes are bad rows; those without a key are skipped. The tool's Yubico format is not read: in it a slot
// for challenge and response looks like one for OATH-HOTP. The serial number is the public id, which the key may type
// before each code.
func ReadYubico(r io.Reader) iter.Seq2[tokenrecord.Record, error] {
	return readRecords(r, func(f *file) error { return f.addTableRows(tabular.NewPlainTable(f.content), parseYubico) })
}

func parseYubico(row tabular.Row, record *tokenrecord.Record) (err error) {
	switch kind := strings.ToLower(row.At(0)); {
	case kind == "logging start" || strings.HasPrefix(kind, "configuration "):
		return errSkip
	case findKeyInRow(row).Kind == YubicoOTP:
		return errYubicoOTP
	case isYubicoFormat(row):
		return errYubicoFormat
	case kind != "oath-hotp":
		return errors.New("this row of the YubiKey log is not an OATH-HOTP slot in the traditional format")
	case len(row.Cells) != 18:
		return fmt.Errorf("it must have 18 columns, and has %d", len(row.Cells))
	}
	record.Serial, record.Manufacturer = row.At(3), "Yubico"
	if record.URI.Secret, err = parseHexSecret(row.At(5)); err != nil {
		return err
	}
	if record.Serial != "" {
		record.Note("the key may type its public id before each code")
	}
	record.Note("the counter is the one that the key was made with, so codes that were used since can work again")
	return params{mode: "hotp", digits: row.At(11), counter: row.At(12)}.parseInto(record)
}

// readOwnerWithRealm returns user@realm from a row of privacyIDEA's version 2, or only the user if it has no realm.
func readOwnerWithRealm(row tabular.Row) string {
	user, realm := row.At(0), row.At(2)
	if user == "" || realm == "" {
		return user
	}
	return user + "@" + realm
}
