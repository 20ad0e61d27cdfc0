package bulk

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode"

	"strongroom.internal/appliance/internal/admin/tokenfile"
	"strongroom.internal/appliance/internal/admin/tokenfile/pskc"
	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm/otp"
)

// readInput reads the file that is imported. The caller clears it.
func (i *FileImport) readInput() ([]byte, error) {
	path := i.Path
	if path == "-" && term.IsTerminal(i.In) {
		uri, err := i.Secret("otpauth URI")
		if err != nil {
			return nil, err
		}
		return uri.Reveal(), nil
	}
	in := i.In
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("reading the file: %w", err)
		}
		defer f.Close()
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0 {
			i.Say("%s has secrets and can be read by users other than its owner (mode %04o)", path, info.Mode().Perm())
		}
		in = f
	}
	content, err := textfile.ReadAll(in, path, tokenfile.MaxFile)
	if err != nil {
		return nil, fmt.Errorf("reading the file: %w", err)
	}
	return content, nil
}

// describeInput names the file that is imported, for a message.
func (i *FileImport) describeInput() string {
	if i.Path == "-" {
		return "stdin"
	}
	return i.Path
}

// readPSKCKey reads the pre-shared key of a PSKC file from --key-file, or asks for it.
func (i *FileImport) readPSKCKey(name string) (*otp.Secret, error) {
	line, err := i.readOrPromptSecret(i.KeyFile, "--key-file", "Key of the token file, in hexadecimal", name)
	if err != nil {
		return nil, err
	}
	defer clear(line)
	digits := slices.DeleteFunc(line, func(c byte) bool { return strings.IndexByte(" \t:-", c) >= 0 })
	key := make([]byte, hex.DecodedLen(len(digits)))
	n, err := hex.Decode(key, bytes.TrimPrefix(digits, []byte("0x")))
	if err != nil || n != 16 && n != 24 && n != 32 { // AES
		clear(key)
		return nil, errors.New("reading the key of the token file: it is not 32, 48 or 64 hexadecimal digits")
	}
	return otp.NewSecret(key[:n]), nil
}

// readPSKCPassword reads the password of a PSKC file from --password-file, or asks for it.
func (i *FileImport) readPSKCPassword(name string) (*otp.Secret, error) {
	line, err := i.readOrPromptSecret(i.PasswordFile, "--password-file", "Password of the token file", name)
	if err != nil {
		return nil, err
	}
	return otp.NewSecret(line), nil
}

// readOrPromptSecret returns the first line of a file that only its owner can read, or what a person types.
func (i *FileImport) readOrPromptSecret(path, flag, prompt, name string) ([]byte, error) {
	if path != "" {
		f, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", flag, textfile.HideSecretAsPath(err))
		}
		defer f.Close()
		if info, err := f.Stat(); err != nil || info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0 {
			return nil, fmt.Errorf("reading %s: %s can be read by users other than its owner; run `chmod 600 %[2]s`", flag,
				path)
		}
		content, err := textfile.ReadAll(f, path, textfile.Small)
		if err == nil {
			content, err = text.Decode(content)
		}
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", flag, err)
		}
		line, rest, _ := bytes.Cut(bytes.TrimLeft(content, "\n"), []byte("\n"))
		if clear(rest); len(line) == 0 {
			return nil, fmt.Errorf("reading %s: there is nothing in the first line of %s", flag, path)
		}
		return line, nil
	}
	if i.Path == "-" {
		return nil, term.WithExit(term.ExitUsage, fmt.Errorf("the token file is encrypted and comes from stdin: give %s", flag))
	}
	// The name is the file's, and goes to a terminal.
	if name = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, name); name != "" {
		prompt += fmt.Sprintf(" (%.64s)", name)
	}
	s, err := i.Secret(prompt)
	if err != nil {
		return nil, fmt.Errorf("%w; or give %s", err, flag)
	}
	return s.Reveal(), nil
}

// detectFormat replaces the format auto with that of the file.
func (i *FileImport) detectFormat(content []byte) error {
	if i.FileFormat != "auto" {
		return nil
	}
	format, err := tokenfile.Detect(content)
	switch {
	case err == nil:
		i.FileFormat = string(format)
	case HasPhones(content, i.Table.AccountColumn):
		i.FileFormat = PhonesFormat
	default:
		return term.WithExit(term.ExitUsage, fmt.Errorf("%w; nothing was imported from %s", err, i.describeInput()))
	}
	return nil
}

// loadMapping returns the rule that the flags give for the account of each token, or nil.
func (i *FileImport) loadMapping() (*Mapping, error) {
	switch {
	case i.Account != "":
		return &Mapping{All: i.Account}, nil
	case i.AccountFrom != "":
		return &Mapping{By: Field(i.AccountFrom)}, nil
	case i.AccountsFile != "":
		return i.readAccountsFile()
	}
	return nil, nil
}

func (i *FileImport) readAccountsFile() (*Mapping, error) {
	content, err := textfile.ReadBytes(i.AccountsFile, tokenfile.MaxFile)
	if err != nil {
		return nil, fmt.Errorf("reading the accounts: %w", err)
	}
	options := i.Table.Workbook
	options.Sheet, options.SheetFlag = i.AccountsSheet, "--accounts-sheet"
	content, notes, err := convertWorkbook(content, options)
	if err != nil {
		return nil, fmt.Errorf("reading the accounts of %s: %w", i.AccountsFile, err)
	}
	for _, note := range notes {
		i.Say("note: in the table of accounts, %s", note)
	}
	m, err := ReadMapping(bytes.NewReader(content), i.Table.accountChoice(i.Terminal), i.Table.State)
	if err != nil {
		return nil, fmt.Errorf("reading the accounts of %s: %w", i.AccountsFile, err)
	}
	return m, nil
}

// defaultMapping returns the rule for a format that says whose its tokens are.
func defaultMapping(format tokenfile.Format) (*Mapping, error) {
	switch format {
	case tokenfile.CSV, tokenfile.PrivacyIDEA, tokenfile.Entra, tokenfile.Authelia, tokenfile.Keycloak, tokenfile.UsersOATH, tokenfile.FreeIPA:
		return &Mapping{By: ByColumn}, nil
	case tokenfile.OTPAuth, tokenfile.Migration:
		return &Mapping{By: ByLabel}, nil
	}
	// A serial number is no account's name unless someone says so.
	return nil, term.WithExit(
		term.ExitUsage,
		fmt.Errorf("a %s file doesn't say whose the tokens are: give --accounts, --account or --account-from", format),
	)
}

// readTokens reads all of the file, before anything is done with any of it.
func (i *FileImport) readTokens(format tokenfile.Format, content []byte) (records []tokenrecord.Record, err error) {
	var signed bool
	o := tokenfile.Options{
		Incomplete: i.Incomplete,
		State:      i.Table.State,
		PSKC: pskc.Options{
			Key: i.readPSKCKey, Password: i.readPSKCPassword,
			Info: func(info pskc.Info) { signed = info.Signed },
		},
	}
	if i.Account == "" && i.AccountsFile == "" && cmp.Or(Field(i.AccountFrom), ByColumn) == ByColumn {
		o.Account = i.Table.accountChoice(i.Terminal)
	}
	for r, err := range tokenfile.Read(format, bytes.NewReader(content), o) {
		if err != nil {
			wipeRecords(records)
			return nil, err
		}
		records = append(records, r)
	}
	if signed {
		i.Say("the file is signed, and the signature is not checked")
	}
	return records, nil
}
