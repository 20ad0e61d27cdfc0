package server

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the generated files and the golden files")

// TestGenerated makes the OpenAPI files, fields.json, the page docs.html and the methods of the Go client from the rows of operations and
// from the comments of package wire. It fails if the files in the repository are not the same.
func TestGenerated(t *testing.T) {
	comments := readComments(t, "../../wire")
	document := newDocument(comments)
	for name, make := range map[string]func() ([]byte, error){
		"../../openapi.json":           document.json,
		"../../openapi-front-end.json": newFrontEndDocument(comments).json,
		"docs.html":                    func() ([]byte, error) { return docsPage(comments) },
		"../../client/operations.go":   clientMethods,
		"fields.json":                  comments.fields,
	} {
		got, err := make()
		if err != nil {
			t.Fatalf("making %s: %v", name, err)
		}
		if *update {
			if err := os.WriteFile(name, got, 0o644); err != nil {
				t.Fatal(err)
			}
			continue
		}
		if want, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is not what the code makes: run make generate", name)
		}
	}
}

// comments are the comments of types ("Account") and of their fields by JSON name ("Account.created_at").
type comments map[string]string

// fields is fields.json.
func (c comments) fields() ([]byte, error) {
	fields := comments{}
	for name, text := range c {
		if strings.Contains(name, ".") && text != "" {
			fields[name] = text
		}
	}
	return json.MarshalIndent(fields, "", "  ")
}

func readComments(t *testing.T, folder string) comments {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(folder, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	all := comments{}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			d, ok := d.(*ast.GenDecl)
			if !ok || d.Tok != token.TYPE {
				continue
			}
			s := d.Specs[0].(*ast.TypeSpec)
			all[s.Name.Name] = oneLine(d.Doc.Text())
			if fields, ok := s.Type.(*ast.StructType); ok {
				for _, f := range fields.Fields.List {
					if f.Tag == nil {
						continue
					}
					tag := reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json")
					jsonName, _, _ := strings.Cut(tag, ",")
					all[s.Name.Name+"."+jsonName] = oneLine(f.Doc.Text())
				}
			}
		}
	}
	return all
}

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

var pathVariable = regexp.MustCompile(`{(\w+)(?:\.\.\.)?}`)

// methodName is the Go name of an operation: begin-sign-in is BeginSignIn.
func methodName(name string) string {
	var b strings.Builder
	for word := range strings.SplitSeq(name, "-") {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}

// verbs matches the verbs of a summary: its first word, and these words after "or", where other kinds stand too.
var verbs = regexp.MustCompile(`^\w+| or (cancel|change|lift|reject|resynchronise|search|set|wait)\b`)

func TestClientCommentsConjugateOnlyVerbs(t *testing.T) {
	for summary, want := range map[string]string{
		"End a session, or all":                "Do ends a session, or all.",
		"Propose to suspend it, or to lift it": "Do proposes to suspend it, or to lift it.",
		"Propose operators, or another number": "Do proposes operators, or another number.",
		"Read entries, or search them":         "Do reads entries, or searches them.",
		"Approve or reject a proposal":         "Do approves or rejects a proposal.",
	} {
		if got := sentence(operation{name: "do", summary: summary}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// sentence says what the method of an operation does: "Begin a sign-in" becomes "BeginSignIn begins a sign-in."
func sentence(o operation) string {
	does := verbs.ReplaceAllStringFunc(o.summary, func(verb string) string {
		switch verb[len(verb)-1] {
		case 'y':
			return verb[:len(verb)-1] + "ies"
		case 'h', 's', 'x':
			return verb + "es"
		}
		return verb + "s"
	})
	return methodName(o.name) + " " + strings.ToLower(does[:1]) + does[1:] + "."
}

// clientMethods writes a method of the Go client for each operation with one answer.
func clientMethods() ([]byte, error) {
	var b bytes.Buffer
	b.WriteString("// Code generated from the operations of package api by go generate. DO NOT EDIT.\n\n" +
		"package client\n\nimport (\n\t\"context\"\n\n\t\"strongroom.internal/api/wire\"\n)\n")
	for _, g := range operationGroups() {
		for _, o := range g.operations {
			if !o.hasSingleAnswer {
				continue
			}
			parameters, request, variables := "ctx context.Context", "nil", ""
			for _, v := range pathVariable.FindAllStringSubmatch(o.path(), -1) {
				variables += ", " + v[1]
			}
			if variables != "" {
				parameters += variables + " string"
			}
			if o.request != reflect.TypeFor[none]() {
				parameters += ", r wire." + o.request.Name()
				request = "r"
			}
			answer := "wire." + deref(o.answer).Name()
			result, call := "(*"+answer+", error)", "ask["+answer+"](ctx, c"
			switch o.answer {
			case reflect.TypeFor[text]():
				result, call = "([]byte, error)", "askText(ctx, c"
			case reflect.TypeFor[none]():
				result, call, request = "error", "c.do(ctx", request+", nil"
			}
			for line := range strings.SplitSeq(wrap(sentence(o)+" "+oneLine(o.doc), 117), "\n") {
				fmt.Fprintf(&b, "// %s\n", line)
			}
			head := fmt.Sprintf("func (c *Client) %s(%s) %s {", methodName(o.name), parameters, result)
			if len(head) > 120 {
				head = strings.Replace(head, parameters, "\n"+parameters+",\n", 1)
			}
			fmt.Fprintf(&b, "%s\n\treturn %s, %q, %q, %s%s)\n}\n\n", head, call, o.method(), o.path(), request, variables)
		}
	}
	return format.Source(b.Bytes())
}

func deref(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// wrap breaks a text into lines of at most width characters.
func wrap(s string, width int) string {
	var b strings.Builder
	column := 0
	for _, word := range strings.Fields(s) {
		if column > 0 && column+1+len(word) > width {
			b.WriteByte('\n')
			column = 0
		} else if column > 0 {
			b.WriteByte(' ')
			column++
		}
		b.WriteString(word)
		column += len(word)
	}
	return b.String()
}
