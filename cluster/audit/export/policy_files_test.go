package export

import (
	"slices"
	"testing"
)

func TestPolicyFlagKeepsEachFile(t *testing.T) {
	flag := PolicyFlag{Last: new(string), Earlier: new([]string)}
	for _, path := range []string{"first", "second", "third"} {
		if err := flag.Set(path); err != nil {
			t.Fatal(err)
		}
	}

	if *flag.Last != "third" || !slices.Equal(*flag.Earlier, []string{"first", "second"}) {
		t.Errorf("got %q after %q", *flag.Last, *flag.Earlier)
	}
}
