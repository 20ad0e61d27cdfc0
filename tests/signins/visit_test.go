//go:build e2e

package signins

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base32"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"time"

	"strongroom.internal/tests/rig"
)

// visit is a new browser, and the client's server. After an error it sends nothing more.
type visit struct {
	portalURL string
	web       *http.Client
	page      string // the last answer
	err       error
}

func newVisit(portalURL string, transport http.RoundTripper) *visit {
	jar, _ := cookiejar.New(nil)
	return &visit{portalURL: portalURL, web: &http.Client{Transport: transport, Jar: jar, Timeout: rig.Patience, CheckRedirect: stayOnLoopback}}
}

func stayOnLoopback(next *http.Request, _ []*http.Request) error {
	if host := next.URL.Hostname(); host != "127.0.0.1" && host != "localhost" {
		return fmt.Errorf("a redirect leads to %s", host)
	}
	return nil
}

var (
	hiddenFieldPattern = regexp.MustCompile(`name="(csrf|flow)" value="([^"]*)"`)
	codePattern        = regexp.MustCompile(`[?;]code=([\w-]+)`)
)

// signIn makes six requests: the page for the password, the password, the page for the code, the code, the tokens and userinfo.
func (v *visit) signIn(p person) error {
	request := url.Values{"client_id": {"wiki"}, "response_type": {"code"}, "scope": {"openid profile email groups"}, "redirect_uri": {redirectURI}}
	v.readAnswer(v.web.Get(v.portalURL + "/oidc/authorize?" + request.Encode()))
	v.enterPasswordAndCode(p)
	code := codePattern.FindStringSubmatch(v.page)
	if code == nil {
		return cmp.Or(v.err, fmt.Errorf("no authorisation code is on %s", v.page))
	}
	v.post("/oidc/token", url.Values{
		"grant_type": {"authorization_code"}, "code": {code[1]}, "redirect_uri": {redirectURI}, "client_id": {"wiki"}, "client_secret": {rig.Secret},
	})
	var tokens map[string]any
	_ = json.Unmarshal([]byte(v.page), &tokens) // without a token, userinfo fails
	v.post("/oidc/userinfo", url.Values{"access_token": {fmt.Sprint(tokens["access_token"])}})
	if v.err == nil && !strings.Contains(v.page, `"`+p.login+`@mail.example"`) {
		return fmt.Errorf("userinfo answers %s", v.page)
	}
	return v.err
}

func (v *visit) enterPasswordAndCode(p person) {
	v.submitForm("/oidc/password", url.Values{"user": {p.login}, "password": {rig.Password}})
	v.submitForm("/step/code", url.Values{"code": {computeCode(p.seed)}})
}

func (v *visit) submitForm(path string, fields url.Values) {
	_, form, _ := strings.Cut(v.page, `action="`+path+`"`)
	for _, field := range hiddenFieldPattern.FindAllStringSubmatch(form, 2) {
		fields.Set(field[1], html.UnescapeString(field[2]))
	}
	v.post(path, fields)
}

func (v *visit) post(path string, fields url.Values) {
	if v.err == nil {
		v.readAnswer(v.web.PostForm(v.portalURL+path, fields))
	}
}

func (v *visit) readAnswer(response *http.Response, err error) {
	if v.err = err; err != nil {
		return
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	v.page, v.err = string(body), err
	if response.StatusCode != http.StatusOK {
		v.err = fmt.Errorf("%s answers %s: %.1200s", response.Request.URL.Path, response.Status, body)
	}
}

// computeCode follows RFC 6238. rig.TOTP would start a process for each code.
func computeCode(seed string) string {
	key, _ := base32.StdEncoding.DecodeString(seed)
	mac := hmac.New(sha1.New, key)
	mac.Write(binary.BigEndian.AppendUint64(nil, uint64(time.Now().Unix()/30)))
	sum := mac.Sum(nil)
	offset := sum[len(sum)-1] & 0x0f
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[offset:])&0x7fffffff%1_000_000)
}
