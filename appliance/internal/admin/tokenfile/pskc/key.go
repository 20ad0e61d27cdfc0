package pskc

import (
	"cmp"
	"math"
	"strconv"
	"strings"

	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm/otp"
)

// parseKeyPackage fills in a record from a KeyPackage element. A problem with this token goes into the record. A
// returned error concerns the whole file.
func (f *containerReader) parseKeyPackage(n *node, r *tokenrecord.Record) error {
	var in finder
	device, key := in.child(n, "DeviceInfo"), in.child(n, "Key")
	if key == nil {
		r.Fail("its package has no key")
		return nil
	}
	r.Serial, r.Manufacturer = in.childText(device, "SerialNo"), in.childText(device, "Manufacturer")
	r.URI.Issuer = in.childText(key, "Issuer")
	r.Owner = in.childText(key, "UserId")
	if r.Owner == "" {
		r.Owner = in.childText(device, "UserId")
	}
	r.URI.Account = r.Serial
	r.URI.Account = cmp.Or(r.URI.Account, key.attrs["id"])
	if text.HasReplacement(r.Owner, r.Serial, r.Manufacturer, r.URI.Account, r.URI.Issuer) {
		*r = tokenrecord.Record{Row: r.Row, Line: r.Line}
		r.Fail("its owner, serial number, manufacturer or issuer " + text.ErrNotUTF8.Error())
		return nil
	}

	parseParams(&in, key, r)
	parsePolicy(&in, device, in.child(key, "Policy"), r)
	if in.err != nil {
		r.Fail(in.err.Error())
		return nil
	}
	return f.parseKeyData(&in, key, r)
}

// algorithms maps the supported PSKC algorithm URIs to HOTP or TOTP.
var algorithms = map[string]otp.Mode{
	nsPSKC + ":hotp": otp.HOTP, nsPSKC + "#hotp": otp.HOTP, "http://www.ietf.org/keyprov/pskc#hotp": otp.HOTP,
	nsPSKC + ":totp": otp.TOTP, nsPSKC + "#totp": otp.TOTP, "http://www.ietf.org/keyprov/pskc#totp": otp.TOTP,
}

func parseParams(in *finder, key *node, r *tokenrecord.Record) {
	p := &r.URI.Params
	mode, ok := algorithms[strings.ToLower(key.attrs["algorithm"])]
	if !ok && strings.Contains(strings.ToLower(key.attrs["algorithm"]), "yubi") {
		in.fail("it is a key for Yubico OTP (AES), not an OATH token; its owner must enrol again")
		return
	}
	if !ok {
		in.fail("its algorithm is neither HOTP nor TOTP of RFC 6030")
		return
	}
	p.Mode = mode

	params := in.child(key, "AlgorithmParameters")
	format := in.child(params, "ResponseFormat")
	if format == nil {
		in.fail("it doesn't say how many digits its codes have")
		return
	}
	if !strings.EqualFold(format.attrs["encoding"], "DECIMAL") {
		in.fail("its codes are not decimal")
	}

	// Section 4.3.4: a Luhn digit is appended, and the code that is typed is no OTP of RFC 4226 any more.
	if check := firstNonEmptyAttr(format.attrs, "checkdigit", "checkdigits"); check != "" && check != "false" && check != "0" {
		in.fail("its codes have a check digit")
	}
	digits, err := strconv.ParseUint(format.attrs["length"], 10, 8)
	if err != nil || digits < otp.MinDigits || digits > otp.MaxDigits {
		in.fail("its codes don't have 6, 7 or 8 digits")
		return
	}
	p.Digits = uint8(digits)
	p.Hash = parseSuiteHash(in, in.child(params, "Suite"))
}

func firstNonEmptyAttr(attrs map[string]string, names ...string) string {
	for _, name := range names {
		if v := attrs[name]; v != "" {
			return v
		}
	}
	return ""
}

// parseSuiteHash reads HMAC-SHA256, sha256 and the like, as text or as privacyIDEA's attribute. The default is SHA-1.
func parseSuiteHash(in *finder, n *node) otp.Hash {
	if n == nil {
		return otp.SHA1
	}
	name, attr := n.String(), n.attrs["hashalgo"]
	switch {
	case name == "":
		name = attr
	case attr != "" && attr != name:
		in.fail("it names two hashes")
	}
	hash, ok := otp.ParseHash(name)
	if !ok {
		in.fail("its hash is not SHA-1, SHA-256 or SHA-512")
	}
	return hash
}

// parseKeyData reads the secret and the moving factor.
func (f *containerReader) parseKeyData(in *finder, key *node, r *tokenrecord.Record) error {
	data := in.child(key, "Data")
	secret, found, err := f.readValue(in, data, "Secret")
	if err != nil || in.err != nil {
		return recordTokenError(in, r, err)
	}
	if !found { // Section 4.4: it is named, or derived from what is named
		r.Fail("its secret is not in the file")
		return nil
	}
	r.URI.Secret = otp.NewSecret(secret)
	named := in.descendant(key, "AlgorithmParameters", "Suite")
	if (named == nil || named.String()+named.attrs["hashalgo"] == "") && (len(secret) == 32 || len(secret) == 64) {
		r.Note("the file doesn't name the hash; SHA-1 is taken, though the seed is as long as one for SHA-256 or SHA-512")
	}

	if r.URI.Params.Mode == otp.HOTP {
		counter, found, err := f.readInteger(in, data, "Counter", r)
		if err != nil || in.err != nil {
			return recordTokenError(in, r, err)
		}
		if !found { // Section 10.1 wants one; Figure 7 has none
			r.Note("the file has no counter; 0 is taken, so codes that were used before can work again")
		}
		if counter < 0 || counter > int64(otp.MaxCounter) {
			r.Fail("its counter is out of bounds")
			return nil
		}
		r.URI.Counter = otp.Step(counter)
		return nil
	}
	return recordTokenError(in, r, f.parseTimeParams(in, data, r))
}

