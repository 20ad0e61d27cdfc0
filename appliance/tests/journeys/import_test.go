package journeys

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func startSiteForImports(t *testing.T) *site.Site {
	t.Helper()
	return site.Start(t, site.Config{Policy: func(p *wire.Policy) { p.AllowImport, p.AllowTwoStepImport = true, true }})
}

// importFile runs `strongroom account import --create-accounts`, and returns what it says.
func importFile(s *site.Site, content string, isTwoStep bool) string {
	s.T.Helper()
	var said strings.Builder
	const identity = "tenant/" + site.Tenant + "/frontend/importer"
	run := &bulk.FileImport{
		Terminal: &term.Terminal{In: strings.NewReader(content), Out: io.Discard, Err: &said},
		Path:     "-", FileFormat: "auto", Create: true, TwoStep: isTwoStep, Timeout: rig.Patience,
		JournalFile: s.T.TempDir() + "/journal",
		Connect: func() (bulk.Connection, error) {
			credentials := s.Node.IssueCredentials(identity)
			config, err := credentials.TLS()
			return bulk.Connection{Cluster: s.Node.NewClient(identity), TLS: config, Credentials: credentials}, err
		},
	}
	rig.Check(s.T, run.Run(s.T.Context()))
	return said.String()
}

func expectSMSToSignIn(s *site.Site, name string) {
	s.T.Helper()
	var challenge site.RADIUSReply
	code := s.ReceiveCode(site.AnnsNumber, func() { challenge = s.BeginVPN(name) })
	if reply := challenge.EnterCode(code); !reply.IsAccept() {
		s.T.Errorf("RADIUS answers %v", reply)
	}

	browser := s.NewBrowser()
	page := browser.EnterPassword(name)
	code = s.ReceiveCode(site.AnnsNumber, func() { page = page.Submit("/step/send", site.Fields{"channel": "text"}) })
	if page = page.EnterCode(code); !browser.IsSignedIn() {
		s.T.Errorf("the portal shows %v", page)
	}
}

const phoneTable = "account,type,number\nann,office,+41445550100\nann,mobile," + site.AnnsNumber + "\n"

func TestImportedNumberSignsInAtThePortalAndByRADIUS(t *testing.T) {
	t.Parallel()
	s := startSiteForImports(t)

	if said := importFile(s, phoneTable, false); !strings.Contains(said, `"office"`) {
		t.Errorf("the import doesn't name the office line:\n%s", said)
	}
	expectSMSToSignIn(s, "ann")
	if said := importFile(s, phoneTable, false); !strings.Contains(said, "0 imported, 1 imported before") {
		t.Errorf("a second run says:\n%s", said)
	}
}

func TestImportedTwoStepSignsInAfterItsConversion(t *testing.T) {
	t.Parallel()
	s := startSiteForImports(t)

	if said := importFile(s, phoneTable, true); !strings.Contains(said, "not at the portal, RADIUS or PAM") {
		t.Errorf("the import doesn't say where these users can't sign in:\n%s", said)
	}
	s.RequireDone(s.Frontend.ImportPhones(t.Context(), "ann", wire.PhoneImport{}))
	expectSMSToSignIn(s, "ann")
}

func TestImportedTokenSignsInAtThePortalAndByRADIUS(t *testing.T) {
	t.Parallel()
	const seed = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ"
	for row, arguments := range map[string]string{
		"hotp,SHA1,6,,0":    "--hotp -w 1",
		"hotp,SHA1,8,,5":    "--hotp -d 8 -c 5 -w 1",
		"totp,SHA1,6,30,":   "--totp -w 1",
		"totp,SHA256,7,60,": "--totp=sha256 -d 7 -s 60 -w 1",
		"totp,SHA512,8,30,": "--totp=sha512 -d 8 -w 1",
	} {
		t.Run(row, func(t *testing.T) {
			t.Parallel()
			s := startSiteForImports(t)
			importFile(s, "account,secret,mode,hash,digits,period,counter\nann,"+seed+","+row+"\n", false)
			codes := strings.Fields(rig.Shell(t, "", fmt.Sprintf("oathtool %s -N @%d -b %s", arguments, s.Clock.Now().Unix(), seed)))

			if reply := s.BeginVPN("ann").EnterCode(codes[0]); !reply.IsAccept() {
				t.Errorf("RADIUS answers %v", reply)
			}
			if !s.SignInWithCode("ann", codes[1]).IsSignedIn() {
				t.Error("the portal refuses the next code")
			}
		})
	}
}
