package directory

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// Later releases must read this record. If the test fails, change the code and not the record.
func TestMemberRecordOfRelease111Opens(t *testing.T) {
	const checksum = "9b164be91a25a93f09385838e28c4c39f30cc6a8e35d9cc81df20f5c34d17501"
	const record = `{"members":["id-of-ann"],"sid":"AQI=","version":"g 7 ","checked_at":"2027-01-05T08:00:00Z",` +
		`"checksum":"` + checksum + `"}`
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "group-g.json"), []byte(record), 0o600); err != nil {
		t.Fatal(err)
	}

	memory := &groupMemory{path: filepath.Join(dir, "groups.json")}
	checkedAt := time.Date(2027, time.January, 5, 8, 0, 0, 0, time.UTC)
	want := &memberRecord{
		Members: []string{"id-of-ann"}, SID: []byte{1, 2}, Version: "g 7 ", CheckedAt: checkedAt, Checksum: checksum,
	}
	if diff := cmp.Diff(want, memory.loadMembers("g")); diff != "" {
		t.Errorf("the record (-want +got):\n%s", diff)
	}
}
