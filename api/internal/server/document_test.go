package server

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"strongroom.internal/api/internal/permit"
	"strongroom.internal/api/wire"
)

const apiDescription = `Sign-in services ask Strongroom one question: is this user really the owner of the account?

Send an Idempotency-Key with each change and each verification. If you don't get an answer, repeat the request with the
same key on any node: it has one effect and one answer. Errors are RFC 9457 problems: branch on their type. A wrong code
is an answer, not an error.`

var roleNames = []string{"verifier", "enroller", "helpdesk", "operator", "auditor", "node", "officer", "monitor"}

func (s roles) names() (names []string) {
	for i, name := range roleNames {
		if s&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

const (
	problemRef = "#/components/responses/Problem"
	headersRef = "#/components/responses/HeadersTooLarge"
)

// content is an answer's media types, for bodies that aren't JSON.
func content(types ...string) map[string]*huma.MediaType {
	all := map[string]*huma.MediaType{}
	for _, t := range types {
		all[t] = &huma.MediaType{Schema: &huma.Schema{Type: "string"}}
	}
	return all
}

// nothingMade has the operations that create something and can also answer 200. watchAnswers finds one that is missing.
var nothingMade = map[string]string{
	"put-account":    "Done",
	"put-operators":  "Done",
	"add-credential": "Nothing was added: the outcome says why.",
	"start-recovery": "No recovery was started: the outcome says why.",
}

// tileAnswers are those of http.ServeContent to conditional requests and to ranges.
var tileAnswers = map[string]*huma.Response{
	"206": {Description: "The bytes that Range asks for.", Content: content("application/octet-stream", "multipart/byteranges")},
	"304": {Description: "If-None-Match has the tile's ETag."},
	"412": {Description: "If-Match doesn't have the tile's ETag. The answer is empty.", Content: content("application/octet-stream")},
	"416": {Description: "Range is malformed, or outside the tile.", Content: content("text/plain")},
}

// newEmptyDocument makes an OpenAPI document without operations.
func newEmptyDocument(c comments) *document {
	d := &document{
		comments: c, answers: map[string]bool{}, schemas: huma.NewMapRegistry("#/components/schemas/", huma.DefaultSchemaNamer),
	}
	d.OpenAPI = &huma.OpenAPI{
		OpenAPI: "3.1.0",
		Info: &huma.Info{
			Title: "Strongroom", Version: "1", Description: apiDescription,
			Contact: &huma.Contact{Name: "The operators of your Strongroom cluster"},
		},
		Servers: []*huma.Server{{URL: "https://{node}", Description: "Any node of the cluster", Variables: map[string]*huma.ServerVariable{
			"node": {Default: "n1.strongroom.example:7300", Description: "host:port of a node's API"},
		}}},
		Paths: map[string]*huma.PathItem{},
		Components: &huma.Components{
			SecuritySchemes: map[string]*huma.SecurityScheme{"mutualTLS": {
				Type: "mutualTLS", Description: "The certificate of a client that the cluster knows.",
			}},
			Responses: map[string]*huma.Response{"Problem": {
				Description: "The request can't be done.",
				Content:     map[string]*huma.MediaType{"application/problem+json": {Schema: d.schema(reflect.TypeFor[wire.Problem](), true)}},
			}, "HeadersTooLarge": {
				Description: "The headers are larger than 16 KiB. Nothing was done.", Content: content("text/plain", "text/html"),
			}},
		},
	}
	return d
}

// newDocument makes the OpenAPI document with all operations.
func newDocument(c comments) *document {
	d := newEmptyDocument(c)
	d.Webhooks = map[string]*huma.PathItem{
		"frontend": d.webhook("notice", "Tell the front-end what happened to an account", reflect.TypeFor[wire.Notice]()),
		"gateway":  d.webhook("message", "Send a text message or make a call", reflect.TypeFor[wire.Message]()),
	}
	for _, g := range operationGroups() {
		d.Tags = append(d.Tags, &huma.Tag{Name: g.name, Description: g.doc})
		for _, o := range g.operations {
			d.add(g.name, o)
		}
	}
	d.finish()
	return d
}

type document struct {
	*huma.OpenAPI
	comments comments
	schemas  huma.Registry   // of its own: requests are checked with others
	answers  map[string]bool // schemas that answers have
}

func (d *document) schema(t reflect.Type, answer bool) *huma.Schema {
	s := d.schemas.Schema(t, true, t.Name())
	if answer {
		d.reach(s)
	}
	return s
}

// reach notes which schemas an answer has.
func (d *document) reach(s *huma.Schema) {
	if s == nil {
		return
	}
	if s.Ref != "" {
		if name := s.Ref[strings.LastIndexByte(s.Ref, '/')+1:]; !d.answers[name] {
			d.answers[name] = true
			d.reach(d.schemas.SchemaFromRef(s.Ref))
		}
		return
	}
	d.reach(s.Items)
	if values, isMap := s.AdditionalProperties.(*huma.Schema); isMap {
		d.reach(values)
	}
	for _, p := range s.Properties {
		d.reach(p)
	}
}

func (d *document) add(tag string, o operation) *huma.Operation {
	op := &huma.Operation{
		OperationID: o.name, Summary: o.summary, Tags: []string{tag},
		Security:  []map[string][]string{{}}, // none
		Responses: map[string]*huma.Response{"431": {Ref: headersRef}, "4XX": {Ref: problemRef}, "5XX": {Ref: problemRef}},
	}
	roles := "Anybody can call it."
	if o.allowed != anybody {
		roles = "Roles: " + strings.Join(o.allowed.names(), ", ") + "."
		op.Security = []map[string][]string{{"mutualTLS": {}}}
	}
	op.Description = strings.TrimSpace(o.doc + "\n\n" + roles)
	for _, v := range pathVariable.FindAllStringSubmatch(o.path(), -1) {
		op.Parameters = append(op.Parameters, &huma.Param{
			Name: v[1], In: "path", Required: true, Description: pathVariables[v[1]], Schema: &huma.Schema{Type: "string"},
		})
	}
	if o.changesAccount() {
		op.Parameters = append(op.Parameters, idempotencyKeyParameter)
	}
	if o.changesAccount() && o.allowed&enroller != 0 {
		op.Parameters = append(op.Parameters, stepUpParameter)
	}
	if o.name == deleteAccountOperation.name || o.name == turnOffOperation.name {
		op.Parameters = append(op.Parameters, withoutOwnerParameter)
	}
	if o.name == deleteAccountOperation.name {
		op.Parameters = append(op.Parameters, evenIfSuspendedParameter)
	}
	if o.name == "get-account" {
		op.Parameters = append(op.Parameters, knownAccountsOnlyParameter)
	}
	if o.allowed&helpdesk != 0 && o.method() != "GET" {
		op.Parameters = append(op.Parameters, onBehalfOfParameter)
	}
	if o.takesRulesHeader() {
		op.Parameters = append(op.Parameters, rulesParameter)
	}
	if o.takesServiceHeader() {
		op.Parameters = append(op.Parameters, serviceParameter, passwordParameter, browserParameter, sourceParameter)
	}
	if o.name == "verify" || o.name == "issue-token" {
		op.Parameters = append(op.Parameters, addressParameter)
	}
	if o.takesTenantHeader() {
		op.Parameters = append(op.Parameters, tenantParameter)
	}
	if o.request != reflect.TypeFor[none]() {
		if hasBody(o.method()) {
			s := d.schema(o.request, false)
			op.RequestBody = &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{"application/json": {Schema: s}}}
			for i, e := range examples[o.name] {
				addExample(op.RequestBody.Content["application/json"], i, e.request)
			}
		} else {
			op.Parameters = append(op.Parameters, d.query(o.request)...)
		}
	}
	status, answer := "200", &huma.Response{Description: "Done"}
	if o.creates {
		status = "201"
	}
	switch t := deref(o.answer); t {
	case reflect.TypeFor[none]():
		status = "204"
	case reflect.TypeFor[text]():
		answer.Content = content(o.media)
	default:
		media := &huma.MediaType{Schema: d.schema(t, true)}
		for i, e := range examples[o.name] {
			addExample(media, i, e.answer)
		}
		answer.Content = map[string]*huma.MediaType{"application/json": media}
	}
	op.Responses[status] = answer
	if description, can := nothingMade[o.name]; can {
		op.Responses["200"] = &huma.Response{Description: description, Content: answer.Content}
	}
	if o.name == "get-log-tile" {
		maps.Copy(op.Responses, tileAnswers)
	}
	path := strings.ReplaceAll(o.path(), "...}", "}")
	item := d.Paths[path]
	if item == nil {
		item = &huma.PathItem{}
		d.Paths[path] = item
	}
	*map[string]**huma.Operation{
		"GET": &item.Get, "PUT": &item.Put, "POST": &item.Post, "PATCH": &item.Patch, "DELETE": &item.Delete,
	}[o.method()] = op
	return op
}

func (d *document) query(t reflect.Type) (list []*huma.Param) {
	registry := huma.NewMapRegistry("", huma.DefaultSchemaNamer)
	s, name := registry.SchemaFromRef(registry.Schema(t, true, t.Name()).Ref), t.Name()
	for _, p := range slices.Sorted(maps.Keys(s.Properties)) {
		s.Properties[p].Nullable = false
		list = append(list, &huma.Param{
			Name: p, In: "query", Description: d.comments[name+"."+p], Required: slices.Contains(s.Required, p), Schema: s.Properties[p],
		})
	}
	return list
}

func (d *document) webhook(id, summary string, t reflect.Type) *huma.PathItem {
	const later = "It is posted again later. Retry-After pauses the whole webhook, for 2 minutes at most."
	return &huma.PathItem{Post: &huma.Operation{
		OperationID: id, Summary: summary, Tags: []string{"notices"},
		Description: "Posted as Standard Webhooks specifies it: at least once, and in order for each account. Answer within 15 seconds.",
		RequestBody: &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{"application/json": {Schema: d.schema(t, true)}}},
		Security:    []map[string][]string{{}}, // the signature of Standard Webhooks proves the sender
		Responses: map[string]*huma.Response{
			"2XX": {Description: "You have taken it."}, "4XX": {Description: "It is posted again later."},
			"410": {Description: "It is posted again every 5 minutes. New notices are still posted."},
			"429": {Description: later}, "5XX": {Description: later},
		},
	}}
}

