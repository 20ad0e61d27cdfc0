package server

import (
	"errors"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"

	"strongroom.internal/api/internal/permit"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

// call is the context of an API request that an operation's function gets: the caller, path variables and headers.
type call struct {
	node.Caller
	Account        string // in the path
	ID             string // the id in the path, such as that of a credential
	IdempotencyKey string // empty: none
	StepUp         string // id of the sign-in that proved a fresh second factor

	stepUpHeader string // as it was sent
	stepUpSuffix string // the secret that follows the id in StepUp, unchecked
	signInSuffix string // the secret that follows the id of the sign-in that the request is about, unchecked

	officer    string // the caller's name among the tenant's officers, if they ask as one
	onBehalfOf string // the account of the person at a help desk
	invitation string // the token with which a credential is added
	language   string // in which a code is asked for

	session      *account.NewSession // to open if a trusted browser or device is accepted
	keptRecovery string              // the id of a recovery that such a proof doesn't cancel

	createAccount bool // create the account together with its first credential

	finisher *finisher // nil: an attempt ends with its caller

	r        *http.Request
	existed  bool   // nothing was created, so the status is 200 and not 201
	position uint64 // Raft index of the request's newest command
}

// extendIdempotencyKey appends a suffix to the request's idempotency key, if it has one. That keeps the request's next
// command from being taken for a repetition of the previous one.
func (c *call) extendIdempotencyKey(what string) {
	if c.IdempotencyKey != "" {
		c.IdempotencyKey += " " + what // no client can send a key with a space
	}
}

// splitSignInID returns the id of the sign-in that the request is about, and keeps the secret that may follow it.
func (c *call) splitSignInID(text string) (id string) {
	id, c.signInSuffix = permit.SplitSignInID(text)
	return id
}

// hasIntent reports whether the request has a header such as wire.WithoutOwnerHeader.
func (c *call) hasIntent(header string) bool { return c.r.Header.Get(header) == "true" }

// pathValue returns a variable of the URL's path. It is for those that have no field in call.
func (c *call) pathValue(name string) string { return c.r.PathValue(name) }

func init() { huma.ValidateStrictCasing = true }

type requestDecoder struct {
	schema  *huma.Schema  // nil: there is nothing to read
	schemas huma.Registry // those that schema refers to
}

func newRequestDecoder(t reflect.Type) requestDecoder {
	if t == reflect.TypeFor[none]() {
		return requestDecoder{}
	}
	schemas := huma.NewMapRegistry("#/components/schemas/", huma.DefaultSchemaNamer)
	return requestDecoder{schemas.Schema(t, true, t.Name()), schemas}
}

// decode fills request, and refuses what its schema doesn't allow. Its errors never have a value that was sent.
func (q requestDecoder) decode(r *http.Request, request any) (*call, error) {
	e := exchangeFromContext(r.Context())
	c := &call{Caller: e.caller, Account: r.PathValue("account"), ID: r.PathValue("id"), IdempotencyKey: e.idempotencyKey, r: r}
	if v := r.Header["Step-Up"]; len(v) > 0 {
		if err := c.parseStepUp(v); err != nil {
			return nil, err
		}
	}

	body := e.body
	switch {
	case !hasBody(r.Method):
		query, err := q.parseQuery(r.URL.RawQuery)
		if err != nil || q.schema == nil {
			return c, err
		}
		if body, err = wire.Marshal(query); err != nil {
			return nil, err
		}
	case r.URL.RawQuery != "":
		return nil, invalidField("query", "must be empty")
	case q.schema == nil:
		if len(body) > 0 && strings.TrimSpace(string(body)) != "{}" {
			return nil, invalidField("body", "must be empty")
		}
		return c, nil
	case len(body) == 0:
		body = []byte("{}")
	}

	if err := q.validateAgainstSchema(body); err != nil {
		return nil, err
	}
	if wire.UnmarshalStrict(body, request) != nil {
		return nil, errMalformed // not the cause: it quotes what was sent
	}
	return c, nil
}

// parseQuery turns a query into the object that its schema describes.
func (q requestDecoder) parseQuery(raw string) (map[string]any, error) {
	values, err := url.ParseQuery(raw)
	if err != nil {
		return nil, invalidField("query", "must be percent-encoded")
	}
	if q.schema == nil {
		if len(values) > 0 {
			return nil, invalidField("query", "must be empty")
		}
		return nil, nil
	}

	properties := q.schemas.SchemaFromRef(q.schema.Ref).Properties
	object := make(map[string]any, len(values))
	for name, v := range values {
		p := properties[name]
		if p == nil || len(v) != 1 {
			return nil, invalidField("query", "must have only parameters of this operation, and each once")
		}
		if !utf8.ValidString(v[0]) {
			return nil, invalidField(name, "must be UTF-8")
		}

		object[name] = v[0]
		if p.Type == huma.TypeInteger {
			if object[name], err = strconv.ParseInt(v[0], 10, 64); err != nil {
				return nil, invalidField(name, "must be a whole number")
			}
		}
		if p.Type == huma.TypeBoolean {
			if object[name], err = strconv.ParseBool(v[0]); err != nil {
				return nil, invalidField(name, "must be true or false")
			}
		}
	}
	return object, nil
}

// schemaValidator has the buffers of a validation, so that they needn't be allocated each time.
type schemaValidator struct {
	path   *huma.PathBuffer
	result huma.ValidateResult
}

var schemaValidators = sync.Pool{New: func() any { return &schemaValidator{path: huma.NewPathBuffer(make([]byte, 0, 64), 0)} }}

func (q requestDecoder) validateAgainstSchema(body []byte) error {
	var object any
	if wire.Unmarshal(body, &object) != nil {
		return errMalformed
	}

	given, _ := object.(map[string]any)
	for name, value := range given {
		if value != nil {
			continue
		}
		// A field that must not be empty must not be null either. If a front-end has lost the id of a sign-in, null would count as
		// absent, and the code would be checked on its own.
		if p := q.schemas.SchemaFromRef(q.schema.Ref).Properties[name]; p != nil && p.MinLength != nil && *p.MinLength == 1 {
			return invalidField(name, "must not be null")
		}
	}

	c := schemaValidators.Get().(*schemaValidator)
	defer schemaValidators.Put(c)
	c.path.Reset()
	c.result.Reset()
	huma.Validate(q.schemas, q.schema, c.path, huma.ModeWriteToServer, object, &c.result)
	if len(c.result.Errors) == 0 {
		return nil
	}

	var fields fieldErrors
	for _, err := range c.result.Errors {
		var d *huma.ErrorDetail
		if errors.As(err, &d) {
			fields = append(fields, wire.FieldError{Field: safeFieldName(d.Location), Reason: d.Message})
		}
	}
	return fields
}

// safeFieldName returns the location of an invalid value, for an error message. If it doesn't look like a field's name,
// the result is "body": a name that the client made up could be a code.
func safeFieldName(location string) string {
	plain := location != "" && len(location) <= 64 && !strings.ContainsFunc(location, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9') && !strings.ContainsRune("._[]", r)
	})
	if !plain || strings.ContainsAny(location[:1], "0123456789") {
		return "body"
	}
	return location
}

func (a *API) writeAnswer(w http.ResponseWriter, c *call, answer any) error {
	h := w.Header()
	var body []byte
	switch answer := answer.(type) {
	case none:
		w.WriteHeader(http.StatusNoContent)
		return nil
	case text:
		h["Content-Type"], body = []string{textType}, answer
	default:
		if x, ok := answer.(*wire.Answer); ok {
			exchangeFromContext(c.r.Context()).outcome = x.Outcome
		}
		var err error
		if body, err = wire.Marshal(answer); err != nil {
			return err
		}
		h["Content-Type"] = jsonType
	}

	h["Content-Length"] = []string{strconv.Itoa(len(body))}
	if exchangeFromContext(c.r.Context()).operation.creates && !c.existed {
		w.WriteHeader(http.StatusCreated)
	}
	_, _ = w.Write(body) // if the client has gone, nobody is left to tell
	return nil
}

var jsonType = []string{"application/json"}

// textType is the Content-Type of text answers. C2SP tlog-tiles requires it for checkpoints.
const textType = "text/plain; charset=utf-8"
