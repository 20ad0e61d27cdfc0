//go:build e2e

package e2e

import (
	"bufio"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// httpConnector is a running connector with an HTTP port.
type httpConnector struct {
	rig.Connector
	t       *testing.T
	address string
	tempDir string // its TMPDIR
}

// httpConnectors start a connector each. servePerson does the connector's ordinary work over a new connection.
var httpConnectors = map[string]func(*testing.T, *rig.Tenant) (_ httpConnector, servePerson func()){
	"portal": func(t *testing.T, x *rig.Tenant) (httpConnector, func()) {
		x.Named("ann").Import()
		k := startHTTPConnector(t, "portal", x.Rack.ClientConfig(t, x.Frontend, "url = 'http://localhost'\ncompany = 'ACME'\nhelp = 'us'\n"+
			"secret_file = 'secret'\n"+rig.StartDirectory(t, "ann").Table()))
		return k, func() {
			http.DefaultClient.CloseIdleConnections()
			portal := rig.Portal{URL: "http://" + k.address}
			newFormFiller(t, portal).post(portal.URL, "user=ann&password="+url.QueryEscape(rig.Password), "Enter your code")
		}
	},
	"privacyidea": func(t *testing.T, x *rig.Tenant) (httpConnector, func()) {
		x.Named("bob").Import()
		k := startHTTPConnector(t, "privacyidea", x.Rack.ClientConfig(t, x.Frontend,
			"[[clients]]\nnetworks = ['127.0.0.1/32']\nsecret_file = 'secret'\nservice = 'sso'"))
		return k, func() {
			k.post("/"+rig.Secret+"/validate/check", "Content-Type: application/x-www-form-urlencoded\r\n", "user=bob", `200 .*"transaction_id"`)
		}
	},
	"lemonldap": func(t *testing.T, x *rig.Tenant) (httpConnector, func()) {
		x.Named("cy").Import()
		k := startHTTPConnector(t, "lemonldap", x.Rack.ClientConfig(t, x.Frontend, "secret_file = 'secret'\nservice = 'portal'"))
		header := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("portal:"+rig.Secret)) + "\r\n"
		return k, func() { k.post("/begin", header, `{"user":"cy"}`, `200 {"result":true}`) }
	},
	"agent": func(t *testing.T, x *rig.Tenant) (httpConnector, func()) {
		k := startHTTPConnector(t, "agent", x.Rack.ClientConfig(t, x.Frontend, "token_file = 'secret'"))
		request := "PUT /v1/accounts/di HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " + rig.Secret + "\r\n\r\n"
		return k, func() { k.exchange(k.address, strings.NewReader(request), `20. {"account":"di"`) }
	},
	"sms": func(t *testing.T, _ *rig.Tenant) (httpConnector, func()) {
		provider, dir := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})), t.TempDir()
		t.Cleanup(provider.Close)
		rig.Write(t, dir+"/secret", "whsec_"+base64.StdEncoding.EncodeToString([]byte(rig.Secret)))
		k := startHTTPConnector(t, "sms", rig.Write(t, dir+"/sms.toml", "secret_file = 'secret'\ncountries = ['US']\n"+
			"[[providers]]\nname = 'mock'\n[providers.text]\nurl = '"+provider.URL+"/?to={to}&text={text}'"))
		sent := 0
		return k, func() {
			body, err := wire.Marshal(wire.Message{Type: wire.NoticeCodeSend, Data: wire.MessageData{
				Channel: wire.ChannelText, To: secret("+12025550123"), Text: secret("a code"), ExpiresAt: time.Now().Add(time.Hour),
			}})
			rig.Check(t, err)
			id, now, mac := rand.Text(), time.Now().Unix(), hmac.New(sha256.New, []byte(rig.Secret))
			fmt.Fprintf(mac, "%s.%d.%s", id, now, body)
			signature := base64.StdEncoding.EncodeToString(mac.Sum(nil))
			k.post("/", fmt.Sprintf("Webhook-Id: %s\r\nWebhook-Timestamp: %d\r\nWebhook-Signature: v1,%s\r\n", id, now, signature), string(body), "204")
			sent++
			k.Shows("/metrics", fmt.Sprintf(`strongroom_sms_messages_total{outcome="sent"} %d`, sent))
		}
	},
}

// startHTTPConnector adds the two addresses to a configuration, and runs it with a temporary folder of its own.
func startHTTPConnector(t *testing.T, name, config string) httpConnector {
	k := httpConnector{Connector: rig.Connector{Config: config, Monitor: rig.FreeAddress(t)}, t: t, tempDir: t.TempDir()}
	settings, err := os.ReadFile(config)
	rig.Check(t, err)
	rig.Write(t, config, fmt.Sprintf("listen = '127.0.0.1:0'\nmetrics_listen = %q\n%s", k.Monitor, settings))
	k.Program = rig.Start(t, "env", "TMPDIR="+k.tempDir, rig.Binary(t), "connect", name, "--config", config)
	k.address = k.Address()
	return k
}

