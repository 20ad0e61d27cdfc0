package permit

import (
	"bytes"
	"testing"

	"strongroom.internal/cluster/account"
)

var (
	testKey     = Key(bytes.Repeat([]byte{7}, 32))
	testOwner   = Owner{Tenant: "acme", Account: "ann", Scope: []byte("scope")}
	testContent = Content{KeyVersion: 2, Permit: account.Permit{
		Issued: 1767225600000, Credential: "app", SignIn: "s1", EndsOfAll: 3, EndsOfCredential: 4,
	}}
	testMark = account.Mark{Account: [8]byte{1, 2, 3, 4, 5, 6, 7, 8}, At: account.Stamp{Epoch: 2, Count: 5}, HadFactor: true}
)

// Front-ends store these texts, so every later release has to read them.
func TestTextsNeverChange(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{testKey.Write(testOwner, testContent), "permit.ogECAqUBGwAAAZt22qgAAmNhcHADYnMxBAMFBCaXoT2RDMkN3zIdTdh3NmU"},
		{testKey.SignInSuffix(testOwner, "s1"), ".bfb6e051079945eed577028ced101854"},
		{WriteMark(testMark), "mark.AQIDBAUGBwgAAAACAAAAAAAAAAUBAA"},
	} {
		if c.got != c.want {
			t.Errorf("the text is %s, want %s", c.got, c.want)
		}
	}
}

func TestPermitIsBoundToItsKeyAndItsOwner(t *testing.T) {
	text := testKey.Write(testOwner, testContent)
	content, ok := Read(text)
	if !ok || content != testContent || !testKey.HasWritten(testOwner, content, text) {
		t.Fatalf("it is read as %+v, %v", content, ok)
	}

	for _, other := range []Owner{
		{Tenant: "other", Account: "ann", Scope: testOwner.Scope},
		{Tenant: "acme", Account: "bob", Scope: testOwner.Scope},
		{Tenant: "acme", Account: "ann"}, // all that the holder of the key knows
	} {
		if testKey.HasWritten(other, content, text) {
			t.Errorf("it counts for %+v", other)
		}
	}
	if Key("another").HasWritten(testOwner, content, text) {
		t.Error("it counts under another key")
	}
}

func FuzzRead(f *testing.F) {
	f.Add(testKey.Write(testOwner, testContent))
	f.Add(WriteMark(testMark))
	f.Add(prefix)
	f.Fuzz(func(t *testing.T, text string) {
		if content, ok := Read(text); ok && testKey.HasWritten(testOwner, content, text) && content != testContent {
			t.Errorf("%q is a forged permit", text)
		}
		if mark, err := ReadMark(text); err == nil && text != "" && WriteMark(mark) != text {
			t.Errorf("%q is read as another mark", text)
		}
	})
}
