//go:build e2e

package main

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/api/device"
	"strongroom.internal/cluster/clustertest/passkeytest"
	"strongroom.internal/tests/rig"
)

// printedCompany is what `make run` prints about the made-up company.
type printedCompany struct {
	app, portal, desk, wiki     string
	halsLink, halsPassword      string
	annsPassword, olgasPassword string
	olgasLink, ottosLink        string
	output                      *bufio.Scanner // of the lines that follow
}

func (c *printedCompany) readLine(line string) {
	for prefix, value := range map[string]*string{
		"1. The app": &c.app, "3. My account": &c.portal, "4. The help desk": &c.desk, "- ann": &c.annsPassword, "- olga": &c.olgasPassword,
		"* olga": &c.olgasLink, "* otto": &c.ottosLink,
		"2. The wiki": &c.wiki, "* hal": &c.halsLink, "- hal": &c.halsPassword,
	} {
		if strings.HasPrefix(line, prefix) {
			*value = line[strings.LastIndexByte(line, ' ')+1:]
		}
	}
}

// setUpApp makes the app's call with the invitation in its address, and waits for ann's mail about the new device.
func (c printedCompany) setUpApp(t *testing.T) {
	t.Helper()
	app, fragment, _ := strings.Cut(c.app, "#")
	link, err := url.ParseQuery(fragment)
	rig.Check(t, err)
	key, err := device.NewKey()
	rig.Check(t, err)
	call, err := json.Marshal(map[string]any{
		"account": link.Get("account"), "token": link.Get("token"), "device": map[string]any{"name": "Phone", "public_key": key.Public()},
	})
	rig.Check(t, err)
	if answer := readBody(t)(http.Post(app+"api/enrol", "application/json", bytes.NewReader(call))); !strings.Contains(answer, `"binding"`) {
		t.Fatalf("the app at %s gets %s", app, answer)
	}
	for c.output.Scan() {
		if line := c.output.Text(); strings.Contains(line, "ann@acme.example") && strings.Contains(line, "by mail") {
			return
		}
	}
	t.Error("ann's mail isn't printed")
}

// signInAsAnn types the printed password, and expects the question for the app's code.
func (c printedCompany) signInAsAnn(t *testing.T) {
	t.Helper()
	browser := newFormBrowser(t, c.portal)
	if browser.submit(c.portal, url.Values{"user": {"ann"}, "password": {c.annsPassword}}); !strings.Contains(browser.page, "Enter your code") {
		t.Errorf("after ann's password:\n%s", browser.page)
	}
}

// makeOfficers creates passkeys with the printed links, waits until the policy has them, and signs in at the desk with one.
func (c printedCompany) makeOfficers(t *testing.T) {
	t.Helper()
	olga := passkeytest.New(passkeytest.ES256, "olga")
	for link, key := range map[string]*passkeytest.Key{c.olgasLink: olga, c.ottosLink: passkeytest.New(passkeytest.ES256, "otto")} {
		browser := newFormBrowser(t, link)
		browser.submit(c.portal+"invitation", url.Values{"link": {link}, "with": {"passkey"}})
		created := key.Create("localhost", strings.TrimSuffix(c.portal, "/"), browser.readChallenge())
		browser.submit(c.portal+"passkey", url.Values{"passkey": {created.JSON()}})
	}
	for !strings.Contains(c.output.Text(), "are officers now") {
		if !c.output.Scan() {
			t.Fatal("the officers' passkeys don't get into the policy")
		}
	}
	browser := newFormBrowser(t, c.desk)
	browser.submit(c.desk+"sign-in", url.Values{"user": {"olga"}, "password": {c.olgasPassword}})
	assertion := olga.Get("localhost", strings.TrimSuffix(c.desk, "/"), browser.readChallenge())
	browser.submit(c.desk+"sign-in/passkey", url.Values{"passkey": {assertion.JSON()}})
	if page := readBody(t)(browser.Get(c.desk + "search?q=Ann+Ex")); !strings.Contains(page, "Temporary pass") {
		t.Errorf("ann's page at the desk:\n%s", page)
	}
}

// formBrowser sends the hidden fields of its last page with each form.
type formBrowser struct {
	*http.Client
	t    *testing.T
	page string
}

func newFormBrowser(t *testing.T, address string) *formBrowser {
	t.Helper()
	jar, err := cookiejar.New(nil)
	rig.Check(t, err)
	b := &formBrowser{Client: &http.Client{Jar: jar}, t: t}
	b.page = readBody(t)(b.Get(address))
	return b
}

func (b *formBrowser) submit(address string, fields url.Values) {
	b.t.Helper()
	for _, field := range regexp.MustCompile(`type="hidden" name="(\w+)" value="([^"]*)"`).FindAllStringSubmatch(b.page, -1) {
		if !fields.Has(field[1]) {
			fields.Set(field[1], html.UnescapeString(field[2]))
		}
	}
	b.page = readBody(b.t)(b.PostForm(address, fields))
}

func (b *formBrowser) readChallenge() []byte {
	b.t.Helper()
	found := regexp.MustCompile(`"challenge":"([\w-]+)"`).FindStringSubmatch(html.UnescapeString(b.page))
	if found == nil {
		b.t.Fatalf("no passkey is asked for on:\n%s", b.page)
	}
	challenge, err := base64.RawURLEncoding.DecodeString(found[1])
	rig.Check(b.t, err)
	return challenge
}

func readBody(t *testing.T) func(*http.Response, error) string {
	return func(answer *http.Response, err error) string {
		t.Helper()
		rig.Check(t, err)
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		rig.Check(t, err)
		return string(body)
	}
}
