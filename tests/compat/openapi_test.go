//go:build e2e

package compat

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

// object is a JSON object.
type object map[string]any

func (o object) at(key string) object { inner, _ := o[key].(map[string]any); return inner }

func (o object) list(key string) []any { inner, _ := o[key].([]any); return inner }

// direction says who writes a value. Programs write requests, so their limits count. They read responses, so the fields
// that are always there count.
type direction string

const (
	request  direction = "request"
	response direction = "response"
)

// document flattens an OpenAPI document. Schemas keep their names, because the TypeScript client exports them.
type document struct {
	root object
	facts
}

func observeOpenAPI(t *testing.T, p *product, _ facts) facts {
	return flatten(t, p.ask(t, "api GET /openapi.json").body)
}

func flatten(t *testing.T, text string) facts {
	t.Helper()
	d := document{facts: facts{}}
	rig.Check(t, json.Unmarshal([]byte(text), &d.root))
	for path := range d.root.at("paths") {
		item := d.root.at("paths").at(path)
		for method := range item {
			d.operation(strings.ToUpper(method)+" "+path, item.at(method), request)
		}
	}
	for name := range d.root.at("webhooks") {
		d.operation("webhook "+name, d.root.at("webhooks").at(name).at("post"), response)
	}
	return d.facts
}

var rolesSentence = regexp.MustCompile(`Roles: ([a-z, -]+)\.`)

func (d document) operation(subject string, o object, body direction) {
	d.add(subject, fmt.Sprint("id ", o["operationId"]))
	if roles := rolesSentence.FindStringSubmatch(fmt.Sprint(o["description"])); roles != nil {
		for role := range strings.SplitSeq(roles[1], ", ") {
			d.add(subject, "role "+role)
		}
	}
	if security := o.list("security"); len(security) > 0 && !slices.ContainsFunc(security, isEmpty) {
		d.add(subject, "requires authentication")
	}
	for _, item := range o.list("parameters") {
		parameter := d.resolve(item.(map[string]any))
		name := fmt.Sprint(parameter["in"], " ", parameter["name"])
		d.schema(subject+" "+name, parameter.at("schema"), request)
		if parameter["required"] == true {
			d.add(subject, "requires "+name)
		}
	}
	if o.at("requestBody")["required"] == true && body == request {
		d.add(subject, "requires a body")
	}
	d.content(subject+" body", d.resolve(o.at("requestBody")), body)
	for status := range o.at("responses") {
		d.add(subject, "status "+status)
		answer := d.resolve(o.at("responses").at(status))
		d.content(subject+" "+status, answer, response)
		for name := range answer.at("headers") {
			d.schema(subject+" "+status+" header "+name, answer.at("headers").at(name).at("schema"), response)
		}
	}
}

func isEmpty(v any) bool { o, _ := v.(map[string]any); return len(o) == 0 }

func (d document) resolve(o object) object {
	ref, ok := o["$ref"].(string)
	if !ok {
		return o
	}
	o = d.root
	for _, key := range strings.Split(ref, "/")[1:] {
		o = o.at(key)
	}
	return o
}

func (d document) content(subject string, o object, dir direction) {
	for media := range o.at("content") {
		d.schema(subject+" "+media, o.at("content").at(media).at("schema"), dir)
	}
}

func (d document) schema(subject string, s object, dir direction) {
	d.add(subject)
	for keyword, value := range s {
		switch keyword {
		case "description", "title", "examples", "deprecated", "readOnly", "writeOnly":
		case "$ref":
			name := value.(string)[strings.LastIndex(value.(string), "/")+1:]
			d.add(subject, "type "+name)
			if _, seen := d.facts[string(dir)+" "+name]; !seen {
				d.schema(string(dir)+" "+name, d.resolve(s), dir)
			}
		case "type", "format", "contentEncoding", "default":
			d.add(subject, fmt.Sprint(keyword, " ", value))
		case "properties":
			for name := range s.at(keyword) {
				if field := s.at(keyword).at(name); dir == response || field["readOnly"] != true {
					d.schema(subject+"."+name, field, dir)
				}
			}
		case "required":
			for _, name := range s.list(keyword) {
				if dir == response {
					d.add(subject, fmt.Sprint("always ", name))
				} else if s.at("properties").at(name.(string))["readOnly"] != true {
					d.add(subject, fmt.Sprint("requires ", name))
				}
			}
		case "enum", "x-known-values":
			for _, v := range s.list(keyword) {
				d.add(subject, fmt.Sprintf("value %#v", v))
			}
			if dir == request && keyword == "enum" {
				d.add(subject, "requires a listed value")
			}
		default:
			if inner := s.at(keyword); inner != nil {
				d.schema(subject+" "+keyword, inner, dir)
			} else if dir == request {
				d.add(subject, restriction(keyword, value))
			}
		}
	}
}

// restriction makes a limit or a demand of a keyword. So a keyword that this file doesn't know can't narrow a request unseen.
func restriction(keyword string, value any) string {
	text, _ := json.Marshal(value) // it came from JSON
	claim := keyword + " " + string(text)
	if _, _, isLimit := limit(claim); isLimit {
		return claim
	}
	return "requires " + claim
}

func TestOpenAPIBreaksDependOnTheDirection(t *testing.T) {
	const old = `{"paths": {"/a": {"post": {
		"parameters": [{"in": "query", "name": "q", "required": false, "schema": {"type": "string"}}],
		"requestBody": {"content": {"json": {"schema": {"$ref": "#/components/schemas/In"}}}},
		"responses": {"200": {"content": {"json": {"schema": {"$ref": "#/components/schemas/Out"}}}}}}}},
	"components": {"schemas": {
		"In": {"required": [], "properties": {"name": {"maxLength": 8}}},
		"Out": {"required": ["id"], "properties": {"id": {"maxLength": 9, "enum": ["x", "y"]}}}}}}`
	for _, c := range []struct{ from, to, want string }{
		{`"name": {`, `"more": {"required": ["inner"]}, "name": {`, ""},
		{`"maxLength": 9`, `"maxLength": 1`, ""},
		{`["id"]`, `["id", "more"]`, ""},
		{`["x", "y"]`, `["x", "y", "z"]`, ""},
		{`"enum": ["x", "y"]`, `"x-known-values": ["x", "y"]`, ""},
		{`"enum": ["x", "y"]`, `"x-known-values": ["x"]`, `response Out.id: no longer has "value \"y\""`},
		{`"/a"`, `"/b"`, "POST /a: removed"},
		{`"200"`, `"201"`, `POST /a: no longer has "status 200"`},
		{`"required": false`, `"required": true`, "POST /a: now requires query q"},
		{`"string"`, `"integer"`, `POST /a query q: no longer has "type string"`},
		{`"required": []`, `"required": ["name"]`, "request In: now requires name"},
		{`"maxLength": 8`, `"maxLength": 7`, "request In.name: has the tighter limit maxLength 7"},
		{`"maxLength": 8`, `"pattern": "a"`, `request In.name: now requires pattern "a"`},
		{`"maxLength": 8`, `"enum": ["a"]`, "request In.name: now requires a listed value"},
		{`["id"]`, `[]`, `response Out: no longer has "always id"`},
		{`["x", "y"]`, `["x"]`, `response Out.id: no longer has "value \"y\""`},
	} {
		got := strings.Join(breaks(flatten(t, old), flatten(t, strings.Replace(old, c.from, c.to, 1))), "\n")
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s becomes %s: got %q, want %q", c.from, c.to, got, c.want)
		}
	}
}
