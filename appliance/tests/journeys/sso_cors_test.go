package journeys

import (
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"testing"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// browserClientTables has two applications that run in a browser. Nothing is sent to their addresses.
const browserClientTables = `[[oidc.clients]]
id = "board"
ask_password = true
public = true
redirect_uris = ["https://Board.acme.example:443/back"]
[[oidc.clients]]
id = "notes"
ask_password = true
public = true
redirect_uris = ["https://notes.acme.example/back", "http://127.0.0.1/back", "com.example.notes:/back"]
`

func TestCORSSharesTokensOnlyWithTheirClientsOrigins(t *testing.T) {
	t.Parallel()
	const board, notes = "https://board.acme.example", "https://notes.acme.example"
	s := site.Start(t, site.Config{PortalTables: func(*rig.Directory) string { return browserClientTables }})
	expect := func(call site.BackChannelCall, status int, reader string) site.JSONAnswer {
		t.Helper()
		answer := s.CallBackChannel(call)
		allowsCookies := answer.Header.Get("Access-Control-Allow-Credentials") != ""
		if answer.Status != status || answer.Header.Get("Access-Control-Allow-Origin") != reader || allowsCookies {
			t.Errorf("%s from %q: want %d for %q, got %d with %v",
				call.Path, call.Origin, status, reader, answer.Status, answer.Header)
		}
		return answer
	}

	for _, path := range []string{"/.well-known/openid-configuration", "/oidc/keys"} {
		expect(site.BackChannelCall{Path: path, Origin: "https://other.example"}, http.StatusOK, "*")
	}
	for origin, reader := range map[string]string{
		board:                       board,
		"http://127.0.0.1:5173":     "http://127.0.0.1:5173",
		"http://localhost:5173":     "",
		"http://board.acme.example": "",
		board + ":8443":             "",
		board + ".other.example":    "",
		"https://wiki.acme.example": "", // its client has a secret
		"com.example.notes://":      "",
		"null":                      "",
	} {
		for _, path := range []string{"/oidc/token", "/oidc/userinfo"} {
			expect(site.BackChannelCall{Method: http.MethodOptions, Path: path, Origin: origin}, http.StatusNoContent, reader)
		}
		expect(site.BackChannelCall{Path: "/oidc/userinfo", Bearer: "expired", Origin: origin}, http.StatusUnauthorized, reader)
	}

	app, _ := s.EnrolApp(s.Invite("ann"))
	challenge := sha256.Sum256([]byte(site.CodeVerifier))
	request := site.Fields{
		"redirect_uri":          "https://Board.acme.example:443/back",
		"code_challenge":        base64.RawURLEncoding.EncodeToString(challenge[:]),
		"code_challenge_method": "S256",
	}
	for origin, reader := range map[string]string{board: board, notes: ""} {
		last := s.NewBrowser().Authorise("board", request).EnterSSOPassword("ann").EnterCode(app.NextCode())
		form := site.NewTokenRequest(last.ReadRedirect().Get("code"))
		form.Set("client_id", "board")
		form.Set("redirect_uri", request["redirect_uri"])
		redeem := site.BackChannelCall{Path: "/oidc/token", Form: form, Origin: origin}
		expect(redeem, http.StatusBadRequest, reader)

		form.Set("code_verifier", site.CodeVerifier)
		token := expect(redeem, http.StatusOK, reader).ReadText("access_token")
		expect(site.BackChannelCall{Path: "/oidc/userinfo", Bearer: token, Origin: origin}, http.StatusOK, reader)
	}
}
