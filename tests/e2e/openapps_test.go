//go:build e2e

package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// BenchmarkOpenApps keeps 1,000 apps open, each for an account of its own, at one portal that serves TLS itself. STRONGROOM_OPEN_APPS
// gives another number. Run it with -benchtime 1x.
func BenchmarkOpenApps(b *testing.B) {
	const (
		idleTime = time.Minute // each app has to ask again twice
		signIns  = 50
	)
	count, err := strconv.Atoi(os.Getenv("STRONGROOM_OPEN_APPS"))
	if err != nil {
		count = 1000
	}
	x := rig.Power(b).Tenant(b)
	portal, url, client := startPortalWithTLS(b, x)
	apps := enrolApps(b, x, count, func() *rig.WebApp { return rig.NewWebApp(b, url, client) })

	ctx, closeApps := context.WithCancel(b.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer closeApps()
	var retries atomic.Int64
	opened := time.Now()
	for _, app := range apps { // all at once, as after a restart of the portal
		running.Go(func() { app.stayOpen(ctx, client, &retries) })
	}
	for _, app := range apps {
		app.awaitChange(b) // the first inbox
	}
	b.ReportMetric(time.Since(opened).Seconds(), "s-until-all-are-open")
	b.ReportMetric(float64(retries.Swap(0)), "retries-until-then")

	readsBefore := countAccountReads(b, x.Rack)
	time.Sleep(idleTime)
	b.ReportMetric(countAccountReads(b, x.Rack)-readsBefore, "cluster-reads/idle-minute")

	var delays []time.Duration
	for _, app := range apps[:min(signIns, count)] {
		began := time.Now()
		_, err := x.At(0).BeginSignIn(ctx, app.Binding.Account, rig.NewMac)
		rig.Check(b, err)
		app.awaitChange(b)
		delays = append(delays, time.Since(began))
	}
	slices.Sort(delays)
	b.ReportMetric(float64(delays[len(delays)/2].Milliseconds()), "median-ms-to-app")
	b.ReportMetric(float64(delays[len(delays)-1].Milliseconds()), "max-ms-to-app")
	b.ReportMetric(readPeakMemory(b, portal.PID())/1e6, "peak-MB")
	b.ReportMetric(float64(retries.Load()), "retries-later")
	b.ReportMetric(0, "ns/op")
}

func startPortalWithTLS(b *testing.B, x *rig.Tenant) (_ rig.Portal, url string, _ *http.Client) {
	b.Setenv("GOGC", "100") // as a service has it
	dir := b.TempDir()
	rig.Certificate(b, dir)
	portal := x.Portal(fmt.Sprintf("url = \"https://localhost\"\ntls_cert_file = \"%s/tls.pem\"\ntls_key_file = \"%[1]s/tls.key\"\n", dir))
	certificate, err := os.ReadFile(dir + "/tls.pem")
	rig.Check(b, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	b.Cleanup(transport.CloseIdleConnections)
	return portal, "https://" + portal.Address(), &http.Client{Transport: transport}
}

// openApp asks for its inbox as static/inbox.js does.
type openApp struct {
	*rig.WebApp
	changed chan struct{} // gets a value for each new inbox
}

func enrolApps(b *testing.B, x *rig.Tenant, count int, newApp func() *rig.WebApp) []openApp {
	const workers = 16
	apps := make([]openApp, count)
	var enrolling sync.WaitGroup
	for worker := range workers {
		enrolling.Go(func() {
			for i := worker; i < count; i += workers {
				person := x.Named(fmt.Sprint("person-", i))
				invited, err := x.At(0).Invite(b.Context(), person.Account, wire.NewInvitation{})
				rig.Check(b, err)
				apps[i] = openApp{newApp(), make(chan struct{}, 10)}
				if problem := apps[i].Enrol("#account="+person.Account+"&token="+invited.Issued.Invitation.Reveal(), false); problem != "" {
					b.Errorf("enrolling app %d: %s", i, problem)
				}
			}
		})
	}
	if enrolling.Wait(); b.Failed() {
		b.FailNow()
	}
	return apps
}

func (a openApp) awaitChange(b *testing.B) {
	select {
	case <-a.changed:
	case <-time.After(rig.Patience):
		b.Fatalf("the app of %s gets no new inbox", a.Binding.Account)
	}
}

// stayOpen counts the calls that have failed, or that the portal had no room to hold.
func (a openApp) stayOpen(ctx context.Context, client *http.Client, retries *atomic.Int64) {
	for seen := ""; ; {
		var answer struct {
			Inbox   *rig.WebAppInbox
			PauseMS int `json:"pause_ms"`
			Problem string
		}
		response, err := client.Do(a.NewRequest("inbox", map[string]string{"token": a.Token, "seen": seen}).WithContext(ctx))
		if err == nil {
			err = json.NewDecoder(response.Body).Decode(&answer)
			_ = response.Body.Close()
		}
		switch {
		case ctx.Err() != nil:
			return
		case err != nil || answer.Problem != "" || answer.PauseMS > 0:
			retries.Add(1)
			time.Sleep(time.Second)
		case answer.Inbox != nil:
			seen = answer.Inbox.Version
			a.changed <- struct{}{}
		}
	}
}

var accountReadsPattern = regexp.MustCompile(`(?m)^strongroom_api_requests_total\{outcome="ok",route="GET /v1/accounts/\{account\}"\} (\S+)$`)

func countAccountReads(b *testing.B, rack *rig.Rack) (reads float64) {
	for _, chassis := range rack.Chassis {
		page, err := rig.Get(b.Context(), "http://"+chassis.MetricsAddr()+"/metrics")
		rig.Check(b, err)
		reads += findNumber(b, accountReadsPattern, page)
	}
	return reads
}

// readPeakMemory returns the largest resident size that a process has had, in bytes.
func readPeakMemory(b *testing.B, pid int) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	rig.Check(b, err)
	return 1024 * findNumber(b, regexp.MustCompile(`VmHWM:\s*(\d+) kB`), string(status))
}

func findNumber(b *testing.B, pattern *regexp.Regexp, text string) float64 {
	match := pattern.FindStringSubmatch(text)
	if match == nil {
		b.Fatalf("nothing matches %v", pattern)
	}
	number, err := strconv.ParseFloat(match[1], 64)
	rig.Check(b, err)
	return number
}
