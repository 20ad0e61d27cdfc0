//go:build interop

package interop

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/tests/codeblock"
	"strongroom.internal/tests/rig"
)

const monitoring = "../../appliance/monitoring"

func TestPromtoolAcceptsTheRules(t *testing.T) {
	t.Log(rig.Shell(t, monitoring, "promtool check rules alerts.yml; promtool test rules alerts_test.yml"))
}

// TestEachAlertFires makes the fault of each alert on real nodes, which a real Prometheus watches. Only the times in the rules
// are shorter. It needs root, for a small disk.
func TestEachAlertFires(t *testing.T) {
	disk := t.TempDir()
	rig.Check(t, syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=4g"))
	t.Cleanup(func() { rig.Check(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	r := rig.Open(t, firmwaresim.Config{Dir: disk + "/rack", Hardware: firmwaresim.SoftHSM})
	x, p, ctx := r.Tenant(t), watchRack(t, r), t.Context()
	alice, last := x.Person(), r.Chassis[2]
	restart := func(env ...string) {
		rig.Check(t, last.PowerOff())
		last.SetEnv(env...)
		rig.Check(t, last.PowerOn(ctx))
	}
	guess := func(who rig.Person, within time.Duration) {
		_, _ = x.At(0).Verify(rig.Deadline(t, within), who.Account, wire.Verification{Code: wire.NewSecret(rig.Other("000000"))})
	}

	p.fires(func() { x.Pushes.Refuse(func() { alice.Device() }) }, "NoticesWait")
	p.fires(func() {
		var guessers sync.WaitGroup
		for range 10 {
			victim := x.Person()
			for range 40 {
				guessers.Go(func() { guess(victim, rig.Patience) })
			}
		}
		guessers.Wait()
	}, "Guessing", "AccountsLocked")
	for _, port := range []string{last.APIAddr(), last.ClusterAddr()} {
		p.fires(func() {
			for range 8 {
				c, err := net.Dial("tcp", port)
				rig.Check(t, err)
				fmt.Fprintln(c, "this is not TLS")
				_, _ = io.ReadAll(c)
				c.Close()
			}
		}, "HandshakesRefused")
	}
	p.fires(func() {
		key, err := client.Folder(t.TempDir()).NewKey()
		rig.Check(t, err)
		guest := wire.ClientRequest{PublicKey: key, Role: "auditor", Name: "guest", LifetimeSeconds: 86400}
		rig.Check(t, r.Approved(ctx)(r.Operator.AdmitClient(ctx, guest)))
	}, "ClientAdmissionEnds")
	p.fires(func() {
		rig.Shell(t, disk, `fallocate -l $(($(df -m --output=avail . | tail -n 1) - 380))M filler`)
	}, "DiskLow", "DiskFull")
	rig.Check(t, last.AwaitReady(rig.Deadline(t, rig.Patience))) // the alarm comes before sign-ins stop
	rig.Shell(t, disk, "rm filler")
	p.fires(func() {
		rewrite(t, last.ConfigFile(), `\z`, "[backup]\nto = \"/absent\"\nevery = \"2s\"\n")
		restart()
	}, "BackupFailed", "BackupOld")
	p.drawsDashboard()
	p.fires(func() {
		shim, err := softhsm.BuildShim(ctx, disk)
		rig.Check(t, err)
		rewrite(t, last.ConfigFile(), softhsm.Library, shim)
		restart("STRONGROOM_FAULT=" + disk + "/fault")
		rig.Check(t, last.AwaitReady(ctx))
		rig.Write(t, disk+"/fault", "slow")
	}, "ModuleSlow")
	rig.Check(t, os.Remove(disk+"/fault"))
	p.fires(func() { restart("STRONGROOM_AHEAD=120h") }, "ClockOff", "ClientKeyEnds")
	p.fires(func() { restart("STRONGROOM_AHEAD=87000h") }, "CertificateEnds")
	restart()
	r.Heal(t)
	leader := r.Leader(t)
	p.fires(func() {
		for _, c := range []*firmwaresim.Chassis{r.Chassis[(leader+1)%3], r.Chassis[(leader+2)%3]} {
			rig.Check(t, c.PullToken())
			rig.Check(t, c.AwaitNotReady(ctx))
		}
		alice.Enter(leader, rig.Other("000000"))
	}, "NodeNotReady", "LogUnsigned")
	r.Heal(t)
	p.fires(func() { rig.Check(t, last.Kill()) }, "NodeDown")
	p.fires(func() { rig.Check(t, r.Approved(ctx)(r.Operator.RemoveNode(ctx, last.ID()))) }, "TooFewNodes")
	p.fires(func() {
		rig.Check(t, r.Chassis[1].Kill())
		guess(alice, 8*time.Second)
	}, "NoQuorum", "RequestsFail")

	// Other faults take hours or need connectors. Their alerts are tested with given series of metrics.
	ruleTests, err := os.ReadFile(monitoring + "/alerts_test.yml")
	rig.Check(t, err)
	for name := range p.silent {
		if !regexp.MustCompile(`\bStrongroom` + name + `\b`).Match(ruleTests) {
			t.Errorf("the alert %s has neither a fault in this test nor a case in alerts_test.yml", name)
		}
	}
}

// prometheus watches a rack.
type prometheus struct {
	t       *testing.T
	address string
	silent  map[string]bool // alerts that have not fired yet
}

// watchRack starts Prometheus with the configuration in the manual, and with more jobs.
func watchRack(t *testing.T, r *rig.Rack, jobs ...string) *prometheus {
	dir, p := t.TempDir(), &prometheus{t, rig.FreeAddress(t), map[string]bool{}}
	rules := rig.Shell(t, monitoring, `sed -E 's/for: .*/for: 2s/; s/\[[0-9]+m\]/[12s]/g' alerts.yml | tee `+dir+"/alerts.yml")
	for _, name := range regexp.MustCompile(`alert: Strongroom(\w+)`).FindAllStringSubmatch(rules, -1) {
		p.silent[name[1]] = true
	}
	config := "global: {evaluation_interval: 1s}\n" + strings.Replace(codeblock.Text(t, "block:prometheus"), "15s", "2s", 1)
	for _, c := range r.Chassis {
		config = strings.Replace(config, c.ID()+".strongroom.example:7302", c.MetricsAddr(), 1)
	}
	config += "\n" + strings.Join(jobs, "\n")
	rig.Start(t, "prometheus", "--config.file", rig.Write(t, dir+"/prometheus.yml", config), "--storage.tsdb.path", dir+"/data",
		"--web.listen-address", p.address)

	// A rack makes no backups, so its recovery isn't proved either. All other alerts are silent.
	p.await(`ALERTS{alertname="StrongroomNoBackups", alertstate="firing"}`)
	p.await(`ALERTS{alertname=~"StrongroomRecovery(Fails|NotProved)", alertstate="firing"}`)
	p.await(`absent(ALERTS{alertname!~"Strongroom(NoBackups|Recovery.*)"})`)
	delete(p.silent, "NoBackups")
	return p
}

// await waits until a query has a result.
func (p *prometheus) await(query string) {
	p.t.Helper()
	rig.Eventually(p.t, func(context.Context) error {
		answer, err := http.PostForm("http://"+p.address+"/api/v1/query", url.Values{"query": {query}})
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if body, _ := io.ReadAll(answer.Body); !strings.Contains(string(body), `"value":`) {
			return fmt.Errorf("%s: %s", query, body)
		}
		return nil
	})
}

// fires checks that alerts are silent before a fault, and fire after it.
func (p *prometheus) fires(fault func(), names ...string) {
	p.t.Helper()
	for _, name := range names {
		p.await(`absent(ALERTS{alertname="Strongroom` + name + `"})`)
	}
	fault()
	for _, name := range names {
		p.await(`ALERTS{alertname="Strongroom` + name + `", alertstate="firing"}`)
		p.t.Log("fires:", name)
		delete(p.silent, name)
	}
}

// drawsDashboard checks that each query of the dashboard has a result.
func (p *prometheus) drawsDashboard() {
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	raw, err := os.ReadFile(monitoring + "/dashboard.json")
	rig.Check(p.t, err)
	rig.Check(p.t, json.Unmarshal(raw, &dashboard))
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			p.await(strings.NewReplacer("$job", "strongroom", "$__rate_interval", "1m").Replace(target.Expr))
		}
	}
	p.t.Logf("%d panels of the dashboard have data", len(dashboard.Panels))
}
