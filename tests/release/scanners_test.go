//go:build release

package release

import (
	"fmt"
	"testing"
)

// See pkg/fanal/analyzer/os/debian in https://github.com/aquasecurity/trivy.
func TestImagesTellScannersTheirDebianRelease(t *testing.T) {
	for _, arch := range []string{"amd64", "arm64"} {
		expectation{says: "13\n"}.check(t, "/", fmt.Sprintf(
			`tar -xOf %[1]q "$(tar -xOf %[1]q manifest.json | jq -r '.[0].Layers[0]')" | tar -xzO ./etc/debian_version`,
			findFile(t, "*_"+arch+".oci.tar")))
	}
}

// See pkg/sbom/io/decode.go in Trivy, and grype/pkg/purl_provider.go in https://github.com/anchore/grype.
func TestBillOfMaterialsNamesWhatDebiansAdvisoriesName(t *testing.T) {
	for filter, want := range map[string]string{
		`select(.type == "operating-system") | [.name, .version]`: `["debian","13"]`,
		`select(.name == "libc6") | .purl`:                        `?distro=debian-13&upstream=glibc"`,
		`select(.name == "libc6") | .properties`:                  `[{"name":"aquasecurity:trivy:SrcName","value":"glibc"}]`,
		`select(.name == "tzdata") | .purl`:                       `&upstream=tzdata"`,
		`select(.name == "stdlib") | has("properties")`:           "false",
	} {
		expectation{says: want}.check(t, "/", fmt.Sprintf("jq -c '.components[] | %s' %q", filter, findFile(t, "*_sbom.cdx.json")))
	}
}
