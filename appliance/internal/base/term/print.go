package term

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json/jsontext"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/exit"
)

// Print writes an answer of the API, or something like it, to stdout: as JSON, or as text with the same names. Text
// leaves out what is long, such as keys. If the answer has secrets that are shown once, text has them alone on stdout,
// so that they can go to a file, and the rest on stderr.
func (t *Terminal) Print(answer any) error {
	if t.Format == "json" {
		raw, err := wire.Marshal(answer)
		if err != nil {
			return err
		}
		defer clear(raw)
		value := jsontext.Value(raw)
		if err := value.Indent(jsontext.WithIndent("  ")); err != nil {
			return err
		}
		defer clear(value)
		if IsTerminal(t.Out) {
			value = jsontext.Value(Escape(string(value)))
		}
		_, err = fmt.Fprintf(t.Out, "%s\n", value)
		return err
	}
	switch a := answer.(type) {
	case *wire.Proposal:
		answer = summarizeProposal(a)
	case *wire.Proposals:
		lines := make([]proposalSummary, len(a.Proposals))
		for i := range lines {
			lines[i] = summarizeProposal(&a.Proposals[i])
		}
		answer = lines
	}
	p := layOutPage(answer)
	out := t.Out
	if len(p.secrets) > 0 {
		out = t.Err
	}
	err := p.write(out)
	for _, s := range p.secrets {
		if err == nil {
			_, err = fmt.Fprintln(t.Out, s.Reveal())
		}
	}
	return err
}

// Tell writes something like an answer to stderr, as text and without its secrets.
func (t *Terminal) Tell(answer any) { _ = layOutPage(answer).write(t.Err) }

// page is an answer as text: lines of names and values, then tables.
type page struct {
	lines   [][2]string
	tables  []table
	secrets []wire.Secret
}

type table struct {
	name    string
	columns []string // that it can have
	rows    []page
}

func layOutPage(answer any) *page {
	var p page
	p.addValue("", reflect.ValueOf(answer))
	return &p
}

// maxTextLength is the length from which text is left out, in bytes: it is for machines.
const maxTextLength = 512

// addValue adds a value with its name, and everything that is in it.
func (p *page) addValue(name string, v reflect.Value) {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		if v.IsNil() {
			return
		}
		v = v.Elem()
	}
	switch value := v.Interface().(type) {
	case wire.Secret:
		if !value.IsZero() && len(value.Reveal()) < maxTextLength {
			p.secrets = append(p.secrets, value)
		}
		return
	case time.Time, []byte, []string, []uint32:
		p.addLine(name, Text(v))
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			field := v.Type().Field(i)
			inner, options, _ := strings.Cut(field.Tag.Get("json"), ",")
			if !field.IsExported() || strings.Contains(options, "omit") && v.Field(i).IsZero() {
				continue
			}
			p.addValue(strings.Trim(name+"."+inner, "."), v.Field(i))
		}
	case reflect.Slice:
		t := table{name: name, columns: columnNames(v.Type().Elem())}
		for i := range v.Len() {
			var row page
			row.addValue("", v.Index(i))
			t.rows = append(t.rows, row)
		}
		if len(t.rows) > 0 {
			p.tables = append(p.tables, t)
		}
	default:
		p.addLine(name, Text(v))
	}
}

// columnNames returns the JSON names of a struct's fields.
func columnNames(t reflect.Type) (names []string) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	for i := range t.NumField() {
		name, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ",")
		names = append(names, name)
	}
	return names
}

func (p *page) addLine(name, value string) {
	if value != "" && len(value) < maxTextLength {
		p.lines = append(p.lines, [2]string{name, value})
	}
}

// Text formats a value that isn't a struct.
func Text(v reflect.Value) string {
	switch value := v.Interface().(type) {
	case time.Time:
		return FormatTime(value)
	case []byte:
		if len(value) != sha256.Size {
			return "" // a key, a certificate or a nonce, and no hash
		}
		return hex.EncodeToString(value)
	case []string:
		return Quote(strings.Join(value, ", "))
	case []uint32:
		return strings.Trim(strings.ReplaceAll(fmt.Sprint(value), " ", ", "), "[]")
	case bool:
		return formatYesNo(value)
	case float64:
		return strconv.FormatFloat(value, 'f', -1, 64)
	}
	if v.Kind() != reflect.Map {
		return Quote(fmt.Sprint(v))
	}
	var list []string
	for _, key := range v.MapKeys() {
		list = append(list, fmt.Sprintf("%v:%v", key, v.MapIndex(key)))
	}
	slices.Sort(list)
	return Quote(strings.Join(list, ","))
}

