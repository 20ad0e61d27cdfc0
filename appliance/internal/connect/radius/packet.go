package radius

import (
	"crypto/hmac"
	"crypto/md5"
	"encoding/binary"
	"errors"
	"fmt"

	layeh "layeh.com/radius"
	"layeh.com/radius/rfc2865"
	"layeh.com/radius/rfc2869"
)

// The reasons for dropping a packet. The log counts them. They quote nothing of the packet.
var (
	errMalformed  = errors.New("malformed RADIUS packet")
	errTooLarge   = fmt.Errorf("%w: larger than %d bytes", errMalformed, layeh.MaxPacketLength)
	errCode       = errors.New("the packet is neither Access-Request, Accounting-Request nor Status-Server")
	errUnsigned   = errors.New("without Message-Authenticator (see require_message_authenticator)")
	errProxied    = errors.New("with Proxy-State but without Message-Authenticator")
	errForged     = errors.New("wrong Message-Authenticator or secret")
	errAccounting = errors.New("accounting is turned off (see acknowledge_accounting)")
	errSecret     = errors.New("accounting with a wrong secret")
)

// parseAndAuthenticate parses a request and checks that its sender has the secret. An unsigned Access-Request doesn't prove
// that. But its password can only be encrypted with the secret.
func parseAndAuthenticate(b []byte, from Client) (*layeh.Packet, error) {
	if len(b) > layeh.MaxPacketLength {
		return nil, errTooLarge
	}
	p, err := layeh.Parse(b, from.Secret.Reveal())
	if err != nil {
		return nil, errMalformed
	}
	switch p.Code {
	case layeh.CodeAccessRequest, layeh.CodeStatusServer:
		err = checkMessageAuthenticator(p, from.AllowUnsigned && p.Code == layeh.CodeAccessRequest) // RFC 5997, Section 3
	case layeh.CodeAccountingRequest:
		if !from.Accounting {
			err = errAccounting
		} else if !layeh.IsAuthenticRequest(b[:binary.BigEndian.Uint16(b[2:])], p.Secret) { // without padding
			err = errSecret
		}
	default:
		err = errCode
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

// checkMessageAuthenticator refuses a wrong Message-Authenticator, also if it is optional.
func checkMessageAuthenticator(p *layeh.Packet, optional bool) error {
	field, n := findAttribute(p, rfc2869.MessageAuthenticator_Type)
	switch {
	case n == 0 && !optional:
		return errUnsigned
	case n == 0 && hasAttribute(p, rfc2865.ProxyState_Type): // the answer would repeat it, and CVE-2024-3596 puts its collision there
		return errProxied
	case n == 0:
		return nil
	}
	if n > 1 || len(field) != md5.Size {
		return errMalformed
	}
	got := [md5.Size]byte(field)
	want, err := computeMessageAuthenticator(p, field)
	if err != nil {
		return errMalformed
	}
	copy(field, got[:])
	if !hmac.Equal(got[:], want) {
		return errForged
	}
	return nil
}

// computeMessageAuthenticator computes the Message-Authenticator of a packet (RFC 3579, Section 3.2): HMAC-MD5 over the
// packet, with the authenticator of the request, and with zeros in the attribute itself. field is that attribute; it
// stays zero.
func computeMessageAuthenticator(p *layeh.Packet, field layeh.Attribute) ([]byte, error) {
	clear(field)
	raw, err := p.MarshalBinary()
	if err != nil {
		return nil, err
	}
	mac := hmac.New(md5.New, p.Secret)
	mac.Write(raw)
	return mac.Sum(nil), nil
}

// reply is the answer to a request. If code is zero, no packet is sent.
type reply struct {
	code   layeh.Code
	prompt string // in an Access-Challenge or Access-Reject: what the gateway shows to the person
	state  string // in an Access-Challenge: the gateway sends it back with what the person types

	attributes Attributes       // in an Access-Accept
	groups     layeh.Attributes // in an Access-Accept

	dependsOnRules bool // newer access rules may give another reply
	refusesPerson  bool // whatever they have typed
	staysSilent    bool // retransmissions get no answer either, and aren't decided again
	isOverloaded   bool // there is no answer, because the TPMs have refused to check the proof

	afterSending func() // work whose duration the sender must not see; may be nil
}

func (r reply) encode(request *layeh.Packet) ([]byte, error) {
	p := request.Response(r.code)
	field := make(layeh.Attribute, md5.Size)
	if r.code != layeh.CodeAccountingResponse { // RFC 3579 defines none for accounting
		p.Add(rfc2869.MessageAuthenticator_Type, field) // first, so that no prefix can be chosen: CVE-2024-3596
	}
	add := func(t layeh.Type, value string) {
		if value != "" {
			p.Add(t, layeh.Attribute(value))
		}
	}
	add(rfc2865.ReplyMessage_Type, r.prompt)
	add(rfc2865.State_Type, r.state)
	add(rfc2865.Class_Type, r.attributes.Class)
	add(rfc2865.FilterID_Type, r.attributes.FilterID)
	p.Attributes = append(p.Attributes, r.groups...)
	for _, a := range request.Attributes {
		if a.Type == rfc2865.ProxyState_Type { // RFC 2865, Section 5.33: unchanged, in their order
			p.Add(a.Type, a.Attribute)
		}
	}
	mac, err := computeMessageAuthenticator(p, field)
	if err != nil {
		return nil, err
	}
	copy(field, mac)
	return p.Encode()
}

// findAttribute returns the first attribute of a type, and how many there are.
func findAttribute(p *layeh.Packet, t layeh.Type) (first layeh.Attribute, n int) {
	for _, a := range p.Attributes {
		if a.Type == t {
			if n == 0 {
				first = a.Attribute
			}
			n++
		}
	}
	return first, n
}

func hasAttribute(p *layeh.Packet, t layeh.Type) bool {
	_, n := findAttribute(p, t)
	return n > 0
}
