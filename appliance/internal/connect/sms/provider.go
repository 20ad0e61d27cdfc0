package sms

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/text"
)

// Provider is a service that sends texts, makes calls, or does both.
type Provider struct {
	Name     string
	User     string // for basic authentication, with Password
	Password wire.Secret
	Requests map[string]Request // by channel

	health providerHealth
}

// Request is the template of an HTTP request.
type Request struct {
	Method, URL   string
	Headers, Form map[string]string
	Body          string         // JSON or XML
	Success       *regexp.Regexp // if not nil, the body of a 2xx answer must match it
}

const (
	maxAnswer = 64 << 10
	// maxValidity bounds {seconds} and {minutes}. Providers refuse long periods.
	maxValidity = 4 * time.Hour
)

// Check says what is wrong with the template for a channel.
func (p *Provider) Check(channel string) error {
	_, err := p.buildRequest(newTestMessage(channel, "+12025550123"))
	return err
}

func newTestMessage(channel, to string) wire.MessageData {
	return wire.MessageData{
		Channel: channel, To: wire.NewSecret(to), ExpiresAt: time.Now().Add(10 * time.Minute),
		Text: wire.NewSecret("This is a test of Strongroom's text messages."), Digits: wire.NewSecret("1 2 3 4 5 6"),
	}
}

func (p *Provider) newTemplateFiller(m wire.MessageData) (f *templateFiller, content string) {
	validity := min(max(time.Until(m.ExpiresAt), time.Second), maxValidity)
	f = &templateFiller{used: map[string]bool{}, values: map[string]string{
		"{to}": m.To.Reveal(), "{to_digits}": strings.TrimPrefix(m.To.Reveal(), "+"),
		"{seconds}": strconv.Itoa(int(validity.Seconds())), "{minutes}": strconv.Itoa(int(math.Ceil(validity.Minutes()))),
	}}
	if password := p.Password.Reveal(); password != "" {
		f.values["{password}"] = password
	}
	if f.values["{language}"] = addLikelyRegion(cmp.Or(m.Language, "en")); m.Channel == wire.ChannelVoice {
		f.values["{digits}"], f.values["{text}"] = m.Digits.Reveal(), m.Text.Reveal()
		return f, "{digits}"
	}
	// The GSM alphabet lacks the bullet of masked numbers. With it, a text takes twice as many parts, or gets question marks.
	f.values["{text}"] = strings.ReplaceAll(m.Text.Reveal(), "•", "*")
	return f, "{text}"
}

func (p *Provider) buildRequest(m wire.MessageData) (*http.Request, error) {
	t := p.Requests[m.Channel]
	f, content := p.newTemplateFiller(m)
	method, address, body, mediaType := cmp.Or(t.Method, http.MethodPost), f.fillURL(t.URL), "", ""
	key := "url"
	switch {
	case f.err != nil:
	case !slices.Contains([]string{http.MethodGet, http.MethodPost, http.MethodPut}, method):
		return nil, errors.New(`method: must be "GET", "POST" or "PUT"`)
	case t.Body != "" && (len(t.Form) > 0 || method == http.MethodGet):
		return nil, errors.New("body: can't be used with form or with GET")
	case t.Body != "":
		key = "body"
		body, mediaType = f.fillDocument(t.Body)
	case len(t.Form) > 0 && method != http.MethodGet:
		key, body, mediaType = "form", f.fillForm(t.Form), "application/x-www-form-urlencoded"
	case len(t.Form) > 0 && strings.Contains(address, "?"):
		key, address = "form", address+"&"+f.fillForm(t.Form)
	case len(t.Form) > 0:
		key, address = "form", address+"?"+f.fillForm(t.Form)
	}
	if f.err != nil {
		return nil, fmt.Errorf("%s: %w", key, f.err)
	}
	r, err := http.NewRequest(method, address, strings.NewReader(body))
	if err != nil || r.URL.Hostname() == "" || r.URL.User != nil || r.URL.Scheme != "https" && !isHTTPOnLoopback(r) {
		return nil, errors.New("url: must be https://HOST/..., without a user; http is only for a loopback address or localhost")
	}
	if !f.used["{to}"] && !f.used["{to_digits}"] || !f.used[content] && !f.used["{text}"] {
		return nil, fmt.Errorf("the request to the provider must use %s, and {to} or {to_digits}", content)
	}
	r.Header.Set("User-Agent", "Strongroom")
	if mediaType != "" {
		r.Header.Set("Content-Type", mediaType)
	}
	if p.User != "" {
		r.SetBasicAuth(p.User, p.Password.Reveal())
	}
	delete(f.values, "{text}") // a header has no escape for its line breaks
	for name, value := range t.Headers {
		value = f.replacePlaceholders(value, verbatim)
		if !headerNamePattern.MatchString(name) || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r == 0x7f }) {
			f.recordError("a name may have letters, digits, - and _, and a value must be one line")
		}
		r.Header.Set(name, value)
	}
	if f.err != nil {
		return nil, fmt.Errorf("headers: %w", f.err)
	}
	return r, nil
}