// FormatTime returns RFC 3339 in UTC, or "" for the zero time.
func FormatTime(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return at.UTC().Format(time.RFC3339)
}

// Quote quotes text that others wrote if it has unprintable characters: it must not steer the terminal.
func Quote(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return fmt.Sprintf("%+q", s)
	}
	return s
}

// Escape escapes unprintable characters, so that text can't steer the terminal.
func Escape(text string) string { return exit.Escape(text) }

func formatYesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func (p *page) write(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	for _, l := range p.lines {
		fmt.Fprintf(w, "%s\t%s\n", l[0], l[1])
	}
	for i, t := range p.tables {
		if i > 0 || len(p.lines) > 0 {
			fmt.Fprintln(w)
		}
		t.write(w)
	}
	return w.Flush()
}

// write writes a table with a column for each name that a row has. The fields of a struct in a row share the last column.
func (t table) write(w io.Writer) {
	used := make(map[string]bool)
	cells := make([]map[string]string, len(t.rows))
	for i, row := range t.rows {
		cells[i] = make(map[string]string)
		var details []string
		for _, l := range row.lines {
			if _, inner, nested := strings.Cut(l[0], "."); nested {
				details = append(details, inner+" "+l[1])
				continue
			}
			cells[i][l[0]], used[l[0]] = l[1], true
		}
		cells[i]["details"] = strings.Join(details, ", ")
		used["details"] = used["details"] || details != nil
	}
	columns := slices.DeleteFunc(append(t.columns, "details"), func(name string) bool { return !used[name] })
	if t.name != "" {
		fmt.Fprintln(w, t.name)
	}
	fmt.Fprintln(w, strings.ToUpper(strings.Join(columns, "\t")))
	for _, row := range cells {
		for i, name := range columns {
			if i > 0 {
				fmt.Fprint(w, "\t")
			}
			fmt.Fprint(w, cmp.Or(row[name], "-"))
		}
		fmt.Fprintln(w)
	}
}

// proposalSummary is a proposal without its texts, which were shown before.
type proposalSummary struct {
	ID         string      `json:"id"`
	Act        string      `json:"act"`
	State      string      `json:"state"`
	Outcome    string      `json:"outcome,omitzero"`
	Needed     int         `json:"needed"`
	ApprovedBy []string    `json:"approved_by,omitzero"`
	RejectedBy []string    `json:"rejected_by,omitzero"`
	ExpiresAt  time.Time   `json:"expires_at"`
	Secret     wire.Secret `json:"secret,omitzero"`
}

func summarizeProposal(p *wire.Proposal) proposalSummary {
	_, text, _ := strings.Cut(p.Text, "\nact: ")
	act, what, _ := strings.Cut(text, "\n")
	what, accounts, _ := strings.Cut(what, "\n")
	if rest, is := strings.CutPrefix(accounts, "account: "); is { // an act of officers
		first, _ := strconv.QuotedPrefix(rest)
		if what += ", " + first; strings.Contains(rest, "\naccount: ") {
			what += fmt.Sprintf(" and %d more", strings.Count(rest, "\naccount: "))
		}
	}
	if act == "set-operators" {
		for line := range strings.Lines(accounts) {
			if change, _, isOperator := strings.Cut(line, ", key "); isOperator {
				what += ", " + change
			}
		}
	}
	if parts := strings.Count("\n"+accounts, "\npart: "); parts > 0 {
		what += fmt.Sprintf(", parts: %d", parts)
	} else if more := strings.Count("\n"+accounts, "\nclient: "); more > 0 {
		what += fmt.Sprintf(" and %d more", more)
	}
	return proposalSummary{
		p.ID, act + ", " + what, p.State, p.Outcome, p.Needed, p.ApprovedBy, p.RejectedBy, p.ExpiresAt, p.Secret,
	}
}
