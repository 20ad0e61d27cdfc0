package bulk

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"
	"golang.org/x/text/encoding/unicode"

	"strongroom.internal/appliance/internal/admin/tabular"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/tests/long"
)

// listMaker draws lists as people keep them.
type listMaker struct{ *rand.Rand }

func (m listMaker) pick(from ...string) string { return from[m.IntN(len(from))] }

// drawTable returns a header with its rows, all its people, and those who are enabled.
func (m listMaker) drawTable() (table [][]string, everybody, enabled []string) {
	columns := []int{0, 1, 2, 3}[:1+m.IntN(4)]
	m.Shuffle(len(columns), func(a, b int) { columns[a], columns[b] = columns[b], columns[a] })
	addRow := func(cells ...string) {
		var row []string
		for _, column := range columns {
			row = append(row, cells[column])
		}
		table = append(table, row)
	}
	addRow(m.pick("account", "Username", "SamAccountName", "UPN", "Login", "uid"), m.pick("email", "E-Mail"), "Enabled", "Role")
	domain := m.pick("", "@acme.example")
	for i := range 1 + m.IntN([]int{3, 12, 150}[m.IntN(3)]) {
		name := fmt.Sprint(m.pick("ann", "Ben", "jürgen", "m.o'hara", "vera", "zoe", "00"), i, domain)
		state := m.pick("True", "True", "", "False")
		addRow(name, m.pick("", fmt.Sprint("p", i, "@mail.example")), state, m.pick("", "Sales, North", "User", "Owner"))
		if everybody = append(everybody, name); state != "False" || len(columns) < 3 {
			enabled = append(enabled, name)
		}
	}
	return table, everybody, enabled
}

// disarrange sorts a table with or without its header, and adds titles, empty rows and a footer.
func (m listMaker) disarrange(table [][]string) [][]string {
	column, direction := m.IntN(len(table[0])), 1-2*m.IntN(2)
	slices.SortStableFunc(table[min(1, m.IntN(3)):], func(a, b []string) int {
		return direction * strings.Compare(strings.ToLower(a[column]), strings.ToLower(b[column]))
	})
	width := len(table[0])
	rowOf := func(first string) []string { return append([]string{first}, make([]string, width-1)...) }
	table = slices.Insert(table, 0, rowOf(m.pick("", "", "Leavers in May", "Leavers", "Report: 2026-05-01", "# from the personnel system")))
	table = append(table, rowOf(m.pick("", "", "Total: 12", "(12 rows)", "-----")))
	for range m.IntN(3) {
		table = slices.Insert(table, m.IntN(len(table)), rowOf(""))
	}
	left, space := make([]string, m.IntN(2)*min(1, width-1)), m.pick("", " ", "\u00a0")
	for i, row := range table {
		table[i] = slices.Concat(left, row)
		table[i][len(table[i])-1] += space
	}
	return table
}

func (m listMaker) save(t testing.TB, table [][]string) []byte {
	if m.IntN(8) == 0 {
		return saveWorkbook(t, table)
	}
	content := saveCSV(table, rune(m.pick(",", ";", "\t")[0]))
	switch m.IntN(4) {
	case 0:
		content, _ = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(content)
	case 1:
		content = append([]byte("\ufeff"), content...)
	}
	return content
}

func saveCSV(table [][]string, separator rune) []byte {
	var b bytes.Buffer
	w := csv.NewWriter(&b)
	w.Comma, w.UseCRLF = separator, true
	_ = w.WriteAll(table) // a buffer takes all
	return b.Bytes()
}

func saveWorkbook(t testing.TB, table [][]string) []byte {
	file := excelize.NewFile()
	defer file.Close()
	for i := range table {
		if err := file.SetSheetRow("Sheet1", fmt.Sprint("A", i+1), &table[i]); err != nil {
			t.Fatal(err)
		}
	}
	b, err := file.WriteToBuffer()
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// A line with a doubt names no account that exists, so no command acts on it.
func TestListGivesExactlyItsPeopleOrAnErrorHoweverItIsKept(t *testing.T) {
	rounds := long.Times(250, 1000)
	path, read := filepath.Join(t.TempDir(), "list"), 0
	for seed := range uint64(rounds) {
		m := listMaker{rand.New(rand.NewPCG(seed, 40))}
		table, everybody, enabled := m.drawTable()
		table = m.disarrange(table)
		if err := os.WriteFile(path, m.save(t, table), 0o600); err != nil {
			t.Fatal(err)
		}
		list, err := ReadList(&term.Terminal{}, path, TableOptions{State: &tabular.StateChoice{}})
		if err != nil {
			continue
		}
		read++
		for _, want := range [][]string{everybody, enabled} { // to suspend, and to invite
			var got []string
			for _, name := range list.Names {
				if name.WhyNotCreated() == "" {
					got = append(got, name.Account)
				}
			}
			if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
				t.Fatalf("seed %d: %.400q gives %.400q; want %.400q", seed, table, got, want)
			}
			list.RemoveDisabled()
		}
	}
	if t.Logf("%d of %d lists were read", read, rounds); read < rounds/2 {
		t.Error("refusing is no way to pass")
	}
}

func BenchmarkReadList(b *testing.B) {
	for _, n := range []int{2_000, 20_000} {
		table := [][]string{{"account", "email", "name", "team", "enabled"}}
		for i := range n {
			table = append(table, []string{fmt.Sprint("user", i), fmt.Sprint("user", i, "@acme.example"), fmt.Sprint("Person ", i), "Sales", "True"})
		}
		for _, format := range []string{"csv", "xlsx"} {
			b.Run(fmt.Sprint(format, "/", n), func(b *testing.B) {
				path, content := filepath.Join(b.TempDir(), "list"), saveCSV(table, ',')
				if format == "xlsx" {
					content = saveWorkbook(b, table)
				}
				if err := os.WriteFile(path, content, 0o600); err != nil {
					b.Fatal(err)
				}
				b.ReportAllocs()
				for b.Loop() {
					list, err := ReadList(&term.Terminal{}, path, TableOptions{State: &tabular.StateChoice{}})
					if err != nil || len(list.Names) != n {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
