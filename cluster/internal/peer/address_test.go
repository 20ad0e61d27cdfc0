package peer

import (
	"strings"
	"testing"
)

func TestNodeIDsAreDNSLabelsInLowerCase(t *testing.T) {
	for id, want := range map[string]bool{
		"n": true, "7": true, "n-1": true, "a--b": true, strings.Repeat("n", 63): true, strings.Repeat("n", 64): false,
		"": false, "-": false, "-n": false, "n-": false, "N1": false, "a.b": false, "a@b": false, "aäb": false, "n1\n": false,
	} {
		if IsNodeID(id) != want {
			t.Errorf("IsNodeID(%q) is %v", id, !want)
		}
	}
}
