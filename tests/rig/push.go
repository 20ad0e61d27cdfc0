package rig

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// PushService is a mock of a browser vendor's push service (RFC 8030 and 8292). It has the strictest rule of the real ones:
//   - Apple, "Sending web push notifications in web apps and browsers": the token, a positive TTL, and the reasons of refusals.
//   - Mozilla, autopush-rs, docs/src/errors.md and http.md: the size for Android, and 404 for an unknown endpoint.
type PushService struct {
	Host   string // HOST:PORT
	CAFile string

	t        testing.TB
	server   *httptest.Server
	accepted chan Push

	mu          sync.Mutex
	serverKeys  map[string]string // by endpoint: the VAPID key for which it was made
	answers     []PushAnswer
	hanging     map[string]bool // by endpoint
	requests    int
	connections int
}

// Push is a message that a PushService has taken.
type Push struct {
	Endpoint   string
	Header     http.Header
	Body       []byte
	ReceivedAt time.Time
}

// PushAnswer is an answer that a PushService gives in place of taking a message.
type PushAnswer struct {
	Status     int
	RetryAfter string
	Location   string
	Body       string
}

// StartPushService runs a push service on loopback until the test ends.
func StartPushService(t testing.TB) *PushService {
	t.Helper()
	s := &PushService{t: t, accepted: make(chan Push, 1000), serverKeys: map[string]string{}}
	s.server = httptest.NewUnstartedServer(s)
	s.server.EnableHTTP2 = true
	s.server.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.server.Listener = countingListener{s.server.Listener, s}
	s.server.StartTLS()
	t.Cleanup(s.server.Close)
	s.Host = s.server.Listener.Addr().String()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.server.Certificate().Raw})
	s.CAFile = Write(t, filepath.Join(t.TempDir(), "push-ca.pem"), string(certificate))
	return s
}

// Authorities has the service's certificate, which is also valid for example.com and the names under it.
func (s *PushService) Authorities() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(s.server.Certificate())
	return pool
}

// Table returns the table [push] of a portal that may use only this service. Each call makes another key.
func (s *PushService) Table() string {
	s.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	Check(s.t, err)
	der, err := x509.MarshalECPrivateKey(key)
	Check(s.t, err)
	keyFile := Write(s.t, filepath.Join(s.t.TempDir(), "push.pem"), string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})))
	return fmt.Sprintf("[push]\nkey_file = %q\nhosts = []\nprivate_hosts = [%q]\nca_file = %q\n", keyFile, s.Host, s.CAFile)
}

// NewEndpoint returns an endpoint that takes pushes only from the holder of a VAPID key.
func (s *PushService) NewEndpoint(serverKey string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := "/push/" + rand.Text()
	s.serverKeys[path] = strings.TrimRight(serverKey, "=")
	return "https://" + s.Host + path
}

// AnswerNextWith sets the answers to the next requests that would be taken.
func (s *PushService) AnswerNextWith(answers ...PushAnswer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answers = answers
}

// Requests counts the requests so far, also those that were refused.
func (s *PushService) Requests() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests
}

// Connections counts the connections so far.
func (s *PushService) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.connections
}

// Next waits for the next message that the service takes.
func (s *PushService) Next() Push {
	s.t.Helper()
	select {
	case push := <-s.accepted:
		return push
	case <-time.After(Patience):
		s.t.Fatalf("no push has arrived; the service has had %d requests", s.Requests())
		return Push{}
	}
}

// HangAt makes the service never answer a push to an endpoint.
func (s *PushService) HangAt(endpoint string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hanging == nil {
		s.hanging = map[string]bool{}
	}
	s.hanging[strings.TrimPrefix(endpoint, "https://"+s.Host)] = true
}

func (s *PushService) hangsAt(path string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hanging[path]
}

