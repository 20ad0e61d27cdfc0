package daemon

import (
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
)

func TestBootChangesAreNamedUntilTheNextBoot(t *testing.T) {
	const bootID, shim = "proc/sys/kernel/random/boot_id", "usr/lib/shim/shimx64.efi.signed"
	const dbx = "sys/firmware/efi/efivars/dbx-d719b2cb-3d3a-4596-a3bc-dad00e67656f"
	root, file := fstest.MapFS{bootID: {Data: []byte("1")}, dbx: {}, shim: {}}, filepath.Join(t.TempDir(), bootStateFile)

	for _, step := range []struct {
		changed string
		want    []string
	}{
		{"etc/hostname", nil}, {"boot/vmlinuz", nil}, {dbx, []string{"dbx"}}, {shim, []string{"dbx", "shim"}}, {bootID, nil},
	} {
		root[step.changed] = &fstest.MapFile{Data: []byte("new")}
		if got := findBootChanges(root, file); !slices.Equal(got, step.want) {
			t.Errorf("after a change of %s: got %q, want %q", step.changed, got, step.want)
		}
	}
}
