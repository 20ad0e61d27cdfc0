package wire_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

// all has every type that travels on its own.
var all = []any{
	wire.NewAccount{},
	wire.Account{},
	wire.ProtectionChange{},
	wire.PasswordChange{},
	wire.NewCredential{},
	wire.CredentialChange{},
	wire.Confirmation{},
	wire.CodeRequest{},
	wire.Verification{},
	wire.Answer{},
	wire.NewSignIn{},
	wire.SignIn{},
	wire.Decision{},
	wire.Recovery{},
	wire.Completion{},
	wire.Eligibility{},
	wire.Notice{},
	wire.Message{},
	wire.Tenant{},
	wire.Webhook{},
	wire.Policy{},
	wire.Cluster{},
	wire.ClientRequest{},
	wire.Clients{},
	wire.ClientRenewal{},
	wire.Suspension{},
	wire.Proposals{},
	wire.Ballot{},
	wire.Roster{},
	wire.JoinRequest{},
	wire.Admission{},
	wire.Log{},
	wire.LogEntries{},
	wire.LogRetention{},
	wire.LogWitnesses{},
	wire.LogArchive{},
	wire.LogPruning{},
	wire.Problem{},
}

const secret = "S3CRET"

// fill sets every field, so that a field that is lost on the way shows.
func fill(v reflect.Value, depth int) {
	switch x := v.Addr().Interface().(type) {
	case *wire.Secret:
		*x = wire.NewSecret(secret)
		return
	case *time.Time:
		*x = time.Date(2026, 7, 1, 9, 0, 0, 0, time.UTC)
		return
	case *[]byte:
		*x = []byte{1, 2}
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i), depth)
		}
	case reflect.Pointer:
		if depth > 0 { // types may hold themselves
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem(), depth-1)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		if depth > 0 {
			fill(v.Index(0), depth-1)
		}
	case reflect.Map:
		element := reflect.New(v.Type().Elem()).Elem()
		fill(element, depth)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("key"), element)
	case reflect.String:
		v.SetString("text <&>")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Float64:
		v.SetFloat(4)
	case reflect.Uint32, reflect.Uint64:
		v.SetUint(4)
	default:
		v.SetInt(4)
	}
}

func filled(v any) any {
	p := reflect.New(reflect.TypeOf(v)).Elem()
	fill(p, 3)
	return p.Interface()
}

func TestWhatIsMarshalledComesBack(t *testing.T) {
	for _, v := range all {
		for _, v := range []any{v, filled(v)} {
			b, err := wire.Marshal(v)
			if err != nil {
				t.Fatal(err)
			}
			again := reflect.New(reflect.TypeOf(v))
			if err := wire.UnmarshalStrict(b, again.Interface()); err != nil {
				t.Fatalf("%T from %s: %v", v, b, err)
			}
			if b2, _ := wire.Marshal(again.Elem().Interface()); string(b2) != string(b) {
				t.Errorf("%T came back different:\n%s\n%s", v, b, b2)
			}
		}
	}
}

func TestSecretsDontPrint(t *testing.T) {
	for _, v := range all {
		v := filled(v)
		p := reflect.New(reflect.TypeOf(v))
		p.Elem().Set(reflect.ValueOf(v))
		var out strings.Builder
		for _, v := range []any{v, p.Interface()} {
			slog.New(slog.NewTextHandler(&out, nil)).Info("x", "v", v)
			slog.New(slog.NewJSONHandler(&out, nil)).Info("x", "v", v)
			j, _ := json.Marshal(v)
			fmt.Fprintf(&out, "%v %+v %#v %s %q %x %d %s", v, v, v, v, v, v, v, j)
		}
		if strings.Contains(out.String(), secret) || strings.Contains(out.String(), "533343524554") {
			t.Errorf("%T prints its secret: %s", v, out.String())
		}
	}
}

func TestIsAccountName(t *testing.T) {
	for name, want := range map[string]bool{
		"alice": true, "Zoë Müller": true, "a/b": true, "...": true, strings.Repeat("é", 64): true,
		"": false, ".": false, "..": false, "a\n": false, "\xff": false, strings.Repeat("a", 129): false,
	} {
		if got := wire.IsAccountName(name); got != want {
			t.Errorf("IsAccountName(%q) = %v, want %v", name, got, want)
		}
	}
}
