package push

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Config describes how a portal pushes. Errors name its fields by the keys of the table [push].
type Config struct {
	Key          *Key
	Subject      string         // an https or mailto URL, by which a push service can find the sender
	Hosts        []string       // NAME or *.NAME
	PrivateHosts []string       // HOST[:PORT]; they may have private addresses, and are reached without the proxy
	Proxy        *url.URL       // nil: none
	Authorities  *x509.CertPool // nil: those of the system
}

// Problems lists everything that is wrong with the hosts.
func (c Config) Problems() []error {
	_, problems := parseAllowedHosts(c.Hosts, c.PrivateHosts)
	return problems
}

// Sender seals subscriptions, and sends pushes to them. It is safe for concurrent use.
type Sender struct {
	key    *Key
	hosts  allowedHosts
	tokens vapidTokens
	client *http.Client
}

// NewSender makes a Sender. It connects to nobody.
func NewSender(c Config) (*Sender, error) {
	hosts, problems := parseAllowedHosts(c.Hosts, c.PrivateHosts)
	if c.Key == nil {
		problems = append(problems, errors.New("key_file: is needed"))
	}
	if err := errors.Join(problems...); err != nil {
		return nil, err
	}
	return &Sender{key: c.Key, hosts: hosts, tokens: vapidTokens{key: c.Key, subject: c.Subject}, client: newHTTPClient(c, hosts)}, nil
}

// PublicKey returns the VAPID key in base64url, as PushManager.subscribe takes it.
func (s *Sender) PublicKey() string { return s.key.Public() }

// Close ends the connections that are kept.
func (s *Sender) Close() { s.client.CloseIdleConnections() }

// message is what a push carries.
type message struct {
	text      []byte
	expiresAt time.Time // the push service drops it then
}

// send pushes a message. It tries again while the push service is busy or out of reach, until ctx ends or the message expires.
func (s *Sender) send(ctx context.Context, to Subscription, m message) result {
	endpoint, err := s.hosts.checkEndpoint(to.Endpoint) // the list may have changed since the subscription was stored
	if err != nil {
		return result{outcome: outcomeRefused, err: err}
	}
	keys, err := to.parseKeys()
	if err != nil {
		return result{outcome: outcomeRefused, err: err}
	}
	body, err := keys.encrypt(m.text)
	if err != nil {
		return result{outcome: outcomeRefused, err: err}
	}
	for tries := 1; ; tries++ {
		last := s.post(ctx, endpoint, body, m.expiresAt)
		last.service = s.hosts.findEntry(endpoint)
		pause := max(last.retryAfter, backOff(tries))
		if !last.isTemporary() || pause >= time.Until(m.expiresAt) {
			return last
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return last
		}
	}
}

// backOff is the pause after some tries that have failed: one second, and then twice the one before, up to a minute.
func backOff(tries int) time.Duration {
	return min(time.Second<<min(tries-1, 6), time.Minute)
}

// maxTTL is the longest time for which all push services keep a message.
const maxTTL = 28 * 24 * time.Hour

// post makes one request. It doesn't end with ctx: a request that is cut off would count as a failure of the service.
func (s *Sender) post(ctx context.Context, endpoint *url.URL, body []byte, expiresAt time.Time) result {
	authorization, err := s.tokens.authorizationFor(originOf(endpoint), time.Now())
	if err != nil {
		return result{outcome: outcomeRefused, err: err}
	}
	request, err := http.NewRequestWithContext(context.WithoutCancel(ctx), http.MethodPost, endpoint.String(), bytes.NewReader(body))
	if err != nil {
		return result{outcome: outcomeRefused, err: withoutEndpoint(err)}
	}
	ttl := max(time.Second, min(time.Until(expiresAt), maxTTL)) // Apple refuses 0
	request.Header.Set("Authorization", authorization)
	request.Header.Set("Content-Encoding", "aes128gcm")
	request.Header.Set("Content-Type", "application/octet-stream")
	request.Header.Set("TTL", strconv.Itoa(int(ttl.Seconds())))
	request.Header.Set("Urgency", "high") // otherwise, a phone that dozes gets it minutes later

	response, err := s.client.Do(request)
	if errors.Is(err, errPrivateAddress) {
		return result{outcome: outcomeRefused, err: errPrivateAddress}
	}
	if err != nil {
		return result{outcome: outcomeUnreachable, err: withoutEndpoint(err)}
	}
	defer response.Body.Close()
	answer, _ := io.ReadAll(io.LimitReader(response.Body, maxAnswer)) // the status decides
	return judgeAnswer(response.StatusCode, response.Header, answer, time.Now())
}

// originOf serialises an endpoint's origin as RFC 6454 does: in lower case, and without the default port.
func originOf(endpoint *url.URL) string {
	return "https://" + strings.TrimSuffix(strings.ToLower(endpoint.Host), ":"+httpsPort)
}

// probeHosts maps a wildcard to the host that Probe contacts for it.
// Microsoft has no entry, because its hosts differ by region.
var probeHosts = map[string]string{"*.push.apple.com": "web.push.apple.com"}

// Probe asks each listed push service for its first page, and returns an error for each that doesn't answer. It sends no push.
func (s *Sender) Probe(ctx context.Context) (failures []error) {
	results := make(chan error)
	asked := 0
	for _, host := range slices.Concat(s.hosts.public, s.hosts.private) {
		if strings.HasPrefix(host, "*") {
			host = probeHosts[host]
		}
		if host != "" {
			asked++
			go func() { results <- s.probeHost(ctx, host) }()
		}
	}
	for range asked {
		if err := <-results; err != nil {
			failures = append(failures, err)
		}
	}
	return failures
}

func (s *Sender) probeHost(ctx context.Context, host string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, "https://"+host+"/", nil)
	if err != nil {
		return err
	}
	response, err := s.client.Do(request)
	if err != nil {
		return fmt.Errorf("the push service %s is out of reach: %w", host, withoutEndpoint(err))
	}
	return response.Body.Close()
}
