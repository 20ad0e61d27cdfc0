package config

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
)

// Document is a TOML file that knows the line of each key.
type Document struct {
	Path   string
	Values Table
	lines  map[string]int // by the prefix that a Report gives to the key's problems
}

// Table is a TOML table as it was parsed. Decode leaves a field of this type to its caller.
type Table = map[string]any

// ParseDocument is ParseWithLines for a configuration, whose messages name its file.
func ParseDocument(path string, content []byte) (*Document, error) {
	document, err := ParseWithLines(content)
	if err != nil {
		return nil, fmt.Errorf("reading the configuration %s: %w", path, err)
	}
	document.Path = path
	return document, nil
}

// ParseWithLines is ParseTOML with the line of each key.
func ParseWithLines(content []byte) (*Document, error) {
	content, err := RepairComments(content)
	if err != nil {
		return nil, err
	}
	values, err := ParseTOML(content)
	if err != nil {
		return nil, err
	}
	return &Document{Values: values, lines: indexLines(content).lines}, nil
}

// NewReport begins a report about the whole document.
func (d *Document) NewReport() Report { return Report{file: &fileProblems{path: d.Path}} }

// Decode is the function Decode for one table. Several structs can share its keys.
func (r Report) Decode(values Table, into ...any) {
	var known []string
	for _, settings := range into {
		known = append(known, decodeKnownKeys(r, reflect.ValueOf(settings).Elem(), values)...)
	}
	reportUnknownKeys(r, values, known)
}

// ErrWithLines is Report.Err with a line before each problem.
func (d *Document) ErrWithLines(r Report) error {
	all, hasProblems := errors.AsType[*Error](r.Err())
	if !hasProblems {
		return nil
	}
	for i, problem := range all.Problems {
		all.Problems[i] = d.AddLine(problem, "")
	}
	return all
}

// AddLine puts the line of a problem's key before it, or else that of the key's table. It looks below each scope, such as "portal: ".
func (d *Document) AddLine(problem error, scopes ...string) error {
	keys := strings.SplitAfter(strings.ReplaceAll(problem.Error(), `"`, ""), ": ")
	for depth := range slices.Backward(keys) {
		for _, scope := range scopes {
			if line := d.lines[scope+strings.Join(keys[:depth], "")]; line > 0 {
				return fmt.Errorf("line %d: %w", line, problem)
			}
		}
	}
	return problem
}

// lineIndex finds the lines of a document's keys.
type lineIndex struct {
	lines    map[string]int
	lineEnds []int
	lastItem map[string]int // of each list of tables
}

// indexLines stops at an error in the syntax.
func indexLines(content []byte) *lineIndex {
	x := &lineIndex{lines: map[string]int{}, lastItem: map[string]int{}}
	for offset, b := range content {
		if b == '\n' {
			x.lineEnds = append(x.lineEnds, offset)
		}
	}
	var parser unstable.Parser
	var table Report
	for parser.Reset(content); parser.NextExpression(); {
		if expression := parser.Expression(); expression.Kind == unstable.KeyValue {
			x.addValue(x.addKey(table, expression), expression.Value())
		} else {
			table = x.addKey(Report{}, expression)
		}
	}
	return x
}

// maxIndexedPrefix bounds the memory for a document that is nested very deeply, in bytes for each key.
const maxIndexedPrefix = 512

// addKey follows the parts of a dotted key, and returns the place at its end.
func (x *lineIndex) addKey(at Report, expression *unstable.Node) Report {
	for parts := expression.Key(); parts.Next() && len(at.prefix) < maxIndexedPrefix; {
		endsBefore, _ := slices.BinarySearch(x.lineEnds, int(parts.Node().Raw.Offset))
		line, key, parent := endsBefore+1, string(parts.Node().Data), at
		if at = parent.Table(key); x.lines[at.prefix] == 0 {
			x.lines[at.prefix] = line
		}
		if parts.IsLast() && expression.Kind == unstable.ArrayTable {
			x.lastItem[at.prefix]++
		}
		if number := x.lastItem[at.prefix]; number > 0 {
			at = parent.Item(key, number-1)
		}
		if parts.IsLast() {
			x.lines[at.prefix] = line
		}
	}
	return at
}

func (x *lineIndex) addValue(at Report, value *unstable.Node) {
	for i, children := 0, value.Children(); children.Next() && len(at.prefix) < maxIndexedPrefix; i++ {
		switch child := children.Node(); child.Kind {
		case unstable.KeyValue:
			x.addValue(x.addKey(at, child), child.Value())
		case unstable.InlineTable:
			item := Report{}.Item(strings.TrimSuffix(at.prefix, ": "), i)
			x.lines[item.prefix] = x.lines[at.prefix]
			x.addValue(item, child)
		}
	}
}
