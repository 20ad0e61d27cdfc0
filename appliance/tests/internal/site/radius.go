package site

import (
	"context"
	"crypto/hmac"
	"crypto/md5"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"time"

	"layeh.com/radius"
	"layeh.com/radius/rfc2865"
	"layeh.com/radius/rfc2869"

	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// The addresses of the two RADIUS gateways.
const (
	VPNGateway  = "127.0.0.1" // sends the password, and then the code
	WiFiGateway = "127.0.0.2" // sends an app password, or the password with a comma and a code
)

func (s *Site) StartRADIUS() {
	s.T.Helper()
	s.RADIUSAddress = rig.FreeAddress(s.T)
	s.StartConnector(connect.RADIUS, "verifier", fmt.Sprintf(`listen = %[1]q
%[2]s
[[clients]]
network = "%[3]s/32"
secret_file = "secret"
service = "vpn"
sends_address = true
accepts = ["challenge"]
lower_case = %[5]t
[[clients]]
network = "%[4]s/32"
secret_file = "secret"
service = "wifi"
accepts = ["app_password", "password_and_code"]
lower_case = %[5]t
`, s.RADIUSAddress, s.LDAPTable(), VPNGateway, WiFiGateway, s.Config.LowerCase))
	rig.Eventually(s.T, func(ctx context.Context) error {
		_, err := s.ExchangeRADIUS(ctx, VPNGateway, radius.New(radius.CodeStatusServer, []byte(rig.Secret)))
		return err
	})
}

// RADIUSRequest is an Access-Request.
type RADIUSRequest struct {
	Gateway string
	Name    string
	Typed   string
	Address string // for Calling-Station-Id
	state   []byte // of the challenge that it answers
}

// RADIUSReply is the answer to a RADIUSRequest.
type RADIUSReply struct {
	code    radius.Code
	Message string
	Filter  string // Filter-Id
	site    *Site
	next    RADIUSRequest // answers a challenge
}

func (r RADIUSReply) IsAccept() bool    { return r.code == radius.CodeAccessAccept }
func (r RADIUSReply) IsChallenge() bool { return r.code == radius.CodeAccessChallenge }
func (r RADIUSReply) String() string    { return fmt.Sprintf("%v %q", r.code, r.Message) }

// HasOnlyHint reports that the reply says what to type, and gives no reason.
func (r RADIUSReply) HasOnlyHint() bool { return strings.HasPrefix(r.Message, "Type ") }

// BeginVPN sends a name with the right password.
func (s *Site) BeginVPN(name string) RADIUSReply {
	s.T.Helper()
	return s.AskRADIUS(RADIUSRequest{Gateway: VPNGateway, Name: name, Typed: rig.Password})
}

// EnterCode answers a challenge, and ends the test if the reply is none.
func (r RADIUSReply) EnterCode(code string) RADIUSReply {
	r.site.T.Helper()
	if !r.IsChallenge() {
		r.site.T.Fatalf("want a challenge, got %v", r)
	}
	request := r.next
	request.Typed = code
	return r.site.AskRADIUS(request)
}

// WithoutAddress has the gateway leave Calling-Station-Id out when it answers the challenge.
func (r RADIUSReply) WithoutAddress() RADIUSReply {
	r.next.Address = ""
	return r
}

// JoinWiFi sends an app password, or rig.Password with a comma and a code.
func (s *Site) JoinWiFi(name, typed string) RADIUSReply {
	s.T.Helper()
	return s.AskRADIUS(RADIUSRequest{Gateway: WiFiGateway, Name: name, Typed: typed})
}

func (s *Site) AskRADIUS(request RADIUSRequest) RADIUSReply {
	s.T.Helper()
	packet := radius.New(radius.CodeAccessRequest, []byte(rig.Secret))
	rig.Check(s.T, rfc2865.UserName_SetString(packet, request.Name))
	rig.Check(s.T, rfc2865.UserPassword_SetString(packet, request.Typed))
	if request.Address != "" {
		rig.Check(s.T, rfc2865.CallingStationID_SetString(packet, request.Address))
	}
	if request.state != nil {
		rig.Check(s.T, rfc2865.State_Set(packet, request.state))
	}
	ctx, cancel := context.WithTimeout(s.T.Context(), rig.Patience)
	defer cancel()
	answer, err := s.ExchangeRADIUS(ctx, request.Gateway, packet)
	rig.Check(s.T, err)
	request.state = rfc2865.State_Get(answer)
	return RADIUSReply{
		code: answer.Code, Message: rfc2865.ReplyMessage_GetString(answer), Filter: rfc2865.FilterID_GetString(answer),
		site: s, next: request,
	}
}

// ExchangeRADIUS adds the Message-Authenticator (RFC 3579, Section 3.2), and sends the packet until it is answered.
func (s *Site) ExchangeRADIUS(ctx context.Context, gateway string, packet *radius.Packet) (*radius.Packet, error) {
	packet.Set(rfc2869.MessageAuthenticator_Type, make([]byte, md5.Size))
	unsigned, err := packet.Encode()
	if err != nil {
		return nil, err
	}
	mac := hmac.New(md5.New, packet.Secret)
	mac.Write(unsigned)
	packet.Set(rfc2869.MessageAuthenticator_Type, mac.Sum(nil))
	client := radius.Client{Retry: time.Second, Dialer: net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(gateway)}}}
	return client.Exchange(ctx, packet, s.RADIUSAddress)
}

// RunRadclient sends one request for ann with FreeRADIUS's radclient, and returns what it prints about the answer.
func (s *Site) RunRadclient(attributes string) string {
	s.T.Helper()
	need.Installed(s.T, "radclient")
	command := exec.CommandContext(rig.Deadline(s.T, rig.Patience),
		"radclient", "-x", "-r", "10", "-t", "2", s.RADIUSAddress, "auth", rig.Secret)
	command.Stdin = strings.NewReader(`User-Name = "ann", Message-Authenticator = 0x00, ` + attributes)
	output, err := command.CombinedOutput() // it fails unless the answer is Access-Accept
	_, answer, found := strings.Cut(string(output), "Received ")
	if !found {
		s.T.Fatalf("radclient: %v: %s", err, output)
	}
	s.T.Log(answer)
	return answer
}
