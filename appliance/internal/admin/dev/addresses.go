package dev

import (
	"encoding/json"
	"fmt"
	"net"
	"net/url"
)

// addresses is what --output json prints.
type addresses struct {
	Socket         string    `json:"socket"`
	URL            string    `json:"url"`
	Token          string    `json:"token"`
	TokenFile      string    `json:"token_file"`
	Messages       string    `json:"messages"`
	Tenant         string    `json:"tenant"`
	Node           string    `json:"node"`
	Credentials    string    `json:"credentials"`
	OperatorConfig string    `json:"operator_config"`
	Accounts       []Account `json:"accounts"`
}

const instructions = `agent     %[1]s
token     %[2]s
socket    %[3]s
messages  %[4]s
operator  --client-config %[5]s

Sign in %[6]s, whose seed is %[7]s. A code works once:

  ask() { curl -sS '%[1]s/v1/accounts/%[8]s/'"$1" -H 'Authorization: Bearer %[2]s' --json "$2"; }
  id=$(ask sign-ins '{"mark": ""}' | jq -r .id)
  ask verifications '{"sign_in": "'$id'", "code": "%[9]s"}'

Let a user in only if an answer has a "permit". See "A first sign-in" in api.md.

Strongroom is ready. Ctrl-C ends it.
`

// printAddresses tells whoever has started the server that it is ready, and how to reach it.
func (s *server) printAddresses() error {
	port := *s.port.Addr().(*net.TCPAddr)
	if port.IP.IsUnspecified() {
		port.IP = net.IPv4(127, 0, 0, 1)
	}
	a := addresses{
		Socket: s.socket.Addr().String(), URL: "http://" + port.String(), Token: s.Token, TokenFile: s.path(tokenFile),
		Messages: s.Messages, Tenant: tenant, Node: s.nodeAddress(), Credentials: s.path("web"),
		OperatorConfig: s.path("admin.toml"), Accounts: s.Accounts,
	}

	if s.terminal.Format == "json" { // in one line, because the reader can't wait for the end of the output
		line := json.NewEncoder(s.terminal.Out)
		line.SetEscapeHTML(false)
		return line.Encode(a)
	}
	first := s.Accounts[0]
	_, err := fmt.Fprintf(s.terminal.Out, instructions, a.URL, a.Token, a.Socket, a.Messages, a.OperatorConfig,
		first.Name, first.Seed, url.PathEscape(first.Name), first.formatFirstCode())
	return err
}
