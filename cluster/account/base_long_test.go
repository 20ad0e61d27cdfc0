package account

import (
	"flag"
	"os"
	"testing"
)

// TestMain has the random tests try the same cases each time, so that a change is judged by itself. With
// STRONGROOM_LONG=1, they try new cases, and fifty times as many. Flags such as -rapid.checks win.
func TestMain(m *testing.M) {
	name, value := "rapid.seed", "1"
	if os.Getenv("STRONGROOM_LONG") == "1" {
		name, value = "rapid.checks", "5000"
	}
	if err := flag.Set(name, value); err != nil {
		panic(err)
	}
	flag.Parse()
	os.Exit(m.Run())
}
