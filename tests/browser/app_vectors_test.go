//go:build e2e

package browser

import (
	"fmt"
	"os"
	"testing"

	"strongroom.internal/tests/rig"
)

func TestAppPassesTheDeviceVectors(t *testing.T) {
	r := power(t)
	vectors, err := os.ReadFile("../../api/device/testdata/vectors.json")
	rig.Check(t, err)
	script, err := os.ReadFile("testdata/app-vectors.js")
	rig.Check(t, err)

	b := appBrowser{tab: r.window(t)}
	b.watch()
	b.goTo(r.Tenant(t).Portal("").URL + "/key/")
	results := b.await[[]struct{ Name, Got, Want string }](fmt.Sprintf("{\n%s\ncheckVectors(%s)}", script, vectors))
	for _, result := range results {
		if result.Got != result.Want || result.Want == "" {
			t.Errorf("%s: the app gives %q, want %q", result.Name, result.Got, result.Want)
		}
	}
	if t.Logf("%d results", len(results)); len(results) < 25 {
		t.Error("some vectors were left out")
	}
}
