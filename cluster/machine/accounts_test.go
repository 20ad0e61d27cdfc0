package machine

import (
	"slices"
	"testing"
)

func TestTenantsAreListedOnce(t *testing.T) {
	m := memory{"a/acme\x00ann": {}, "a/acme\x00ben": {}, "a/acme-2\x00cem": {}, "p/acme": {}, "p/bank": {}}
	if got := must(State{m}.Tenants()); !slices.Equal(got, []string{"acme", "acme-2", "bank"}) {
		t.Error(got)
	}
}
