package connect

import (
	"regexp"
	"strings"
	"testing"
)

func TestNodeAddresses(t *testing.T) {
	got, err := NodeAddresses([]string{"https://n1.example:7300", "https://n2.example:7300/", "10.0.0.3:7300"})
	if err != nil || strings.Join(got, " ") != "n1.example:7300 n2.example:7300 10.0.0.3:7300" {
		t.Errorf("got %v, %v", got, err)
	}
	for _, bad := range []string{"http://n1:7300", "https://n1:7300/v1", "https://me@n1:7300", "https://n1:7300?x"} {
		if got, err := NodeAddresses([]string{bad}); err == nil {
			t.Errorf("%q was taken as %v", bad, got)
		}
	}
}

// Each connector runs as its own user, so two of them can't share a file with mode 600.
func TestExamplesShareNoSecretFile(t *testing.T) {
	secretSetting := regexp.MustCompile(`(?:secret|password|token|pin|key)_file = "(.+?)"`)
	owners := map[string]string{}
	for _, k := range []Connector{Agent, Directory, Helpdesk, LemonLDAP, Portal, PrivacyIDEA, RADIUS, SIEM, SMS} {
		for _, match := range secretSetting.FindAllStringSubmatch(k.Example, -1) {
			if other := owners[match[1]]; other != "" && other != k.Name {
				t.Errorf("the examples of %s and %s both name %s", other, k.Name, match[1])
			}
			owners[match[1]] = k.Name
		}
	}
}
