package tokenfile

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm/otp"
)

// maxKeycloakUser bounds the JSON of one user in bytes.
const maxKeycloakUser = 1 << 20

// keycloakUser is what is read of Keycloak's UserRepresentation. A credential's data are JSON within strings.
type keycloakUser struct {
	ID          string `json:"id"`
	Username    string `json:"username"`
	Enabled     *bool  `json:"enabled"`
	Credentials []struct {
		Type           string `json:"type"`
		UserLabel      string `json:"userLabel"`
		SecretData     string `json:"secretData"`
		CredentialData string `json:"credentialData"`
	} `json:"credentials"`
}

// keycloakExport reads a Keycloak export one user at a time, so that the data that isn't imported doesn't pile up in
// memory.
type keycloakExport struct {
	*file
	in                              *jsontext.Decoder
	offset, line                    int          // the lines have been counted up to offset
	usersWithoutToken, otherFactors int          // users without a token, and other second factors
	passkeys                        []ForeignKey // one for each enabled user who has any
}

func newKeycloakExport(f *file) *keycloakExport {
	in := jsontext.NewDecoder(bytes.NewBuffer(f.content), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	return &keycloakExport{file: f, line: 1, in: in}
}

// readKeycloak reads what `kc.sh export` writes: a realm, a list of realms, or a file of users. A secret is raw text, whose
// UTF-8 bytes are the seed, unless secretEncoding says BASE32 (OTPCredentialModel.getDecodedSecret). The counter is that
// of the next code (HmacOTP.validateHOTP).
func readKeycloak(r io.Reader) iter.Seq2[tokenrecord.Record, error] {
	return readRecords(r, func(f *file) error {
		k := newKeycloakExport(f)
		err := k.readRealms()
		var syntax *jsontext.SyntacticError
		switch {
		case errors.As(err, &syntax): // which quotes the file
			return fmt.Errorf("line %d is not valid JSON, or the file is cut off", k.lineAt(int(syntax.ByteOffset)))
		case err != nil:
			return err
		case len(f.records) == 0 && len(k.passkeys) > 0:
			return fmt.Errorf("%w, only passkeys, which work only for their old site; their owners must enrol again", errNoToken)
		case len(f.records) == 0:
			return fmt.Errorf("%w; only `kc.sh export` writes users with their secrets, the admin console doesn't", errNoToken)
		}
		if k.usersWithoutToken > 0 {
			f.notes = append(f.notes, fmt.Sprintf("users without an OTP credential are left out: %d", k.usersWithoutToken))
		}
		if k.otherFactors > 0 {
			f.notes = append(f.notes, fmt.Sprintf("other credentials, such as passkeys and recovery codes, are left out: %d", k.otherFactors))
		}
		return nil
	})
}

func (k *keycloakExport) lineAt(offset int) int {
	offset = min(max(offset, k.offset), len(k.content))
	k.line += bytes.Count(k.content[k.offset:offset], []byte("\n"))
	k.offset = offset
	return k.line
}

// readRealms reads all values of the file: the files of users may have been concatenated.
func (k *keycloakExport) readRealms() error {
	realms := map[string]bool{} // that have tokens
	realm := func() error {
		before := len(k.records)
		name, err := k.readRealm()
		if len(k.records) > before {
			realms[name] = true
		}
		if len(realms) > 1 { // the same name may be two people
			return errors.New("it has tokens of several realms; export one with --realm")
		}
		return err
	}

	for {
		var err error
		switch k.in.PeekKind() {
		case '[':
			err = k.forEachMember('[', realm)
		case 0:
			if _, err = k.in.ReadToken(); err == io.EOF {
				return nil
			}
		default:
			err = realm()
		}
		if err != nil {
			return err
		}
	}
}

// forEachMember reads a JSON array or object, as kind says. It calls the function each once for every member, and that
// function must consume the member.
func (k *keycloakExport) forEachMember(kind jsontext.Kind, each func() error) error {
	start, err := k.in.ReadToken()
	if err == nil && start.Kind() != kind {
		err = fmt.Errorf("line %d is not what Keycloak exports", k.lineAt(int(k.in.InputOffset())))
	}
	for err == nil && k.in.PeekKind() != ']' && k.in.PeekKind() != '}' {
		err = each()
	}
	if err == nil {
		_, err = k.in.ReadToken()
	}
	return err
}

func (k *keycloakExport) readRealm() (name string, err error) {
	err = k.forEachMember('{', func() error {
		token, err := k.in.ReadToken()
		if err != nil {
			return err
		}
		member := token.String()
		if (member == "users" || member == "federatedUsers") && k.in.PeekKind() != 'n' {
			return k.forEachMember('[', k.readUser)
		}
		value, err := k.in.ReadValue()
		if member == "realm" {
			name = string(value)
		}
		return err
	})
	return name, err
}

func (k *keycloakExport) readUser() error {
	value, err := k.in.ReadValue()
	if err != nil {
		return err
	}
	line := k.lineAt(int(k.in.InputOffset()) - len(value))
	if len(value) > maxKeycloakUser {
		return fmt.Errorf("the user in line %d is larger than the limit of %d MiB", line, maxKeycloakUser>>20)
	}

	var user keycloakUser
	if json.Unmarshal(value, &user, jsontext.AllowInvalidUTF8(true)) != nil {
		return k.addRecord(tokenrecord.Record{Line: line}, errors.New("it is not a user as Keycloak exports one"))
	}
	if user.Username == "" {
		user.Username = k.nameFederatedUser(user.ID)
	}

	before, hasPasskey := len(k.records), false
	isDisabled := user.Enabled != nil && !*user.Enabled
	for _, c := range user.Credentials {
		record := tokenrecord.Record{Line: line, Owner: user.Username, URI: otp.URI{Account: c.UserLabel}}
		var wrong error
		switch {
		case c.Type == "otp":
			wrong = parseKeycloakOTP([]byte(c.SecretData), []byte(c.CredentialData), &record)
		case c.Type == "totp" || c.Type == "hotp":
			wrong = errors.New("it is in the format of an old Keycloak, without secretData; upgrade Keycloak, and export again")
		case strings.HasPrefix(c.Type, "password"):
			continue
		default:
			k.otherFactors++
			hasPasskey = hasPasskey || strings.HasPrefix(c.Type, "webauthn")
			continue
		}
		if !utf8.Valid(value) && text.HasReplacement(user.Username, c.UserLabel, c.SecretData, c.CredentialData) {
			record.Destroy()
			record, wrong = tokenrecord.Record{Line: line}, fmt.Errorf("its username, label or secret %w", text.ErrNotUTF8)
		}
		if isDisabled {
			wrong = errors.New("its user is disabled in Keycloak; leave it out with --skip-bad, or enable the user and export again")
		}
		if err := k.addRecord(record, wrong); err != nil {
			return err
		}
	}

	if len(k.records) == before {
		k.usersWithoutToken++
	}
	if hasPasskey && !isDisabled {
		k.passkeys = append(k.passkeys, ForeignKey{Kind: Passkey, Line: line, Owner: user.Username})
	}
	return nil
}

// nameFederatedUser returns the last part of an id of the form f:PROVIDER:NAME (Keycloak's StorageId), or "". The export has
// no other name for a user whom it hasn't imported. The provider chooses it: LDAP takes the username.
func (k *keycloakExport) nameFederatedUser(id string) string {
	parts := strings.SplitN(id, ":", 3)
	if len(parts) != 3 || parts[0] != "f" {
		return ""
	}

	const note = "federated users have no username, so the last part of their id is taken for it; check those names"
	if !slices.Contains(k.notes, note) {
		k.notes = append(k.notes, note)
	}
	return parts[2]
}

func parseKeycloakOTP(secretData, credentialData []byte, record *tokenrecord.Record) (err error) {
	var secret struct {
		Value string `json:"value"`
	}
	var data struct {
		SubType   string `json:"subType"`
		Algorithm string `json:"algorithm"`
		Encoding  string `json:"secretEncoding"`
		Digits    int    `json:"digits"`
		Period    int    `json:"period"`
		Counter   int    `json:"counter"`
	}
	switch {
	case len(secretData) == 0:
		return errors.New("it has no secretData; only `kc.sh export` writes that")
	case json.Unmarshal(secretData, &secret) != nil || json.Unmarshal(credentialData, &data) != nil:
		return errors.New("its secretData or credentialData is not what Keycloak writes")
	case data.Encoding == "":
		record.URI.Secret = otp.NewSecret([]byte(secret.Value))
	case !strings.EqualFold(data.Encoding, "base32"):
		return errors.New("its secretEncoding must be BASE32, or absent")
	default:
		if record.URI.Secret, err = parseBase32Secret(secret.Value, record); err != nil {
			return err
		}
	}

	return params{
		mode: cmp.Or(data.SubType, "totp"), hash: data.Algorithm,
		digits: strconv.Itoa(data.Digits), period: strconv.Itoa(data.Period), counter: strconv.Itoa(data.Counter),
	}.parseInto(record)
}
