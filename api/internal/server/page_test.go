package server

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"html/template"
	"os"
	"reflect"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
)

// docsPage makes the documentation for people: one page, with its search, and with nothing from elsewhere.
func docsPage(c comments) ([]byte, error) {
	var sections []section
	for _, g := range slices.Concat(frontEndGroups(), otherGroups()) {
		s := section{Name: g.name, Doc: g.doc}
		for _, o := range g.operations {
			v := operationDoc{
				Name: o.name, Summary: o.summary, Doc: paragraphs(o.doc), Method: o.method(), Fields: fieldsOf(c, o.request),
				Path: strings.ReplaceAll(o.path(), "...}", "}"), Answer: typeName(o.answer), Roles: "anybody",
			}
			if o.allowed != anybody {
				v.Roles = strings.Join(o.allowed.names(), ", ")
			}
			for _, e := range examples[o.name] {
				v.Examples = append(v.Examples, indented(e.request), indented(e.answer))
			}
			s.Operations = append(s.Operations, v)
		}
		if len(s.Operations) > 0 {
			sections = append(sections, s)
		}
	}
	t, err := template.ParseFiles("testdata/docs.tmpl.html")
	if err != nil {
		return nil, err
	}
	script, err := os.ReadFile("docs.js")
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err = t.Execute(&b, map[string]any{
		"Description": paragraphs(frontEndDescription), "Sections": sections, "Types": typesOf(c), "Problems": problemDocs(),
		"FrontEnd": sections[:len(frontEndTasks)], "Others": sections[len(frontEndTasks):],
		"Script": template.JS(script),
	})
	return b.Bytes(), err
}

type section struct {
	Name, Doc  string
	Operations []operationDoc
}

type operationDoc struct {
	Name, Summary, Method, Path, Roles, Answer string
	Doc                                        template.HTML
	Fields                                     []field
	Examples                                   []string
}

func indented(v any) string {
	if v == nil {
		return ""
	}
	b, err := wire.Marshal(v)
	if err != nil {
		panic(err)
	}
	value := jsontext.Value(b)
	if err := value.Indent(jsontext.WithIndent("  ")); err != nil {
		panic(err)
	}
	return string(value)
}

// paragraphs turns the little Markdown that rows have into HTML: paragraphs and code.
func paragraphs(s string) template.HTML {
	var b strings.Builder
	for p := range strings.SplitSeq(s, "\n\n") {
		if p = strings.TrimSpace(p); p == "" {
			continue
		}
		b.WriteString("<p>")
		for i, part := range strings.Split(template.HTMLEscapeString(p), "`") {
			if i%2 == 1 {
				part = "<code>" + part + "</code>"
			}
			b.WriteString(part)
		}
		b.WriteString("</p>")
	}
	return template.HTML(b.String())
}

// field is a line of a table: a field of a request or an answer.
type field struct {
	Name, Type, Doc string
	Link            string // the type that the page describes
	Optional        bool
	Limits          string
}

type typeDoc struct {
	Name, Doc string
	Fields    []field
}

func fieldsOf(c comments, t reflect.Type) (list []field) {
	t = deref(t)
	if t.Kind() != reflect.Struct || t == reflect.TypeFor[none]() {
		return nil
	}
	for i := range t.NumField() {
		f := t.Field(i)
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		x := field{Name: name, Type: typeName(f.Type), Doc: c[t.Name()+"."+name], Optional: strings.Contains(options, "omit")}
		if inner := element(f.Type); c[inner.Name()] != "" && inner.Kind() == reflect.Struct && inner != reflect.TypeFor[wire.Secret]() {
			x.Link = inner.Name()
			if x.Doc == "" {
				x.Doc = c[inner.Name()]
			}
		}
		if e := f.Tag.Get("enum"); e != "" {
			x.Limits = strings.ReplaceAll(e, ",", ", ")
		}
		list = append(list, x)
	}
	return list
}

func element(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	return t
}

func typeName(t reflect.Type) string {
	switch t = deref(t); {
	case t == reflect.TypeFor[none]():
		return ""
	case t == reflect.TypeFor[text]():
		return "text"
	case t == reflect.TypeFor[wire.Secret]():
		return "secret text"
	case t.String() == "time.Time":
		return "time"
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return "base64"
	case t.Kind() == reflect.Slice:
		return "list of " + typeName(t.Elem())
	case t.Kind() == reflect.Map:
		return "object of " + typeName(t.Elem())
	case t.Kind() == reflect.String:
		return "text"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.Struct:
		return t.Name()
	}
	return "number"
}

// typesOf are the types that requests and answers consist of, each once, by name.
func typesOf(c comments) (list []typeDoc) {
	seen := map[reflect.Type]bool{}
	var walk func(t reflect.Type)
	walk = func(t reflect.Type) {
		t = element(t)
		if t.Kind() != reflect.Struct || c[t.Name()] == "" || seen[t] || t == reflect.TypeFor[wire.Secret]() {
			return
		}
		seen[t] = true
		list = append(list, typeDoc{t.Name(), c[t.Name()], fieldsOf(c, t)})
		for i := range t.NumField() {
			walk(t.Field(i).Type)
		}
	}
	for _, g := range operationGroups() {
		for _, o := range g.operations {
			walk(o.request)
			walk(o.answer)
		}
	}
	walk(reflect.TypeFor[wire.Notice]())
	walk(reflect.TypeFor[wire.Message]())
	walk(reflect.TypeFor[wire.Problem]())
	slices.SortFunc(list, func(a, b typeDoc) int { return strings.Compare(a.Name, b.Name) })
	return list
}

type problemDoc struct {
	Name, Title, Effect string
	Status              int
}

// problemDocs are the types of problems, each once.
func problemDocs() (list []problemDoc) {
	for _, k := range append([]problemKind{invalidKind, internalKind}, problems...) {
		d := problemDoc{k.name, k.title, k.effect, k.status}
		if !slices.Contains(list, d) {
			list = append(list, d)
		}
	}
	slices.SortFunc(list, func(a, b problemDoc) int { return cmp.Or(a.Status-b.Status, strings.Compare(a.Name, b.Name)) })
	return list
}
