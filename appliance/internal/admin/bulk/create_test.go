package bulk

import (
	"net/http"
	"testing"
)

func TestAccountIsCreatedWithItsTokenInOneRequest(t *testing.T) {
	f, requests := newFakeCluster(t), 0
	f.fault = func(*http.Request) fault {
		requests++
		return works
	}

	rows, err := newRig(t, f).run(t.Context(), records(6), true)
	if err != nil {
		t.Fatal(err)
	}
	if Counts(rows)[Imported] != 6 || len(f.secrets()) != 6 || requests != 6 {
		t.Errorf("got %v and %d seeds with %d requests, want 6 of each", Counts(rows), len(f.secrets()), requests)
	}
}
