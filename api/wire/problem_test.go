package wire

import (
	"errors"
	"fmt"
	"testing"
)

func TestProblemName(t *testing.T) {
	notFound := &Problem{Type: ProblemPrefix + "not-found"}
	for _, c := range []struct {
		err  error
		want string
	}{
		{notFound, "not-found"},
		{fmt.Errorf("reading the account: %w", notFound), "not-found"},
		{&Problem{Type: "about:blank"}, "about:blank"},
		{errors.New("not-found"), ""},
		{nil, ""},
	} {
		if got := ProblemName(c.err); got != c.want {
			t.Errorf("%v has the name %q, want %q", c.err, got, c.want)
		}
	}
}
