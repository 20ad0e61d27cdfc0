//go:build e2e

package e2e

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"strongroom.internal/tests/rig"
)

func TestSessionsOutliveAPortalAndALeaderAndEndAtAll(t *testing.T) {
	x := rig.Power(t).Tenant(t)
	settings := fmt.Sprintf("url = %q\n%s%s[[oidc.clients]]\nid = \"app\"\nredirect_uris = [%q]\nsecret_file = \"secret\"\nask_password = true",
		oidcIssuer, rig.StartDirectory(t, "ann").Table(), rig.OIDC(t), oidcBack)
	killed, rp := x.Portal(settings), relyingParty{T: t, x: x, one: x.Portal(settings), two: x.Portal(settings)}
	seed, v := x.Named("ann").Import(), rp.visitor()
	v.web.CheckRedirect = nil // all requests are forms, which the portal doesn't redirect to a client
	password := "user=ann&password=" + url.QueryEscape(rig.Password)
	v.open(killed, formOf(codeRequest("ann")), `name="password"`)
	v.post(killed.URL+"/oidc/password", password, promptPage)
	v.post(killed.URL+"/step/code", "code="+rig.TOTP(t, seed, time.Now()), backPage)
	v.post(killed.URL+"/", password, promptPage)
	v.post(killed.URL+"/step/code", "code="+rig.TOTP(t, seed, time.Now().Add(30*time.Second)), "Sign out everywhere")

	killed.Kill()
	x.Rack.KillLeader(t)
	defer x.Rack.Heal(t)
	if answer := rp.exchange(rp.one, backIn(v.open(rp.two, formOf(codeRequest("ann")), backPage))); answer["id_token"] == nil {
		t.Fatalf("without the first portal and the leader, the session gets %v", answer)
	}

	a, err := x.Client(t).GetAccount(t.Context(), "ann")
	rig.Check(t, err)
	v.post(rp.one.URL+"/end-session", "session="+a.Sessions[0].ID, "The session has ended")
	v.open(rp.two, formOf(codeRequest("ann")), `name="password"`)

	shown, err := x.Rack.RunAs(t.Context(), x.Frontend, "", "account", "get", "ann")
	if err != nil || !strings.Contains(shown, a.Sessions[1].ID) {
		t.Errorf("the command line shows %s, %v", shown, err)
	}
	_, err = x.Rack.RunAs(t.Context(), x.Rack.Rack.Operator(), "", "account", "end-session", "ann", a.Sessions[1].ID, "--tenant", x.Name)
	rig.Check(t, err)
	v.post(rp.two.URL+"/change", "", "Your session has ended")
}
