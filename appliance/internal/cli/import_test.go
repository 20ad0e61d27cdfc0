package cli

import (
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/admin/tokenfile"
	"strongroom.internal/tests/codeblock"
)

// TestDocumentedImports reads every example of the manual's pages on imports: its language is the format.
func TestDocumentedImports(t *testing.T) {
	seen := make(map[string]int)
	for _, blockName := range []string{
		"block:format-accounts", "block:format-phones", "block:format-otpauth", "block:format-migration",
		"block:format-pskc", "block:format-csv", "block:format-privacyidea",
		"block:format-privacyidea-unassigned", "block:format-privacyidea-v2", "block:format-linotp",
		"block:format-yubico", "block:format-entra", "block:format-authelia", "block:format-keycloak",
		"block:format-users-oath", "block:format-google-authenticator", "block:format-freeipa",
		"block:format-duo",
	} {
		block := codeblock.Find(t, blockName)
		name, example := block.Language, strings.TrimSuffix(block.Text, "\n")
		seen[name]++
		if name == "phones" {
			rows, err := bulk.ReadPhones(strings.NewReader(example), bulk.PhoneOptions{})
			if err != nil || len(rows) != 2 || !bulk.HasPhones([]byte(example), "") {
				t.Errorf("the example of phones: %+v, %v", rows, err)
			}
			continue
		}
		if name == "accounts" {
			if _, err := bulk.ReadMapping(strings.NewReader(example), nil, nil); err != nil {
				t.Errorf("the accounts of the example: %v", err)
			}
			continue
		}
		n := 0
		for r, err := range tokenfile.Read(tokenfile.Format(name), strings.NewReader(example), tokenfile.Options{}) {
			if err != nil || r.Err != nil {
				t.Errorf("the %s example, row %d: %v, %v", name, r.Row, err, r.Err)
			}
			n++
		}
		if n == 0 {
			t.Errorf("the %s example has no token", name)
		}
		detected, err := tokenfile.Detect([]byte(example))
		if err == nil && string(detected) != name {
			t.Errorf("the %s example is taken for %s", name, detected)
		}
		if alike := name == "linotp" || name == "privacyidea" || strings.HasPrefix(name, "duo-"); err != nil && !alike {
			t.Errorf("the %s example: %v", name, err)
		}
	}
	for _, format := range tokenfile.Formats() {
		if seen[string(format)] == 0 && !(strings.HasPrefix(string(format), "duo-") && seen["duo-totp6"] > 0) {
			t.Errorf("there is no example of %s", format)
		}
	}
	if seen["accounts"] == 0 {
		t.Error("there is no example of accounts")
	}
}
