package hsmtest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"strongroom.internal/hsm"
)

// testBackupKeys: a node that didn't get a new version of the wrapping key opens no later backup. The others open all.
func (s Suite) testBackupKeys(t *testing.T) {
	safe, stolen := s.newModuleWithKey(t, hsm.PoolConfig{}), s.newEmptyModule(t, hsm.PoolConfig{})
	stolen.Receive(t, safe)
	line := func(b hsm.Binding) []byte {
		seed, _, err := safe.GenerateSeed(t.Context(), b, hsm.SHA256, nil)
		fatalIfError(t, err)
		about := must[[]byte](t)(json.Marshal(map[string]any{"version": seed.KeyVersion, "blob": seed.Blob, "tag": seed.Tag}))
		return fmt.Appendf(nil, `{"entry":7,"seed":%s} SALT`, about)
	}
	key := func(m Module, line []byte) []byte { return must[[]byte](t)(m.BackupKey(t.Context(), line)) }
	earlier := [][]byte{[]byte(`{"entry":7} SALT`), line(hsm.BackupBinding())}
	fatalIfError(t, safe.CreateWrappingKey(t.Context(), 2))
	safe.SealUnder(2)
	later := line(hsm.BackupBinding())

	for _, l := range earlier {
		if !bytes.Equal(key(safe, l), key(stolen, l)) {
			t.Errorf("two modules have different keys for %s", l)
		}
	}
	if _, err := stolen.BackupKey(t.Context(), later); !errors.Is(err, hsm.ErrNoKey) {
		t.Errorf("a later backup, on the stolen node: %v", err)
	}
	if _, err := stolen.BackupKey(t.Context(), bytes.Replace(later, []byte(`"version":2`), []byte(`"version":1`), 1)); !errors.Is(err, hsm.ErrTag) {
		t.Errorf("a later backup that names the old version: %v", err)
	}
	if bytes.Equal(key(safe, later), key(safe, bytes.Replace(later, []byte(`"entry":7`), []byte(`"entry":8`), 1))) {
		t.Error("the key doesn't depend on the description")
	}
	if _, err := safe.BackupKey(t.Context(), line(bindingFor("a"))); !errors.Is(err, hsm.ErrTag) {
		t.Errorf("the seed of an account, in a backup: %v", err)
	}
	if _, err := safe.Match(t.Context(), &hsm.Attempt{Account: hsm.BackupBinding().Account}); err == nil {
		t.Error("codes are compared with the seed of a backup")
	}
}
