package engine

import (
	"encoding/hex"
	"testing"
)

// Nodes of different releases compare this hash, so it must never change. The value was computed with Python's hashlib.
func TestEffectsHashGolden(t *testing.T) {
	var l ledger
	for range 2 {
		l.beginCommand()
		l.hashWrite([]byte("a"), []byte("xy"))
		l.hashWrite([]byte("b"), nil)
		l.hashWrite([]byte("c"), []byte{})
		l.endCommand()
	}

	const want = "86b5ac76b88bd077be5f2c3ae366a20fdb68d87dabac07aabc949f49ef90aec2"
	if got := hex.EncodeToString(l.effects[:]); got != want {
		t.Errorf("the hash of all effects is %s, want %s", got, want)
	}
}
