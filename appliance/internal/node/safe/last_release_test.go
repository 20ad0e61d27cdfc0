package safe

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// describeFields returns a line for each field that the JSON form of a type can have.
func describeFields(path string, of reflect.Type) (lines string) {
	switch of.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return describeFields(path+"[]", of.Elem())
	case reflect.Struct:
		for field := range of.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name == "" {
				name = field.Name
			}
			lines += describeFields(path+"."+name, field.Type)
		}
		return lines
	default:
		return fmt.Sprintln(path, of.Kind())
	}
}

// To undo an upgrade, the last release restores its backup with today's safe. That release rejects unknown fields, and
// checks the safe's signature. So put new data into a new file. TestInteropLastReleaseRestoresAfterAnUpgrade runs the
// real program.
func TestSafeFilesKeepTheFormatOfTheLastRelease(t *testing.T) {
	roster := machine.Roster{Operators: []machine.Operator{{Name: "alice"}}, Approvals: 1}
	statement := machine.SafeStatement{Keys: []hsm.KeyCheck{{Name: hsm.KeyWrapping, Version: 1}}, Roster: roster}
	change := machine.Proposal{Act: machine.Command{SetRoster: &machine.SetRoster{Roster: roster}}}

	got := describeFields(RosterFile+" ", reflect.TypeFor[TrustedRoster]()) +
		describeFields(RecoveryFile+" ", reflect.TypeFor[[]recoverySeed]()) +
		fmt.Sprintf("\n%s\na change of the operators: %x\n", statement.Text("one"), machine.Encode(change))

	want, err := os.ReadFile("testdata/format-1.9.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("release 1.9.0 can't read the safe's files (-its format +today's):\n%s", diff)
	}
}
