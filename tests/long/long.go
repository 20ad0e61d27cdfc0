// Package long decides how much a random test tries. `make e2e` tries as much as catches the faults that the test is for;
// `make long STAGE=cases`, which sets STRONGROOM_LONG=1, tries all of it.
package long

import (
	"flag"
	"os"
	"strconv"
	"testing"
)

// Run says whether this is a long run.
func Run() bool { return os.Getenv("STRONGROOM_LONG") != "" }

// Times is how often something is tried.
func Times(short, long int) int {
	if Run() {
		return long
	}
	return short
}

// Checks has rapid.Check try so many cases in this test, instead of 100, unless this is a long run or the flag
// -rapid.checks was given. It isn't for tests that run in parallel with others.
func Checks(t testing.TB, short int) {
	t.Helper()
	const name = "rapid.checks"
	given := Run()
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	if given {
		return
	}
	f := flag.Lookup(name)
	if f == nil {
		t.Fatal("long.Checks is for tests that use rapid")
	}
	before := f.Value.String()
	set := func(v string) {
		if err := f.Value.Set(v); err != nil {
			t.Fatal(err)
		}
	}
	set(strconv.Itoa(short))
	t.Cleanup(func() { set(before) })
}
