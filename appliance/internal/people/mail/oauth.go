package mail

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
	"golang.org/x/oauth2/jwt"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/text"
)

// OAuth says how the sender gets an access token without a person: with the client credentials of an application in Microsoft
// Entra ID (RFC 6749, Section 4.4), or as a service account of Google (RFC 7523).
type OAuth struct {
	Tenant, ClientID string
	ClientSecret     wire.Secret
	ServiceAccount   wire.Secret // the text of Google's key file, in the place of the three above
	TokenURL, Scope  string      // empty: those of Microsoft, or of Google
}

const (
	microsoftScope = "https://outlook.office365.com/.default"
	googleScope    = "https://mail.google.com/"

	// maxTokenAnswer is how much of an endpoint's answer is read, in bytes.
	maxTokenAnswer = 1 << 20
	// maxTokenLife bounds how long a token is used, whatever its endpoint says.
	maxTokenLife = 24 * time.Hour
	// tokenMargin is the time before its expiry from which a token is no longer used.
	tokenMargin = 5 * time.Minute
)

var (
	tenantPattern = text.NewPattern(`^[A-Za-z0-9][A-Za-z0-9.-]{0,252}$`)
	bearerPattern = text.NewPattern(`^[!-~]+$`)
)

// tokenSource gets access tokens for one mailbox, and keeps the last one.
type tokenSource struct {
	OAuth
	serviceAccount *jwt.Config // nil: client credentials
	transport      http.RoundTripper

	token     wire.Secret
	refreshAt time.Time
}

func newTokenSource(o OAuth, authorities *x509.CertPool) (_ *tokenSource, err error) {
	t := &tokenSource{OAuth: o}
	switch {
	case !o.ServiceAccount.IsZero() && (o.Tenant != "" || o.ClientID != "" || !o.ClientSecret.IsZero()):
		return nil, errors.New("service_account_file is for Google, and can't be used with tenant, client_id or secret_file")
	case !o.ServiceAccount.IsZero():
		if t.serviceAccount, err = parseServiceAccount([]byte(o.ServiceAccount.Reveal())); err != nil {
			return nil, fmt.Errorf("service_account_file: %w", err)
		}
		t.TokenURL, t.Scope = cmp.Or(o.TokenURL, t.serviceAccount.TokenURL), cmp.Or(o.Scope, googleScope)
	case o.ClientID == "" || o.ClientSecret.IsZero() || o.Tenant == "" && o.TokenURL == "":
		return nil, errors.New("give tenant, client_id and secret_file for Microsoft 365, or service_account_file for Google")
	case o.Tenant != "" && !tenantPattern.MatchString(o.Tenant):
		return nil, errors.New(`tenant: must be the directory's ID, or a domain such as "acme.onmicrosoft.com"`)
	default:
		t.TokenURL = cmp.Or(o.TokenURL, "https://login.microsoftonline.com/"+o.Tenant+"/oauth2/v2.0/token")
		t.Scope = cmp.Or(o.Scope, microsoftScope)
	}
	if u, err := url.Parse(t.TokenURL); err != nil || u.Scheme != "https" || u.Host == "" || u.User != nil {
		return nil, errors.New("token_url: must be https://HOST/PATH")
	}
	t.transport = &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: authorities, MinVersion: tls.VersionTLS12},
	}
	return t, nil
}

func (t *tokenSource) forget() { t.refreshAt = time.Time{} }

func (t *tokenSource) tokenFor(ctx context.Context, mailbox string) (wire.Secret, error) {
	if time.Now().Before(t.refreshAt) {
		return t.token, nil
	}

	transport := &tokenTransport{ctx: ctx, next: t.transport}
	token, err := t.requestToken(ctx, transport, mailbox)
	switch refusal, isRefusal := errors.AsType[*oauth2.RetrieveError](err); {
	case transport.err != nil:
		return wire.Secret{}, fmt.Errorf("asking %s: %w", t.TokenURL, transport.err)
	case isRefusal:
		return wire.Secret{}, t.explainRefusal(refusal)
	case err != nil, !bearerPattern.MatchString(token.AccessToken): // the library's error may quote the answer
		return wire.Secret{}, fmt.Errorf("%w: its answer has no valid token", errRefused)
	}

	life := min(max(time.Until(token.Expiry), 0), maxTokenLife) // without an expiry, the token is used once
	t.token, t.refreshAt = wire.NewSecret(token.AccessToken), time.Now().Add(life-tokenMargin)
	return t.token, nil
}

