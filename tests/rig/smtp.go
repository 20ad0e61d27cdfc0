package rig

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"strongroom.internal/tests/need"
)

// MailServer is Debian's aiosmtpd on loopback. It takes mail only with TLS and a password, except at Clear.
type MailServer struct {
	*Program
	// SMTPS offers PLAIN, and StartTLS LOGIN, as Exchange does; both have XOAUTH2. Clear has no TLS.
	SMTPS, StartTLS, Clear string
	Dir                    string // has tls.pem and password
}

// Mail is a message as Python's package email reads it.
type Mail struct {
	Recipients []string // of the envelope
	Header     map[string]string
	Body       string
}

// MailPassword is that of the user "portal".
const MailPassword = "the mail server's password"

const mailServer = `import asyncio, base64, email, email.policy, json, os, ssl, sys
from aiosmtpd.smtp import SMTP, AuthResult
os.chdir(sys.argv[1])

class Handler:
    async def handle_RCPT(self, server, session, envelope, address, options):
        if os.path.exists("answer-" + address):
            return open("answer-" + address).read()
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def auth_XOAUTH2(self, server, args):
        given = base64.b64decode(args[1]) if len(args) > 1 else await server.challenge_auth("")
        return AuthResult(success=given == b"user=2fa@acme.example\1auth=Bearer made-up" + b"x" * 600 + b"\1\1", handled=False)

    async def handle_DATA(self, server, session, envelope):
        m = email.message_from_bytes(envelope.content, policy=email.policy.strict)
        body = m.get_content().replace("\r\n", "\n")
        print("MAIL", json.dumps({"Recipients": envelope.rcpt_tos, "Header": {k: str(v) for k, v in m.items()}, "Body": body}), flush=True)
        return "250 OK"

def check(server, session, envelope, mechanism, given):
    return AuthResult(success=(given.login, given.password) == (b"portal", open("password", "rb").read()), handled=False)

async def main():
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain("tls.pem", "tls.key")
    guarded = dict(authenticator=check, auth_required=True)
    for address, implicit, options in zip(sys.argv[2:], [tls, None, None], [
        dict(guarded, auth_require_tls=False, auth_exclude_mechanism=["LOGIN"]),
        dict(guarded, tls_context=tls, require_starttls=True, auth_exclude_mechanism=["PLAIN"]),
        {},
    ]):
        serve = lambda options=options: SMTP(Handler(), hostname="localhost", **options)
        await asyncio.get_running_loop().create_server(serve, *address.split(":"), ssl=implicit)
    print("listening", flush=True)
    await asyncio.Event().wait()

asyncio.run(main())
`

// StartMailServer runs a mail server until the test ends.
func StartMailServer(t testing.TB) *MailServer {
	t.Helper()
	need.Installed(t, need.MailServer)
	dir, at := t.TempDir(), []string{FreeAddress(t), FreeAddress(t), FreeAddress(t)}
	Certificate(t, dir)
	Write(t, dir+"/password", MailPassword)
	s := &MailServer{Start(t, "/usr/bin/python3", "-c", mailServer, dir, at[0], at[1], at[2]), "smtps://" + at[0], "smtp://" + at[1], "smtp://" + at[2], dir}
	s.Await("listening\n")
	return s
}

// Table is the table [smtp] of a portal that uses one of the server's URLs.
func (s *MailServer) Table(url string) string {
	return fmt.Sprintf("[smtp]\nurl = %q\nca_file = %q\nfrom = \"ACME Zürich <2fa@acme.example>\"\nuser = \"portal\"\npassword_file = %q\n",
		url, s.Dir+"/tls.pem", s.Dir+"/password")
}

// OAuthTable is Table for a portal that signs in with XOAUTH2. It starts a token endpoint (RFC 6749, Section 4.4), for which
// the client's right secret is MailPassword.
func (s *MailServer) OAuthTable(secret string) string {
	pair, err := tls.LoadX509KeyPair(s.Dir+"/tls.pem", s.Dir+"/tls.key")
	Check(s.t, err)
	endpoint := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.PostFormValue("grant_type") != "client_credentials" || r.PostFormValue("client_secret") != MailPassword {
			http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		// The token is too long for a command. aiosmtpd takes no line of more than 1,001 bytes.
		fmt.Fprintf(w, `{"token_type":"Bearer","expires_in":3599,"access_token":"made-up%s"}`, strings.Repeat("x", 600))
	}))
	endpoint.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	endpoint.StartTLS()
	s.t.Cleanup(endpoint.Close)
	return fmt.Sprintf("[smtp]\nurl = %q\nca_file = %q\nfrom = \"2fa@acme.example\"\n", s.StartTLS, s.Dir+"/tls.pem") +
		fmt.Sprintf("[smtp.oauth]\nclient_id = \"portal\"\ntoken_url = %q\nsecret_file = %q\n", endpoint.URL, Write(s.t, s.t.TempDir()+"/secret", secret))
}

// Refuse has the server give this answer to a recipient, until undo is called.
func (s *MailServer) Refuse(address, answer string) (undo func()) {
	path := Write(s.t, s.Dir+"/answer-"+address, answer)
	return func() { Check(s.t, os.Remove(path)) }
}

// All is the mails that the server has taken.
func (s *MailServer) All() (all []Mail) {
	for line := range strings.Lines(s.Said()) {
		if text, ok := strings.CutPrefix(line, "MAIL "); ok && strings.HasSuffix(line, "\n") {
			var m Mail
			Check(s.t, json.Unmarshal([]byte(text), &m))
			all = append(all, m)
		}
	}
	return all
}

// Got waits for the nth mail, counted from 1, to an address with these words in its subject.
func (s *MailServer) Got(n int, address, subject string) (m Mail) {
	s.t.Helper()
	Eventually(s.t, func(context.Context) error {
		found := 0
		for _, m = range s.All() {
			if m.Recipients[0] == address && strings.Contains(m.Header["Subject"], subject) {
				if found++; found == n {
					return nil
				}
			}
		}
		return fmt.Errorf("%s has %d mails about %q, not %d", address, found, subject, n)
	})
	return m
}

// Link is the line of the body that is a link.
func (m Mail) Link() string {
	for line := range strings.Lines(m.Body) {
		if strings.HasPrefix(line, "http") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

// MailingPortal runs a portal that has taken over the tenant's webhook for the front-end. tables are [ldap] and [smtp].
func (x *Tenant) MailingPortal(tables string) Portal {
	x.t.Helper()
	secret := x.Pushes.hook.Secret
	p := x.Portal(fmt.Sprintf("webhook_secret_file = %q\n%s", Write(x.t, x.t.TempDir()+"/secret", secret.Reveal()), tables))
	ctx, hook := Deadline(x.t, Patience), x.Pushes.hook
	hook.URL = p.URL + "/notices"
	Check(x.t, x.Rack.Approved(ctx)(x.Rack.Operator.PutWebhook(ctx, x.Name, "frontend", hook)))
	return p
}
