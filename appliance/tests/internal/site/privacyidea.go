package site

import (
	"fmt"
	"net/url"
	"strings"

	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/tests/rig"
)

// StartPrivacyIDEA takes more lines for the plugin's table.
func (s *Site) StartPrivacyIDEA(more ...string) {
	s.T.Helper()
	address := rig.FreeAddress(s.T)
	s.PrivacyIDEAURL = "http://" + address + "/" + rig.Secret
	s.StartConnector(connect.PrivacyIDEA, "verifier", fmt.Sprintf(`listen = %q
%s
[[clients]]
networks = ["127.0.0.1/32"]
secret_file = "secret"
service = "plugin"
lower_case = %t
%s
`, address, s.optionalLDAPTable(), s.Config.LowerCase, strings.Join(more, "\n")))
	rig.AwaitPort(s.T, address)
}

// PluginRequest is what a privacyIDEA plugin sends to /validate/check.
type PluginRequest struct {
	Name        string
	Code        string
	Transaction string
}

// PluginReply is the answer to a PluginRequest.
type PluginReply struct {
	Result struct {
		Value          bool
		Authentication string
	}
	Detail struct {
		Message     string
		Transaction string `json:"transaction_id"`
	}
	site *Site
	Name string
}

func (r PluginReply) IsAccept() bool    { return r.Result.Value }
func (r PluginReply) IsChallenge() bool { return r.Result.Authentication == "CHALLENGE" }
func (r PluginReply) String() string {
	return fmt.Sprintf("%s %q", r.Result.Authentication, r.Detail.Message)
}

// BeginPlugin is a plugin whose host has checked the person's password.
func (s *Site) BeginPlugin(name string) PluginReply {
	s.T.Helper()
	return s.AskPrivacyIDEA(PluginRequest{Name: name})
}

// EnterCode answers a challenge, and ends the test if the reply is none.
func (r PluginReply) EnterCode(code string) PluginReply {
	r.site.T.Helper()
	if !r.IsChallenge() {
		r.site.T.Fatalf("want a challenge, got %v", r)
	}
	return r.site.AskPrivacyIDEA(PluginRequest{Name: r.Name, Code: code, Transaction: r.Detail.Transaction})
}

func (s *Site) AskPrivacyIDEA(request PluginRequest) PluginReply {
	s.T.Helper()
	reply := PluginReply{site: s, Name: request.Name}
	form := url.Values{"user": {request.Name}, "pass": {request.Code}, "transaction_id": {request.Transaction}}
	s.PostForJSON(s.PrivacyIDEAURL+"/validate/check", form, &reply)
	return reply
}
