package portal

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/brand"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/mail"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/appliance/internal/portal/push"
)

func TestTypesHaveAtMostFortyMethods(t *testing.T) {
	const maxMethods = 40
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	methods := map[string]int{}
	for _, name := range names {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv != nil {
				methods[strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")]++
			}
		}
	}
	if methods["Portal"] == 0 {
		t.Fatal("the package's source wasn't found")
	}
	for receiver, count := range methods {
		if count > maxMethods {
			t.Errorf("%s has %d methods, and the limit is %d: split it", receiver, count, maxMethods)
		}
	}
}

// A setting that newFlows forgets to copy would turn its check off without an error.
func TestFlowsGetEveryFlowCallbackAndSettingThatTheyName(t *testing.T) {
	f := newFlows(Config{
		URL:                    "https://2fa.acme.example",
		Company:                "ACME",
		Brand:                  brand.Brand{Logo: []byte("<svg/>")},
		Secret:                 wire.NewSecret("ours"),
		Directory:              &directory.Directory{},
		Gateways:               []access.Gateway{{}},
		EnrolWithPassword:      true,
		ChangeExpiredPasswords: true,
		PasskeyIsEnough:        true,
		CanReachPhone:          func(string) bool { return true },
		StripDomains:           []string{"acme.example"},
		Mail:                   &mail.Server{},
		WebhookSecret:          wire.NewSecret("theirs"),
		OIDC:                   &oidc.Provider{},
		ReceiptsFor:            "acme",
		LogPolicy:              "log-policy",
		PasswordReset:          &directory.Delegation{},
		Cluster:                &client.Client{},
		Watcher:                &push.Watcher{},
		Log:                    hclog.NewNullLogger(),
	})
	for _, flow := range reflect.ValueOf(f).Elem().Fields() {
		if flow.IsNil() {
			t.Fatalf("%s isn't built", flow.Type())
		}
		for field, value := range flow.Elem().Fields() {
			mayBeZero := strings.HasPrefix(field.Type.PkgPath(), "sync") || field.Name == "Texts" // nil has the built-in languages
			if value.IsZero() && !mayBeZero {
				t.Errorf("the field %s of %s isn't set", field.Name, flow.Type())
			}
		}
	}
}
