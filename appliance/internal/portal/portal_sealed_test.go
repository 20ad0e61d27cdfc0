package portal

import (
	"encoding/json"
	"flag"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// Portals of two releases serve one browser during an upgrade, so each must read what the other has sealed.

var recordTo = flag.String("record-sealed", "", "write the JSON of each sealed type into this folder")

const sealedRecordsFolder = "testdata/sealed-1.12.0"

// sealedTypes has each type that travels in a cookie, a form, a link, a token or a page's address, by its record's name.
var sealedTypes = map[string]any{
	"authorisation-code": authorisationCode{},
	"awaited-sign-in":    awaitedSignIn{},
	"browser-trust":      browserTrust{},
	"detour":             detour{},
	"device-pass":        devicePass{},
	"device-setup-page":  deviceSetupPage{},
	"device-step":        deviceStep{},
	"enrolment":          enrolment{},
	"first-phone":        firstPhone{},
	"flash":              storedFlash{},
	"issued-codes":       issuedCodes{},
	"kept-page":          keptPage{},
	"logout":             oidc.Logout{},
	"newcomer":           newcomerSignIn{},
	"onward-page":        onwardPage{},
	"open-sign-ins":      []openSignIn{},
	"openings":           []opening{},
	"passkey-creation":   passkeyCreation{},
	"password-renewal":   passwordRenewal{},
	"recovery-pass":      recoveryPass{},
	"request":            oidc.Request{},
	"reset-pass":         resetPass{},
	"seed-page":          seedPage{},
	"self-invitation":    selfInvitation{},
	"session":            session{},
	"sso-password-page":  ssoPasswordPage{},
	"sso-session":        ssoSession{},
	"step":               step{},
	"step-page":          stepPage{},
	"waiting-passkey":    waitingPasskey{},
	"waiver-offer":       waiverOffer{},
}

// sealedRecord is a file in sealedRecordsFolder.
type sealedRecord struct {
	Empty any // the zero value, which shows the fields that are omitted
	Full  any // see fillFields
}

func TestSealedJSONOfTheLastReleaseIsReadWithoutLoss(t *testing.T) {
	for name, example := range sealedTypes {
		record := readSealedRecord(t, name)
		for _, recorded := range []any{record.Empty, record.Full} {
			value := reflect.New(reflect.TypeOf(example)).Interface()
			convertByJSON(t, recorded, value)

			var written any
			convertByJSON(t, value, &written)
			deleteUnreadFields(recorded, name)
			if diff := cmp.Diff(recorded, written); diff != "" {
				t.Errorf("%s changes when it is read and sealed again (-recorded +today):\n%s", name, diff)
			}
		}
	}
}

// displayOnlyFields are newer than the last release. They decide what a page shows, and nothing else.
// An entry has the record's name and the fields' paths, such as "kept-page": {"Said.Field"}.
var displayOnlyFields = map[string][]string{}

// newCheckFields are newer than the last release, and ask for a check that it doesn't make. If it drops one, that
// sign-in is only as safe as with that release.
var newCheckFields = map[string][]string{}

// unreadFields are sealed by the last release, but it doesn't depend on their values, so this one leaves them out.
// An entry has the record's name and the fields' paths.
var unreadFields = map[string][]string{}

func deleteUnreadFields(recorded any, name string) {
	for _, path := range unreadFields[name] {
		deleteField(recorded, path)
	}
}

// deleteField deletes a field from decoded JSON. The path has dots between its names.
func deleteField(value any, path string) {
	list, _ := value.([]any)
	for _, item := range list {
		deleteField(item, path)
	}

	object, _ := value.(map[string]any)
	if name, rest, isNested := strings.Cut(path, "."); isNested {
		deleteField(object[name], rest)
		return
	}
	delete(object, path)
}

// The last release drops an unknown field when it seals a value again. So a new field must never restrict anything.
func TestSealedJSONIsWrittenAsByTheLastRelease(t *testing.T) {
	for name, example := range sealedTypes {
		var written sealedRecord
		convertByJSON(t, newSealedRecord(example), &written)
		for _, path := range slices.Concat(displayOnlyFields[name], newCheckFields[name]) {
			deleteField(written.Full, path)
		}

		recorded := readSealedRecord(t, name)
		deleteUnreadFields(recorded.Empty, name)
		deleteUnreadFields(recorded.Full, name)
		if diff := cmp.Diff(recorded, written); diff != "" {
			t.Errorf("%s has other fields (-recorded +today):\n%s", name, diff)
		}
	}
}

// The cookie with the open sign-ins has these digests. With another one, a reload would ring the user's phone again.
func TestStepsHaveTheDigestsOfTheLastRelease(t *testing.T) {
	const request = `{"Client":"wiki","Proof":"p","State":"s","Nonce":"n","Challenge":"c","Session":{"ID":"i"}}`
	carries := map[string]string{
		"account": "do=add-app", "first-key": "", "next-key": `{"Response":"r"}`,
		"prompt": request, "password renewal": request,
	}

	f, digests := newFlowsWithRoutes(t), map[string]any{}
	for name, carry := range carries {
		var s step
		fillFields(reflect.ValueOf(&s).Elem(), "")
		s.For, s.Carry = name, carry
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		digests[name] = f.secondFactor.openSignIns.digestStep(httptest.NewRecorder(), r, s)
	}

	if *recordTo != "" {
		writeSealedRecord(t, "step-digests", sealedRecord{Full: digests})
	}
	if diff := cmp.Diff(readSealedRecord(t, "step-digests").Full, any(digests)); diff != "" {
		t.Errorf("the digests differ (-recorded +today):\n%s", diff)
	}
}

// newFlowsWithRoutes builds a portal that has all purposes of a step.
func newFlowsWithRoutes(t *testing.T) *flows {
	t.Helper()
	c := Config{
		URL: "https://2fa.acme.example", Secret: wire.NewSecret("ours"),
		Directory: &directory.Directory{}, ChangeExpiredPasswords: true,
		OIDC: &oidc.Provider{Clients: []*oidc.Client{{ID: "wiki", Name: "Wiki"}, {ID: "vpn", AllowMyAccount: true}}},
	}
	f := newFlows(c)
	if err := f.addRoutes(c); err != nil {
		t.Fatal(err)
	}
	return f
}

func newSealedRecord(example any) sealedRecord {
	full := reflect.New(reflect.TypeOf(example)).Elem()
	fillFields(full, "")
	return sealedRecord{Empty: example, Full: full.Interface()}
}

// fillFields sets each field that JSON can see. A string gets the name of its field.
func fillFields(v reflect.Value, name string) {
	examples := map[reflect.Type]any{
		reflect.TypeFor[time.Time]():       time.Unix(1e9, 0).UTC(),
		reflect.TypeFor[netip.Addr]():      netip.MustParseAddr("192.0.2.1"),
		reflect.TypeFor[json.RawMessage](): json.RawMessage(`{}`),
		reflect.TypeFor[any]():             name,
	}
	if example, ok := examples[v.Type()]; ok {
		v.Set(reflect.ValueOf(example))
		return
	}

	switch v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() || field.Anonymous {
				fillFields(value, field.Name)
			}
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillFields(v.Elem(), name)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillFields(v.Index(0), name)
	case reflect.Map:
		element := reflect.New(v.Type().Elem()).Elem()
		fillFields(element, name)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("key"), element)
	case reflect.String:
		v.SetString(name)
	case reflect.Bool:
		v.SetBool(true)
	default: // a number
		v.Set(reflect.ValueOf(len(name)).Convert(v.Type()))
	}
}

func convertByJSON(t *testing.T, from, to any) {
	t.Helper()
	text, err := json.Marshal(from)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, to); err != nil {
		t.Fatalf("reading %s: %v", text, err)
	}
}

// readSealedRecord reads what the last release has sealed. With -record-sealed, it records today's JSON first.
func readSealedRecord(t *testing.T, name string) (record sealedRecord) {
	t.Helper()
	if example, ok := sealedTypes[name]; ok && *recordTo != "" {
		writeSealedRecord(t, name, newSealedRecord(example))
	}

	text, err := os.ReadFile(filepath.Join(sealedRecordsFolder, name+".json"))
	if err != nil {
		t.Fatal(err)
	}
	convertByJSON(t, json.RawMessage(text), &record)
	return record
}

func writeSealedRecord(t *testing.T, name string, record sealedRecord) {
	t.Helper()
	text, err := json.MarshalIndent(record, "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(*recordTo, name+".json"), append(text, '\n'), 0o644); err != nil {
		t.Fatal(err)
	}
}
