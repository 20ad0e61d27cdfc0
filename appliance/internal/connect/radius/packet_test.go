package radius

import (
	"bytes"
	"crypto/md5"
	"errors"
	"testing"

	layeh "layeh.com/radius"
	"layeh.com/radius/rfc2865"
	"layeh.com/radius/rfc2869"

	"strongroom.internal/api/wire"
	"strongroom.internal/hsm"
)

const testSecret = "a secret of 24 bytes now"

var (
	strict  = Client{Secret: hsm.NewSecret([]byte(testSecret)), Accepts: []Form{Challenge}}
	lenient = Client{Secret: strict.Secret, AllowUnsigned: true, Accounting: true}
)

// newRequest makes a signed Access-Request. change alters it before it is signed.
func newRequest(t testing.TB, account, password string, change func(*layeh.Packet)) []byte {
	t.Helper()
	p := layeh.New(layeh.CodeAccessRequest, []byte(testSecret))
	field := make(layeh.Attribute, md5.Size)
	p.Add(rfc2865.UserName_Type, layeh.Attribute(account))
	hidden, err := layeh.NewUserPassword([]byte(password), p.Secret, p.Authenticator[:])
	if err != nil {
		t.Fatal(err)
	}
	p.Add(rfc2865.UserPassword_Type, hidden)
	p.Add(rfc2869.MessageAuthenticator_Type, field)
	if change != nil {
		change(p)
	}
	mac, err := computeMessageAuthenticator(p, field)
	if err != nil {
		t.Fatal(err)
	}
	copy(field, mac)
	b, err := p.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestRead(t *testing.T) {
	good := newRequest(t, "alice", "abcd-efgh-ijkm-npqr", nil)
	flipped := bytes.Clone(good)
	flipped[len(flipped)-1] ^= 1
	name := bytes.Clone(good)
	name[22] ^= 1
	for _, c := range []struct {
		name string
		b    []byte
		want error
	}{
		{"good", good, nil},
		{"padded", append(bytes.Clone(good), 0, 0, 0), nil},
		{"empty", nil, errMalformed},
		{"cut off", good[:len(good)-1], errMalformed},
		{"too long", append(bytes.Clone(good), make([]byte, layeh.MaxPacketLength)...), errTooLarge},
		{"its authenticator changed", flipped, errForged},
		{"its name changed", name, errForged},
		{"unsigned", newRequest(t, "alice", "x", func(p *layeh.Packet) {
			p.Del(rfc2869.MessageAuthenticator_Type)
		}), errUnsigned},
		{"signed twice", newRequest(t, "alice", "x", func(p *layeh.Packet) {
			p.Add(rfc2869.MessageAuthenticator_Type, make(layeh.Attribute, md5.Size))
		}), errMalformed},
		{"short signature", newRequest(t, "alice", "x", func(p *layeh.Packet) {
			p.Set(rfc2869.MessageAuthenticator_Type, make(layeh.Attribute, 4))
		}), errMalformed},
		{"Status-Server", newRequest(t, "", "x", func(p *layeh.Packet) { p.Code = layeh.CodeStatusServer }), nil},
		{"accounting", newRequest(t, "", "x", func(p *layeh.Packet) { p.Code = layeh.CodeAccountingRequest }), errAccounting},
		{"an answer", newRequest(t, "", "x", func(p *layeh.Packet) { p.Code = layeh.CodeAccessAccept }), errCode},
	} {
		if _, err := parseAndAuthenticate(c.b, strict); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
	if _, err := parseAndAuthenticate(good, Client{Secret: hsm.NewSecret([]byte("another secret of theirs"))}); !errors.Is(err, errForged) {
		t.Errorf("with another secret: %v, want %v", err, errForged)
	}
}

func TestReadFromAnExemptGateway(t *testing.T) {
	unsigned := func(code layeh.Code, more ...layeh.Type) []byte {
		return newRequest(t, "alice", "x", func(p *layeh.Packet) {
			p.Code = code
			p.Del(rfc2869.MessageAuthenticator_Type)
			for _, kind := range more {
				p.Add(kind, make(layeh.Attribute, md5.Size))
			}
		})
	}
	changed := unsigned(layeh.CodeAccountingRequest)
	changed[22] ^= 1
	for _, c := range []struct {
		name string
		b    []byte
		want error
	}{
		{"unsigned", unsigned(layeh.CodeAccessRequest), nil},
		{"unsigned, with Proxy-State", unsigned(layeh.CodeAccessRequest, rfc2865.ProxyState_Type), errProxied},
		{"wrongly signed", unsigned(layeh.CodeAccessRequest, rfc2869.MessageAuthenticator_Type), errForged},
		{"unsigned Status-Server", unsigned(layeh.CodeStatusServer), errUnsigned},
		{"accounting, padded", append(unsigned(layeh.CodeAccountingRequest), 0), nil},
		{"accounting, changed", changed, errSecret},
	} {
		if _, err := parseAndAuthenticate(c.b, lenient); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}

// A reply begins with its Message-Authenticator, and returns each Proxy-State in its order.
func TestReply(t *testing.T) {
	raw := newRequest(t, "alice", "p", func(p *layeh.Packet) {
		p.Add(rfc2865.ProxyState_Type, layeh.Attribute("second hop"))
		p.Add(rfc2865.NASIdentifier_Type, layeh.Attribute("vpn"))
		p.Add(rfc2865.ProxyState_Type, layeh.Attribute("a first hop"))
	})
	request, err := parseAndAuthenticate(raw, strict)
	if err != nil {
		t.Fatal(err)
	}
	b, err := reply{code: layeh.CodeAccessReject}.encode(request)
	if err != nil {
		t.Fatal(err)
	}
	if !layeh.IsAuthenticResponse(b, raw, []byte(testSecret)) {
		t.Error("its authenticator is wrong")
	}
	p, err := layeh.Parse(b, []byte(testSecret))
	if err != nil {
		t.Fatal(err)
	}
	if len(p.Attributes) != 3 || p.Attributes[0].Type != rfc2869.MessageAuthenticator_Type ||
		string(p.Attributes[1].Attribute) != "second hop" || string(p.Attributes[2].Attribute) != "a first hop" {
		t.Fatalf("it has %d attributes, the first of type %d", len(p.Attributes), p.Attributes[0].Type)
	}
	got := bytes.Clone(p.Attributes[0].Attribute)
	p.Authenticator = request.Authenticator
	if want, err := computeMessageAuthenticator(p, p.Attributes[0].Attribute); err != nil || !bytes.Equal(got, want) {
		t.Errorf("Message-Authenticator is %x, want %x, %v", got, want, err)
	}
}

// A request that can be read was signed and can be answered, and an Access-Accept is no longer than the request.
func FuzzRead(f *testing.F) {
	f.Add(newRequest(f, "alice", "p", nil))
	f.Add(newRequest(f, "alice", "p", func(p *layeh.Packet) { p.Add(rfc2865.ProxyState_Type, layeh.Attribute("hop")) }))
	f.Fuzz(func(t *testing.T, b []byte) {
		p, err := layeh.Parse(b, []byte(testSecret))
		if err == nil { // sign it, or nothing gets further
			if field, n := findAttribute(p, rfc2869.MessageAuthenticator_Type); n == 1 && len(field) == md5.Size {
				mac, err := computeMessageAuthenticator(p, field)
				if err != nil {
					t.Fatal(err)
				}
				copy(field, mac)
				b, _ = p.MarshalBinary()
			}
		}
		p, err = parseAndAuthenticate(b, strict)
		if err != nil {
			return
		}
		if a, err := parseAttempt(p, strict); err == nil && (a.name == "" || len(a.name) > wire.MaxAccountName || a.typed.IsZero()) {
			t.Errorf("an attempt with %q", a.name)
		}
		answer, err := reply{code: layeh.CodeAccessAccept}.encode(p)
		if err != nil || len(answer) > len(b) {
			t.Errorf("%d bytes are answered with %d, %v", len(b), len(answer), err)
		}
	})
}
