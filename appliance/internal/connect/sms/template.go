package sms

import (
	"cmp"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// filler replaces placeholders such as {text}. It escapes each value for its place, so a template can't forget to. Whether a
// template is refused doesn't depend on the values, and err quotes neither: a template may have a password in it.
type filler struct {
	values map[string]string // by placeholder
	used   map[string]bool
	err    error // the first
}

var (
	placeholder = regexp.MustCompile(`\{+[A-Za-z_]\w*\}`)
	jsonString  = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

	likeJSON = regexp.MustCompile(`^[\s\[]*(\{\s*["']|\[\s*")|"\s*:\s*["{]`)
	likeXML  = regexp.MustCompile(`</\w|/>|^\s*<[A-Za-z?!]`)
	likeURL  = regexp.MustCompile(`^https?://\S+$`)
)

func (f *filler) refuse(format string, args ...any) {
	f.err = cmp.Or(f.err, fmt.Errorf(format, args...))
}

func (f *filler) replace(template string, escape func(string) string) string {
	return placeholder.ReplaceAllStringFunc(template, func(name string) string {
		value, known := f.values[name]
		if !known {
			f.refuse("%s is no placeholder here; there are %v", name, slices.Sorted(maps.Keys(f.values)))
		}
		f.used[name] = true
		return escape(value)
	})
}

func verbatim(s string) string { return s }

// percent escapes for a path, a query and a form alike.
func percent(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }

// field fills in the value of a form's field, of a query's parameter, or of a JSON string. It may be a document itself.
func (f *filler) field(template string) string {
	switch {
	case !placeholder.MatchString(template):
		return template
	case likeURL.MatchString(template):
		return f.url(template)
	case likeJSON.MatchString(template), likeXML.MatchString(template):
		document, _ := f.document(template)
		return document
	}
	return f.replace(template, verbatim)
}

func (f *filler) document(template string) (filled, mediaType string) {
	if strings.HasPrefix(strings.TrimSpace(template), "<") {
		return f.xml(template), "application/xml"
	}
	// A placeholder outside a string is no JSON.
	if !json.Valid([]byte(template)) {
		f.refuse(`must be well-formed XML, or JSON with each placeholder inside a string, such as {"to": "{to}"}`)
		return "", ""
	}
	return jsonString.ReplaceAllStringFunc(template, func(quoted string) string {
		var text string
		_ = json.Unmarshal([]byte(quoted), &text)
		filled, _ := json.Marshal(f.field(text))
		return string(filled)
	}), "application/json"
}

func (f *filler) xml(template string) string {
	d := xml.NewDecoder(strings.NewReader(template))
	for from := int64(0); ; from = d.InputOffset() {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			f.refuse("must be well-formed XML in UTF-8, with each placeholder in an element's text or in a quoted attribute")
			break
		}
		raw := template[from:d.InputOffset()]
		if placeholder.MatchString(raw) && (strings.HasPrefix(raw, "<!") || strings.HasPrefix(raw, "<?")) {
			f.refuse("a value can't be escaped in CDATA, a comment or a declaration; put the placeholder into an element's text")
		}
		var texts []string
		switch token := token.(type) {
		case xml.CharData:
			texts = append(texts, strings.TrimSpace(string(token)))
		case xml.StartElement:
			for _, a := range token.Attr {
				texts = append(texts, a.Value)
			}
		}
		for _, text := range texts {
			if placeholder.MatchString(text) && (likeURL.MatchString(text) || likeJSON.MatchString(text) || likeXML.MatchString(text)) {
				f.refuse("a value can't be escaped in a URL or a document inside XML")
			}
		}
	}
	return f.replace(template, func(value string) string {
		var b strings.Builder
		_ = xml.EscapeText(&b, []byte(value))
		return b.String()
	})
}

func (f *filler) url(template string) string {
	address, query, hasQuery := strings.Cut(template, "?")
	if parts := strings.SplitN(address, "/", 4); placeholder.MatchString(strings.Join(parts[:min(3, len(parts))], "/")) {
		f.refuse("a placeholder can't be in the host of a URL")
	}
	if strings.ContainsAny(template, "# ") {
		f.refuse("write # as %%23 and a space as %%20 in a URL")
	}
	address = f.replace(address, percent)
	if !hasQuery {
		return address
	}
	pairs := strings.Split(query, "&")
	for i, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		value, err := url.QueryUnescape(value)
		if err != nil || placeholder.MatchString(name) {
			f.refuse("a URL's query must be NAME=VALUE&..., with %% as %%25, and placeholders only in values")
		} else if placeholder.MatchString(value) {
			pairs[i] = name + "=" + percent(f.field(value))
		}
	}
	return address + "?" + strings.Join(pairs, "&")
}

func (f *filler) form(fields map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		pairs = append(pairs, percent(name)+"="+percent(f.field(fields[name])))
	}
	return strings.Join(pairs, "&")
}
