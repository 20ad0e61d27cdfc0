package export_test

import (
	"testing"

	"strongroom.internal/cluster/audit/export"
)

func TestFolderWithoutItsFirstExportsIsIncomplete(t *testing.T) {
	f := newAuditorsFolder(t)
	path := f.add(logMoment{size: 800}, fromIndex(668))
	f.expect(export.Asked{}, "1 gaps [{Kind:missing")

	f.add(logMoment{size: 900, minimum: 512}, fromIndex(799))
	f.expect(export.Asked{}, "1 gaps [{Kind:deleted")
	f.expect(fromIndex(668), "0 gaps")

	if alone, _, err := f.read(export.Asked{}, path); err != nil || alone.Complete {
		t.Errorf("an export that is named alone is judged by its own period: %+v, %v", alone, err)
	}
}
