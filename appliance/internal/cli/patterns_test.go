package cli

import (
	"testing"

	"strongroom.internal/cluster/text"
)

// This package imports all parts of the program.
func TestAllPatternsCompile(t *testing.T) {
	if err := text.CheckPatterns(); err != nil {
		t.Error(err)
	}
}
