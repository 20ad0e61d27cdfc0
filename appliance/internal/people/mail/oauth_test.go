package mail

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"strongroom.internal/api/wire"
)

// madeUpToken is as long as that of a Google service account.
var (
	madeUpToken = "made-up." + strings.Repeat("x", 1016)
	rightBearer = "user=2fa@acme.example\x01auth=Bearer " + madeUpToken + "\x01\x01"
)

// startTokenEndpoint answers as RFC 6749, Section 5 says. It counts the tokens that it issues.
func startTokenEndpoint(t *testing.T, isRight func(*http.Request) bool) (url string, authorities *x509.CertPool, issued *atomic.Int32) {
	issued, authorities = new(atomic.Int32), x509.NewCertPool()
	endpoint := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if !isRight(r) {
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprintf(w, `{"error":"invalid_client","error_description":"%s is wrong"}`, r.PostFormValue("client_secret"))
			return
		}
		issued.Add(1)
		fmt.Fprintf(w, `{"token_type":"Bearer","expires_in":3599,"access_token":%q}`, madeUpToken)
	}))
	t.Cleanup(endpoint.Close)
	authorities.AddCert(endpoint.Certificate())
	return endpoint.URL + "/token", authorities, issued
}

// The scope and the form of XOAUTH2 are from Microsoft's "Authenticate an IMAP, POP or SMTP connection using OAuth".
func TestClientCredentialsSignIn(t *testing.T) {
	url, authorities, issued := startTokenEndpoint(t, func(r *http.Request) bool {
		return r.PostFormValue("grant_type") == "client_credentials" && r.PostFormValue("client_id") == "app" &&
			r.PostFormValue("client_secret") == "a+b&c" && r.PostFormValue("scope") == "https://outlook.office365.com/.default"
	})
	newServer := func(bearer, secret string) *Server {
		oauth := &OAuth{ClientID: "app", ClientSecret: wire.NewSecret(secret), TokenURL: url}
		return (&provider{bearer: bearer}).newServer(t, Config{OAuth: oauth, Authorities: authorities})
	}
	s := newServer(rightBearer, "a+b&c")
	mustSend(t, s, warning)
	s.Close()
	if mustSend(t, s, warning); issued.Load() != 1 {
		t.Errorf("two connections took %d tokens", issued.Load())
	}
	if err := newServer(rightBearer, "hunter2").Ready(t.Context()); !strings.Contains(fmt.Sprint(err), "invalid_client (redacted)") {
		t.Errorf("a wrong secret: %v", err)
	}
	s = newServer("another mailbox", "a+b&c")
	for range 2 {
		if err := fmt.Sprint(s.Ready(t.Context())); !strings.Contains(err, "535") || strings.Contains(err, "made-up") {
			t.Errorf("a refused token: %v", err)
		}
	}
	if issued.Load() != 3 {
		t.Errorf("a refused token is kept: %d were issued", issued.Load())
	}
}

func TestTenantNamesMicrosoftsEndpoint(t *testing.T) {
	o := OAuth{Tenant: "acme.onmicrosoft.com", ClientID: "app", ClientSecret: wire.NewSecret("s")}
	if source, err := newTokenSource(o, nil); err != nil || source.TokenURL != "https://login.microsoftonline.com/acme.onmicrosoft.com/oauth2/v2.0/token" {
		t.Errorf("%+v, %v", source, err)
	}
	o.TokenURL = "http://login.acme.example/token"
	if _, err := newTokenSource(o, nil); err == nil {
		t.Error("the secret would go in clear")
	}
}

func TestServiceAccountSignsIn(t *testing.T) {
	key, _ := rsa.GenerateKey(rand.Reader, 2048)
	url, authorities, _ := startTokenEndpoint(t, func(r *http.Request) bool {
		assertion, err := jwt.ParseSigned(r.PostFormValue("assertion"), []jose.SignatureAlgorithm{jose.RS256})
		if err != nil || r.PostFormValue("grant_type") != "urn:ietf:params:oauth:grant-type:jwt-bearer" {
			return false
		}
		var claims map[string]any
		return assertion.Claims(&key.PublicKey, &claims) == nil && claims["iss"] == "mailer@project.example" &&
			claims["sub"] == "2fa@acme.example" && claims["scope"] == "https://mail.google.com/" && claims["aud"] == "https://"+r.Host+"/token"
	})
	c := Config{OAuth: &OAuth{ServiceAccount: formatServiceAccount(key, url)}, Authorities: authorities}
	mustSend(t, (&provider{bearer: rightBearer}).newServer(t, c), warning)
}

