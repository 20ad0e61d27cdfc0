//go:build e2e && interop

package browser

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/websocket"

	"strongroom.internal/tests/rig"
)

// firefox is Debian's Firefox, driven by its protocol Marionette.
type firefox struct {
	t      *testing.T
	conn   net.Conn
	reader *bufio.Reader
	lastID int
}

// startFirefox runs a headless Firefox with a new profile. It reaches only this machine, because its proxy doesn't exist.
func startFirefox(t *testing.T, more map[string]any) *firefox {
	profile, address := t.TempDir(), rig.FreeAddress(t)
	preferences := map[string]any{
		"marionette.port": portOf(address), "network.proxy.type": 1,
		"network.proxy.http": "127.0.0.1", "network.proxy.http_port": portOf(rig.FreeAddress(t)),
		"network.proxy.ssl": "127.0.0.1", "network.proxy.ssl_port": portOf(rig.FreeAddress(t)), "network.proxy.failover_direct": false,
		"network.proxy.allow_bypass": false, "intl.accept_languages": "en",
	}
	maps.Copy(preferences, more)
	var file strings.Builder
	for name, value := range preferences {
		encoded, err := json.Marshal(value)
		rig.Check(t, err)
		fmt.Fprintf(&file, "user_pref(%q, %s);\n", name, encoded)
	}
	rig.Write(t, filepath.Join(profile, "user.js"), file.String())
	rig.Start(t, "env", "HOME="+profile, "firefox-esr", "--headless", "--marionette", "--no-remote", "--profile", profile)
	rig.AwaitPort(t, address)

	conn, err := net.Dial("tcp", address)
	rig.Check(t, err)
	f := &firefox{t: t, conn: conn, reader: bufio.NewReader(conn)}
	t.Cleanup(func() { _ = conn.Close() })
	f.readPacket() // the greeting
	f.call("WebDriver:NewSession", map[string]any{"timeouts": map[string]int64{"script": rig.Patience.Milliseconds()}}, nil)
	return f
}

func portOf(address string) int {
	_, port, _ := net.SplitHostPort(address)
	number, _ := strconv.Atoi(port)
	return number
}

// readPacket reads a length, a colon, and that many bytes of JSON.
func (f *firefox) readPacket() []byte {
	f.t.Helper()
	rig.Check(f.t, f.conn.SetDeadline(time.Now().Add(2*rig.Patience)))
	prefix, err := f.reader.ReadString(':')
	rig.Check(f.t, err)
	length, err := strconv.Atoi(strings.TrimSuffix(prefix, ":"))
	rig.Check(f.t, err)
	packet := make([]byte, length)
	_, err = io.ReadFull(f.reader, packet)
	rig.Check(f.t, err)
	return packet
}

// call runs a command, and decodes the field "value" of its result. If the page is replaced under a script, there is no result.
func (f *firefox) call(command string, parameters map[string]any, value any) {
	f.t.Helper()
	f.lastID++
	request, err := json.Marshal([]any{0, f.lastID, command, parameters})
	rig.Check(f.t, err)
	_, err = fmt.Fprintf(f.conn, "%d:%s", len(request), request)
	rig.Check(f.t, err)
	var answer [4]json.RawMessage // the kind, the id, an error and a result
	rig.Check(f.t, json.Unmarshal(f.readPacket(), &answer))
	if strings.Contains(string(answer[2]), "Document was unloaded") {
		return
	}
	if string(answer[2]) != "null" {
		f.t.Fatalf("%s: %.400s", command, answer[2])
	}
	if value != nil {
		rig.Check(f.t, json.Unmarshal(answer[3], &struct{ Value any }{value}))
	}
}

func (f *firefox) open(url string) {
	f.t.Helper()
	f.call("WebDriver:Navigate", map[string]any{"url": url}, nil)
}

