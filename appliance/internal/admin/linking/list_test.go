package linking

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/cluster/machine"
)

func TestListPutsReplacementsFirstAndLeavesNotesOut(t *testing.T) {
	got, err := parseList([]byte("Account;Person;Replaces;Login;Note\n'=ann;ID-1;;ann;\nben;id-2;;ben;older\nold;left-1;id-1;;\n"))
	want := &List{Links: []machine.Link{{Account: "old", Person: "left-1", Replaces: "id-1"}, {Account: "=ann", Person: "id-1"}}, Replacing: 1, Noted: 1}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

func TestListIsRefusedForOneBadRow(t *testing.T) {
	for content, want := range map[string]string{
		"account,email\nann,a@acme.example\n":  "needs a header",
		"account,person\nann,id-1\nben,\n":     "line 3: person and replaces must be ids",
		"account,person\nann,{id-1}\n":         "line 2: person and replaces must be ids",
		"account,person\n,id-1\n":              "line 2: the account must have",
		"account,person\nann,id-1\nben,id-1\n": "lines 2 and 3",
		"account,person\nann,id-1\nann,id-2\n": "lines 2 and 3",
	} {
		if _, err := parseList([]byte(content)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", content, err, want)
		}
	}
}

func TestListGivesEachRetiredAccountAnIDOfItsOwn(t *testing.T) {
	list, err := parseList([]byte("account,person,replaces\nann,retire,\nben,Retire,\nold,retire,id-1\n"))
	if err != nil || len(list.Links) != 3 || list.Replacing != 1 {
		t.Fatalf("got %+v, %v", list, err)
	}

	// All signers must derive the same id, whatever their release.
	want := machine.Link{Account: "ann", Person: "retired-49915e0d7d4b402e3017d010bc1c0e83"}
	if list.Links[1] != want {
		t.Errorf("got %+v, want %+v", list.Links[1], want)
	}
}
