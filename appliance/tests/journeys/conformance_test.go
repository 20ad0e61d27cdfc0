package journeys

import (
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// TestOpenIDBasicAndConfigPlans follows OIDCCBasicTestPlan and OIDCCConfigTestPlan of the OpenID Foundation's conformance suite
// (github.com/openid-certification/conformance-suite, commit 12f2a4dac). The subtests have the names of its modules,
// without "oidcc-". "Conformance" in appliance/internal/portal/oidc/DESIGN.md lists where the provider differs.
func TestOpenIDBasicAndConfigPlans(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{PortalTables: site.OrdinaryClientTables})
	app, _ := s.EnrolApp(s.Invite("ann"))
	run := func(name string, check func(relyingPartyRun)) {
		t.Run(name, func(sub *testing.T) {
			s.T = sub
			defer func() { s.T = t }()
			check(relyingPartyRun{T: sub, site: s, user: &site.SSOUser{Browser: s.NewBrowser(), Login: "ann", App: app}})
		})
	}
	for name, check := range conformanceModules {
		run(name, check)
	}
	for name, parameters := range parametersThatMustSucceed {
		run(name, func(r relyingPartyRun) { r.signIn(parameters) })
	}
}

var parametersThatMustSucceed = map[string]site.Fields{
	"ensure-request-without-nonce-succeeds-for-code-flow": {"nonce": ""},
	"ensure-request-with-unknown-parameter-succeeds":      {"extra": "foobar"},

	"scope-address":  {"scope": "openid address"},
	"scope-phone":    {"scope": "openid phone"},
	"scope-all":      {"scope": "openid email phone address profile"},
	"display-page":   {"display": "page"},
	"display-popup":  {"display": "popup"},
	"login-hint":     {"login_hint": "buffy@localhost"},
	"ui-locales":     {"ui_locales": "se"},
	"claims-locales": {"claims_locales": "se"},
}

// relyingPartyRun is one module's client, with a browser that has no cookies yet.
type relyingPartyRun struct {
	*testing.T
	site *site.Site
	user *site.SSOUser
}

func (r relyingPartyRun) require(holds bool, format string, arguments ...any) {
	r.Helper()
	if !holds {
		r.Fatalf(format, arguments...)
	}
}

// SignIn demands the pages for the password and the code.
func (r relyingPartyRun) signIn(parameters site.Fields) site.Tokens {
	r.Helper()
	return r.finishFlow(r.user.SignInAgain(r.user.Authorise(site.ChatClient, parameters)), parameters)
}

// finishFlow makes the checks that the suite makes in every flow that succeeds.
func (r relyingPartyRun) finishFlow(last *site.Page, parameters site.Fields) site.Tokens {
	r.Helper()
	sent, back := site.NewAuthorisation(site.ChatClient, parameters), last.ReadRedirect()
	r.require(back.Get("state") == sent.Get("state") && back.Get("iss") == r.site.PortalURL &&
		len(back.Get("code")) >= 22, "the callback has %v", back)
	answer := r.site.RequestTokens(site.ChatClient, back.Get("code"))
	got := r.site.VerifyTokens(answer)
	r.require(answer.ReadText("token_type") == "Bearer" && answer.Values["expires_in"] != nil &&
		answer.Values["refresh_token"] == nil, "tokens: %v", answer)
	r.require(answer.Header.Get("Cache-Control") == "no-store" &&
		answer.Header.Get("Content-Type") == "application/json", "headers: %v", answer.Header)
	nonce, _ := got.Claims["nonce"].(string)
	r.require(got.Claims["iss"] == r.site.PortalURL && got.Claims["aud"] == site.ChatClient &&
		nonce == sent.Get("nonce"), "claims: %v", got.Claims)
	now := time.Now()
	r.require(readTime(got, "exp").After(now) && !readTime(got, "iat").After(now) &&
		now.Sub(readTime(got, "auth_time")) < 5*time.Minute, "times: %v", got.Claims)
	r.requireSubject(r.site.AskUserinfo(got.Access), got)
	return got
}

func readTime(t site.Tokens, claim string) time.Time {
	seconds, _ := t.Claims[claim].(float64)
	return time.Unix(int64(seconds), 0)
}

func (r relyingPartyRun) requireSubject(userinfo site.JSONAnswer, of site.Tokens) {
	r.Helper()
	r.require(userinfo.Status == http.StatusOK && userinfo.ReadText("sub") == of.Claims["sub"] &&
		userinfo.ReadText("sub") != "", "userinfo: %v", userinfo)
}

func (r relyingPartyRun) requireError(parameters site.Fields, want string) {
	r.Helper()
	back := r.user.Authorise(site.ChatClient, parameters).ReadRedirect()
	r.require(back.Get("error") == want && back.Get("state") == "a state" && !back.Has("code"),
		"the callback has %v, want %s", back, want)
}

