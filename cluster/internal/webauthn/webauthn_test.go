package webauthn

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/elliptic"
	"encoding/asn1"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"maps"
	"math/big"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"strongroom.internal/cluster/clustertest/passkeytest"
)

const rpID, origin = "example.org", "https://example.org"

var (
	want       = Expected{RPID: rpID, Origins: []string{"android:apk-key-hash:AAAA", origin}, Challenge: []byte("a challenge of thirty-two bytes.")}
	algorithms = []Algorithm{ES256, Ed25519, RS256}
	rsaKey     = sync.OnceValue(func() *passkeytest.Key { return passkeytest.New(passkeytest.RS256, "") })
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// registered returns an authenticator and its key. All RSA keys are the same, because making one is slow.
func registered(algorithm Algorithm, seed string) (*passkeytest.Key, Key) {
	k := *rsaKey()
	if algorithm != RS256 {
		k = *passkeytest.New(int(algorithm), seed)
	}
	k.COSE = maps.Clone(k.COSE)
	return &k, must(register(&k)).Key
}

func register(k *passkeytest.Key) (Credential, error) {
	r := k.Create(rpID, origin, want.Challenge)
	return Register(want, r.ClientDataJSON, r.AttestationObject)
}

func assert(want Expected, key Key, r passkeytest.Response) error {
	_, err := Assert(want, key, r.ClientDataJSON, r.AuthenticatorData, r.Signature)
	return err
}

type hexBytes []byte

func (h *hexBytes) UnmarshalText(text []byte) (err error) {
	*h, err = hex.AppendDecode(nil, text)
	return err
}

type vector struct {
	Name                         string
	Registration, Authentication struct {
		Challenge, AAGUID, ClientDataJSON, AttestationObject, AuthenticatorData, Signature hexBytes
		ID                                                                                 hexBytes `json:"credential_id"`
	}
}

func vectors(t testing.TB) (all []vector) {
	if err := json.Unmarshal(must(os.ReadFile("testdata/w3c.json")), &all); err != nil || len(all) != 15 {
		t.Fatalf("reading the vectors: %d, %v", len(all), err)
	}
	return all
}

func TestVectorsOfW3C(t *testing.T) {
	refused := map[string]error{
		"none-es256-crossOrigin": ErrCrossOrigin, "none-es256-topOrigin": ErrCrossOrigin,
		"packed-es384": ErrAlgorithm, "packed-es512": ErrAlgorithm, "packed-ed448": ErrAlgorithm,
	}
	for _, v := range vectors(t) {
		r, a := v.Registration, v.Authentication
		c, err := Register(Expected{rpID, want.Origins, r.Challenge, false}, r.ClientDataJSON, r.AttestationObject)
		if err != refused[v.Name] || err == nil && (!bytes.Equal(c.ID, r.ID) || !bytes.Equal(c.AAGUID[:], r.AAGUID)) {
			t.Errorf("%s: registration: %+v, %v; want %v", v.Name, c, err, refused[v.Name])
		}
		if _, err = Assert(Expected{rpID, want.Origins, a.Challenge, false}, c.Key, a.ClientDataJSON, a.AuthenticatorData, a.Signature); err != refused[v.Name] {
			t.Errorf("%s: assertion: %v; want %v", v.Name, err, refused[v.Name])
		}
	}
}

func TestClientDataBounds(t *testing.T) {
	k, key := registered(Ed25519, "")
	good := k.Get(rpID, origin, want.Challenge)
	text, challenge := string(good.ClientDataJSON), base64.RawURLEncoding.EncodeToString(want.Challenge)
	with := func(member string) string { return text[:len(text)-1] + "," + member + "}" }
	swap := func(old, with string) string { return strings.Replace(text, old, with, 1) }
	nested := func(n int) string { return with(`"x":` + strings.Repeat("[", n) + strings.Repeat("]", n)) }
	for reason, texts := range map[error][]string{
		nil: {
			text, "\ufeff" + text, " \n" + swap(":", " :\t") + "\r\n", text + strings.Repeat(" ", MaxClientData-len(text)),
			swap("https://", `https:\/\/`), swap("origin", `\u006frigin`), swap(origin, want.Origins[0]),
			swap(`,"crossOrigin":false`, ""), swap("false", "null"), with(`"topOrigin":null`), with(`"Origin":"https://evil.example"`),
			with(`"x":{"origin":1,"y":[-1.5e+3,true,null,"é\ud83d\ude00\"",{}]}`), nested(maxDepth - 1),
		},
		ErrMalformed: {
			"", "null", "[]", `"x"`, text + "{}", text + "\x00", text[:len(text)-1], text + strings.Repeat(" ", MaxClientData-len(text)+1),
			with(""), with(`"origin":"` + origin + `"`), with(`"\u006frigin":"x"`), with(`"x":1,"x":1`), with(`"x":null,"x":null`), with(`1:1`),
			with(`"x":01`), with(`"x":[1,]`), with(`"x":[1}`), with(`"x":"\q"`), with("\"x\":\"\n\""), with("\"x\":\"\xff\""), nested(maxDepth),
		},
		ErrType:        {"{}", swap(".get", ".create"), swap("type", "Type"), swap(`"webauthn.get"`, "{}")},
		ErrChallenge:   {swap(challenge, challenge+"="), swap(challenge, challenge[1:]), swap(challenge, "")},
		ErrOrigin:      {swap(origin, origin+"/"), swap(origin, origin+":443"), swap("https", "http"), swap("example", "EXAMPLE"), swap("origin", "ORIGIN")},
		ErrCrossOrigin: {swap("false", "true"), swap("false", `"false"`), swap("false", "{}"), with(`"topOrigin":"` + origin + `"`)},
	} {
		for _, text := range texts {
			if err := assert(want, key, k.Sign([]byte(text), good.AuthenticatorData)); err != reason {
				t.Errorf("%.200q: %v; want %v", text, err, reason)
			}
		}
	}
	if err := assert(Expected{RPID: rpID, Origins: want.Origins}, key, k.Get(rpID, origin, nil)); err != ErrChallenge {
		t.Errorf("without a challenge: %v", err)
	}
}

func TestAuthenticatorDataBounds(t *testing.T) {
	k, key := registered(Ed25519, "")
	good := k.Get(rpID, origin, want.Challenge)
	data := func(flags byte, rest string) []byte {
		return slices.Concat(good.AuthenticatorData[:32], []byte{flags, 1, 2, 3, 4}, must(hex.DecodeString(rest)))
	}
	sized := func(n int) []byte {
		return append(data(0x85, "a101"), must(cbor.Marshal(make([]byte, n-42)))...)
	}
	strict := want
	strict.UserVerified = true
	for reason, all := range map[error][][]byte{
		nil: {data(0x05, ""), data(0x3f, ""), data(0x85, "a0"), data(0x85, "a2616182f5f93c001801a0"), sized(MaxAuthenticatorData)},
		ErrMalformed: {
			nil, data(5, "")[:36], data(5, "a0"), data(0x15, ""), data(0x45, ""), data(0x85, ""), data(0x85, "a000"), data(0x85, "80"),
			data(0x85, "bfff"), data(0x85, "a101c000"), data(0x85, "a20100180100"), data(0x85, "a1410000"), data(0x85, "a1015bffffffffffffffff"),
			data(0x85, "a101"+strings.Repeat("81", maxDepth-1)+"00"), sized(MaxAuthenticatorData + 1),
		},
		ErrRPID:             {k.Get("example.com", origin, nil).AuthenticatorData},
		ErrPresence:         {data(0x04, "")},
		ErrUserVerification: {data(0x01, "")},
	} {
		for _, data := range all {
			if err := assert(strict, key, k.Sign(good.ClientDataJSON, data)); err != reason {
				t.Errorf("%.60x: %v; want %v", data, err, reason)
			}
		}
	}
	r := k.Sign(good.ClientDataJSON, data(0x09, ""))
	if got, err := Assert(want, key, r.ClientDataJSON, r.AuthenticatorData, r.Signature); got != (Flags{BackupEligible: true, Counter: 0x01020304}) {
		t.Errorf("flags: %+v, %v", got, err)
	}
}

func TestRegistrationBounds(t *testing.T) {
	k, _ := registered(ES256, "")
	good := k.Create(rpID, origin, want.Challenge)
	with := func(name string, value any) []byte {
		var object map[string]any
		_ = cbor.Unmarshal(good.AttestationObject, &object)
		if object[name] = value; value == nil {
			delete(object, name)
		}
		return must(cbor.Marshal(object))
	}
	for i, object := range [][]byte{
		with("fmt", nil), with("attStmt", nil), with("authData", "text"), with("authData", k.Get(rpID, origin, nil).AuthenticatorData),
		with("more", make([]byte, MaxAttestation)), append(with("more", 1), 0),
	} {
		if _, err := Register(want, good.ClientDataJSON, object); err != ErrMalformed {
			t.Errorf("object %d: %v", i, err)
		}
	}
	for size, reason := range map[int]error{0: ErrMalformed, 1: nil, MaxID: nil, MaxID + 1: ErrMalformed} {
		k.ID = make([]byte, size)
		if _, err := register(k); err != reason {
			t.Errorf("an id of %d bytes: %v; want %v", size, err, reason)
		}
	}
}

func TestKeyBounds(t *testing.T) {
	modulus := func(bits int, low int64) []byte {
		return new(big.Int).SetBit(big.NewInt(low), bits-1, 1).Bytes()
	}
	type change struct {
		algorithm Algorithm
		label     int
		value     any
		want      error
	}
	changes := []change{
		{ES256, 3, -35, ErrAlgorithm},
		{ES256, 3, "ES256", ErrAlgorithm},
		{ES256, 3, []byte{1}, ErrAlgorithm},
		{ES256, 3, -8, ErrKey},
		{ES256, 1, 1, ErrKey},
		{ES256, -1, 2, ErrKey},
		{ES256, -3, true, ErrKey},
		{ES256, -3, make([]byte, 32), ErrKey},
		{ES256, 2, "more", nil},
		{Ed25519, 1, 2, ErrKey},
		{Ed25519, -1, 7, ErrKey},
		{Ed25519, -2, make([]byte, 31), ErrKey},
		{RS256, 1, 2, ErrKey},
		{RS256, -2, []byte{3}, ErrKey},
		{RS256, -2, []byte{0, 1, 0, 1}, nil},
		{RS256, -1, nil, ErrKey},
		{RS256, -1, modulus(2047, 1), ErrKey},
		{RS256, -1, append([]byte{0}, modulus(2048, 1)...), nil},
		{RS256, -1, modulus(2048, 2), ErrKey},
		{RS256, -1, modulus(4096, 1), nil},
		{RS256, -1, modulus(4097, 1), ErrKey},
	}
	zeros, ones := strings.Repeat("00", 30), strings.Repeat("ff", 30)
	for point, reason := range map[string]error{
		"01" + zeros + "00": ErrKey, "ec" + ones + "7f": ErrKey, "00" + zeros + "00": ErrKey, // the orders 1, 2 and 4
		"c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a": ErrKey, // the order 8
		"26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05": ErrKey,
		"02" + zeros + "00": ErrKey, "03" + zeros + "00": nil, "f0" + ones + "7f": ErrKey, // y = 2 is off the curve; y = 3; y = p + 3
	} {
		for _, sign := range []byte{0, 0x80} {
			x := must(hex.DecodeString(point))
			x[31] |= sign
			changes = append(changes, change{Ed25519, -2, x, reason})
		}
	}
	for _, c := range changes {
		k, _ := registered(c.algorithm, "")
		k.COSE[c.label] = c.value
		if _, err := register(k); err != c.want {
			t.Errorf("algorithm %d with %d = %.40x: %v; want %v", c.algorithm, c.label, c.value, err, c.want)
		}
	}
}

func TestSignatureBounds(t *testing.T) {
	for _, algorithm := range algorithms {
		k, key := registered(algorithm, "")
		r := k.Get(rpID, origin, want.Challenge)
		good := r.Signature
		accepted, refused := [][]byte{good}, [][]byte{nil, good[1:], append([]byte{0}, good...), append(slices.Clone(good), 0)}
		switch algorithm {
		case ES256:
			var pair struct{ R, S *big.Int }
			must(asn1.Unmarshal(good, &pair))
			order := elliptic.P256().Params().N
			withS := func(s *big.Int) []byte { return must(asn1.Marshal([]*big.Int{pair.R, s})) }
			accepted = append(accepted, withS(new(big.Int).Sub(order, pair.S)))
			refused = append(refused, withS(new(big.Int)), withS(new(big.Int).Add(order, pair.S)), withS(new(big.Int).Neg(pair.S)),
				slices.Concat([]byte{0x30, good[1] + 1, 2, good[3] + 1, 0}, good[4:]), slices.Concat([]byte{0x30, 0x81}, good[1:]))
		case Ed25519:
			s := slices.Clone(good[32:])
			slices.Reverse(s)
			order, _ := new(big.Int).SetString("1000000000000000000000000000000014def9dea2f79cd65812631a5cf5d3ed", 16)
			order.Add(order, bigInt(s)).FillBytes(s)
			slices.Reverse(s)
			refused = append(refused, slices.Concat(good[:32], s))
		}
		for i, signature := range slices.Concat(accepted, refused) {
			r.Signature = signature
			if err := assert(want, key, r); (err == nil) != (i < len(accepted)) || cmp.Or(err, error(ErrSignature)) != ErrSignature {
				t.Errorf("algorithm %d, signature %d: %v", algorithm, i, err)
			}
		}
	}
}

// The R of the second signature has a part of order 2. Libraries that multiply by the cofactor accept it. If Go becomes one of
// them, key.go needs its own equation.
func TestEd25519VerifiesWithoutCofactor(t *testing.T) {
	key := Key{Ed25519, ed25519.NewKeyFromSeed(make([]byte, 32))[32:]}
	for signature, valid := range map[string]bool{
		"b862409fb5c4c4123df2abf7462b88f041ad36dd6864ce872fd5472be363c5b1b111e9548f01b765d640f0b81feeccdb7499c82b51870ccbc75021125f11f604": true,
		"359dbf604a3b3bedc20d5408b9d4770fbe52c922979b3178d02ab8d41c9c3a4e3b319802d11b2950872d53524e06ac550689de6af49f237414f00fd0abe7860b": false,
	} {
		if key.verifySignature([]byte("cofactor"), must(hex.DecodeString(signature))) != valid {
			t.Errorf("%s: want %t", signature, valid)
		}
	}
}

// FuzzCeremonies looks for panics, and for JSON and CBOR that we accept and another parser refuses.
func FuzzCeremonies(f *testing.F) {
	for _, v := range vectors(f) {
		f.Add([]byte(v.Registration.ClientDataJSON), []byte(v.Registration.AttestationObject), []byte(v.Authentication.Signature))
	}
	var keys []Key
	for _, algorithm := range algorithms {
		k, key := registered(algorithm, "")
		a := k.Get(rpID, origin, want.Challenge)
		keys = append(keys, key)
		f.Add(a.ClientDataJSON, a.AuthenticatorData, a.Signature)
	}
	creation, assertion := rsaKey().Create(rpID, origin, want.Challenge), rsaKey().Get(rpID, origin, want.Challenge)
	f.Fuzz(func(t *testing.T, clientData, data, signature []byte) {
		if want.checkClientData("webauthn.get", clientData) != ErrMalformed && !json.Valid(bytes.TrimPrefix(clientData, []byte("\ufeff"))) {
			t.Errorf("%q passes as JSON", clientData)
		}
		if c, err := Register(want, creation.ClientDataJSON, data); err == nil {
			// The library also refuses simple values below 32 in two bytes, which we skip like any other.
			if err := cbor.Wellformed(data); err != nil && !strings.Contains(err.Error(), "simple value") {
				t.Errorf("%x passes as CBOR: %v", data, err)
			}
			c.Key.verifySignature(data, signature)
		}
		for _, key := range keys {
			_, _ = Assert(want, key, assertion.ClientDataJSON, data, signature)
			_, _ = Assert(want, Key{key.Algorithm, data}, assertion.ClientDataJSON, assertion.AuthenticatorData, signature)
			if key.verifySignature([]byte("never signed"), signature) {
				t.Errorf("%x passes as a signature", signature)
			}
		}
	})
}