// recordTokenError returns err, which concerns the whole file. If err is nil and the finder has found a problem with
// this token, it marks the record as unusable.
func recordTokenError(in *finder, r *tokenrecord.Record, err error) error {
	if err == nil && in.err != nil {
		r.Fail(in.err.Error())
	}
	return err
}

// The plausible range for a token's Time element, which counts the intervals that had passed when the file was written
// (Section 4.2). A token outside it doesn't count from the Unix epoch, and is refused: RFC 6238's T0 is always 0 here.
const (
	earliest = 946_684_800   // the year 2000, in Unix seconds
	latest   = 4_102_444_800 // the year 2100
)

func (f *containerReader) parseTimeParams(in *finder, data *node, r *tokenrecord.Record) (err error) {
	interval, found := int64(30), true
	if in.childText(in.child(data, "TimeInterval"), "PlainValue") == "None" {
		r.Note("the file has no period; 30 s is taken")
	} else if interval, found, err = f.readInteger(in, data, "TimeInterval", r); err != nil || in.err != nil {
		return err
	}
	if !found {
		in.fail("it has no TimeInterval")
		return nil
	}
	if interval != 30 && interval != 60 {
		in.fail("its time interval is not 30 or 60 seconds")
		return nil
	}
	r.URI.Params.Period = uint16(interval)

	passed, _, err := f.readInteger(in, data, "Time", r)
	if err != nil || in.err != nil {
		return err
	}
	if passed != 0 && (passed < earliest/interval || passed > latest/interval) {
		in.fail("its time doesn't count from the Unix epoch")
		return nil
	}

	drift := in.childText(in.child(data, "TimeDrift"), "PlainValue")
	if drift == "None" {
		return nil
	}
	seconds, err := strconv.ParseFloat(drift, 64)
	if err == nil && math.Abs(seconds) < latest && (r.URI.Issuer == "privacyIDEA" || strings.Contains(drift, ".")) {
		r.Drift = int64(math.Round(seconds / float64(interval)))
		return nil
	}
	r.Drift, _, err = f.readInteger(in, data, "TimeDrift", r)
	return err
}

// readValue reads a child of the Data element, and decrypts it if necessary. A problem with the value is recorded in
// the finder. A returned error concerns the whole file.
func (f *containerReader) readValue(in *finder, data *node, name string) (raw []byte, found bool, err error) {
	n := in.child(data, name)
	if n == nil {
		return nil, false, nil
	}
	plain, cipher, mac := in.child(n, "PlainValue"), in.child(n, "EncryptedValue"), in.child(n, "ValueMAC")
	switch {
	case (plain == nil) == (cipher == nil):
		in.fail(name + " must have exactly one value, plain or encrypted")
		return nil, false, nil
	case plain != nil && mac != nil:
		in.fail(name + " has a MAC and is not encrypted")
		return nil, false, nil
	case plain != nil && name != "Secret":
		return plain.trimmedText(), true, nil
	case plain != nil:
		raw, err := decodeBase64(plain)
		if err != nil {
			in.fail(name + ": " + err.Error())
		}
		return raw, true, nil
	}

	e, err := parseEncrypted(cipher)
	var sum []byte
	if err == nil && mac != nil {
		sum, err = decodeBase64(mac)
	}
	if err != nil {
		in.fail(name + ": " + err.Error())
		return nil, false, nil
	}

	if err := f.keys.initKeys(f.o); err != nil {
		return nil, false, err
	}
	if raw, err = f.keys.decrypt(e, sum); err != nil {
		in.fail(name + ": " + err.Error())
		return nil, false, nil
	}
	f.info.Encrypted = true
	return raw, true, nil
}

// readInteger reads a number. Encrypted ones have one to eight bytes, high byte first: Section 4.2. Only a drift can be negative.
func (f *containerReader) readInteger(in *finder, data *node, name string, r *tokenrecord.Record) (v int64, found bool, err error) {
	raw, found, err := f.readValue(in, data, name)
	if err != nil || in.err != nil || !found {
		return 0, false, err
	}
	if n := in.child(data, name); in.child(n, "PlainValue") == nil {
		if len(raw) == 0 || len(raw) > 8 {
			in.fail(name + " is not a number of one to eight bytes")
			return 0, false, nil
		}
		for _, b := range raw {
			v = v<<8 | int64(b)
		}
		switch digits, err := strconv.ParseUint(string(raw), 10, 32); {
		case name == "TimeDrift" && len(raw) == 4:
			v = int64(int32(v))
		case err != nil:
		case name == "Counter": // python-pskc reads such bytes as digits
			r.Note("its encrypted counter could also be text; it is read as binary, so try a code")
		case name == "TimeInterval", name == "Time" && digits == 0: // as binary, these make no sense
			v = int64(digits)
		}
		return v, true, nil
	}

	v, err = strconv.ParseInt(string(raw), 10, 64)
	if err != nil || len(raw) > 0 && raw[0] == '+' {
		in.fail(name + " is not a number")
		return 0, false, nil
	}
	return v, true, nil
}
