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
	"slices"
	"strings"

	"strongroom.internal/cluster/text"
)

// templateFiller replaces placeholders such as {text}. It escapes each value for its place, so a template can't forget to. Whether a
// template is refused doesn't depend on the values, and err quotes neither: a template may have a password in it.
type templateFiller struct {
	values map[string]string // by placeholder
	used   map[string]bool
	err    error // the first
}

var (
	placeholderPattern = text.NewPattern(`\{+[A-Za-z_]\w*\}`)
	jsonString         = text.NewPattern(`"(?:[^"\\]|\\.)*"`)

	likeJSON = text.NewPattern(`^[\s\[]*(\{\s*["']|\[\s*")|"\s*:\s*["{]`)
	likeXML  = text.NewPattern(`</\w|/>|^\s*<[A-Za-z?!]`)
	likeURL  = text.NewPattern(`^https?://\S+$`)
)

func (f *templateFiller) recordError(format string, args ...any) {
	f.err = cmp.Or(f.err, fmt.Errorf(format, args...))
}

func (f *templateFiller) replacePlaceholders(template string, escape func(string) string) string {
	return placeholderPattern.ReplaceAllStringFunc(template, func(name string) string {
		value, known := f.values[name]
		if !known {
			f.recordError("%s is not a placeholder here; there are %v", name, slices.Sorted(maps.Keys(f.values)))
		}
		f.used[name] = true
		return escape(value)
	})
}

func verbatim(s string) string { return s }

// percentEncode escapes for a path, a query and a form alike.
func percentEncode(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }

// fillField fills in the value of a form's field, of a query's parameter, or of a JSON string. It may be a document itself.
func (f *templateFiller) fillField(template string) string {
	switch {
	case !placeholderPattern.MatchString(template):
		return template
	case likeURL.MatchString(template):
		return f.fillURL(template)
	case likeJSON.MatchString(template), likeXML.MatchString(template):
		document, _ := f.fillDocument(template)
		return document
	}
	return f.replacePlaceholders(template, verbatim)
}

func (f *templateFiller) fillDocument(template string) (filled, mediaType string) {
	if strings.HasPrefix(strings.TrimSpace(template), "<") {
		return f.fillXML(template), "application/xml"
	}
	// A placeholder outside a string is no JSON.
	if !json.Valid([]byte(template)) {
		f.recordError(`must be well-formed XML, or JSON with each placeholder inside a string, such as {"to": "{to}"}`)
		return "", ""
	}
	return jsonString.ReplaceAllStringFunc(template, func(quoted string) string {
		var text string
		_ = json.Unmarshal([]byte(quoted), &text)
		filled, _ := json.Marshal(f.fillField(text))
		return string(filled)
	}), "application/json"
}

func (f *templateFiller) fillXML(template string) string {
	d := xml.NewDecoder(strings.NewReader(template))
	for from := int64(0); ; from = d.InputOffset() {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			f.recordError("must be well-formed XML in UTF-8, with each placeholder in an element's text or in a quoted attribute")
			break
		}
		raw := template[from:d.InputOffset()]
		if placeholderPattern.MatchString(raw) && (strings.HasPrefix(raw, "<!") || strings.HasPrefix(raw, "<?")) {
			f.recordError("a value can't be escaped in CDATA, a comment or a declaration; put the placeholder into an element's text")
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
			if placeholderPattern.MatchString(text) && (likeURL.MatchString(text) || likeJSON.MatchString(text) || likeXML.MatchString(text)) {
				f.recordError("a value can't be escaped in a URL or a document inside XML")
			}
		}
	}
	return f.replacePlaceholders(template, func(value string) string {
		var b strings.Builder
		_ = xml.EscapeText(&b, []byte(value))
		return b.String()
	})
}

func (f *templateFiller) fillURL(template string) string {
	address, query, hasQuery := strings.Cut(template, "?")
	if parts := strings.SplitN(address, "/", 4); placeholderPattern.MatchString(strings.Join(parts[:min(3, len(parts))], "/")) {
		f.recordError("a placeholder can't be in the host of a URL")
	}
	if strings.ContainsAny(template, "# ") {
		f.recordError("write # as %%23 and a space as %%20 in a URL")
	}
	address = f.replacePlaceholders(address, percentEncode)
	if !hasQuery {
		return address
	}
	pairs := strings.Split(query, "&")
	for i, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		value, err := url.QueryUnescape(value)
		if err != nil || placeholderPattern.MatchString(name) {
			f.recordError("a URL's query must be NAME=VALUE&..., with %% as %%25, and placeholders only in values")
		} else if placeholderPattern.MatchString(value) {
			pairs[i] = name + "=" + percentEncode(f.fillField(value))
		}
	}
	return address + "?" + strings.Join(pairs, "&")
}

func (f *templateFiller) fillForm(fields map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		pairs = append(pairs, percentEncode(name)+"="+percentEncode(f.fillField(fields[name])))
	}
	return strings.Join(pairs, "&")
}
