// Package tokenfile reads the files in which other systems export OATH tokens. [Read] reads a format by its name, and
// [Detect] finds the name of the format.
//
// If a token can't be used, its record has an error, and reading continues. No error quotes the file. A record's notes say
// what was guessed or left out; those about the whole file are in the first record. Package text lists the encodings.
package tokenfile

import (
	"errors"
	"fmt"
	"io"
	"iter"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/admin/tokenfile/pskc"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
)

// Bounds on what is read of a file.
const (
	MaxFile    = pskc.MaxFile // bytes
	MaxRecords = pskc.MaxKeys
	maxLine    = 16 << 10 // bytes; a QR code holds 4,296 characters at most, and a URI of it grows by its escapes
)

// ErrFile means that the file as a whole can't be read. Errors that wrap it say why, and never quote the file.
var ErrFile = errors.New("reading the token file")

var (
	errNoToken = errors.New("it has no token")
	errTooMany = fmt.Errorf("it has more than the limit of %d tokens; split it", MaxRecords)
	errSkip    = errors.New("this row is not a token")
)

const leaveOutAdvice = "; remove the row, or leave it out with --skip-bad"

func fileError(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrFile, fmt.Sprintf(format, args...))
}

// Format is the name of a format.
type Format string

// The formats of token files.
const (
	OTPAuth     Format = "otpauth"              // otpauth URIs, one a line
	Migration   Format = "migration"            // Google Authenticator's export, one URI a line
	PSKC        Format = "pskc"                 // RFC 6030
	CSV         Format = "csv"                  // our own
	PrivacyIDEA Format = "privacyidea"          // privacyIDEA's CSV
	LinOTP      Format = "linotp"               // LinOTP's CSV
	Yubico      Format = "yubico"               // the YubiKey Personalization Tool's log
	Entra       Format = "entra"                // the CSV for Microsoft Entra ID, in which Token2 and Deepnet ship seeds
	Authelia    Format = "authelia"             // Authelia's CSV
	Keycloak    Format = "keycloak"             // Keycloak's export in JSON
	UsersOATH   Format = "users.oath"           // the users file of pam_oath
	GooglePAM   Format = "google_authenticator" // one person's file of pam_google_authenticator
	FreeIPA     Format = "freeipa"              // LDIF from FreeIPA's directory
	DuoHOTP6    Format = "duo-hotp6"            // the CSV for Duo, with the type of token that its import asks for
	DuoHOTP8    Format = "duo-hotp8"
	DuoTOTP6    Format = "duo-totp6"
	DuoTOTP8    Format = "duo-totp8"
)

// Formats returns all formats that Read supports.
func Formats() []Format {
	return []Format{
		OTPAuth, Migration, PSKC, CSV, PrivacyIDEA, LinOTP, Yubico, Entra, Authelia, Keycloak, UsersOATH, GooglePAM,
		FreeIPA, DuoHOTP6, DuoHOTP8, DuoTOTP6, DuoTOTP8,
	}
}

// Options are what formats need besides the file.
type Options struct {
	PSKC       pskc.Options
	Incomplete bool                   // Migration: take an export of which parts are missing
	Account    *tabular.AccountChoice // a table with a header: which column has the owner
	State      *tabular.StateChoice   // a table with a header: which columns say that a token is not in use
}

// Read returns the tokens of a file in the given format. An error from the iterator ends it, and concerns the whole
// file: it wraps ErrFile or an error of package pskc.
func Read(f Format, r io.Reader, o Options) iter.Seq2[tokenrecord.Record, error] {
	switch f {
	case OTPAuth:
		return ReadURIs(r)
	case Migration:
		return ReadMigration(r, o.Incomplete)
	case PSKC:
		return pskc.Read(r, o.PSKC)
	case CSV, Entra, Authelia:
		return readCSV(r, o)
	case PrivacyIDEA:
		return ReadPrivacyIDEA(r)
	case LinOTP:
		return ReadLinOTP(r)
	case Yubico:
		return ReadYubico(r)
	case Keycloak:
		return readKeycloak(r)
	case UsersOATH:
		return readUsersOATH(r)
	case GooglePAM:
		return readGooglePAM(r)
	case FreeIPA:
		return readFreeIPA(r)
	case DuoHOTP6, DuoHOTP8, DuoTOTP6, DuoTOTP8:
		return readDuo(r, f)
	}
	return func(yield func(tokenrecord.Record, error) bool) {
		yield(tokenrecord.Record{}, fileError("%q is not a known format", string(f)))
	}
}
