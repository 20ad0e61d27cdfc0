package tabular

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// maxTableEntries bounds the people of an LDIF file.
const maxTableEntries = 200_000

// maxAttributeNames bounds the different attributes of these people.
const maxAttributeNames = 1000

// newLDIFTable makes a row of each person. Its columns are the attributes that the header could use.
func newLDIFTable(content []byte, h Header) (*Table, error) {
	wanted := map[string]bool{}
	for _, name := range slices.Concat(slices.Concat(h.Columns...), AccountColumn(), []string{h.namedAccountColumn()}) {
		wanted[normalizeName(name)] = true
	}

	t, rows, others := &Table{}, []Row{}, 0
	states := stateAttributes{choice: h.State, byName: map[string]bool{}}
	for entry, err := range Entries(content) {
		if err != nil {
			return nil, err
		}
		all := maps.Clone(entry.Attributes)
		maps.DeleteFunc(entry.Attributes, func(name string, _ []string) bool {
			return !wanted[normalizeName(name)] && name != "dn" && name != "objectclass"
		})
		if !isPerson(entry) {
			others++
			continue
		}

		for name, values := range all {
			if states.mayHaveState(name, values) {
				entry.Attributes[name] = values
			}
		}
		if len(states.byName) > maxAttributeNames {
			return nil, fmt.Errorf("its people have more than the limit of %d different attributes; "+
				"export only those that are needed", maxAttributeNames)
		}
		if rows = append(rows, t.rowOfEntry(entry, h)); len(rows) > maxTableEntries {
			return nil, fmt.Errorf("it has more than the limit of %d people; split it", maxTableEntries)
		}
	}

	for i := range rows {
		rows[i].width = len(t.header.Cells)
	}
	t.body, t.header.width, t.columnIndex = rowSplitter{ready: rows}, len(t.header.Cells), h.findColumns(t.header)
	if !h.hasNeededColumns(t.columnIndex) {
		return nil, fmt.Errorf("it is LDIF, and %w; its people need an attribute for %s, such as uid or sAMAccountName for the account",
			ErrNoHeader, h.describeNeeds())
	}
	if others > 0 {
		t.addNote("entries that are not people, such as groups and computers, are left out: %d", others)
	}
	return t, nil
}

// stateAttributes selects the LDIF attributes that may mark a person as disabled. They are kept, while other unused
// attributes are dropped to save memory.
type stateAttributes struct {
	choice *StateChoice
	byName map[string]bool // whether an attribute is picked whatever its value
}

func (s stateAttributes) mayHaveState(name string, values []string) bool {
	isPicked, isSeen := s.byName[name]
	if !isSeen {
		word := normalizeName(name)
		isPicked = stateKindOf(word) != noState || s.choice.findRule(name).kind != noState ||
			leavingTopic.MatchString(word) || statusTopic.MatchString(word)
		s.byName[name] = isPicked
	}

	return isPicked || slices.ContainsFunc(values, func(value string) bool {
		word := suspectStateWord(value)
		return (yes[word] || no[word]) && len(word) > 1 || notInUse[word]
	})
}

// isPerson reports whether an LDIF entry is a person, by its object classes. If it has none, its dn and its attributes
// decide.
func isPerson(e Entry) bool {
	if len(e.Attributes["objectclass"]) == 0 {
		kind, _, _ := strings.Cut(strings.ToLower(e.Get("dn")), "=")
		return len(e.Attributes) > 1 && !slices.Contains([]string{"dc", "o", "ou"}, kind) && !strings.HasSuffix(e.Get("sAMAccountName"), "$")
	}
	if e.HasClass("computer", "contact") { // which are persons too in Active Directory
		return false
	}
	return e.HasClass("person", "organizationalPerson", "inetOrgPerson", "user", "posixAccount", "account") || e.Get("uid") != ""
}

// rowOfEntry converts an LDIF entry to a row, and adds a column to the header for each new attribute.
func (t *Table) rowOfEntry(e Entry, h Header) Row {
	row := Row{Line: e.Line, ended: true}
	for _, name := range slices.Sorted(maps.Keys(e.Attributes)) {
		if name == "objectclass" || name == "dn" && normalizeName(h.namedAccountColumn()) != "dn" {
			continue
		}
		column := slices.Index(t.header.Cells, name)
		if column < 0 {
			column, t.header.Cells = len(t.header.Cells), append(t.header.Cells, name)
		}
		for len(row.Cells) <= column {
			row.Cells = append(row.Cells, "")
		}
		row.Cells[column] = chooseValue(e, name)
		if len(e.Attributes[name]) > 1 {
			t.addNoteOnce("the entry in line %d, and perhaps others, has several values of %s; that in its dn counts, or else the first", e.Line, name)
		}
	}
	return row
}

func chooseValue(e Entry, name string) string {
	value := e.Get(name)
	if name == "objectguid" && len(value) == 16 { // as Windows shows it
		id, order := []byte(value), binary.LittleEndian
		return fmt.Sprintf("%08x-%04x-%04x-%x-%x", order.Uint32(id), order.Uint16(id[4:]), order.Uint16(id[6:]), id[8:10], id[10:])
	}
	for _, other := range e.Attributes[name] {
		if strings.HasPrefix(strings.ToLower(e.Get("dn")), name+"="+strings.ToLower(other)+",") {
			value = other
		}
	}
	return strings.Clone(strings.TrimSpace(value))
}
