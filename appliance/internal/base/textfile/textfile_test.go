package textfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func write(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestTextIsTheSameInUTF8AndUTF16(t *testing.T) {
	for _, file := range []string{
		"aü\n", "aü\r\n", "aü\r", "aü\r\r\n", "\ufeffaü\n", "\xff\xfea\x00\xfc\x00\r\x00\n\x00", "\xfe\xff\x00a\x00\xfc\x00\n",
	} {
		if got, err := Read(write(t, file), Small); string(got) != "aü\n" {
			t.Errorf("%q gives %q, %v", file, got, err)
		}
	}
}

func TestReadGuessesNoEncoding(t *testing.T) {
	const lodzInWindows1250, ivanInWindows1251 = "\xa3\xf3d\x9f", "\xc8\xe2\xe0\xed"
	for _, want := range []string{lodzInWindows1250, ivanInWindows1251} {
		for _, mark := range []string{"", "\ufeff"} {
			if got, err := Read(write(t, mark+want), Small); string(got) != want {
				t.Errorf("%q gives %q, %v", mark+want, got, err)
			}
		}
	}
}

func TestSSHKeyCommentMayBeInAnyEncoding(t *testing.T) {
	const key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIPvkrbVk8B05OZG57ih7f4Fi3TuQM9YkHyOxZRupPthR"
	if got, err := ReadSSHKey(write(t, key+" J\xfcrgen\r\n")); string(got) != key+" J?rgen" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestLimitIsNamed(t *testing.T) {
	if _, err := Read(write(t, "12345"), 4); err == nil || !strings.Contains(err.Error(), "limit of 4 bytes") {
		t.Errorf("a file: %v", err)
	}
	if _, err := ReadAll(strings.NewReader(strings.Repeat("x", Small+1)), "-", Small); err == nil || !strings.Contains(err.Error(), "limit of 1 MiB") {
		t.Errorf("a pipe: %v", err)
	}
}

func TestSSHKeyOfPuTTYgenIsConverted(t *testing.T) {
	const key = "AAAAC3NzaC1lZDI1NTE5AAAAIPvkrbVk8B05OZG57ih7f4Fi3TuQM9YkHyOxZRupPthR"
	file := "---- BEGIN SSH2 PUBLIC KEY ----\r\nComment: \"a \\\r\nb\"\r\n" + key[:64] + "\r\n" + key[64:] + "\r\n---- END SSH2 PUBLIC KEY ----\r\n"
	if got, err := ReadSSHKey(write(t, file)); string(got) != "ssh-ed25519 "+key {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := ReadSSHKey(write(t, "PuTTY-User-Key-File-3: ssh-ed25519\n")); err == nil {
		t.Error("a private key was taken")
	}
}

func TestSecretMayStandBetweenLinesOfSpaces(t *testing.T) {
	if got, err := ReadSecret(strings.NewReader(" \n 12 34 \n\t \n"), "pin", 64); string(got) != " 12 34 " {
		t.Errorf("%q, %v", got, err)
	}
	if got, err := ReadSecret(strings.NewReader("12\n \n34\n"), "pin", 64); err == nil {
		t.Errorf("two lines give %q", got)
	}
}