func formatServiceAccount(key *rsa.PrivateKey, tokenURL string) wire.Secret {
	der, _ := x509.MarshalPKCS8PrivateKey(key)
	file, _ := json.Marshal(map[string]string{
		"type": "service_account", "client_email": "mailer@project.example", "token_uri": tokenURL,
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})),
	})
	return wire.NewSecret(string(file))
}

// forEachGrant runs a test with client credentials and with a service account, against an endpoint that answers so.
func forEachGrant(t *testing.T, answer http.HandlerFunc, test func(*testing.T, *tokenSource)) {
	endpoint := httptest.NewTLSServer(answer)
	defer endpoint.Close()
	authorities := x509.NewCertPool()
	authorities.AddCert(endpoint.Certificate())
	key, _ := rsa.GenerateKey(rand.Reader, 2048)

	for name, o := range map[string]OAuth{
		"client credentials": {ClientID: "app", ClientSecret: wire.NewSecret("hunter2"), TokenURL: endpoint.URL},
		"service account":    {ServiceAccount: formatServiceAccount(key, endpoint.URL)},
	} {
		source, err := newTokenSource(o, authorities)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(name, func(t *testing.T) { test(t, source) })
	}
}

func TestTokenErrorQuotesNoSecret(t *testing.T) {
	for _, c := range []struct {
		status int
		body   string
		want   error
	}{
		{http.StatusBadRequest, `{"error":"invalid_grant","access_token":"hunter2"}`, errRefused},
		{http.StatusTemporaryRedirect, `hunter2`, errRefused},
		{http.StatusTooManyRequests, `hunter2`, ErrBusy},
		{http.StatusBadGateway, `<html>hunter2`, ErrBusy},
		{http.StatusOK, `{"access_token":"hunter2\u0001"}`, errRefused},
		{http.StatusOK, `{"access_token":"a","expires_in":"hunter2"}`, errRefused},
		{http.StatusOK, `hunter2`, errRefused},
		{http.StatusOK, `{}`, errRefused},
	} {
		answer := func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/elsewhere" {
				t.Error("a redirect was followed")
			}
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}
		forEachGrant(t, answer, func(t *testing.T, source *tokenSource) {
			_, err := source.tokenFor(t.Context(), "2fa@acme.example")
			if !errors.Is(err, c.want) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%d %s: %v", c.status, c.body, err)
			}
		})
	}
}

func TestTokenRequestEndsWithItsContext(t *testing.T) {
	arrived := make(chan struct{})
	hang := func(_ http.ResponseWriter, r *http.Request) {
		_ = r.ParseForm() // only then does the server notice a closed connection
		arrived <- struct{}{}
		<-r.Context().Done()
	}
	forEachGrant(t, hang, func(t *testing.T, source *tokenSource) {
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			<-arrived
			cancel()
		}()
		if _, err := source.tokenFor(ctx, "2fa@acme.example"); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want %v", err, context.Canceled)
		}
	})
}

func TestTokenAnswerThatIsCutOffIsNoRefusal(t *testing.T) {
	cutOff := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		fmt.Fprint(w, `{"acc`)
	}
	forEachGrant(t, cutOff, func(t *testing.T, source *tokenSource) {
		_, err := source.tokenFor(t.Context(), "2fa@acme.example")
		if !errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, errRefused) {
			t.Errorf("got %v, want %v", err, io.ErrUnexpectedEOF)
		}
	})
}

func FuzzServiceAccount(f *testing.F) {
	f.Add([]byte(`{"type":"service_account","client_email":"a","private_key":"-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		account, err := parseServiceAccount(content)
		if err == nil && account.Email == "" {
			t.Errorf("%q gives an account without an address", content)
		}
	})
}
