package process

import (
	"bytes"
	"testing"
)

func TestGuardKeepsCountsAndDropsGarbage(t *testing.T) {
	counted := make([]byte, fileSize)
	counted[fileSize-1] = 1 // the secret
	guessBucket{slot: counted[:slotSize], tag: 7, cost: 900}.takeGuess(1_800_000_000)

	for name, content := range map[string][]byte{
		"counts":    counted,
		"truncated": counted[:fileSize-1],
		"zeros":     make([]byte, fileSize),
		"ones":      bytes.Repeat([]byte{0xff}, fileSize),
		"text":      bytes.Repeat([]byte("abc"), fileSize/3+1),
	} {
		if isIntact, err := hasIntactCounts(bytes.NewReader(content)); err != nil || isIntact != (name == "counts") {
			t.Errorf("%s: intact is %t, %v", name, isIntact, err)
		}
	}
}