func addExample(m *huma.MediaType, i int, v any) {
	if v == nil {
		return
	}
	b, err := wire.Marshal(v)
	if err != nil {
		panic(err)
	}
	if m.Examples == nil {
		m.Examples = map[string]*huma.Example{}
	}
	m.Examples["example"+strconv.Itoa(i+1)] = &huma.Example{Value: json.RawMessage(b)}
}

// finish gives the schemas their descriptions. Only requests refuse fields and values that they don't have.
func (d *document) finish() {
	d.Components.Schemas = d.schemas
	for name, s := range d.schemas.Map() {
		s.Description = d.comments[name]
		if d.answers[name] {
			s.AdditionalProperties = nil
		}
		for field, p := range s.Properties {
			// JSON Schema 2020-12 allows a description beside a reference.
			p.Description = d.comments[name+"."+field]
			p.Nullable = false
			if d.answers[name] {
				openEnum(p)
			}
		}
	}
}

// openEnum moves the values of a field, or of its items, into an extension and the description. Otherwise a generated client would
// reject the answers of a later release.
func openEnum(field *huma.Schema) {
	s := cmp.Or(field.Items, field)
	if len(s.Enum) == 0 {
		return
	}
	var values []string
	for _, v := range s.Enum {
		values = append(values, fmt.Sprint(v))
	}
	field.Description = strings.TrimSpace(field.Description + " Known values: " + strings.Join(values, ", ") + ". Answers can have others.")
	s.Extensions, s.Enum = map[string]any{"x-known-values": s.Enum}, nil
}

