package connect

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/portal/oidc"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/tpm"
	"strongroom.internal/tests/rig"
)

const wikiTable = `[[oidc.clients]]
id = "wiki"
redirect_uris = ["https://wiki.acme.example/back"]
secret_file = "secret"
`

// checkedPortal is a folder with a portal's files. Its url serves the folder "public" in it.
type checkedPortal struct {
	t        *testing.T
	dir, url string
}

func newCheckedPortal(t *testing.T) checkedPortal {
	dir := t.TempDir()
	rig.Shell(t, dir, `umask 077; mkdir -p web public/oidc; openssl rand -hex 32 >secret
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a -keyout web/key.pem -out web/cert.pem
cp web/cert.pem web/authority.pem`)
	server := httptest.NewServer(http.FileServer(http.Dir(filepath.Join(dir, "public"))))
	t.Cleanup(server.Close)
	return checkedPortal{t: t, dir: dir, url: server.URL}
}

func (p checkedPortal) check(tables string, trial Trial) (_ *TrialResult, warnings string, _ error) {
	trial.Config = rig.Write(p.t, filepath.Join(p.dir, "portal.toml"), fmt.Sprintf(`url = %q
listen = %q
nodes = [%[2]q]
company = "ACME"
help = "the help desk"
secret_file = "secret"
credentials = "web"
%s`, p.url, strings.TrimPrefix(p.url, "http://"), tables))
	var log bytes.Buffer
	result, err := Portal.Try(p.t.Context(), trial, hclog.New(&hclog.LoggerOptions{Output: &log}))
	if result != nil && result.OK == NotChecked { // this portal has no cluster
		if code := term.ExitCode(err); code != term.ExitNotChecked {
			p.t.Errorf("a check without a verdict exits with %d", code)
		}
		err = nil
	}
	return result, log.String(), err
}

func requireErrorWith(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("the error is %v, want one with %q", err, text)
	}
}

func TestPortalCheckMeasuresTheModule(t *testing.T) {
	t.Parallel()
	p, module := newCheckedPortal(t), rig.NewPortalModule(t, firmwaresim.TPM)
	tables := module.Table + wikiTable
	_, _, err := p.check(tables, Trial{})
	requireErrorWith(t, err, "`strongroom connect portal key` makes one")
	before, err := FindPortalKeyFile(module.Config)
	rig.Check(t, err)
	key, err := MakePortalKey(PortalKeyRequest{Config: module.Config})
	rig.Check(t, err)
	if after, err := FindPortalKeyFile(module.Config); err != nil || before != "" || after != key.File {
		t.Errorf("the module's file is %q, and then %q, %v", before, after, err)
	}
	result, warnings, err := p.check(tables, Trial{})
	if rig.Check(t, err); result.TokensPerSecond <= 0 || result.People <= 0 || strings.Contains(warnings, "token_keys_file") {
		t.Errorf("check gives %+v, and warns %s", result, warnings)
	}
	var printed strings.Builder
	rig.Check(t, (&term.Terminal{Out: &printed}).Print(result))
	for _, name := range []string{"secret_fingerprint", "token_keys_fingerprint", "tokens_per_second"} {
		if !strings.Contains(printed.String(), "\n"+name+" ") {
			t.Errorf("check doesn't print %s:\n%s", name, &printed)
		}
	}

	rig.Write(t, module.PINFile, rig.Secret)
	_, _, err = p.check(tables, Trial{})
	requireErrorWith(t, err, "refused the PIN")
	_, err = MakePortalKey(PortalKeyRequest{Config: module.Config})
	requireErrorWith(t, err, "refused the PIN")

	module.TPM.PullPower(t)
	_, _, err = p.check(tables, Trial{})
	requireErrorWith(t, err, "the module is gone")
	_, _, err = p.check(tables, Trial{Offline: true})
	rig.Check(t, err)
}

func TestCheckSaysWhatItHasNotChecked(t *testing.T) {
	t.Parallel()
	p := newCheckedPortal(t)
	smtp := fmt.Sprintf("[smtp]\nurl = 'smtp%s'\nfrom = '2fa@acme.example'", strings.TrimPrefix(p.url, "http"))

	for isOffline, want := range map[bool]string{false: "the cluster, the mail server", true: "all servers"} {
		result, warnings, err := p.check(smtp, Trial{Offline: isOffline})
		rig.Check(t, err)

		var printed strings.Builder
		rig.Check(t, (&term.Terminal{Out: &printed}).Print(result))
		hasWarned := strings.Contains(warnings, "until the cluster answers")
		if (result.OK == FilesAreGood) != isOffline || !strings.Contains(printed.String(), want) || hasWarned == isOffline {
			t.Errorf("offline %t: check prints:\n%s%s", isOffline, &printed, warnings)
		}

		rig.Check(t, (&term.Terminal{Out: &printed, Format: "json"}).Print(result))
		if text := printed.String(); !strings.Contains(text, "not_checked") || strings.Contains(text, `"ok": true`) != isOffline {
			t.Errorf("offline %t: the text and the JSON are:\n%s", isOffline, text)
		}
	}
}

