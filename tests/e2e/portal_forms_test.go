//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// formFiller sends a portal's forms. It keeps the hidden fields that it has seen last.
type formFiller struct {
	t      *testing.T
	web    *http.Client
	hidden url.Values
}

var portalField = regexp.MustCompile(`type="hidden" name="(csrf|flow|phone)" value="([^"]*)"`)

func newFormFiller(t *testing.T, portal rig.Portal) formFiller {
	jar, _ := cookiejar.New(nil)
	f := formFiller{t, &http.Client{Jar: jar}, url.Values{}}
	f.read(f.web.Get(portal.URL))
	return f
}

func (f formFiller) read(answer *http.Response, err error) string {
	f.t.Helper()
	rig.Check(f.t, err)
	defer answer.Body.Close()
	page, err := io.ReadAll(answer.Body)
	rig.Check(f.t, err)
	for _, field := range portalField.FindAllStringSubmatch(string(page), -1) {
		f.hidden.Set(field[1], html.UnescapeString(field[2]))
	}
	return html.UnescapeString(string(page))
}

func (f formFiller) post(to, fields, want string) (page string) {
	f.t.Helper()
	page = f.read(f.web.Post(to, "application/x-www-form-urlencoded", strings.NewReader(fields+"&key=same&"+f.hidden.Encode())))
	if !strings.Contains(page, want) {
		f.t.Fatalf("%s lacks %q:\n%s", to, want, page)
	}
	return page
}

func TestPortalFormsWorkOnceAndInOneBrowser(t *testing.T) {
	x := rig.Power(t).Tenant(t)
	ldap := rig.StartDirectory(t, "ann", "bob").Table()
	one, two := x.Portal("strip_domains = [\"ACME\"]\n"+ldap), x.Portal("enrol_with_password = true\n"+ldap)
	one.Shows("/readyz", "ready")
	ann := x.Named("ann")
	seed := ann.Import()
	phone := ann.Phone("+41445550167")
	password := "&password=" + url.QueryEscape(rig.Password)
	f, stranger := newFormFiller(t, one), newFormFiller(t, one)

	f.post(one.URL, "user=ann&password=wrong", "don't go together")
	f.post(one.URL, "csrf=wrong&user=ann"+password, "That form wasn't accepted")
	f.post(one.URL+"/change", "do=add-app", "Your session has ended")
	for range 10 { // closed windows lock nobody out
		newFormFiller(t, two).post(two.URL, "user=ann"+password, "Enter your code")
	}
	f.post(two.URL, "user=ACME%5CAnn"+password, "don't go together")
	f.post(one.URL, "user=ACME%5CAnn"+password, "Enter your code")
	code := "code=" + rig.TOTP(t, seed, time.Now())
	stranger.hidden["flow"] = f.hidden["flow"]
	stranger.post(one.URL+"/step/code", code, "This sign-in is over")
	f.post(one.URL+"/step/code", "code=my+password", "Type the digits")
	if n := ann.Read(0).Failures; n != 0 {
		t.Errorf("%d attempts were charged", n)
	}
	f.post(one.URL+"/step/code", code, "Signed in as")
	f.post(two.URL+"/step/code", code, "This sign-in is over")
	f.post(two.URL+"/change", "do=suspend", "That is no longer there")
	f.post(two.URL+"/change", "do=add-phone&number=555", "with its country code")

	f.post(one.URL, "user=ann"+password, "Enter your code")
	rig.Eventually(t, func(context.Context) error { // until the phone may get another code
		page := f.read(f.web.PostForm(two.URL+"/step/send", url.Values{
			"csrf": f.hidden["csrf"], "flow": f.hidden["flow"], "phone": f.hidden["phone"], "channel": {wire.ChannelVoice},
		}))
		if !strings.Contains(page, "requested a code") {
			return errors.New(page)
		}
		return nil
	})
	x.Policy(func(p *wire.Policy) { p.SendCooldownSeconds = 60 })
	contains(t, "the page", f.post(one.URL+"/step/send", "key=another&channel="+wire.ChannelText, "No new code was sent"), "may still work")
	call := x.Messages.Await(func(m wire.Message) bool { return m.Data.Channel == wire.ChannelVoice })
	f.post(one.URL+"/step/code", "code="+rig.CodeIn(t, call), "Signed in as")
	one.Await("method=(tel)")
	f.post(two.URL+"/change", "do=suspend&sure=yes&id="+phone, "Your session has ended")

	device := ann.Device()
	f.post(one.URL, "user=ann"+password, "Choose Allow on one of your trusted devices")
	newest := slices.MaxFunc(ann.Read(0).SignIns, func(x, y wire.SignIn) int { return x.BegunAt.Compare(y.BegunAt) })
	f.post(two.URL+"/step/code", "code="+device.Allowed(0, &newest), "Trusted device")

	stranger.post(one.URL, "user=bob"+password, "You have no second factor yet")
	stranger.post(two.URL, "user=bob"+password, "Scan this with your app")
}

func TestPortalServesTLSAndItsLogo(t *testing.T) {
	dir := t.TempDir()
	rig.Certificate(t, dir)
	logo := rig.Write(t, dir+"/logo.svg", `<svg xmlns="http://www.w3.org/2000/svg"/>`)
	p := rig.Power(t).Tenant(t).Portal(fmt.Sprintf("tls_cert_file = %q\ntls_key_file = %q\nlogo_file = %q", dir+"/tls.pem", dir+"/tls.key", logo))
	said := rig.Shell(t, dir, fmt.Sprintf("curl -sSi --noproxy '*' --cacert tls.pem https://%s/ https://%[1]s/logo", p.Address()))
	for _, want := range []string{"open the link in your invitation", `<img src="/logo"`, "Content-Type: image/svg+xml", "sandbox"} {
		if !strings.Contains(said, want) {
			t.Errorf("%q is not in:\n%s", want, said)
		}
	}
}
