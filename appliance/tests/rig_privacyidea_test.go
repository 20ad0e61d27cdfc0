package tests

import (
	"fmt"
	"net/url"
	"strings"

	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/tests/rig"
)

// startPrivacyIDEA takes more lines for the plugin's table.
func (s *site) startPrivacyIDEA(more ...string) {
	s.t.Helper()
	address := rig.FreeAddress(s.t)
	s.privacyIDEAURL = "http://" + address + "/" + rig.Secret
	s.startConnector(connect.PrivacyIDEA, "verifier", fmt.Sprintf(`listen = %q
%s
[[clients]]
networks = ["127.0.0.1/32"]
secret_file = "secret"
service = "plugin"
lower_case = %t
%s
`, address, s.optionalLDAPTable(), s.config.lowerCase, strings.Join(more, "\n")))
	rig.AwaitPort(s.t, address)
}

// pluginRequest is what a privacyIDEA plugin sends to /validate/check.
type pluginRequest struct {
	name        string
	code        string
	transaction string
}

// pluginReply is the answer to a pluginRequest.
type pluginReply struct {
	Result struct {
		Value          bool
		Authentication string
	}
	Detail struct {
		Message     string
		Transaction string `json:"transaction_id"`
	}
	site *site
	name string
}

func (r pluginReply) isAccept() bool    { return r.Result.Value }
func (r pluginReply) isChallenge() bool { return r.Result.Authentication == "CHALLENGE" }
func (r pluginReply) String() string {
	return fmt.Sprintf("%s %q", r.Result.Authentication, r.Detail.Message)
}

// beginPlugin is a plugin whose host has checked the person's password.
func (s *site) beginPlugin(name string) pluginReply {
	s.t.Helper()
	return s.askPrivacyIDEA(pluginRequest{name: name})
}

// enterCode answers a challenge, and ends the test if the reply is none.
func (r pluginReply) enterCode(code string) pluginReply {
	r.site.t.Helper()
	if !r.isChallenge() {
		r.site.t.Fatalf("want a challenge, got %v", r)
	}
	return r.site.askPrivacyIDEA(pluginRequest{name: r.name, code: code, transaction: r.Detail.Transaction})
}

func (s *site) askPrivacyIDEA(request pluginRequest) pluginReply {
	s.t.Helper()
	reply := pluginReply{site: s, name: request.name}
	form := url.Values{"user": {request.name}, "pass": {request.code}, "transaction_id": {request.transaction}}
	s.postForJSON(s.privacyIDEAURL+"/validate/check", form, &reply)
	return reply
}