func (t *tokenSource) requestToken(ctx context.Context, transport http.RoundTripper, mailbox string) (*oauth2.Token, error) {
	client := &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // the secret goes to one address
	}
	ctx = context.WithValue(ctx, oauth2.HTTPClient, client)

	if t.serviceAccount != nil {
		account := *t.serviceAccount
		account.Subject, account.Scopes, account.TokenURL = mailbox, []string{t.Scope}, t.TokenURL
		return account.TokenSource(ctx).Token()
	}
	application := clientcredentials.Config{
		ClientID: t.ClientID, ClientSecret: t.ClientSecret.Reveal(), TokenURL: t.TokenURL, Scopes: []string{t.Scope},
		AuthStyle: oauth2.AuthStyleInParams,
	}
	return application.Token(ctx)
}

// tokenTransport carries one request for a token. It adds what the library loses: the context, with its timeout, and
// the value of a network error, also of one in the middle of the answer.
type tokenTransport struct {
	ctx  context.Context
	next http.RoundTripper
	err  error
}

func (t *tokenTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	answer, err := t.next.RoundTrip(request.WithContext(t.ctx))
	if err != nil {
		t.err = err
		return nil, err
	}
	defer answer.Body.Close()

	body, err := io.ReadAll(io.LimitReader(answer.Body, maxTokenAnswer))
	if err != nil {
		t.err = err
		return nil, err
	}
	answer.Body = io.NopCloser(bytes.NewReader(body))
	return answer, nil
}

// explainRefusal replaces the library's error, which quotes the whole answer: RFC 6749, Section 5.2.
func (t *tokenSource) explainRefusal(refusal *oauth2.RetrieveError) error {
	var answer struct {
		Error       string `json:"error"`
		Description string `json:"error_description"`
	}
	_ = json.Unmarshal(refusal.Body, &answer) // then the status has to do
	reason := strings.TrimSpace(answer.Error + " " + answer.Description)
	if !t.ClientSecret.IsZero() {
		reason = strings.ReplaceAll(reason, t.ClientSecret.Reveal(), "(redacted)")
	}

	kind, status := errRefused, refusal.Response.StatusCode
	if status == http.StatusTooManyRequests || status >= 500 {
		kind = ErrBusy
	}
	return fmt.Errorf("%w: HTTP %d %+.300q", kind, status, reason)
}

// parseServiceAccount reads the key file that Google Cloud makes. It quotes nothing of the file.
func parseServiceAccount(content []byte) (*jwt.Config, error) {
	var file struct {
		Type     string `json:"type"`
		Address  string `json:"client_email"`
		Key      string `json:"private_key"`
		KeyID    string `json:"private_key_id"`
		TokenURL string `json:"token_uri"`
	}
	if json.Unmarshal(content, &file) != nil || file.Type != "service_account" || file.Address == "" {
		return nil, errors.New("must be the key of a service account in JSON, as Google Cloud saves it")
	}
	if !utf8.Valid(content) && text.HasReplacement(file.Address, file.Key, file.KeyID, file.TokenURL) {
		return nil, text.CheckUTF8(content)
	}

	// The library reads the key only when the first mail is sent.
	errKey := errors.New("its private_key is damaged; make a new key")
	block, _ := pem.Decode([]byte(file.Key))
	if block == nil {
		return nil, errKey
	}
	parsed, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
	if _, isRSA := parsed.(*rsa.PrivateKey); !isRSA {
		return nil, errKey
	}

	return &jwt.Config{
		Email: file.Address, PrivateKey: []byte(file.Key), PrivateKeyID: file.KeyID,
		TokenURL: cmp.Or(file.TokenURL, "https://oauth2.googleapis.com/token"),
	}, nil
}
