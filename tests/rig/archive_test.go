package rig

import (
	"os"
	"path/filepath"
	"testing"
)

func TestPackingKeepsAnExistingArchive(t *testing.T) {
	existing := Write(t, filepath.Join(t.TempDir(), "release.tar.gz"), "old")
	if err := writeArchive(t.TempDir(), existing); !os.IsExist(err) {
		t.Errorf("packing over an archive: %v, want that it exists", err)
	}
}
