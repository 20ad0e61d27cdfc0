package client_test

import (
	"os"
	"path/filepath"
	"testing"

	"strongroom.internal/api/client"
)

func TestCredentialsAreNeverOverwritten(t *testing.T) {
	f := client.Folder(filepath.Join(t.TempDir(), "op"))
	first, err := f.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	// Interrupted before the certificate was there: the key is taken again.
	second, err := f.NewKey()
	if err != nil || string(first) != string(second) {
		t.Errorf("another key, or %v", err)
	}
	if info, err := os.Stat(filepath.Join(string(f), client.KeyFile)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key's mode is %v, %v", info.Mode(), err)
	}
	if err := f.Finish("op", []byte("authority")); err != nil {
		t.Fatal(err)
	}
	if _, err := f.NewKey(); err == nil {
		t.Error("a directory with credentials was taken")
	}
}

func TestNewKeyEndsTheSuccessorOfAFormerKey(t *testing.T) {
	dir := t.TempDir()
	next := filepath.Join(dir, client.NextKeyFile)
	if err := os.WriteFile(next, []byte("stolen"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Folder(dir).NewKey(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(next); err == nil {
		t.Error("the next renewal would use the former next key")
	}
}
