package tokenfile

import (
	"bytes"
	"errors"
	"strings"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
)

// KeyKind is a kind of second factor that no import can take.
type KeyKind string

// The kinds of second factor that can't be imported from another system. A passkey works only for the site that it was
// made for. Yubico OTP is an AES cipher text, and no OATH code.
const (
	Passkey   KeyKind = "a passkey or security key"
	YubicoOTP KeyKind = "a key for Yubico OTP"
)

var (
	errPasskey   = errors.New("it is a passkey or security key (WebAuthn, U2F), which works only for its old site; its owner must enrol again")
	errYubicoOTP = errors.New("it is a key for Yubico OTP (AES), not an OATH token; " +
		"its owner must enrol again, for example the YubiKey as a passkey")
	errPAMU2F    = errors.New("it has the security keys of pam_u2f, which work only for their old site; their owners must enrol again")
	errPAMYubico = errors.New("it has the keys for Yubico OTP of pam_yubico, and no OATH token; their owners must enrol again")
)

var errPasskeyExport = errors.New("it has passkeys or security keys (WebAuthn), which work only for their old site and can't be imported. " +
	"Their owners must enrol again: give a list of them to `strongroom account invite --file`. If it has tokens too, export these as csv or otpauth")

// passkeyField matches a name that only the records of passkeys have, or their type, in YAML, JSON or the header of a table.
var passkeyField = text.NewPattern(`(?im)\b(rp_?id|aaguid|sign_?count|credential_?public_?key|` +
	`(webauthn|fido2)_?(credentials|devices))["']? *([:,;\t]|$)|` +
	`\bpasskeys["']? *:|type["']? *: *["']?(webauthn|passkey|fido2|u2f|public-key)`)

// ForeignKey is a second factor in another system's export that can't be imported, such as a passkey. Its owner must
// enrol again.
type ForeignKey struct {
	Kind          KeyKind
	Line          int
	Owner, Serial string // either may be empty, or be a secret in a damaged file
}

// FindForeignKeys lists the passkeys and the keys for Yubico OTP in a file of any format. It leaves disabled people out, and
// ignores what it can't read. It is empty for PSKC.
func FindForeignKeys(raw []byte) []ForeignKey {
	content, err := textfile.Load(bytes.NewReader(raw), MaxFile)
	if err != nil {
		return nil
	}
	defer clear(content)
	switch start := bytes.TrimSpace(content); {
	case bytes.HasPrefix(start, []byte("<")):
		return nil
	case startOfJSON.Match(start):
		return findKeycloakPasskeys(content)
	case tabular.IsLDIF(content):
		return findFreeIPAPasskeys(content)
	}
	if keys := findPAMKeys(content); len(keys) > 0 {
		return keys
	}
	return findKeysInTable(content)
}

func findKeycloakPasskeys(content []byte) []ForeignKey {
	k := newKeycloakExport(&file{content: content})
	_ = k.readRealms() // Read reports it
	for _, record := range k.records {
		record.Destroy()
	}
	return k.passkeys
}

func findFreeIPAPasskeys(content []byte) (keys []ForeignKey) {
	for entry := range tabular.Entries(content) {
		if entry.Get("ipaPasskey") != "" && !isDisabledInFreeIPA(entry) {
			keys = append(keys, ForeignKey{Kind: Passkey, Line: entry.Line, Owner: entry.Get("uid")})
		}
	}
	return keys
}

var (
	// pamU2FLine matches user:handle,public key. The handle is * for a key that keeps it.
	pamU2FLine = text.NewPattern(`^([^:\s,;]+):(\*|[\w+/=-]{16,}),[\w+/=-]{40,}`)
	// pamYubicoLine matches a user and public ids in modhex.
	pamYubicoLine = text.NewPattern(`^([^:\s,;]+)(:[cbdefghijklnrtuv]{12})+\s*$`)
)

func findPAMKeys(content []byte) (keys []ForeignKey) {
	number := 0
	for line := range bytes.Lines(content) {
		if number++; line[0] == '#' || !bytes.Contains(line, []byte(":")) {
			continue
		}
		if m := pamU2FLine.FindSubmatch(line); m != nil {
			keys = append(keys, ForeignKey{Kind: Passkey, Line: number, Owner: string(m[1])})
		} else if m := pamYubicoLine.FindSubmatch(line); m != nil {
			keys = append(keys, ForeignKey{Kind: YubicoOTP, Line: number, Owner: string(m[1])})
		}
	}
	return keys
}

func findKeysInTable(content []byte) (keys []ForeignKey) {
	t, err := tabular.NewTable(content, csvHeader)
	hasHeader, hasOwners := err == nil, hasVersionLine(content)
	if !hasHeader {
		t = tabular.NewPlainTable(content)
	}
	for row := range t.Rows() {
		var key ForeignKey
		switch {
		case len(row.Cells) == 0:
		case hasHeader:
			if _, err := row.CheckInUse(); err == nil {
				key = ForeignKey{Kind: kindOfMode(row.Get("mode")), Owner: row.Get("account"), Serial: row.Get("serial")}
			}
		case hasOwners:
			key = ForeignKey{Kind: kindOfMode(row.At(5)), Owner: readOwnerWithRealm(row), Serial: row.At(3)}
		default:
			key = findKeyInRow(row)
		}
		if key.Line = row.Line; key.Kind != "" {
			keys = append(keys, key)
		}
	}
	return keys
}

// kindOfMode maps another product's name for a type of token to Passkey or YubicoOTP. It returns "" for any other type.
func kindOfMode(mode string) KeyKind {
	switch strings.ToLower(mode) {
	case "webauthn", "u2f", "fido2", "passkey":
		return Passkey
	case "yubikey", "yubico", "yubico otp", "yk":
		return YubicoOTP
	}
	return ""
}

// yubicoSecrets matches the private id and the AES key of a Yubico OTP.
var yubicoSecrets = text.NewPattern(`^(?i)[0-9a-f]{12},[0-9a-f]{32}$`)

// findKeyInRow recognises a passkey or a key for Yubico OTP in a row of a table without a header. Kind is empty if the
// row is neither.
func findKeyInRow(row tabular.Row) ForeignKey {
	hasSecretsAt := func(i int) bool { return len(row.At(i)) == 12 && yubicoSecrets.MatchString(row.At(i)+","+row.At(i+1)) }
	switch {
	case strings.EqualFold(row.At(0), "yubico otp"): // the traditional log, which has the public id
		return ForeignKey{Kind: YubicoOTP, Serial: row.At(3)}
	case hasSecretsAt(1) && !isMode(row.At(3)), hasSecretsAt(2): // for Duo, and the Yubico format
		return ForeignKey{Kind: YubicoOTP, Serial: row.At(0)}
	case tabular.LooksSecret(row.At(2)):
		return ForeignKey{Kind: kindOfMode(row.At(3)), Owner: row.At(0), Serial: row.At(1)}
	}
	return ForeignKey{Kind: kindOfMode(row.At(2)), Serial: row.At(0)}
}

// refusal returns the error that explains why this kind can't be imported, or nil for the empty kind.
func (k KeyKind) refusal() error {
	switch k {
	case Passkey:
		return errPasskey
	case YubicoOTP:
		return errYubicoOTP
	}
	return nil
}
