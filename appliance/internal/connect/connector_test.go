package connect

import (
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
