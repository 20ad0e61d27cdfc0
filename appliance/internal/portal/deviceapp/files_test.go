package deviceapp

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"strings"
	"testing"
)

func getFile(app *App, name string, header http.Header) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, Path+strings.TrimPrefix(name, startPage), nil)
	r.Header = header
	app.ServeHTTP(w, r)
	return w
}

func TestAppHasAtMost150KBCompressed(t *testing.T) {
	app, total := New(Config{Company: "ACME"}), 0
	for name, content := range app.buildFiles() {
		w := getFile(app, name, http.Header{"Accept-Encoding": {"gzip, br"}})
		total += w.Body.Len()
		reader, err := gzip.NewReader(w.Body)
		if err != nil {
			t.Fatalf("%s: status %d: %v", name, w.Code, err)
		}
		if served, _ := io.ReadAll(reader); !bytes.Equal(served, content) || w.Header().Get("Content-Type") == "" {
			t.Errorf("%s is served with other bytes, or without a type", name)
		}
		if again := getFile(app, name, http.Header{"If-None-Match": {w.Header().Get("ETag")}}); again.Code != http.StatusNotModified {
			t.Errorf("%s is sent again, with the status %d", name, again.Code)
		}
	}
	if t.Logf("%d bytes", total); total > 150_000 {
		t.Error("the app is too large")
	}
}

func TestEachSettingMakesBrowsersFetchTheAppAgain(t *testing.T) {
	workers := map[string]bool{}
	configs := []Config{{}, {Company: "ACME"}, {Help: "Hal"}, {Settings: Settings{RequireLock: true}}, {Settings: Settings{HideBorders: true}}}
	for _, c := range configs {
		workers[string(c.buildFiles()[worker])] = true
	}
	if len(workers) != len(configs) {
		t.Errorf("%d configurations have %d workers", len(configs), len(workers))
	}
}

func TestHideBordersLeavesTheLandAndTheLicence(t *testing.T) {
	for _, hide := range []bool{false, true} {
		svg := string(Config{Settings: Settings{HideBorders: hide}}.buildFiles()["map.svg"])
		if strings.Contains(svg, `id="borders"`) == hide || !strings.Contains(svg, `id="land"`) || !strings.Contains(svg, "Copyright 2013-2019 Michael Bostock") {
			t.Errorf("with hide_borders = %t, the map has %d bytes", hide, len(svg))
		}
	}
}

var (
	textCall   = regexp.MustCompile(`\btext\("([^"]+)"`)
	newProblem = regexp.MustCompile(`new Problem\("([^"]+)"`)
)

func TestEachNamedTextExists(t *testing.T) {
	files := Config{}.buildFiles()
	var texts map[string]string
	if err := json.Unmarshal(files["texts.json"], &texts); err != nil {
		t.Fatal(err)
	}
	for name, content := range files {
		for prefix, pattern := range map[string]*regexp.Regexp{"": textCall, "problem.": newProblem} {
			for _, match := range pattern.FindAllSubmatch(content, -1) {
				if wanted := prefix + string(match[1]); path.Ext(name) == ".js" && texts[wanted] == "" {
					t.Errorf("%s needs the text %q", name, wanted)
				}
			}
		}
	}
	for _, state := range []string{"suspended", stateRemoved, stateAccountSuspended, stateKeysOnly, stateNotAllowed} {
		if texts["state."+state+".title"] == "" || texts["state."+state+".body"] == "" {
			t.Errorf("the state %s has no texts", state)
		}
	}
}
