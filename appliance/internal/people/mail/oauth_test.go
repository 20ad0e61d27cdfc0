package mail

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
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
	der, _ := x509.MarshalPKCS8PrivateKey(key)
	file, _ := json.Marshal(map[string]string{
		"type": "service_account", "client_email": "mailer@project.example", "token_uri": url,
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})),
	})
	c := Config{OAuth: &OAuth{ServiceAccount: wire.NewSecret(string(file))}, Authorities: authorities}
	mustSend(t, (&provider{bearer: rightBearer}).newServer(t, c), warning)
}

func FuzzOAuthInputs(f *testing.F) {
	f.Add([]byte(`{"access_token":"a\u0001b","expires_in":"99999999999999"}`))
	f.Add([]byte(`{"type":"service_account","client_email":"a","private_key":"-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		_, _ = parseServiceAccount(content)
		token, life, err := new(tokenSource).parseAnswer(http.StatusOK, content)
		if err == nil && (strings.ContainsAny(token.Reveal(), "\x01\r\n") || life < 0 || life > day) {
			t.Errorf("%q gives a token for %v", content, life)
		}
	})
}