// await evaluates an expression in the page until it is truthy, and decodes it. If the page is replaced, it goes on in the new one.
func (f *firefox) await(expression string, value any) {
	f.t.Helper()
	script := map[string]any{"args": []any{rig.Patience.Milliseconds() / 2}, "script": `return (async () => {
		for (const deadline = Date.now() + arguments[0]; Date.now() < deadline; ) {
			const value = await (` + expression + `);
			if (value) return value;
			await new Promise((resolve) => window.requestAnimationFrame(resolve));
		}
		throw new Error("the page stays at: " + document.body.innerText);
	})()`}
	const maxPages = 5
	for range maxPages {
		var result json.RawMessage
		f.call("WebDriver:ExecuteScript", script, &result)
		if len(result) == 0 || string(result) == "null" { // Firefox reports a replaced page with an error, or with null
			continue
		}
		if value != nil {
			rig.Check(f.t, json.Unmarshal(result, value))
		}
		return
	}
	f.t.Fatalf("the page was replaced %d times while waiting for %s", maxPages, expression)
}

// click waits for an element, and clicks it.
func (f *firefox) click(selector string) {
	f.t.Helper()
	f.await(fmt.Sprintf(`((e) => e?.checkVisibility() && !e.closest(".busy") && (e.click(), true))(document.querySelector(%q))`, selector), nil)
}

// firefoxPushServer is the side of a push service that faces Firefox: a WebSocket with the messages of Mozilla's autopush, as
// Firefox's PushServiceWebSocket.sys.mjs reads them.
type firefoxPushServer struct {
	url          string
	service      *rig.PushService
	acknowledged chan int // Firefox's code for each push; 100: the service worker has handled it

	mu       sync.Mutex
	socket   *websocket.Conn
	channels map[string]string // by endpoint
}

func startFirefoxPushServer(t *testing.T, service *rig.PushService) *firefoxPushServer {
	s := &firefoxPushServer{service: service, acknowledged: make(chan int, 16), channels: map[string]string{}}
	server := httptest.NewServer(websocket.Server{Handler: s.serve, Handshake: func(*websocket.Config, *http.Request) error { return nil }})
	t.Cleanup(server.Close)
	s.url = strings.Replace(server.URL, "http", "ws", 1)
	return s
}

func (s *firefoxPushServer) preferences() map[string]any {
	return map[string]any{
		"dom.push.serverURL": s.url, "dom.push.testing.allowInsecureServerURL": true, "dom.push.connection.enabled": true,
		"permissions.default.desktop-notification": 1, "alerts.useSystemBackend": false,
	}
}

func (s *firefoxPushServer) serve(socket *websocket.Conn) {
	for {
		var message struct {
			MessageType, ChannelID, Key string
			Updates                     []struct{ Code int }
		}
		if websocket.JSON.Receive(socket, &message) != nil {
			return
		}
		answer := map[string]any{"messageType": message.MessageType, "status": http.StatusOK, "channelID": message.ChannelID}
		s.mu.Lock()
		switch message.MessageType {
		case "hello":
			s.socket, answer["uaid"], answer["use_webpush"] = socket, "0123456789abcdef0123456789abcdef", true
		case "register":
			endpoint := s.service.NewEndpoint(message.Key)
			s.channels[endpoint], answer["pushEndpoint"] = message.ChannelID, endpoint
		case "ack":
			s.acknowledged <- message.Updates[0].Code
		}
		s.mu.Unlock()
		if message.MessageType == "hello" || message.MessageType == "register" || message.MessageType == "unregister" {
			_ = websocket.JSON.Send(socket, answer)
		}
	}
}

// deliver hands a push to Firefox as it came, and returns Firefox's code.
func (s *firefoxPushServer) deliver(t *testing.T, push rig.Push) int {
	t.Helper()
	s.mu.Lock()
	err := websocket.JSON.Send(s.socket, map[string]any{
		"messageType": "notification", "channelID": s.channels[push.Endpoint], "version": strconv.FormatInt(push.ReceivedAt.UnixNano(), 10),
		"data": base64.RawURLEncoding.EncodeToString(push.Body), "headers": map[string]string{"encoding": "aes128gcm"},
	})
	s.mu.Unlock()
	rig.Check(t, err)
	select {
	case code := <-s.acknowledged:
		return code
	case <-time.After(rig.Patience):
		t.Fatal("Firefox hasn't acknowledged the push")
		return 0
	}
}
