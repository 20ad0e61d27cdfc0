package privacyidea

import (
	"cmp"
	"crypto/sha256"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/typed"
	"strongroom.internal/appliance/internal/people/access"

	"strongroom.internal/api/wire"
)

const urlEncoded = "application/x-www-form-urlencoded"

func post(path, contentType, body string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, path, strings.NewReader(body))
	r.Header.Set("Content-Type", contentType)
	return r
}

func TestARequestNamesOneAccount(t *testing.T) {
	rules := typed.NameRules{StripDomains: []string{"ACME", "acme.example"}, LowerCase: true}
	plain, java, windows := Client{}, Client{DoubleEncoded: true}, Client{NameRules: rules}
	for _, c := range []struct {
		from             Client
		body, want, fail string
	}{
		{plain, "user=a%2540b", "a%40b", ""},
		{plain, "user=Ann&realm=", "Ann", ""},
		{java, "user=a%252Bb%2540c", "a+b@c", ""},
		{java, "user=ann%2Blee", "ann lee", ""},
		{java, "user=ann&pass=100%25", "", "double_encoded"},
		{windows, "user=acme%5CAnn", "ann", ""},
		{windows, "user=Ann%40Acme.example&realm=acme", "ann", ""},
		{windows, "user=other%5Cann", `other\ann`, ""},
		{windows, "user=ann&realm=other", "", "strip_domains"},
		{windows, "user=%FF", "", "UTF-8"},
		{plain, "pass=123456", "", "field user"},
		{plain, "user=" + strings.Repeat("a", wire.MaxAccountName), strings.Repeat("a", wire.MaxAccountName), ""},
		{plain, "user=" + strings.Repeat("a", wire.MaxAccountName+1), "", "128"},
		{plain, "user=ann&user=bob", "", "twice"},
		{plain, "user=ann&transaction_id=..", "", "transaction_id"},
		{plain, "user=ann&state=" + strings.Repeat("a", maxTransaction+1), "", "64"},
		{plain, "user=ann&pass=%zz", "", "must be a form"},
	} {
		got, err := readRequest(post("/?user=eve", urlEncoded, c.body), c.from)
		if got.account != c.want || (err == nil) != (c.fail == "") || err != nil && !strings.Contains(err.Error(), c.fail) {
			t.Errorf("%s: %q, %v", c.body, got.account, err)
		}
	}
}

// The handler has no cluster: none of these requests may reach it.
func TestACallerNeedsItsSecretAndItsNetwork(t *testing.T) {
	secret, other := strings.Repeat("s", MinSecret), strings.Repeat("o", MinSecret)
	var log strings.Builder
	h := &Handler{Gate: &access.Gate{}, Log: hclog.New(&hclog.LoggerOptions{Output: &log}), Clients: []Client{
		{Secret: sha256.Sum256([]byte(secret)), Networks: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}},
		{Secret: sha256.Sum256([]byte(other)), Networks: []netip.Prefix{netip.MustParsePrefix("2001:db8::/32")}},
	}}
	for _, c := range []struct {
		path, header, caller, body string
		want                       int
	}{
		{path: "/" + other + "/auth", want: 403},
		{path: "/" + secret + "/auth", want: 200},
		{path: "/" + secret + "//auth", want: 200},
		{path: "/auth", header: secret, want: 200},
		{path: "/" + other + "/auth", caller: "[2001:db8::1]:0", want: 200},
		{path: "/auth", want: 403},
		{path: "/", want: 403},
		{path: "/" + secret + "x/validate/check", header: secret, want: 403},
		{path: "/validate/check", header: secret, caller: "198.51.100.1:0", want: 403},
		{path: "/" + secret + "/validate/initialize", want: 404},
		{path: "/" + secret + "/validate/offlinerefill", want: 404},
		{path: "/" + secret + "/validate/check", body: "user=ann&pass=" + strings.Repeat("x", maxBody), want: 400},
	} {
		r, w := post(c.path, urlEncoded, c.body), httptest.NewRecorder()
		r.RemoteAddr = cmp.Or(c.caller, "192.0.2.1:0")
		r.Header.Set("X-API-Key", c.header)
		if h.ServeHTTP(w, r); w.Code != c.want {
			t.Errorf("%s from %s: %d %s", c.path, r.RemoteAddr, w.Code, w.Body)
		}
	}
	said := log.String()
	if strings.Contains(said, secret) || strings.Contains(said, other) || strings.Count(said, "is refused") > 2 || !strings.Contains(said, "networks") {
		t.Errorf("the log has:\n%s", said)
	}
}

func FuzzReadRequest(f *testing.F) {
	f.Add(urlEncoded, "user=a%2540b&pass=1&state=x", true)
	f.Add("multipart/form-data; boundary=b", "--b\r\nContent-Disposition: form-data; name=\"user\"\r\n\r\nann\r\n--b--\r\n", false)
	f.Fuzz(func(t *testing.T, contentType, body string, twice bool) {
		q, err := readRequest(post("/", contentType, body[:min(len(body), maxBody)]), Client{DoubleEncoded: twice, NameRules: typed.NameRules{LowerCase: true}})
		if err == nil && (q.account == "" || len(q.account) > wire.MaxAccountName || !utf8.ValidString(q.account) || len(q.transaction) > maxTransaction) {
			t.Errorf("read %+v", q)
		}
	})
}
