package tokenfile

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"iter"
	"strings"

	"strongroom.internal/hsm/otp"
	"strongroom.internal/hsm/otp/text"
)

// csvHeader has our columns, with the names that other programs and people give them.
var csvHeader = text.Header{
	Columns: [][]string{
		text.AccountColumn(),
		{"issuer"},
		{"label"},
		{"secret", "secret key", "seed", "totp secret", "otp secret", "shared secret", "secret base32", "seed base32", "otp key", "key"},
		{"secret hex", "seed hex", "secret key hex", "hex secret", "hex seed"},
		{"encoding"},
		{"mode", "otp type", "token type", "type"},
		{"hash", "algorithm", "hash algorithm", "hash function", "hashlib", "algo"},
		{"digits", "otp length", "otplen", "code length"},
		{"period", "time interval", "time interval in seconds", "interval", "time step", "step"},
		{"counter", "moving factor"},
		{"serial", "serial number", "serial no"},
		{"manufacturer"},
		{"enabled", "is enabled", "account enabled"},
		{"active", "is active"},
		{"disabled", "is disabled"},
		{"revoked", "is revoked"},
		{"locked", "is locked"},
		{"status", "token status"},
	},
	Needs: [][]string{{"secret", "secret hex"}},
}

// ReadCSV reads a table as package text does. A header names the columns, in any order; secret must be there, the others may
// be left out or empty:
//
//	account   the account's name in Strongroom
//	issuer    who the token says that it is for
//	label     whom it says that it is for; default the serial number, or the account
//	secret    the seed
//	encoding  base32 (default; spaces, hyphens and padding are ignored) or hex
//	mode      totp (default) or hotp
//	hash      SHA1 (default), SHA256 or SHA512
//	digits    6 (default), 7 or 8
//	period    30 (default) or 60 seconds; totp only
//	counter   of the next code; hotp only, and there it must be given
//	serial    the token's serial number
//
// A row is bad if a column enabled, active, disabled, revoked, locked or status says that its token is not in use.
//
// It knows other names for them, and so also reads the files of Microsoft Entra ID and of Authelia:
//
//	upn,serial number,secret key,time interval,manufacturer,model
//	issuer,username,algorithm,digits,period,secret
func ReadCSV(r io.Reader) iter.Seq2[otp.Record, error] {
	return readRecords(r, func(f *file) error {
		t, err := text.NewTable(f.content, csvHeader)
		if err != nil {
			return err
		}
		if bytes.HasPrefix(f.content, []byte(autheliaHeader)) {
			f.repairRow = joinAutheliaIssuer
		}
		entra := detectTableFormat(t) == Entra
		return f.addTableRows(t, func(row text.Row, record *otp.Record) error {
			record.Owner, record.Serial, record.Manufacturer = row.Get("account"), row.Get("serial"), row.Get("manufacturer")
			if entra { // which wants a single quote in a UPN twice
				record.Owner = strings.ReplaceAll(record.Owner, "''", "'")
			}
			if err := checkTokenInUse(row, record); err != nil {
				return err
			}
			return parseRow(row, record)
		})
	})
}

const autheliaHeader = "issuer,username,algorithm,digits,period,secret\n"

// joinAutheliaIssuer reads a row of Authelia from the right. Authelia quotes nothing, so an issuer with commas is several values.
func joinAutheliaIssuer(row *text.Row) {
	user := len(row.Cells) - 5
	if user < 2 || !strings.HasPrefix(row.Cells[user+1], "SHA") {
		return
	}
	row.Cells, row.Err = append([]string{strings.Join(row.Cells[:user], ", ")}, row.Cells[user:]...), nil
	row.Notes = append(row.Notes, "it has commas without quotes; they are taken as a part of the issuer, so check its account")
}

// detectTableFormat tells by the names of the columns which program a table is for.
func detectTableFormat(t *text.Table) Format {
	switch {
	case t.Name("account") == "upn" && t.Name("secret") == "secretkey":
		return Entra
	case t.Name("account") == "username" && t.Name("hash") == "algorithm" && t.Name("issuer") != "":
		return Authelia
	}
	return CSV
}

func parseRow(row text.Row, record *otp.Record) (err error) {
	u := &record.URI
	u.Issuer, u.Account = row.Get("issuer"), row.Get("label")
	secret, encoding := row.Get("secret"), strings.ToLower(row.Get("encoding"))
	if secret == "" {
		secret, encoding = row.Get("secret hex"), "hex"
	}
	switch encoding {
	case "", "base32":
		if u.Secret, err = parseBase32Secret(secret, record); err != nil {
			if other, notHex := parseHexSecret(secret); notHex == nil {
				other.Destroy()
				return errors.New(`its secret is not base32; if it is hexadecimal, name its column "secret hex"`)
			}
		}
	case "hex", "hexadecimal":
		u.Secret, err = parseHexSecret(secret)
	default:
		err = errors.New("its encoding must be base32 or hex")
	}
	if err != nil {
		return err
	}
	p := params{mode: row.Get("mode"), hash: row.Get("hash"), digits: row.Get("digits"), period: row.Get("period"), counter: row.Get("counter")}
	if mode := strings.ToLower(p.hash); mode == "totp" || mode == "hotp" { // some makers call that the algorithm
		p.mode, p.hash = cmp.Or(p.mode, mode), ""
	}
	if p.hash == "" && hashByLength(u.Secret, linotpHashes) != "SHA1" {
		record.Note("the file doesn't name the hash; SHA-1 is taken, though the seed is as long as one for SHA-256 or SHA-512")
	}
	return p.parseInto(record)
}
