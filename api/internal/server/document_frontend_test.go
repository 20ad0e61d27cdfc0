package server

import (
	"maps"
	"slices"
	"testing"

	"github.com/danielgtaylor/huma/v2"
)

const frontEndDescription = `Your site checks the password, and Strongroom decides the rest. Run ` + "`strongroom connect agent`" + `
beside it, and send it plain HTTP. The API guide in the manual shows each step. There are four rules:

1. Name each account by an id that never changes, and is never used again.

2. Let a user in only with a permit, and check it on each request.

3. Keep these whenever an answer has them: permit in your session, mark with the user, and remembered in a cookie.

4. Report each new password before you store it.

Send a signed-in user's permit as the header Step-Up. A wrong code is an answer with the status 200. Errors are RFC 9457
problems: branch on their type. Ignore fields that you don't know.`

// frontEndTasks names the operations of the API guide, for openapi-front-end.json and the first part of /docs.
// A test in tests/docs compares the guide with that file.
var frontEndTasks = []struct {
	name, doc  string
	operations []string
}{
	{
		"sign-in", "Check the password, begin a sign-in, and verify the code. Then check the permit for each request.",
		[]string{"begin-sign-in", "verify", "check-permit", "send-code"},
	},
	{
		"settings", "Add, list and remove second factors. For QR codes, the tenant's policy needs allow_reveal.",
		[]string{"add-credential", "confirm-credential", "get-account", "remove-credential", "turn-off-two-factor"},
	},
	{
		"user", "Report a new password, end all sessions, and suspend or delete a user.",
		[]string{"change-password", "end-session", "put-suspension", "delete-account"},
	},
}

// frontEndDocs replaces the operations' descriptions, which also cover what the guide leaves out.
var frontEndDocs = map[string]string{
	"begin-sign-in": "After the right password, send mark and remembered. With permit, let the user in. With id, ask " +
		"for a code. After the problem step-up, send only the purpose change.",
	"verify":       "With permit, let the user in. Otherwise the outcome says why not.",
	"check-permit": "Go on only after the status 204. After the problem permit-ended, sign the user out.",
	"send-code":    "Send an SMS to one of the sign-in's phones. The outcome is sent, too_soon, limit or ended.",

	"add-credential": "Send one of authenticator, backup_codes, phone and passkey. What is issued is shown once. " +
		"An authenticator or a phone is no factor until it is confirmed.",
	"confirm-credential":  "Send the first code of a new authenticator or phone. If it is right, the answer has a permit.",
	"get-account":         "For a settings page. A user without an account gets the problem not-found.",
	"remove-credential":   "It ends the sessions that began with the credential. The last factor can't be removed.",
	"turn-off-two-factor": "It needs the permit of a sign-in with the purpose change, or the header Without-Owner.",

	"change-password": "It ends every permit and open sign-in. With Step-Up, the answer has the next permit.",
	"end-session":     "Send the id all. It ends every permit, open sign-in and remembered browser.",
	"put-suspension":  "For administrators, who send no Step-Up. A suspension ends every permit.",
	"delete-account": "An account with a factor needs the permit of a sign-in with the purpose change, or the header " +
		"Without-Owner. Only the outcome done means that it is gone.",
}

// frontEndFields names the fields of each schema that the guide uses. Other schemas, such as WebAuthn's, stay whole.
var frontEndFields = map[string][]string{
	"NewSignIn":    {"mark", "remembered", "purpose", "passkey"},
	"SignIn":       {"permit", "mark", "remembered", "id", "enrolment", "state", "phones", "methods", "passkey"},
	"Verification": {"sign_in", "code", "remember", "passkey"},
	"Answer":       {"outcome", "permit", "mark", "remembered", "issued", "retry_at", "replayed"},
	"PermitCheck":  {"permit"},
	"CodeRequest":  {"sign_in", "phone"},
	"PhoneChoice":  {"id", "masked"},

	"NewCredential": {"name", "authenticator", "backup_codes", "phone", "passkey"},
	"Authenticator": {"issuer"},
	"Phone":         {"number", "channel", "masked"},
	"Issued":        {"credential", "qr", "uri", "backup_codes"},
	"Confirmation":  {"code"},
	"Account":       {"had_factor", "credentials", "warnings"},
	"Credential":    {"id", "kind", "state", "added_at", "name", "codes_left", "phone", "unused"},
	"Warning":       {"kind"},

	"PasskeyRequest": {"origin"},
	"PasskeyOptions": {"get", "create"},

	"PasswordChange":    {},
	"AccountSuspension": {"suspended", "mark"},
	"Problem":           {"type", "title", "status", "detail", "errors", "effect", "enrolment"},
}

