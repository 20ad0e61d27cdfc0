package cli

import (
	"bytes"
	"fmt"

	"strongroom.internal/appliance/internal/bulk"
	"strongroom.internal/appliance/internal/term"
	"strongroom.internal/appliance/internal/textfile"
	"strongroom.internal/hsm/otp"
	"strongroom.internal/hsm/otp/pskc"
	"strongroom.internal/hsm/otp/tokenfile"
)

// detectFormat replaces the format auto with that of the file.
func (i *importOptions) detectFormat(content []byte) error {
	if i.format != "auto" {
		return nil
	}
	format, err := tokenfile.Detect(content)
	switch {
	case err == nil:
		i.format = string(format)
	case bulk.HasPhones(content):
		i.format = phonesFormat
	default:
		return term.WithExit(term.ExitUsage, fmt.Errorf("%w; nothing was imported", err))
	}
	return nil
}

// loadMapping returns the rule that gives each token its account.
func (i *importOptions) loadMapping(format tokenfile.Format) (*bulk.Mapping, error) {
	switch {
	case i.all != "":
		return &bulk.Mapping{All: i.all}, nil
	case i.from != "":
		return &bulk.Mapping{By: bulk.Field(i.from)}, nil
	case i.accounts != "":
		content, err := textfile.ReadBytes(i.accounts, tokenfile.MaxFile)
		if err != nil {
			return nil, fmt.Errorf("reading the accounts: %w", err)
		}
		m, err := bulk.ReadMapping(bytes.NewReader(content))
		if err != nil {
			return nil, fmt.Errorf("reading the accounts of %s: %w", i.accounts, err)
		}
		return m, nil
	}
	switch format {
	case tokenfile.CSV, tokenfile.PrivacyIDEA, tokenfile.Entra, tokenfile.Authelia, tokenfile.Keycloak, tokenfile.UsersOATH:
		return &bulk.Mapping{By: bulk.ByColumn}, nil
	case tokenfile.OTPAuth, tokenfile.Migration:
		return &bulk.Mapping{By: bulk.ByLabel}, nil
	}
	// A serial number is no account's name unless someone says so.
	return nil, term.WithExit(
		term.ExitUsage,
		fmt.Errorf("a %s file doesn't say whose the tokens are: give --accounts, --account or --account-from", format),
	)
}

// readTokens reads all of the file, before anything is done with any of it.
func (i *importOptions) readTokens(format tokenfile.Format, content []byte) (records []otp.Record, err error) {
	var signed bool
	o := tokenfile.Options{
		Incomplete: i.incomplete,
		PSKC: pskc.Options{
			Key: i.readPSKCKey, Password: i.readPSKCPassword,
			Info: func(info pskc.Info) { signed = info.Signed },
		},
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
