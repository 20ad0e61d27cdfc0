package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"
)

const sampleTests = `package sample

import ("os"; "testing")

func TestPasses(t *testing.T) { t.Log("chatter") }
func TestFails(t *testing.T)  { t.Error("wrong code") }
func TestSkips(t *testing.T)  { t.Log("chatter"); t.Skip("takes long") }
func TestNeeds(t *testing.T)  { defer t.Log("chatter"); t.Skip("needs root") }
func TestDies(t *testing.T)   { t.Log("last words"); os.Exit(3) }
`

func TestSummaryShowsFailuresAndSkipsOnly(t *testing.T) {
	t.Chdir(t.TempDir())
	err := os.CopyFS(".", fstest.MapFS{
		"go.mod":           {Data: []byte("module sample\n")},
		"a_test.go":        {Data: []byte(sampleTests)},
		"broken/a_test.go": {Data: []byte("package broken\nvar _ = misspelt\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	events, _ := exec.CommandContext(t.Context(), "go", "test", "-json", "-vet=off", "./...").Output() // it fails

	var got strings.Builder
	if err := summarize(bytes.NewReader(events), &got); err != nil {
		t.Fatal(err)
	}

	for text, want := range map[string]bool{
		"wrong code": true, "last words": true, "undefined: misspelt": true, "FAIL\tsample\t": true,
		"1 skipped: needs root\n    sample TestNeeds\n": true,
		"1 skipped: takes long\n    sample TestSkips\n": true,

		"chatter": false, "PASS: TestPasses": false, "=== RUN": false,
	} {
		if strings.Contains(got.String(), text) != want {
			t.Errorf("%q is shown: %t, want %t, in\n%s", text, !want, want, &got)
		}
	}
}

func TestSummaryListsTheTenSlowestTests(t *testing.T) {
	var events, got bytes.Buffer
	pass := func(test string, seconds int) {
		fmt.Fprintf(&events, `{"Action":"pass","Package":"p","Test":%q,"Elapsed":%d}`+"\n", test, seconds)
	}
	for seconds := range 10 {
		pass(fmt.Sprint("Test", seconds), seconds)
	}
	pass("TestSerial/a", 25)
	pass("TestSerial", 30)
	pass("TestParallel/a", 20)
	pass("TestParallel/b", 20)
	pass("TestParallel", 0)

	if err := summarize(&events, &got); err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{":\n    40 s  p TestParallel\n    30 s  p TestSerial\n", " 2 s  p Test2\n\n"} {
		if !strings.Contains(got.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &got)
		}
	}
}
