package radius

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	layeh "layeh.com/radius"
	"layeh.com/radius/rfc2865"
	"layeh.com/radius/rfc2869"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/api/wire"
	"strongroom.internal/hsm/message"
	"strongroom.internal/hsm/otp"
)

// attempt is what a person typed at a gateway.
type attempt struct {
	name      string // without the gateway's domains
	wholeName string
	typed     wire.Secret
	address   string // the IP address of the person; empty if the gateway doesn't send it
	signIn    string // the sign-in that the person was challenged for; empty without a challenge

	hasSecondField bool // the code was typed in a field of its own
}

// Why a request is no attempt. They quote nothing of it.
var (
	errName       = errors.New("the request must have one User-Name of 1 to 128 bytes in UTF-8")
	errNoPassword = errors.New("the request has no password")
	errLength     = errors.New("the User-Password must have 16 to 128 bytes, in blocks of 16")
	errUnreadable = errors.New("the password is not UTF-8, or not in the gateway's encoding: " +
		"check the shared secret, and the setting named encoding")
	errCHAP   = errors.New("CHAP can't work, because it hides the code: set the gateway to PAP")
	errMSCHAP = errors.New("MS-CHAP can't work, because it hides the code: set the gateway to PAP")
	errEAP    = errors.New(`EAP needs a proxy. See "Wi-Fi and EAP: FreeRADIUS in front" in radius.md`)
)

func parseAttempt(p *layeh.Packet, from Client) (a attempt, err error) {
	rawName, names := findAttribute(p, rfc2865.UserName_Type)
	name, isText := from.Encoding.decode(rawName)
	if a.name = from.StripDomain(name); names != 1 || a.name == "" || len(a.name) > wire.MaxAccountName || !isText {
		return a, errName
	}
	a.wholeName = name

	hidden, passwords := findAttribute(p, rfc2865.UserPassword_Type)
	if passwords != 1 {
		return a, unsupportedMethodError(p)
	}
	password, err := layeh.UserPassword(hidden, p.Secret, p.Authenticator[:])
	defer clear(password)
	if err != nil {
		return a, errLength
	}
	if len(password) == 0 {
		return a, errNoPassword
	}
	text, isText := from.Encoding.decode(password)
	if !isText {
		return a, errUnreadable
	}
	a.typed = wire.NewSecret(text)
	if a.joinSecondField(from); a.typed.IsZero() {
		return a, errNoPassword
	}

	if station, n := findAttribute(p, rfc2865.CallingStationID_Type); n == 1 {
		a.address = parseStationAddress(string(station))
	}
	if state, n := findAttribute(p, rfc2865.State_Type); n == 1 && slices.Contains(from.Accepts, Challenge) {
		if id, ours := strings.CutPrefix(string(state), statePrefix); ours {
			a.signIn = id
		}
	}
	return a, nil
}

// joinSecondField rewrites the two fields of OpenVPN's static-challenge as one text that the gateway accepts. OpenVPN
// sends them as SCRV1:PASSWORD:RESPONSE, both in base64. Any other text stays as it is.
func (a *attempt) joinSecondField(from Client) {
	parts := strings.Split(a.typed.Reveal(), ":")
	if len(parts) != 3 || parts[0] != "SCRV1" {
		return
	}

	var fields []string
	for _, part := range parts[1:] {
		raw, err := base64.StdEncoding.DecodeString(part)
		field, isText := from.Encoding.decode(raw)
		if err != nil || !isText {
			return
		}
		fields = append(fields, field)
	}

	switch password, code := fields[0], strings.TrimSpace(fields[1]); {
	case code == "":
		a.typed = wire.NewSecret(password)
	case slices.Contains(from.Accepts, Code):
		a.typed = wire.NewSecret(code)
	default:
		a.typed, a.hasSecondField = wire.NewSecret(password+","+code), true
	}
}

// stationPortPattern matches the port that strongSwan adds by default, as in 192.0.2.7[4500].
var stationPortPattern = regexp.MustCompile(`\[[0-9]{1,5}\]$`)

// parseStationAddress returns the IP address in a Calling-Station-Id, or "" if it is something else.
func parseStationAddress(station string) string {
	address, err := netip.ParseAddr(stationPortPattern.ReplaceAllString(station, ""))
	if err != nil {
		return ""
	}
	return address.Unmap().WithZone("").String()
}