func (k httpConnector) dial(address string) net.Conn {
	k.t.Helper()
	c, err := net.Dial("tcp", address)
	rig.Check(k.t, err)
	rig.Check(k.t, c.SetDeadline(time.Now().Add(rig.Patience)))
	return c
}

// exchange reads the answer while it sends the request. want is a pattern for the status, a space, and the body.
func (k httpConnector) exchange(address string, request io.Reader, want string) {
	k.t.Helper()
	c := k.dial(address)
	var sending sync.WaitGroup
	defer sending.Wait()
	defer c.Close()
	sending.Go(func() { _, _ = io.Copy(c, request) }) // a refusal ends it early
	answer, err := http.ReadResponse(bufio.NewReader(c), nil)
	rig.Check(k.t, err)
	body, err := io.ReadAll(answer.Body)
	if got := fmt.Sprintf("%d %s", answer.StatusCode, body); err != nil || !regexp.MustCompile("(?s)^"+want).MatchString(got) {
		k.t.Fatalf("the answer is %.300q, %v; want %s", got, err, want)
	}
}

func (k httpConnector) post(path, header, body, want string) {
	k.t.Helper()
	request := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: a\r\n%sContent-Length: %d\r\n\r\n%s", path, header, len(body), body)
	k.exchange(k.address, strings.NewReader(request), want)
}

// newUpload is a multipart form of 100 MB, with a declared length or as one chunk.
func newUpload(method string, isChunked bool) io.Reader {
	const size = 100_000_000
	const first, last = "--b\r\nContent-Disposition: form-data; name=f; filename=f\r\n\r\n", "\r\n--b--\r\n"
	framing, end := fmt.Sprintf("Content-Length: %d\r\n\r\n", size), ""
	if isChunked {
		framing, end = fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n", size), "\r\n0\r\n\r\n"
	}
	return io.MultiReader(
		strings.NewReader(method+" / HTTP/1.1\r\nHost: a\r\nContent-Type: multipart/form-data; boundary=b\r\n"+framing+first),
		io.LimitReader(rand.Reader, int64(size-len(first)-len(last))), strings.NewReader(last+end))
}

// holdConnections opens 1,000 connections that send the beginning of a request, and never its end.
func (k httpConnector) holdConnections(address, beginning string) (release func()) {
	var held []net.Conn
	var sending sync.WaitGroup
	for range 1000 {
		c := k.dial(address)
		held = append(held, c)
		sending.Go(func() { _, _ = io.WriteString(c, beginning) }) // an eviction ends it early
	}
	return func() {
		for _, c := range held {
			c.Close()
		}
		sending.Wait()
	}
}

func (k httpConnector) peakMemoryMB() int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", k.PID()))
	rig.Check(k.t, err)
	kiB, err := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
	rig.Check(k.t, err)
	return kiB * 1024 / 1e6
}

var uploadMethods = []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "CONNECT"}

func TestListenersRefuseTooMuchAndGoOnServing(t *testing.T) {
	x := rig.Power(t).Tenant(t)
	for name, start := range httpConnectors {
		t.Run(name, func(t *testing.T) {
			k, servePerson := start(t, x)
			for _, method := range uploadMethods {
				for _, isChunked := range []bool{false, true} {
					k.exchange(k.address, newUpload(method, isChunked), "413 .*at most 128 KiB")
					k.exchange(k.Monitor, newUpload(method, isChunked), "413 .*at most 1 KiB")
				}
			}
			k.post("/", "Cookie: "+strings.Repeat("c", 64<<10)+"\r\n", "", "431 .*at most 64 KiB")
			k.Shows("/metrics", fmt.Sprintf(`strongroom_connector_refusals_total{connector=%q,listener="main",reason="body_size"} 18`, name))

			defer k.holdConnections(k.address, "GET / HTTP/1.1\r\nHost: a\r\nCookie: "+strings.Repeat("c", 60<<10))()
			servePerson()
			k.Await(`reason=connections .*at most 256 connections`)
			if files, err := os.ReadDir(k.tempDir); err != nil || len(files) > 0 {
				t.Errorf("the temporary folder has %v, %v", files, err)
			}
			if peak := k.peakMemoryMB(); peak > 256 && !rig.HasRaceDetector(t) {
				t.Errorf("the connector has used %d MB", peak)
			}
		})
	}
}
