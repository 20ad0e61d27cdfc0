package tokenfile

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"iter"
	"strings"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
)

// csvHeader has our columns, with the names that other programs and people give them.
var csvHeader = tabular.Header{
	Columns: [][]string{
		tabular.AccountColumn(),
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
	},
	Needs:   [][]string{{"secret", "secret hex"}},
	Subject: tabular.Tokens,
}

// ReadCSV reads a table as package tabular does. A header names the columns, in any order; secret must be there, the others may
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
// A row is bad if a column such as enabled, revoked or status says that its token is not in use, or if a column that isn't read
// would change its codes.
//
// It knows other names for them, and so also reads the files of Microsoft Entra ID and of Authelia:
//
//	upn,serial number,secret key,time interval,manufacturer,model
//	issuer,username,algorithm,digits,period,secret
func ReadCSV(r io.Reader) iter.Seq2[tokenrecord.Record, error] { return readCSV(r, Options{}) }

func readCSV(r io.Reader, o Options) iter.Seq2[tokenrecord.Record, error] {
	return readRecords(r, func(f *file) error {
		header := csvHeader
		header.Account, header.State = o.Account, o.State
		t, err := tabular.NewTable(f.content, header)
		if err != nil {
			return err
		}
		if bytes.HasPrefix(f.content, []byte(autheliaHeader)) {
			f.repairRow = joinAutheliaIssuer
		}
		entra := detectTableFormat(t) == Entra
		disabled := findDisabledLines(t)
		return f.addTableRows(t, func(row tabular.Row, record *tokenrecord.Record) error {
			record.Owner, record.Serial, record.Manufacturer = row.Get("account"), row.Get("serial"), row.Get("manufacturer")
			if entra { // which wants a single quote in a UPN twice
				record.Owner = strings.ReplaceAll(record.Owner, "''", "'")
			}
			if err := cmp.Or(checkTokenInUse(row, record), disabled.check(row)); err != nil {
				return err
			}
			return parseRow(row, record)
		})
	})
}

const autheliaHeader = "issuer,username,algorithm,digits,period,secret\n"

// joinAutheliaIssuer repairs a row of Authelia's export whose issuer contains commas. Authelia quotes nothing, so an
// issuer with commas is several values.
func joinAutheliaIssuer(row *tabular.Row) {
	user := len(row.Cells) - 5
	if user < 2 || !strings.HasPrefix(row.Cells[user+1], "SHA") {
		return
	}
	row.Cells = append([]string{strings.Join(row.Cells[:user], ", ")}, row.Cells[user:]...)
	row.Err = tabular.CheckValues(row.Cells...)
	row.Notes = append(row.Notes, "it has commas without quotes; they are taken as a part of the issuer, so check its account")
}

// detectTableFormat tells by the names of the columns which program a table is for.
func detectTableFormat(t *tabular.Table) Format {
	switch {
	case t.Name("account") == "upn" && t.Name("secret") == "secretkey":
		return Entra
	case t.Name("account") == "username" && t.Name("hash") == "algorithm" && t.Name("issuer") != "":
		return Authelia
	}
	return CSV
}

func parseRow(row tabular.Row, record *tokenrecord.Record) (err error) {
	if err := kindOfMode(row.Get("mode")).refusal(); err != nil {
		return err
	}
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

	if other, err := parseHexSecret(row.Get("secret hex")); err == nil {
		defer other.Destroy()
		if !bytes.Equal(other.Reveal(), u.Secret.Reveal()) {
			return errors.New("its columns secret and secret hex have different seeds; remove one")
		}
	}

	p := params{mode: row.Get("mode"), hash: row.Get("hash"), digits: row.Get("digits"), period: row.Get("period"), counter: row.Get("counter")}
	if isMode(p.hash) { // some makers call that the algorithm
		if p.mode != "" && !strings.EqualFold(p.mode, p.hash) {
			return errors.New("one of its columns says hotp, and another totp")
		}
		p.mode, p.hash = p.hash, ""
	}
	if p.hash == "" && hashByLength(u.Secret, linotpHashes) != "SHA1" {
		record.Note(noteLongSeed)
	}
	if err := p.parseInto(record); err != nil {
		return err
	}
	return checkUnreadColumns(row, p.mode != "", record)
}