func (r relyingPartyRun) requireErrorPage(parameters site.Fields) {
	r.Helper()
	p := r.user.Authorise(site.ChatClient, parameters).RequireText("redirect_uri")
	r.require(len(p.ReadRedirect()) == 0, "the page leads on with %v", p.ReadRedirect())
}

// requireSameSignIn demands that no page is shown.
func (r relyingPartyRun) requireSameSignIn(first site.Tokens, parameters site.Fields) {
	r.Helper()
	answer := r.user.Authorise(site.ChatClient, parameters)
	r.require(answer.Status == http.StatusSeeOther, "the answer is %v", answer)
	second := r.finishFlow(answer, parameters)
	r.require(second.Claims["sub"] == first.Claims["sub"] && second.Claims["auth_time"] == first.Claims["auth_time"],
		"%v, then %v", first.Claims, second.Claims)
}

func (r relyingPartyRun) requireSecondSignIn(parameters site.Fields, wait time.Duration) {
	r.Helper()
	first := readTime(r.signIn(nil), "auth_time")
	site.AwaitNextSecond(r, first.Add(wait))
	second := readTime(r.signIn(parameters), "auth_time")
	r.require(second.After(first), "auth_time is %v, then %v", first, second)
}

func (r relyingPartyRun) requireUserinfo(parameters site.Fields, want, unwanted string) {
	r.Helper()
	claims := r.site.AskUserinfo(r.signIn(parameters).Access).Values
	r.require(claims[want] != nil && claims[unwanted] == nil, "userinfo has %v; want %s, and no %s", claims, want, unwanted)
}

// useCodeTwice returns the access token of the first use.
func (r relyingPartyRun) useCodeTwice() string {
	r.Helper()
	last := r.user.SignInAgain(r.user.Authorise(site.ChatClient))
	first := r.finishFlow(last, nil)
	second := r.site.RequestTokens(site.ChatClient, last.ReadRedirect().Get("code"))
	r.require(second.Status == http.StatusBadRequest && second.ReadText("error") == "invalid_grant",
		"the second use gets %v", second)
	return first.Access
}

// unsignedRequestObject has the header {"alg":"none"}, and the right redirect_uri.
var unsignedRequestObject = "eyJhbGciOiJub25lIn0." +
	base64.RawURLEncoding.EncodeToString([]byte(`{"redirect_uri":"`+site.RedirectURI+`"}`)) + "."

