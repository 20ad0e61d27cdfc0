package platform

import (
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestBrowserGetsALinkOnlyThroughAPrivateFile(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	t.Setenv("HOME", dir)
	t.Setenv("PATH", dir)
	check(syscall.Mkfifo(dir+"/arguments", 0o600))
	check(os.WriteFile(dir+"/xdg-open", []byte("#!/bin/sh\nprintf %s \"$*\" >\"$HOME/arguments\"\n"), 0o700))

	const link = "http://console.example/#ticket=SECRET"
	var browser Browser
	check(browser.OpenLink(link))
	arguments, err := os.ReadFile(dir + "/arguments")
	check(err)
	path := string(arguments)
	if strings.Contains(path, "SECRET") {
		t.Fatalf("the list of processes shows %s", path)
	}

	page, err := os.ReadFile(path)
	check(err)
	info, err := os.Stat(path)
	check(err)
	if info.Mode().Perm() != 0o600 || !strings.Contains(string(page), "url="+link) {
		t.Errorf("the browser gets a file with the mode %v: %s", info.Mode(), page)
	}

	browser.ForgetLink()
	if _, err := os.Stat(path); err == nil {
		t.Error("the file with the link is still there")
	}
}