func TestPortalCheckShowsWhatDiffersBetweenPortals(t *testing.T) {
	p, tables := newCheckedPortal(t), "[oidc]\ntoken_keys_file = \"tokens.pem\"\n"+wikiTable
	source := oidc.KeySource{File: filepath.Join(p.dir, "tokens.pem")}
	_, err := oidc.PlanKey(source.File, time.Now())
	rig.Check(t, err)
	keys, err := source.Open(hclog.NewNullLogger())
	rig.Check(t, err)
	published, err := json.Marshal(keys.Set(time.Now()))
	rig.Check(t, err)
	rig.Write(t, filepath.Join(p.dir, "public", oidc.KeysPath), string(published))
	first, warnings, err := p.check(tables, Trial{})
	if rig.Check(t, err); !strings.Contains(warnings, "a copy of this file signs anybody") ||
		strings.Count(warnings, "[WARN]  oidc") != 1 {
		t.Errorf("about [oidc], check must warn only of the file: %s", warnings)
	}

	rig.Write(t, filepath.Join(p.dir, "public", oidc.KeysPath), `{"keys": []}`)
	rig.Write(t, filepath.Join(p.dir, "secret"), rig.Secret)
	second, warnings, err := p.check(tables, Trial{})
	if rig.Check(t, err); !strings.Contains(warnings, "publishes keys that differ") {
		t.Errorf("check doesn't warn of other keys: %s", warnings)
	}
	if first.SecretFingerprint == second.SecretFingerprint || first.KeysFingerprint != second.KeysFingerprint {
		t.Errorf("with a new secret, %+v becomes %+v", first.PortalTrial, second.PortalTrial)
	}
}

func TestModuleSettingsNameTheirProblems(t *testing.T) {
	p := newCheckedPortal(t)
	const module = "[oidc]\npublic_keys_dir = \"keys\"\n[oidc.module]\n"
	for tables, want := range map[string]string{
		"[oidc]":                                    "token_keys_file: is needed, unless",
		"[oidc]\npublic_keys_dir = 'keys'":          "public_keys_dir: needs the table",
		"[oidc.module]\nkind = 'tpm'":               "public_keys_dir: is needed",
		module + "kind = 'TPM2'":                    `kind: must be "tpm" or "pkcs11"`,
		module + "kind = 'tpm'":                     "pin_file: is needed",
		module + "kind = 'tpm'\nserial = '1'":       `need kind = "pkcs11"`,
		module + "kind = 'pkcs11'":                  "token_label: is needed",
		module + "kind = 'pkcs11'\npath = 'lib.so'": "path: must be the absolute path",
		wikiTable + "token_algorithm = 'ES256'":     "ES256 needs the table",
		wikiTable + "token_algorithm = 'none'":      `must be "RS256" or "ES256"`,
	} {
		_, _, err := p.check(tables, Trial{Offline: true})
		requireErrorWith(t, err, want)
	}
}

func TestPortalKeyIsNotMadeInTheTPMOfANode(t *testing.T) {
	module := rig.NewPortalModule(t, firmwaresim.TPM)
	rig.Check(t, CheckPortalTPM(module.TPM.Path))
	approval, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	rig.Check(t, err)
	node, err := tpm.Open(t.Context(), tpm.Config{Path: module.TPM.Path, Approval: &approval.PublicKey})
	rig.Check(t, err)
	defer node.Close()
	session, err := node.OpenSession(t.Context())
	rig.Check(t, err)
	_, err = session.CreateNodeKey(hsm.KeyIdentity)
	rig.Check(t, err)
	if err := CheckPortalTPM(module.TPM.Path); !errors.Is(err, hsm.ErrSharedWithNode) {
		t.Errorf("a node's TPM: %v", err)
	}
	_, err = MakePortalKey(PortalKeyRequest{Config: module.Config})
	requireErrorWith(t, err, "a TPM or a token of its own")
}

func TestOwnerPasswordIsNeededOnlyForANewKey(t *testing.T) {
	t.Parallel()
	p, module := newCheckedPortal(t), rig.NewPortalModule(t, firmwaresim.TPM)
	rig.Shell(t, p.dir, "tpm2_changeauth -T swtpm:path="+module.TPM.Path+" -c owner sesame")
	_, err := MakePortalKey(PortalKeyRequest{Config: module.Config})
	requireErrorWith(t, err, "--owner-password-file")
	_, err = MakePortalKey(PortalKeyRequest{Config: module.Config, OwnerPasswordFile: rig.Write(t, filepath.Join(p.dir, "owner"), "sesame\n")})
	rig.Check(t, err)
	_, _, err = p.check(module.Table+wikiTable, Trial{})
	rig.Check(t, err)
}
