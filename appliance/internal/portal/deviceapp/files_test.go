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

func TestScopeIncludesSingleSignOnOnlyOnApplesSystems(t *testing.T) {
	app := New(Config{Company: "ACME"})
	for agent, want := range map[string]string{
		"Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 Chrome/140.0.0.0 Mobile Safari/537.36":       Path,
		"Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 Chrome/140.0.0.0 Safari/537.36":                 Path,
		"Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/537.36 Chrome/140.0.0.0 Safari/537.36": Path,
		"Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) AppleWebKit/605.1.15 CriOS/140.0":           "/",
		"Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 Version/18.5 Safari/605.1.15": "/",
	} {
		var manifest struct{ ID, Scope string }
		err := json.Unmarshal(getFile(app, manifestFile, http.Header{"User-Agent": {agent}}).Body.Bytes(), &manifest)
		if err != nil || manifest.Scope != want || manifest.ID != "/key/" {
			t.Errorf("%s gets %+v, %v; want the scope %s, and the id of installed apps", agent, manifest, err, want)
		}
	}
}