// frontEndHeaders are the headers that the guide uses.
var frontEndHeaders = []*huma.Param{
	stepUpParameter, withoutOwnerParameter, evenIfSuspendedParameter, sourceParameter, passwordParameter,
}

// optionalKeyParameter replaces idempotencyKeyParameter, because the agent adds a missing key.
var optionalKeyParameter = &huma.Param{
	Name: idempotencyKeyParameter.Name, In: "header", Schema: idempotencyKeyParameter.Schema,
	Description: "If you repeat requests, send the same random key with each try. The request is then done only once.",
}

func frontEndGroups() (groups []operationGroup) {
	rows := allOperations()
	for _, task := range frontEndTasks {
		g := operationGroup{name: task.name, doc: task.doc}
		for _, name := range task.operations {
			g.operations = append(g.operations, rows[slices.IndexFunc(rows, func(o operation) bool { return o.name == name })])
		}
		groups = append(groups, g)
	}
	return groups
}

// otherGroups has the operations that the small view lacks.
func otherGroups() []operationGroup {
	groups := operationGroups()
	for _, task := range frontEndTasks {
		for i, g := range groups {
			groups[i].operations = slices.DeleteFunc(slices.Clone(g.operations), func(o operation) bool { return slices.Contains(task.operations, o.name) })
		}
	}
	return groups
}

func newFrontEndDocument(c comments) *document {
	d := newEmptyDocument(c)
	d.Info.Title, d.Info.Description = "Strongroom for front-ends", frontEndDescription
	d.Servers = []*huma.Server{{URL: "http://127.0.0.1:731", Description: "The agent on loopback. On its Unix socket, any host name works."}}
	d.Components.SecuritySchemes = map[string]*huma.SecurityScheme{"token": {
		Type: "http", Scheme: "bearer", Description: "The line in the agent's token_file. Its Unix socket needs none.",
	}}
	delete(d.Components.Responses, "HeadersTooLarge")
	for _, g := range frontEndGroups() {
		d.Tags = append(d.Tags, &huma.Tag{Name: g.name, Description: g.doc})
		for _, o := range g.operations {
			addFrontEndOperation(d, g.name, o)
		}
	}

	d.finish()
	keepFrontEndFields(d)
	return d
}

func addFrontEndOperation(d *document, tag string, o operation) {
	o.allowed &= verifier | enroller
	o.doc = frontEndDocs[o.name]
	op := d.add(tag, o)

	op.Security = []map[string][]string{{"token": {}}, {}}
	delete(op.Responses, "431") // it takes 64 KiB of headers, and would make each error a problem or a text
	op.Parameters = slices.DeleteFunc(op.Parameters, func(p *huma.Param) bool {
		return p.In != "path" && !slices.Contains(frontEndHeaders, p)
	})
	if o.changesAccount() {
		op.Parameters = append(op.Parameters, optionalKeyParameter)
	}
}

// keepFrontEndFields removes the fields that frontEndFields lacks, and the schemas that only they refer to.
func keepFrontEndFields(d *document) {
	schemas := d.schemas.Map()
	for name, fields := range frontEndFields {
		schema := schemas[name]
		isUnused := func(field string) bool { return !slices.Contains(fields, field) }
		maps.DeleteFunc(schema.Properties, func(field string, _ *huma.Schema) bool { return isUnused(field) })
		schema.Required = slices.DeleteFunc(schema.Required, isUnused)
	}

	used := &document{schemas: d.schemas, answers: map[string]bool{}}
	for name := range frontEndFields {
		used.reach(&huma.Schema{Ref: "#/components/schemas/" + name})
	}
	maps.DeleteFunc(schemas, func(name string, _ *huma.Schema) bool { return !used.answers[name] })
	maps.DeleteFunc(d.answers, func(name string, _ bool) bool { return !used.answers[name] })
}

func TestEnumsAreOpenOnlyInAnswers(t *testing.T) {
	for _, d := range []*document{newDocument(nil), newFrontEndDocument(nil)} {
		schemas := d.schemas.Map()
		for name := range d.answers {
			for field, s := range schemas[name].Properties {
				if s.Enum != nil || s.Items != nil && s.Items.Enum != nil {
					t.Errorf("%s: %s.%s is closed", d.Info.Title, name, field)
				}
			}
		}
		if schemas["Answer"].Properties["outcome"].Extensions["x-known-values"] == nil || schemas["NewSignIn"].Properties["purpose"].Enum == nil {
			t.Errorf("%s lacks the known outcomes, or the purposes of a request", d.Info.Title)
		}
	}
}
