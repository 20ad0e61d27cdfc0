package cli

import (
	"bytes"
	"strings"
	"testing"

	"strongroom.internal/appliance/internal/term"
)

// A node chooses its own address, and the text of its errors. It could erase the warnings before its own.
func TestANodeCantSteerTheTerminal(t *testing.T) {
	n := nodeStatus{ID: "n2", APIAddress: "\x1b[2J:1"}
	n.ask(t.Context(), nil)
	var said bytes.Buffer
	for _, warning := range (&clusterStatus{Nodes: []nodeStatus{n}}).warnings() {
		(&term.Terminal{Err: &said}).Say("%s", warning)
	}
	if got := said.String(); strings.Contains(got, "\x1b") || !strings.Contains(got, "n2") {
		t.Errorf("the terminal gets %q", got)
	}
}
