// Package pskc reads PSKC, the Portable Symmetric Key Container of RFC 6030. Makers of hardware tokens ship seeds in
// this XML format, and other systems export it.
//
//	KeyContainer Version
//	  EncryptionKey          ds:KeyName (Section 6.1) or xenc11:DerivedKey (Section 6.2)
//	  MACMethod Algorithm    Section 6.1.1
//	    MACKey                 encrypted under the same key
//	  KeyPackage ...         one token each, Section 8
//	    DeviceInfo             Manufacturer, SerialNo, UserId, StartDate, ExpiryDate
//	    Key Id Algorithm
//	      Issuer, UserId
//	      AlgorithmParameters    Suite, ResponseFormat Length Encoding CheckDigit
//	      Data                   Secret, Counter, Time, TimeInterval, TimeDrift
//	        PlainValue | EncryptedValue, ValueMAC
//	      Policy                 StartDate, ExpiryDate, KeyUsage, PINPolicy, NumberOfTransactions
//
// It reads the profiles hotp (Section 10.1) and totp (draft-hoyer-keyprov-pskc-algorithm-profiles) with SHA-1, SHA-256
// and SHA-512. Values are plain, or encrypted with AES of 128, 192 or 256 bits: in CBC mode, or with key wrap (RFC
// 3394, and RFC 5649 with padding). The key is pre-shared, or derived from a password with PBKDF2. A value in CBC mode
// needs a ValueMAC (HMAC with SHA-1, SHA-256, SHA-384 or SHA-512 over initialization vector and ciphertext), which is
// checked before anything is decrypted.
//
// It refuses document type declarations and their entities, keys for a certificate (Section 6.3), keys that are only
// named (Section 4.4), everything outside of the file, unknown algorithms, and all other policies: Section 5 forbids
// the use of a key whose policy the reader doesn't understand. It doesn't check signatures (Section 7); [Info] says
// that there is one.
//
// privacyIDEA exports PSKC through an HTML parser, which writes names of elements and attributes in lower case
// (privacyidea/lib/importotp.py, export_pskc, version 3). So upper and lower case are the same here. It also writes the
// hash as the attribute hashalgo of Suite, and a TimeInterval of 0 for HOTP. Its TimeDrift is a float in
// seconds, and a value that it doesn't have is None. multiOTP and python-pskc, which ykman uses, encrypt a number in as few bytes
// as it needs, and python-pskc leaves EncryptionKey empty if the key has no name. LinOTP exports no seeds; this package
// reads what its import (linotp/lib/ImportOTP/PSKC.py) takes of RFC 6030. Files with the namespaces of earlier drafts,
// which LinOTP calls "feitian", are refused.
package pskc

import (
	"errors"
	"fmt"
	"io"
	"iter"

	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/hsm/otp"
)

// Bounds on what is read of a file.
const (
	// MaxKeys is the most tokens of one file: ten times the largest batch that makers ship.
	MaxKeys = 100_000
	// MaxIterations bounds the work that a file can ask for: some ten seconds of PBKDF2.
	MaxIterations = 10_000_000

	// MaxFile is the most bytes that are read of a file.
	MaxFile = 64 << 20

	maxDepth    = 24       // elements within each other; a secret is eight deep, with PBKDF2 nine
	maxElements = 256      // of one package, or of what stands before the first
	maxText     = 16 << 10 // bytes of text and attributes of those: a seed has some hundred
	maxMarkup   = 64 << 10 // bytes of one tag, text or comment, which the decoder holds before it can be counted
	maxSalt     = 1 << 10  // bytes, of PBKDF2's salt
	maxValue    = 4 << 10  // bytes, of one value
)

// Errors of the whole file. Those of single tokens are in their records.
var (
	// ErrFile means that the file can't be read as PSKC. Errors that wrap it say why, and never quote the file.
	ErrFile = errors.New("reading PSKC")
	// ErrKey means that the key or the password is wrong for this file. If a single token fails to decrypt, its record
	// gets the error instead, because that token may have been altered.
	ErrKey = errors.New("reading PSKC: the key or password is not this file's")
)

func fileError(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrFile, fmt.Sprintf(format, args...))
}

// Options supplies the key or the password for an encrypted file. Each function is asked at most once, when the first
// value needs it, with the name that the file gives the key, which is not to be trusted. The reader destroys what it
// gets. A nil function means that there is no such key.
type Options struct {
	Key      func(name string) (*otp.Secret, error) // Section 6.1: an AES key of 16, 24 or 32 bytes
	Password func(name string) (*otp.Secret, error) // Section 6.2: taken as it is, without a line end
	Info     func(Info)                             // called once, when all has been read; may be nil
}

// Info is what is known of a file that was read to its end.
type Info struct {
	Signed    bool // it has a signature, which was not checked
	Encrypted bool // a value was decrypted
}

// Read reads the tokens one by one, in the order of the file. An error ends it: ErrFile, ErrKey, or one of the Options'
// functions'. A token that can't be used is a record with Err.
func Read(r io.Reader, o Options) iter.Seq2[tokenrecord.Record, error] {
	return func(yield func(tokenrecord.Record, error) bool) {
		content, err := textfile.Load(r, MaxFile)
		if err != nil {
			yield(tokenrecord.Record{}, fileError("%v", err))
			return
		}
		defer clear(content)
		document := replaceInvalidBytes(content)
		defer clear(document)

		f := &containerReader{x: newXMLReader(document), o: o}
		defer f.keys.destroy()
		if err := f.read(yield); err != nil && !errors.Is(err, errStopped) {
			yield(tokenrecord.Record{}, err)
		}
	}
}

// errStopped ends the reading when the caller stops iterating.
var errStopped = errors.New("the caller stopped reading the PSKC file before its end")
