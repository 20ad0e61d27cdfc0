package supervisor

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"strongroom.internal/appliance/internal/node/pairing"
)

func TestSilentTimeServerIsAFault(t *testing.T) {
	mark := filepath.Join(t.TempDir(), "synchronized")
	expectParts(t, fmt.Sprint(checkTimeServer(mark, time.Now())), "has answered yet")

	if err := os.WriteFile(mark, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(mark, time.Time{}, time.Now()); err != nil {
		t.Fatal(err)
	}

	if err := checkTimeServer(mark, time.Now().Add(5*time.Minute)); err != nil {
		t.Errorf("after a few lost answers: %v", err)
	}
	expectParts(t, fmt.Sprint(checkTimeServer(mark, time.Now().Add(11*time.Minute))), "has answered since")
}

func TestTPMCertificateIsSavedOnlyIfItArrivesWhole(t *testing.T) {
	server := httptest.NewServer(http.FileServerFS(fstest.MapFS{
		"good": {Data: []byte("certificate")}, "huge": {Data: make([]byte, maxSmallFileSize+1)},
	}))
	defer server.Close()

	for name, want := range map[string]string{"good": "certificate", "huge": "", "missing": ""} {
		path := filepath.Join(t.TempDir(), name)
		err := fetchSmallFile(t.Context(), server.URL+"/"+name, path)
		if readOrEmpty(path) != want || (err == nil) != (want != "") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestDownloadsFollowAChangeOfTheProxy(t *testing.T) {
	t.Setenv("NO_PROXY", ".corp.example")
	request := httptest.NewRequest(http.MethodGet, "https://files.example/", nil)

	for _, want := range []string{"http://first.example:3128", "http://second.example:3128"} {
		t.Setenv("HTTPS_PROXY", want)
		if got, err := newWebClient(time.Second).Transport.(*http.Transport).Proxy(request); fmt.Sprint(got) != want {
			t.Errorf("got %v, %v; want %s", got, err, want)
		}
	}
}

func TestExpiredCodeIsRenewedUnlessAnOperatorHasUsedIt(t *testing.T) {
	dir, expires := t.TempDir(), time.Now()
	p := pairingRun{seen: pairingView{code: "code", expires: expires}}

	for _, operator := range [][]byte{nil, []byte("key")} {
		text, _ := json.Marshal(map[string]pairing.Claim{"claim": {Expires: expires.Unix(), Operator: operator}})
		if err := os.WriteFile(filepath.Join(dir, "pairing-code.json"), text, 0o600); err != nil {
			t.Fatal(err)
		}

		early, late := p.showsExpiredCode(dir, expires.Add(-time.Hour)), p.showsExpiredCode(dir, expires.Add(time.Hour))
		if early || late != (operator == nil) {
			t.Errorf("used by %q: renewed before its expiry %t, after it %t", operator, early, late)
		}
	}
}

func TestJournalIsShownPageByPage(t *testing.T) {
	lines := make(chan string, 2)
	lines <- ""
	lines <- "q"
	close(lines)

	var shown strings.Builder
	fullPage := strings.Repeat("x", screenWidth*rowsPerPage)
	(&console{out: &shown, lines: lines}).showPages(fullPage + "\nsecond\x1b[5m\n" + fullPage + "\nthird")

	expectParts(t, shown.String(), clearScreen+"second")
	if strings.Contains(shown.String(), "third") || strings.Contains(shown.String(), "\x1b[5m") {
		t.Errorf("the console shows %q", shown.String())
	}
}