func (s *PushService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	receivedAt := time.Now()
	body, _ := io.ReadAll(io.LimitReader(r.Body, 1<<20))
	if s.hangsAt(r.URL.Path) {
		<-r.Context().Done()
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	answer := checkPush(r, body, s.serverKeys[r.URL.Path])
	if answer.Status == http.StatusCreated && len(s.answers) > 0 {
		answer, s.answers = s.answers[0], s.answers[1:]
	}
	if answer.Status == http.StatusCreated {
		s.accepted <- Push{Endpoint: "https://" + s.Host + r.URL.Path, Header: r.Header, Body: body, ReceivedAt: receivedAt}
	}
	for name, value := range map[string]string{"Retry-After": answer.RetryAfter, "Location": answer.Location} {
		if value != "" {
			w.Header().Set(name, value)
		}
	}
	w.WriteHeader(answer.Status)
	_, _ = io.WriteString(w, answer.Body)
}

func checkPush(r *http.Request, body []byte, serverKey string) PushAnswer {
	refuse := func(status int, reason string) PushAnswer {
		return PushAnswer{Status: status, Body: `{"reason":"` + reason + `"}`}
	}
	ttl, _ := strconv.Atoi(r.Header.Get("TTL"))
	switch {
	case r.Method != http.MethodPost:
		return refuse(http.StatusMethodNotAllowed, "MethodNotAllowed")
	case serverKey == "":
		return PushAnswer{Status: http.StatusNotFound, Body: `{"code":404,"errno":102}`}
	case ttl <= 0 || ttl > 2_592_000:
		return refuse(http.StatusBadRequest, "BadTtl")
	case !slices.Contains([]string{"", "very-low", "low", "normal", "high"}, r.Header.Get("Urgency")):
		return refuse(http.StatusBadRequest, "BadUrgency")
	case r.Header.Get("Content-Encoding") != "aes128gcm":
		return refuse(http.StatusBadRequest, "BadWebPushRequest")
	case len(body) > 2744:
		return refuse(http.StatusRequestEntityTooLarge, "PayloadTooLarge")
	}
	if err := checkVAPID(r.Header.Get("Authorization"), serverKey, "https://"+r.Host); err != nil {
		return refuse(http.StatusForbidden, err.Error())
	}
	return PushAnswer{Status: http.StatusCreated}
}

var vapidPattern = regexp.MustCompile(`^vapid t=([\w-]+)\.([\w-]+)\.([\w-]+), ?k=([\w-]+)$`)

// checkVAPID returns Apple's reason as an error.
func checkVAPID(authorization, serverKey, origin string) error {
	parts := vapidPattern.FindStringSubmatch(authorization)
	if parts == nil {
		return errors.New("BadAuthorizationHeader")
	}
	if parts[4] != serverKey {
		return errors.New("VapidPkHashMismatch")
	}
	key, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), fromBase64URL(serverKey))
	if err != nil {
		return errors.New("BadVapidPublicKey")
	}
	var header struct{ Alg, Typ string }
	var claims struct {
		Aud, Sub string
		Exp      int64
	}
	err = errors.Join(json.Unmarshal(fromBase64URL(parts[1]), &header), json.Unmarshal(fromBase64URL(parts[2]), &claims))
	digest, signature := sha256.Sum256([]byte(parts[1]+"."+parts[2])), fromBase64URL(parts[3])
	isSigned := err == nil && header.Alg == "ES256" && len(signature) == 64 &&
		ecdsa.Verify(key, digest[:], new(big.Int).SetBytes(signature[:32]), new(big.Int).SetBytes(signature[32:]))
	subject, err := url.Parse(claims.Sub)
	life := time.Until(time.Unix(claims.Exp, 0))
	if !isSigned || err != nil || subject.Scheme == "" || claims.Aud != origin || life <= 0 || life > 24*time.Hour {
		return errors.New("BadJwtToken")
	}
	return nil
}

// fromBase64URL returns nothing useful for a text that isn't base64url.
func fromBase64URL(text string) []byte {
	decoded, _ := base64.RawURLEncoding.DecodeString(text)
	return decoded
}

// countingListener counts the connections of a PushService.
type countingListener struct {
	net.Listener
	service *PushService
}

func (l countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.service.mu.Lock()
		defer l.service.mu.Unlock()
		l.service.connections++
	}
	return conn, err
}
