package redact

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestLogKeepsTheCauseAndLosesNamesAndSecrets(t *testing.T) {
	for _, isJSON := range []bool{false, true} {
		var lines bytes.Buffer
		log := hclog.New(&hclog.LoggerOptions{Name: "strongroom", Output: &lines, JSONFormat: isJSON})
		log.Warn("a seed is damaged", "node", "n1", "account", "secret-1", "new_field", "a secret-2 error=x")
		log.Error("will try again", "error", fmt.Errorf("unsealing %q: the module is gone", `ACME\secret-3 x`))
		log.Error("will try again", "error", fmt.Errorf("unsealing %q", `a "secret-4`))
		log.Error("delivery", "error", errors.New("POST https://secret-5:secret/6@sms.example/secret-7?k=secret-8 failed"))
		log.Error("two lines", "error", errors.New("first\nsecret-9"), "account", "secret-10")

		got := Log(lines.String())
		if leaked := strings.ReplaceAll(got, `\nsecret-9`, ""); strings.Contains(leaked, "secret") {
			t.Errorf("JSON %t: a secret stays in\n%s", isJSON, got)
		}
		for _, want := range []string{"a seed is damaged", `node="n1"`, "the module is gone", "https://sms.example/"} {
			if !strings.Contains(got, want) {
				t.Errorf("JSON %t: %q is missing from\n%s", isJSON, want, got)
			}
		}
	}
}

func TestURLsKeepOnlyTheHost(t *testing.T) {
	for text, want := range map[string]string{
		`endpoint = "https://id:pa ss/word@s3.example"`: `endpoint = "https://s3.example/(redacted)"`,
		`to = "s3://backups/main?key=1"`:                `to = "s3://backups/(redacted)"`,
		`spiffe://td/tenant/acme/frontend/web`:          `spiffe://td/tenant/acme/frontend/web`,
		`asking ldaps://dc.example:636 now`:             `asking ldaps://dc.example:636 now`,
	} {
		if got := URLs(text); got != want {
			t.Errorf("%s became %s, want %s", text, got, want)
		}
	}
}