// unsupportedMethodError names the method that a request uses in the place of a password.
func unsupportedMethodError(p *layeh.Packet) error {
	microsoft := []byte{0, 0, 1, 55} // the vendor 311
	const challenge = 11             // MS-CHAP-Challenge, in both versions: RFC 2548, Section 2.1.2
	switch {
	case hasAttribute(p, rfc2865.CHAPPassword_Type):
		return errCHAP
	case hasAttribute(p, rfc2869.EAPMessage_Type):
		return errEAP
	case slices.ContainsFunc(p.Attributes, func(a *layeh.AVP) bool {
		return a.Type == rfc2865.VendorSpecific_Type && bytes.HasPrefix(a.Attribute, append(microsoft, challenge))
	}):
		return errMSCHAP
	}
	return errNoPassword
}

// statePrefix marks a State of ours: the id of a sign-in follows. Gateways also send the State of others.
const statePrefix = "strongroom:"

// signState returns the id of a sign-in, a MAC, and the attempt's address if it has one. The MAC attests that the
// password of this name was right. Otherwise the id of any sign-in would skip the password. Each server with the
// gateway's secret can check it, and it is valid until the sign-in ends.
func signState(from Client, a attempt, signIn string) string {
	signed, suffix := message.New("strongroom/radius-state/v1", from.Service, a.name, signIn), ""
	if a.address != "" {
		signed = message.New("strongroom/radius-state-with-address/v1", from.Service, a.name, signIn, a.address)
		suffix = ":" + a.address
	}

	mac := hmac.New(sha256.New, from.Secret.Reveal())
	mac.Write(signed)
	return signIn + ":" + hex.EncodeToString(mac.Sum(nil)[:16]) + suffix
}

// openState replaces the text of signState by the id of its sign-in. It is false if the text wasn't made for this name.
// Some gateways send the address only with the password, so an attempt without one gets that of the State.
func (a *attempt) openState(from Client) bool {
	signIn, rest, _ := strings.Cut(a.signIn, ":")
	_, address, _ := strings.Cut(rest, ":")
	expected := signState(from, attempt{name: a.name, address: address}, signIn)
	if signIn == "" || !hmac.Equal([]byte(a.signIn), []byte(expected)) {
		return false
	}

	a.signIn, a.address = signIn, cmp.Or(a.address, address)
	return true
}

// parsedInput is what a person typed, split into a password and a proof.
type parsedInput struct {
	form      Form              // empty if the gateway doesn't accept the text
	password  wire.Secret       // for the directory; zero if it checks none
	proof     wire.Verification // for the cluster; zero for a Challenge
	wantsText bool              // the person answers a challenge with the word for a text message
	waiver    *Waiver           // in the place of a form and a proof
}

// parseInput finds the form of what was typed. checked says that the directory checks passwords for this gateway.
func (a *attempt) parseInput(from Client, checked bool) parsedInput {
	text := a.typed.Reveal()
	for _, f := range from.Accepts {
		if f == Challenge && a.signIn != "" {
			if client.IsTextRequest(text) {
				return parsedInput{form: f, wantsText: true}
			}
			f = Code // that the person was asked for
		}
		if f == Challenge && a.hasSecondField {
			f = PasswordAndCode
		}
		switch f {
		case Challenge:
			if checked {
				return parsedInput{form: f, password: a.typed}
			}
			return parsedInput{form: f}
		case Code:
			if proof, ok := typed.ParseProof(text); ok {
				proof.SignIn = a.signIn
				return parsedInput{form: f, proof: proof}
			}
		case AppPassword:
			if p, err := typed.ParseAppPassword(text); err == nil {
				p.Destroy()
				return parsedInput{form: f, proof: wire.Verification{AppPassword: a.typed, Service: from.Service, Address: a.address}}
			}
		case PasswordAndCode:
			if !checked {
				if proof, ok := parseUnsplitPasswordAndCode(text); ok {
					return parsedInput{form: f, proof: proof}
				}
			} else if password, code, ok := typed.SplitCode(text, cmp.Or(from.CodeDigits, otp.MinDigits)); ok {
				proof, _ := typed.ParseProof(code)
				return parsedInput{form: f, password: wire.NewSecret(password), proof: proof}
			}
		}
	}
	return parsedInput{}
}

// parseUnsplitPasswordAndCode leaves it to the cluster to find where the code begins, because it knows the lengths of the account's codes.
func parseUnsplitPasswordAndCode(text string) (wire.Verification, bool) {
	for digits := otp.MaxDigits; digits >= otp.MinDigits; digits-- {
		if password, code, ok := typed.SplitCode(text, digits); ok {
			proof, _ := typed.ParseProof(code)
			if !proof.Code.IsZero() {
				proof = wire.Verification{PasswordAndCode: wire.NewSecret(password + proof.Code.Reveal())}
			}
			return proof, true
		}
	}
	return wire.Verification{}, false
}
