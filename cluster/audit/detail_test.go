package audit_test

import (
	"strings"
	"testing"

	"strongroom.internal/cluster/audit"
)

func TestLongDetailsLoseNothing(t *testing.T) {
	for _, letter := range []string{"x", "€", "\"\n"} {
		for _, count := range []int{0, audit.MaxDetail / 3, audit.MaxDetail, audit.MaxDetail + 1, 10 * audit.MaxDetail} {
			whole := audit.Entry{Operation: "set-policy", Detail: strings.Repeat(letter, count)}
			joined := ""
			for i, e := range whole.SplitLongDetail() {
				stored, err := audit.ParseEntry(e.AppendJSON(nil))
				if err != nil || (stored.Operation == audit.OpContinueDetail) != (i > 0) || strings.HasSuffix(joined, audit.DetailContinues) != (i > 0) {
					t.Fatalf("piece %d is %+v, %v", i, stored, err)
				}
				joined = strings.TrimSuffix(joined, audit.DetailContinues) + stored.Detail
			}
			if joined != whole.Detail {
				t.Errorf("%d times %q come back as %d bytes", count, letter, len(joined))
			}
		}
	}
}

func TestServiceCantPassForAnotherPart(t *testing.T) {
	e := audit.Entry{Operation: "begin-sign-in", Detail: "purpose browser, service Wiki, country Mars"}
	if e.FindDetail(audit.DetailPurpose) != "browser" || e.Service() != "Wiki, country Mars" || e.FindDetail(audit.DetailCountry) != "" {
		t.Errorf("the service is %q, and the country %q", e.Service(), e.FindDetail(audit.DetailCountry))
	}
}
