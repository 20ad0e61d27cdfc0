package engine

import (
	"fmt"
	"testing"
)

func TestRecentValuesAreBoundedInBytes(t *testing.T) {
	var r recentCache
	large := make([]byte, recentBytes/8)
	for i := range 100 {
		key := fmt.Append(nil, i)
		r.put(key, nil)
		r.put(key, large)
		if n := len(r.young) + len(r.old); n > 16 {
			t.Fatalf("%d values of %d bytes are kept", n, len(large))
		}
	}
}

func TestRecentKeepsNoCopyOfADeletedValue(t *testing.T) {
	var r recentCache
	r.put([]byte("a"), make([]byte, recentBytes))
	r.put([]byte("a"), nil)
	if value, known := r.get([]byte("a")); value != nil || !known || r.old["a"] != nil {
		t.Fatal("the deletion hasn't replaced the value")
	}
}