func (d *document) json() ([]byte, error) {
	compact, err := json.Marshal(d.OpenAPI)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	if err := json.Indent(&b, compact, "", "  "); err != nil {
		return nil, err
	}
	b.WriteByte('\n')
	return b.Bytes(), nil
}

var pathVariables = map[string]string{
	"account":     "The name of the account, percent-encoded: 1 to 128 bytes of UTF-8.",
	"id":          "The id.",
	"entry":       "The index of the entry.",
	"tenant":      "The name of the tenant.",
	"destination": "frontend: notices. gateway: codes and text messages.",
	"tree":        "The name of the tree.",
	"path":        "A path of C2SP tlog-tiles. It has slashes.",
}

var (
	one128                  = 128
	idempotencyKeyParameter = &huma.Param{
		Name: "Idempotency-Key", In: "header", Required: true, Schema: &huma.Schema{Type: "string", MaxLength: &one128},
		Description: "1 to 128 visible ASCII characters, new for each request. For ten minutes, and for at least the last 8 requests of the account, the same key gets the same answer.",
	}
	tenantParameter = &huma.Param{
		Name: "Tenant", In: "header", Schema: &huma.Schema{Type: "string"},
		Description: "The name of the tenant. Only operators and officers need it.",
	}
	onBehalfOfParameter = &huma.Param{
		Name: "On-Behalf-Of", In: "header", Schema: &huma.Schema{Type: "string"},
		Description: "For the help desk: the account of the person who asks, percent-encoded. The log has its pseudonym, as your claim.",
	}
	rulesParameter = &huma.Param{
		Name: "Access-Rules", In: "header", Schema: &huma.Schema{Type: "string"},
		Description: "For clients that apply access rules: the version of the list, or none, and then the names of the rules that match, with spaces between. exempt: the request opens no application.",
	}
	serviceParameter = &huma.Param{
		Name: "Service", In: "header", Schema: &huma.Schema{Type: "string"},
		Description: "What the person signs in to, such as vpn: any text of up to 128 bytes, percent-encoded. " +
			"The log and the help desk see it.",
	}
	addressParameter = &huma.Param{
		Name: "Person-Address", In: "header", Schema: &huma.Schema{Type: "string"},
		Description: "The person's IP address. The log gets its country " +
			"if the policy has log_countries. The account's history shows its place.",
	}
	browserParameter = &huma.Param{
		Name: "Person-Browser", In: "header", Schema: &huma.Schema{Type: "string"},
		Description: "The name of the user's browser, for a verification without a sign-in: up to 128 bytes, " +
			"percent-encoded. The account's history shows it.",
	}
	sourceParameter = &huma.Param{
		Name: wire.SourceHeader, In: "header", Schema: &huma.Schema{Type: "string"},
		Description: "Where the request comes from, such as a gateway or the user's address: up to 128 printable ASCII characters. " +
			"A busy TPM divides your share of its time equally among your sources. It works for all operations.",
	}
	passwordParameter = &huma.Param{
		Name: "Password-Verified", In: "header", Schema: &huma.Schema{Type: "string"},
		Description: "Send true if you have verified the user's password before this attempt. " +
			"Five different wrong codes in 24 hours then cause a warning, and the notice sign_in.wrong_codes.",
	}
	stepUpParameter = &huma.Param{
		Name: "Step-Up", In: "header", Schema: &huma.Schema{Type: "string", MaxLength: new(permit.MaxLength)},
		Description: "The permit of the user who asks. Some changes need one from a code of the last ten minutes. " +
			"The id of a finished sign-in works too, exactly as its beginning has returned it.",
	}
	withoutOwnerParameter = &huma.Param{
		Name: wire.WithoutOwnerHeader, In: "header", Schema: &huma.Schema{Type: "string"},
		Description: "Send true if your support asks, and not the user. That begins a wait, in which the owner can stop it.",
	}
	evenIfSuspendedParameter = &huma.Param{
		Name: wire.EvenIfSuspendedHeader, In: "header", Schema: &huma.Schema{Type: "string"},
		Description: "Send true to delete a suspended account. Its suspension ends with it.",
	}
	knownAccountsOnlyParameter = &huma.Param{
		Name: wire.KnownAccountsOnlyHeader, In: "header", Schema: &huma.Schema{Type: "string"},
		Description: "Send true in a tool whose users type names. A name without an account then always gets the " +
			"problem not-found, and no change creates the account by itself. It works for all operations.",
	}
)
