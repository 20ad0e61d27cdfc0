package mail

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/smtp"
	"slices"

	"strongroom.internal/api/wire"
)

// maxCommand is the longest line of a command, in bytes: RFC 5321, Section 4.5.3.1.4.
const maxCommand = 512

// passwordAuth signs in with PLAIN (RFC 4616), or else with LOGIN, the only one of the two that Exchange offers.
type passwordAuth struct {
	user     string
	password wire.Secret
	answers  []string // to the questions that are still to come
}

func (l *passwordAuth) Start(server *smtp.ServerInfo) (string, []byte, error) {
	switch {
	case slices.Contains(server.Auth, "PLAIN"):
		response := "\x00" + l.user + "\x00" + l.password.Reveal()
		if len("AUTH PLAIN \r\n")+base64.StdEncoding.EncodedLen(len(response)) > maxCommand {
			l.answers = []string{response}
			return "PLAIN", nil, nil
		}
		return "PLAIN", []byte(response), nil
	case slices.Contains(server.Auth, "LOGIN"):
		l.answers = []string{l.user, l.password.Reveal()}
		return "LOGIN", nil, nil
	}
	return "", nil, fmt.Errorf("can't sign in to the server: it offers neither PLAIN nor LOGIN, but %q", server.Auth)
}

func (l *passwordAuth) Next(_ []byte, more bool) (answer []byte, err error) {
	switch {
	case !more:
	case len(l.answers) == 0:
		err = errors.New("the server asks for more than a name and a password")
	default:
		answer, l.answers = []byte(l.answers[0]), l.answers[1:]
	}
	return answer, err
}

// tokenAuth signs in with XOAUTH2: developers.google.com/gmail/xoauth2_protocol. Microsoft uses the same form.
type tokenAuth struct {
	mailbox string
	token   wire.Secret
	isSent  bool
}

// Start sends no initial response. With a token of a thousand characters, the command would be too long (RFC 4954, Section 4).
func (a *tokenAuth) Start(server *smtp.ServerInfo) (string, []byte, error) {
	if !slices.Contains(server.Auth, "XOAUTH2") {
		return "", nil, fmt.Errorf("the server doesn't offer XOAUTH2, but %q", server.Auth)
	}
	return "XOAUTH2", nil, nil
}

// Next answers the first challenge with the token. Gmail refuses that with a second one, and gives its reason after an empty answer.
func (a *tokenAuth) Next(_ []byte, more bool) ([]byte, error) {
	switch {
	case !more:
		return nil, nil
	case a.isSent:
		return []byte{}, nil
	}

	a.isSent = true
	return []byte("user=" + a.mailbox + "\x01auth=Bearer " + a.token.Reveal() + "\x01\x01"), nil
}
