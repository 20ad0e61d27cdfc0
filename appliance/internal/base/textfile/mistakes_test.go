package textfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"testing"
)

func TestInvisibleCharacterIsNamed(t *testing.T) {
	for value, want := range map[string]string{
		"two words ü 東京": "", "1252 \xfc": "", "1234 ": "ends with a space", " 1234": "begins with a space", "12\t34": "has a tab (U+0009)",
		"1234\u00a0": "ends with a no-break space (U+00A0)", "12\xa034": "has a no-break space (U+00A0)",
		"\u200b1234": "begins with a zero-width space (U+200B)", "12\x1b34": "has a control character (U+001B)",
		"12\u202a34": "has an invisible character (U+202A)", "12\u300034": "has an invisible character (U+3000)",
	} {
		if got := DescribeInvisible([]byte(value)); got != want {
			t.Errorf("%+q: %q, want %q", value, got, want)
		}
	}
}

func TestSecretIsRefusedWhereTextMayBeShown(t *testing.T) {
	const body = "madeUpMadeUpMadeUpMadeUpMadeUpMadeUp"
	for _, secret := range []string{
		"-----BEGIN OPENSSH PRIVATE KEY-----\n", "Bag Attributes\r\n-----BEGIN PRIVATE KEY-----\r\n", "\ufeffPuTTY-User-Key-File-3: ssh-rsa\n",
		"---- BEGIN SSH2 ENCRYPTED PRIVATE KEY ----\n", "# created\nAGE-SECRET-KEY-1", "PRIVATE+KEY+log+", "whsec_",
		"{\n  \"private_key\": \"-----BEGIN PRIVATE KEY-----\\n",
	} {
		path := write(t, secret+body)
		_, errPublic := ReadPublic(path, Small)
		_, errKey := ReadSSHKey(path)
		_, errList := Load(strings.NewReader(secret+body), Small)
		for _, err := range []error{errPublic, errKey, errList} {
			if said := fmt.Sprint(err); strings.Contains(said, "madeUp") || !strings.Contains(said, "private key") && !strings.Contains(said, "the secret of") {
				t.Errorf("%q: %v", secret, err)
			}
		}
	}
	if _, err := ReadSSHKey(write(t, body)); !errors.Is(err, ErrNoSSHKey) {
		t.Errorf("a password passes as a key: %v", err)
	}
	if _, err := ReadPublic(write(t, "# not the file with -----BEGIN PRIVATE KEY-----\n"), Small); err != nil {
		t.Error(err)
	}
}

func TestSecretInThePlaceOfItsFileIsHidden(t *testing.T) {
	for name, shown := range map[string]bool{"smtp.secret": true, "pin": true, "hunter2": false, "topsecret": false, "aGk/aGk=": false} {
		_, err := os.Open(t.TempDir() + "/" + name)
		if err = HideSecretAsPath(err); strings.Contains(err.Error(), name) != shown || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestStreamConvertsUTF16(t *testing.T) {
	for _, file := range []string{"aü", "\ufeffaü", "\xff\xfea\x00\xfc\x00"} {
		if got, err := io.ReadAll(Stream(strings.NewReader(file))); string(got) != "aü" {
			t.Errorf("%q gives %q, %v", file, got, err)
		}
	}
}

func FuzzKeysAndMistakes(f *testing.F) {
	f.Add("ann " + ssh2Begin + "\r\nComment: a\\\r\nb\r\nAAAAC3NzaC1lZDI1NTE5AAAAIPvkrbVk8B05OZG57ih7f4Fi3TuQM9YkHyOxZRupPthR\r\n")
	f.Add("\n PuTTY-User-Key-File-\u200b")
	f.Fuzz(func(t *testing.T, s string) {
		hasLoneReturn := strings.Count(s, "\r") > strings.Count(s, "\r\n") // it stays, like all text around a key
		if converted, err := ConvertSSHKeys(s); err == nil && strings.Contains(converted, "\r") && !hasLoneReturn {
			t.Errorf("%q becomes %q", s, converted)
		}
		if SecretInFile([]byte(s)) != "" && SecretInValue(s) == "" {
			t.Errorf("%q is a secret only as a file", s)
		}
		if strings.HasSuffix(s, " ") && DescribeInvisible([]byte(s)) == "" {
			t.Errorf("the space at the end of %q isn't named", s)
		}
	})
}
