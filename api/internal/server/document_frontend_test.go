package server

import (
	"slices"
	"testing"

	"github.com/danielgtaylor/huma/v2"
)

const frontEndDescription = `Sign-in services ask Strongroom one question: is this user really the owner of the account?

Run ` + "`strongroom connect agent`" + ` beside your service, and send it plain HTTP. It does the TLS, the failover and the renewal of your key.

Name each account by your user's id, which never changes and is never used again. Put the login into the name of an authenticator.

Store with your user that they have enrolled. If their account is then missing, or has no had_factor, don't let them in.

Let a person in only if their verification has the outcome accepted, with proof, and without renamed. For a remembered browser, the state
trusted at the beginning of the sign-in takes the place of that outcome. A wrong code is an answer with the
status 200. Errors are RFC 9457 problems: branch on their type. Ignore fields that you don't know, and take an unknown outcome for a refusal.

Send a new Idempotency-Key with each change and each verification. If you get no answer, or a problem with an effect, repeat the request
with the same key. It is done only once.

The portal pushes sign-ins to its own app. Only an app of yours needs notices and decisions, which openapi.json has.`

// frontEndTasks names the rows of the small view: openapi-front-end.json, and the first part of /docs.
var frontEndTasks = []struct {
	name, doc  string
	operations []string
}{
	{
		"sign-in", "Check the password, begin a sign-in, and verify the code. The other two operations are for trusted devices and text messages.",
		[]string{"begin-sign-in", "verify", "get-sign-in", "send-code"},
	},
	{
		"enrolment", "Create the account, add an authenticator, show its QR code, and verify its first code. The tenant's policy needs allow_reveal.",
		[]string{"put-account", "add-credential", "confirm-credential", "get-account"},
	},
	{
		"removal", "Remove an old app, a number or a browser. To turn two-factor off, delete the account. Send Step-Up with both.",
		[]string{"remove-credential", "delete-account"},
	},
	{
		"password", "Report each new password, so that sessions and sign-ins that began with the old one end.",
		[]string{"change-password"},
	},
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
			o.allowed &= verifier | enroller
			op := d.add(g.name, o)
			op.Security = []map[string][]string{{"token": {}}, {}}
			delete(op.Responses, "431") // it takes 64 KiB of headers, and would make each error a problem or a text
			if o.name == "put-account" {
				op.RequestBody.Required = false
			}
		}
	}
	for _, s := range d.schemas.Map() { // it is "password" for an authenticator's right code, which misleads
		delete(s.Properties, "assurance")
		s.Required = slices.DeleteFunc(s.Required, func(name string) bool { return name == "assurance" })
	}
	d.finish()
	return d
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