var headerNamePattern = text.NewPattern(`^[\w-]+$`)

func isHTTPOnLoopback(r *http.Request) bool {
	at, _ := netip.ParseAddr(r.URL.Hostname())
	return r.URL.Scheme == "http" && (at.IsLoopback() || r.URL.Hostname() == "localhost")
}

// newTransport returns the HTTP transport for requests to providers.
// It sends pings, because a timeout doesn't close an HTTP/2 connection, and later requests would use the dead one.
// There is no http.Client, so no redirect is followed and no error quotes a URL.
func newTransport() *http.Transport {
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true, TLSHandshakeTimeout: sendTimeout, IdleConnTimeout: time.Minute,
		DialContext: (&net.Dialer{Timeout: sendTimeout}).DialContext, MaxResponseHeaderBytes: maxAnswer,
		HTTP2: &http.HTTP2Config{SendPingTimeout: 3 * time.Second, PingTimeout: 3 * time.Second},
	}
}

// attempt is how a request to a provider went.
type attempt struct {
	err            error  // has no secret in it
	mayHaveArrived bool   // it failed, but the message may have been sent
	status         int    // 0: no answer
	answer         []byte // not for logs: it may quote the request
}

// isRefusal reports whether the provider has understood the request, and won't send this message. The reason may be the number, or the
// provider's settings: Twilio answers 400 for both.
func (a attempt) isRefusal() bool {
	return a.status == http.StatusBadRequest || a.status == http.StatusUnprocessableEntity
}

// maxErrorCodeDigits is enough for Twilio's codes. A longer number could be the person's code or phone number, quoted.
const maxErrorCodeDigits = 5

// errorCode is the number in the member "code" of an answer in JSON, or 0.
func (a attempt) errorCode() int {
	var answer struct{ Code json.Number }
	_ = json.Unmarshal(a.answer, &answer) // otherwise there is no code
	if code, err := strconv.Atoi(answer.Code.String()); err == nil && len(answer.Code) <= maxErrorCodeDigits {
		return code
	}
	return 0
}

func (p *Provider) send(ctx context.Context, via http.RoundTripper, m wire.MessageData) (a attempt) {
	r, err := p.buildRequest(m)
	if err != nil {
		return attempt{err: err}
	}
	var wrote atomic.Bool
	answer, err := via.RoundTrip(r.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		WroteHeaders: func() { wrote.Store(true) },
	})))
	if err != nil {
		return attempt{err: redactError(err), mayHaveArrived: wrote.Load()}
	}
	defer answer.Body.Close()
	a.status = answer.StatusCode
	a.answer, _ = io.ReadAll(io.LimitReader(answer.Body, maxAnswer)) // the status, or the part that came, may be enough
	switch success := p.Requests[m.Channel].Success; {
	case a.status/100 == 3:
		a.err = fmt.Errorf("the provider answers %d, and redirects aren't followed; give the final url", a.status)
	case a.status/100 != 2:
		a.err, a.mayHaveArrived = fmt.Errorf("the provider answers %d %s",
			a.status, http.StatusText(a.status)), a.status == http.StatusGatewayTimeout
		if code := a.errorCode(); code != 0 {
			a.err = fmt.Errorf("%w, with the error code %d", a.err, code)
		}
	case success != nil && !success.Match(a.answer):
		a.err, a.mayHaveArrived = fmt.Errorf("the provider answers %d, but the body doesn't match the pattern in success",
			a.status), true
	}
	return a
}

// redactError keeps only errors that can't quote what was sent or received.
func redactError(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("the provider didn't answer in time")
	} else if network, is := errors.AsType[*net.OpError](err); is {
		return network
	} else if certificate, is := errors.AsType[*tls.CertificateVerificationError](err); is {
		return certificate
	}
	return errors.New("the connection ended without an answer in HTTP; check the scheme and the port in url, and any proxy")
}
