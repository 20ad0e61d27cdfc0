package tokenfile

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
)

// maxHead is how many bytes of a file Detect examines.
const maxHead = 256 << 10

// Detect recognises a token file's format from its first 256 KiB. It doesn't guess between the CSV files that LinOTP
// and privacyIDEA import, because they give the same columns different meanings and nothing tells them apart. Nor does
// it guess Duo's format. The error wraps ErrFile, and names the format if it is known but can't be read.
func Detect(raw []byte) (Format, error) {
	content, err := textfile.Load(bytes.NewReader(raw), MaxFile)
	if err != nil {
		return "", fileError("%v", err)
	}
	defer clear(content)
	format, err := detect(content[:min(len(content), maxHead)])
	if err != nil {
		return "", fileError("%v", err)
	}
	return format, nil
}

func detect(content []byte) (Format, error) {
	start := bytes.TrimSpace(content)
	has := func(marks ...string) bool {
		return !slices.ContainsFunc(marks, func(m string) bool { return !bytes.Contains(content, []byte(m)) })
	}
	isJSON := startOfJSON.Match(start)
	switch {
	case len(start) == 0:
		return "", errors.New("the file is empty")
	case start[0] == '<' && !bytes.HasPrefix(start, []byte("<otpauth")):
		return PSKC, nil
	case isJSON && (has(`"secretData"`) || has(`"realm"`) && !has(`"otpkey"`)):
		return Keycloak, nil
	case hasVersionLine(content):
		return PrivacyIDEA, nil
	case tabular.IsLDIF(content) && freeIPAMark.Match(content):
		return FreeIPA, nil
	case tabular.IsLDIF(content):
		return "", errors.New("it is LDIF that begins with neither FreeIPA tokens nor phone numbers; " +
			"if tokens follow, give --format freeipa")
	}

	for _, other := range unsupportedFormats {
		if has(other.marks...) {
			return "", errors.New("it is " + other.what)
		}
	}
	if isJSON && passkeyField.Match(content) {
		return "", errPasskeyExport
	}
	if isJSON {
		return "", errors.New("it is JSON, and the only such format that is read is Keycloak's; convert it to csv or otpauth")
	}

	t, err := tabular.NewTable(content, csvHeader)
	if err == nil {
		return detectTableFormat(t), nil
	}
	if !errors.Is(err, tabular.ErrNoHeader) {
		return "", err
	}
	return detectByLines(content)
}

var (
	startOfJSON  = text.NewPattern(`^(\{|\[\s*[{\]])`)
	oathLine     = text.NewPattern(`^HOTP(/[ET]\S*)?[ \t]+\S+[ \t]+\S+[ \t]+\S`)
	googleOption = text.NewPattern(`^" [A-Z]+_[A-Z_]+`)
	freeIPAMark  = text.NewPattern(`(?i)ipatoken(UniqueID=|OTPkey:)`)
)

// unknownFormatError says what was seen, and what would be read.
func unknownFormatError(content []byte, advice string) error {
	return fmt.Errorf("its format can't be detected; say which it is, with --format. As a table, %s. %s",
		tabular.DescribeShape(content), advice)
}

// detectByLines recognises the format of a token file without a header, from the first line that is distinctive.
func detectByLines(content []byte) (Format, error) {
	for raw := range bytes.Lines(content) {
		line := strings.TrimSpace(string(raw))
		switch uri := strings.ToLower(stripURIDecoration(line)); {
		case strings.HasPrefix(uri, "otpauth://"):
			return OTPAuth, nil
		case strings.HasPrefix(uri, "otpauth-migration://"):
			return Migration, nil
		case oathLine.MatchString(line):
			return UsersOATH, nil
		case googleOption.MatchString(line):
			return GooglePAM, nil
		case pamU2FLine.MatchString(line):
			return "", errPAMU2F
		case pamYubicoLine.MatchString(line):
			return "", errPAMYubico
		}
	}

	var foreign error
	hasPasskeys := passkeyField.Match(content)
	for row := range tabular.NewPlainTable(content).Rows() {
		switch first := strings.ToLower(row.At(0)); {
		case first == "logging start" || first == "oath-hotp" || first == "yubico otp":
			return Yubico, nil
		case isPrivacyIDEAExport(row) && tabular.LooksSecret(row.At(2)):
			return PrivacyIDEA, nil
		case isMultiOTP(row):
			return "", errMultiOTP
		case findKeyInRow(row).Kind != "":
			foreign = findKeyInRow(row).Kind.refusal() // tokens may follow
		case isYubicoFormat(row):
			return "", errYubicoFormat
		case hasPasskeys: // whose ids look like seeds
		case isDuo(row):
			return "", errDuo
		case tabular.LooksSecret(row.At(1)):
			return "", unknownFormatError(content, "It looks like linotp or privacyidea, or with two columns like Duo's; a csv needs a header with the column secret")
		}
	}

	switch {
	case foreign != nil:
		return "", foreign
	case hasPasskeys:
		return "", errPasskeyExport
	}
	return "", unknownFormatError(content, "Tokens need a header with the column secret, and phones one with account and number")
}

const asURIs = "; export the tokens as a text file of otpauth URIs"

// unsupportedFormats lists the formats of token files that can't be imported, with the texts by which they are
// recognised.
var unsupportedFormats = []struct {
	marks []string
	what  string
}{
	{[]string{`"header"`, `"slots"`, `"db"`}, "a vault of Aegis" + asURIs},
	{[]string{`"services"`, `"schemaVersion"`}, "a backup of 2FAS; convert it to csv or otpauth"},
	{[]string{`"tokenOrder"`}, "a backup of FreeOTP+" + asURIs},
	{[]string{`"secret"`, `"thumbnail"`}, "a backup of andOTP; convert it to csv or otpauth"},
	{[]string{`"encrypted"`, `"items"`}, "an export of Bitwarden; put its otpauth URIs into a file, one a line"},
	{[]string{"login_username", "login_totp"}, "an export of Bitwarden; put its otpauth URIs into a file, one a line"},
	{[]string{`"Group","Title","Username"`}, "an export of KeePassXC; put its otpauth URIs into a file, one a line"},
	{[]string{"totp_configurations:"}, "Authelia's export in YAML; use `authelia storage user totp export csv`"},
	{[]string{`"otpkey"`, "{", `"serial"`}, "privacyIDEA's export in JSON; use `pi-tokenjanitor find --active True export --format pskc`"},
	{[]string{"otpkey: ", "serial: "}, "privacyIDEA's export in YAML; use `pi-tokenjanitor find --active True export --format pskc`"},
	{[]string{"sccAuthenticatorId"}, "a DAT file of SafeWord or eToken PASS; ask the maker for PSKC"},
}