var conformanceModules = map[string]func(relyingPartyRun){
	"server": func(r relyingPartyRun) { // and idtoken-signature and userinfo-get, which finishFlow covers
		claims := r.signIn(nil).Claims
		r.require(claims["name"] == nil && claims["email"] == nil && claims["preferred_username"] == nil,
			"without a scope: %v", claims)
	},
	"response-type-missing": func(r relyingPartyRun) {
		r.requireError(site.Fields{"response_type": ""}, "unsupported_response_type")
	},
	"userinfo-post-header": func(r relyingPartyRun) {
		got := r.signIn(nil)
		r.requireSubject(r.site.CallBackChannel(
			site.BackChannelCall{Path: "/oidc/userinfo", Form: url.Values{}, Bearer: got.Access}), got)
	},
	"userinfo-post-body": func(r relyingPartyRun) {
		got := r.signIn(nil)
		r.requireSubject(r.site.CallBackChannel(
			site.BackChannelCall{Path: "/oidc/userinfo", Form: url.Values{"access_token": {got.Access}}}), got)
	},
	"scope-profile": func(r relyingPartyRun) { r.requireUserinfo(site.Fields{"scope": "openid profile"}, "name", "email") },
	"scope-email":   func(r relyingPartyRun) { r.requireUserinfo(site.Fields{"scope": "openid email"}, "email", "name") },
	"alternate-happy-flow": func(r relyingPartyRun) {
		r.requireUserinfo(site.Fields{"scope": "email openid"}, "email_verified", "name")
	},
	"claims-essential": func(r relyingPartyRun) {
		r.requireUserinfo(site.Fields{"claims": `{"userinfo":{"name":{"essential":true}}}`}, "name", "email")
	},
	"prompt-login":              func(r relyingPartyRun) { r.requireSecondSignIn(site.Fields{"prompt": "login"}, 0) },
	"prompt-none-not-logged-in": func(r relyingPartyRun) { r.requireError(site.Fields{"prompt": "none"}, "login_required") },
	"prompt-none-logged-in":     func(r relyingPartyRun) { r.requireSameSignIn(r.signIn(nil), site.Fields{"prompt": "none"}) },
	"max-age-1":                 func(r relyingPartyRun) { r.requireSecondSignIn(site.Fields{"max_age": "1"}, time.Second) },
	"max-age-10000": func(r relyingPartyRun) {
		r.requireSameSignIn(r.signIn(site.Fields{"max_age": "15000"}), site.Fields{"max_age": "10000"})
	},
	"id-token-hint": func(r relyingPartyRun) {
		first := r.signIn(nil)
		r.requireSameSignIn(first, site.Fields{"prompt": "none", "id_token_hint": first.ID})
	},
	"ensure-request-with-acr-values-succeeds": func(r relyingPartyRun) {
		acr := r.signIn(site.Fields{"acr_values": "knowledgeorpossession possession"}).Claims["acr"]
		r.require(acr == "knowledgeorpossession", "acr is %v", acr)
	},
	"codereuse": func(r relyingPartyRun) { r.useCodeTwice() },
	"codereuse-30seconds": func(r relyingPartyRun) { // without the wait
		answer := r.site.AskUserinfo(r.useCodeTwice())
		r.require(answer.Status == http.StatusUnauthorized, "the first access token gets %v", answer)
	},
	"ensure-registered-redirect-uri": func(r relyingPartyRun) {
		r.requireErrorPage(site.Fields{"redirect_uri": site.RedirectURI + "/more"})
	},
	"ensure-request-object-with-redirect-uri": func(r relyingPartyRun) {
		r.requireErrorPage(site.Fields{"redirect_uri": site.RedirectURI + "_invalid", "request": unsignedRequestObject})
	},
	"unsigned-request-object-supported-correctly-or-rejected-as-unsupported": func(r relyingPartyRun) {
		r.requireError(site.Fields{"request": unsignedRequestObject}, "request_not_supported")
	},
	"request-uri-unsigned-supported-correctly-or-rejected-as-unsupported": func(r relyingPartyRun) {
		r.requireError(site.Fields{"request_uri": r.site.PortalURL + "/request.jwt"}, "request_uri_not_supported")
	},
	"ensure-post-request-succeeds": func(r relyingPartyRun) {
		first := r.user.Post("/oidc/authorize", site.NewAuthorisation(site.ChatClient)).Submit("/oidc/prompt", nil)
		r.finishFlow(r.user.SignInAgain(first), nil)
	},
	"server-client-secret-post": func(r relyingPartyRun) {
		form := site.NewTokenRequest(r.user.SignInAgain(r.user.Authorise(site.ChatClient)).ReadRedirect().Get("code"))
		form.Set("client_id", site.ChatClient)
		form.Set("client_secret", rig.Secret)
		r.site.VerifyTokens(r.site.CallBackChannel(site.BackChannelCall{Path: "/oidc/token", Form: form}))
	},
	"ensure-request-with-valid-pkce-succeeds": func(r relyingPartyRun) {
		sum := sha256.Sum256([]byte(site.CodeVerifier))
		pkce := site.Fields{"code_challenge": base64.RawURLEncoding.EncodeToString(sum[:]), "code_challenge_method": "S256"}
		code := r.user.SignInAgain(r.user.Authorise(site.ChatClient, pkce)).ReadRedirect().Get("code")
		r.require(r.site.RequestTokens(site.ChatClient, code).ReadText("error") == "invalid_grant",
			"the code works without its verifier")
		form := site.NewTokenRequest(code)
		form.Set("code_verifier", site.CodeVerifier)
		r.site.VerifyTokens(r.site.CallBackChannel(site.BackChannelCall{
			Path: "/oidc/token", Client: site.ChatClient, Form: form,
		}))
	},
	"discovery-endpoint-verification": checkDiscovery,
}

func checkDiscovery(r relyingPartyRun) {
	metadata := r.site.CallBackChannel(site.BackChannelCall{Path: "/.well-known/openid-configuration"})
	r.require(metadata.Header.Get("Content-Type") == "application/json" &&
		metadata.ReadText("issuer") == r.site.PortalURL, "discovery: %v", metadata)
	for _, name := range []string{
		"authorization_endpoint", "token_endpoint", "userinfo_endpoint", "end_session_endpoint", "jwks_uri",
	} {
		r.require(strings.HasPrefix(metadata.ReadText(name), r.site.PortalURL+"/"), "%s is %v", name, metadata.Values[name])
	}
	for name, want := range map[string]string{
		"response_types_supported": "code", "subject_types_supported": "public", "id_token_signing_alg_values_supported": "RS256",
		"scopes_supported": "openid", "claims_supported": "sub",
		"grant_types_supported": "authorization_code", "code_challenge_methods_supported": "S256",
	} {
		values, _ := metadata.Values[name].([]any)
		r.require(slices.Contains(values, any(want)), "%s is %v", name, values)
	}
	keys := r.site.FetchTokenKeys().Keys
	r.require(len(keys) == 1 && keys[0].IsPublic() && keys[0].Valid() && keys[0].KeyID != "", "the keys are %v", keys)
}
