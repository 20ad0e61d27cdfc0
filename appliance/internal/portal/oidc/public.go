package oidc

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/cluster/text"
)

// A public client is a command line or an app, which can keep no secret: RFC 8252. Any program on the person's device can claim its id.
// Some apps insist on sending a secret. A public client can have one for them, and gains no right by it.

func (c *Client) listProblemsOfPublic() (problems []error) {
	if !c.AskPassword {
		problems = append(problems, errors.New("public: needs ask_password"))
	}
	if c.AllowEnrolment {
		problems = append(problems, errors.New("public: can't be used with allow_enrolment"))
	}
	return problems
}

// browserSchemes are the URL schemes that a browser handles itself, so they can't belong to an app.
var browserSchemes = []string{"", "http", "https", "about", "blob", "data", "file", "ftp", "javascript", "vbscript", "ws", "wss"}

func hasAppScheme(address string) bool {
	u, err := url.Parse(address)
	return err == nil && !slices.Contains(browserSchemes, u.Scheme)
}

// checkReturnAddress checks an address that the client lists.
func (c *Client) checkReturnAddress(text string) error {
	switch {
	case !hasAppScheme(text):
		return checkURL(text)
	case !c.Public:
		return fmt.Errorf("%w, and only a public client may use an app's own scheme", checkURL(text))
	case len(text) > 512 || !isPrintableASCII(text) || strings.ContainsAny(text, "#* ") || !strings.Contains(text, ":/"):
		return fmt.Errorf("%q must be an exact address such as com.example.app:/callback, of up to 512 characters, without # or *", text)
	}
	return nil
}

var loopbackPortPattern = text.NewPattern(`^(http://(?:127\.0\.0\.1|\[::1\])):([1-9][0-9]{0,4})([/?].*)?$`)

// withoutLoopbackPort removes the port from a URL whose host is a loopback IP address.
// It doesn't change localhost, because a name can resolve to another address.
func withoutLoopbackPort(address string) string {
	if parts := loopbackPortPattern.FindStringSubmatch(address); parts != nil {
		if _, err := strconv.ParseUint(parts[2], 10, 16); err == nil {
			return parts[1] + parts[3]
		}
	}
	return address
}

// isListed reports whether an address is among the registered ones.
// It compares byte by byte, but ignores the loopback port of a public client.
func (c *Client) isListed(addresses []string, address string) bool {
	return slices.ContainsFunc(addresses, func(listed string) bool {
		return listed == address || c.Public && withoutLoopbackPort(listed) == withoutLoopbackPort(address)
	})
}

// IsPublic reports whether a request is that of a public client.
func (p *Provider) IsPublic(q Request) bool {
	c := p.FindClient(q.Client)
	return c != nil && c.Public
}

// restrictToPublic applies the restrictions for public clients to a request.
// It rejects prompt=none, and drops the hints, with which a program could find out who is signed in.
func (q *Request) restrictToPublic() *Error {
	q.LoginHint, q.WantedSubject = "", ""
	switch {
	case q.FormPost && hasAppScheme(q.RedirectURI):
		q.FormPost = false
		return Invalid("an app's own scheme needs response_mode query")
	case q.Silent:
		return &Error{"interaction_required", "prompt=none isn't possible for a public client"}
	}
	return nil
}
