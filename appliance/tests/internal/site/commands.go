package site

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/api/typed"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/connect/pam"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/tests/rig"
)

// optionalLDAPTable is for the connectors that check no password.
func (s *Site) optionalLDAPTable() string {
	if !s.Config.Company {
		return ""
	}
	return s.LDAPTable()
}

// AskPAM runs `strongroom connect pam` with a code or an app password, and returns its verdict. table may be empty.
func (s *Site) AskPAM(table, name, text string) string {
	s.T.Helper()
	verdict, _ := s.AskPAMWithCause(table, name, text)
	return verdict
}

// AskPAMWithCause is AskPAM, and also returns what the module would log.
func (s *Site) AskPAMWithCause(table, name, text string) (verdict string, cause error) {
	s.T.Helper()
	path := rig.Write(s.T, filepath.Join(s.T.TempDir(), "pam.toml"), table)
	var out strings.Builder
	login := &pam.Login{
		Terminal: &term.Terminal{In: strings.NewReader(text + "\n"), Out: &out, Err: &strings.Builder{}},
		Prompt:   client.Prompt{Account: name, Service: "login"},
		Accepts:  []string{"code", "app_password"},
		Connect:  func() (*client.Client, error) { return s.Node.NewClient("tenant/" + Tenant + "/verifier/pam"), nil },

		ReadDirectory: func() (*directory.Directory, error) { return connect.ReadClientDirectory(path) },
		ReadNameRules: func() (typed.NameRules, error) { return connect.ReadClientNameRules(path) },
	}
	err := login.Run(s.T.Context())
	verdict = strings.TrimSpace(strings.TrimPrefix(out.String(), "code?"))
	if verdict == "" {
		s.T.Fatalf("PAM has no verdict: %v", err)
	}
	return verdict, err
}

// StartLemonLDAP returns a function that reports whether a name and a code get in.
func (s *Site) StartLemonLDAP(table string) func(name, code string) bool {
	s.T.Helper()
	address := rig.FreeAddress(s.T)
	s.StartConnector(connect.LemonLDAP,
		"verifier", fmt.Sprintf("listen = %q\nsecret_file = 'secret'\nservice = 'sso'\n%s", address, table))
	rig.AwaitPort(s.T, address)
	s.T.Cleanup(s.Web.CloseIdleConnections)
	call := func(path, name, code string) bool {
		s.T.Helper()
		body := strings.NewReader(fmt.Sprintf(`{"user":%q,"code":%q}`, name, code))
		response, err := s.Web.Post("http://portal:"+rig.Secret+"@"+address+path, "application/json", body)
		rig.Check(s.T, err)
		defer response.Body.Close()
		var answer struct{ Result bool }
		if err := json.NewDecoder(response.Body).Decode(&answer); err != nil || response.StatusCode != http.StatusOK {
			s.T.Fatalf("LemonLDAP::NG gets %s, %v", response.Status, err)
		}
		return answer.Result
	}
	return func(name, code string) bool { return call("/begin", name, "") && call("/verify", name, code) }
}
