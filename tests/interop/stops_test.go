//go:build interop

package interop

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// TestEachStopIsSeen makes each fault that stops sign-ins on real nodes. A real Prometheus has to fire an alert, and a real console has
// to report a critical trouble, which TestTheConsoleByKeyboard sees in red. It needs root, for a small disk.
func TestEachStopIsSeen(t *testing.T) {
	disk := t.TempDir()
	rig.Check(t, syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=1g"))
	t.Cleanup(func() { rig.Check(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	r := rig.Open(t, firmwaresim.Config{Dir: disk + "/rack", Hardware: firmwaresim.SoftHSM})
	x, ctx, metrics := r.Tenant(t), t.Context(), rig.FreeAddress(t)
	const gateway = "[[clients]]\nnetwork = \"127.0.0.1/32\"\nsecret_file = \"secret\"\nservice = \"vpn\"\naccepts = [\"code\"]"
	radius := x.Radius("127.0.0.1:0", fmt.Sprintf("metrics_listen = %q\n%s", metrics, gateway))
	p := watchRack(t, r, "  - {job_name: connectors-strongroom, scrape_interval: 2s, static_configs: [{targets: ['"+metrics+"']}]}")
	admit := func(q wire.ClientRequest) firmwaresim.Credentials {
		folder := client.Folder(t.TempDir())
		authority, err := os.ReadFile(x.Frontend.AuthorityFile())
		rig.Check(t, err)
		q.PublicKey, err = folder.NewKey()
		rig.Check(t, err)
		rig.Check(t, folder.Finish(q.Name, authority))
		rig.Check(t, r.Approved(ctx)(r.Operator.AdmitClient(ctx, q)))
		return firmwaresim.Credentials{Dir: string(folder)}
	}
	suspend := func(path string) {
		cluster, err := r.Operator.GetCluster(ctx)
		rig.Check(t, err)
		rig.Check(t, r.Approved(ctx)(r.Operator.Suspend(ctx, wire.Suspension{Client: "spiffe://" + cluster.TrustDomain + "/tenant/" + x.Name + path})))
	}
	all := func(do func(*firmwaresim.Chassis) error) {
		for _, c := range r.Chassis {
			rig.Check(t, do(c))
		}
	}
	startLater := func(by string) {
		all(func(c *firmwaresim.Chassis) error { c.SetEnv("STRONGROOM_AHEAD=" + by); return c.PowerOn(ctx) })
	}
	critical := openConsole(t, r.ClientConfig(t, admit(wire.ClientRequest{Role: "auditor", Name: "ada", KeyLifetimeSeconds: 90 * 86400}), ""))
	shows := func(text string) {
		t.Helper()
		rig.Eventually(t, func(ctx context.Context) error {
			if red := critical(ctx); !strings.Contains(red, text) || text == "" && red != "" {
				return fmt.Errorf("the console has %q in red, want %q", red, text)
			}
			return nil
		})
	}
	stops := func(what string, fault func(), text string, alerts ...string) {
		t.Helper()
		p.fires(fault, alerts...)
		shows(text)
		t.Logf("%s: the console is red with %q", what, text)
	}
	shows("")

	// The cluster has another key for the connector than the connector itself, as after a restore.
	stops("refused connector", func() { admit(wire.ClientRequest{Role: "verifier", Tenant: x.Name, Name: "radius"}) },
		"/verifier/radius", "ClientsRefused", "ConnectorNotReady")
	p.fires(radius.Kill, "ConnectorDown")
	suspend("/verifier/radius")
	shows("")
	stops("ended admission", func() {
		admit(wire.ClientRequest{Role: "frontend", Tenant: x.Name, Name: "brief", LifetimeSeconds: 60})
		p.await("strongroom_client_admission_left_seconds < 30") // one wait isn't patient enough
	}, "its admission expired", "ClientExpired")
	suspend("/frontend/brief")
	shows("")
	var accept func()
	stops("dead webhook", func() {
		phone := wire.NewCredential{Name: "mine", Phone: &wire.Phone{Number: wire.NewSecret("+14155550123"), Channel: wire.ChannelText}}
		accept = x.Messages.Refuse(func() { x.Person().Add(0, phone) })
	}, "no SMS or voice codes", "CodesUndelivered")
	accept()
	stops("full disk", func() { rig.Shell(t, disk, `fallocate -l $(($(df -m --output=avail . | tail -n 1) - 150))M filler`) },
		"verifies no codes", "DiskLow")
	rig.Check(t, os.Remove(disk+"/filler"))
	shows("")
	stops("modules gone", func() { all((*firmwaresim.Chassis).PullToken) }, "nobody can sign in", "NodeNotReady")
	p.await(`ALERTS{alertname=~"StrongroomNo(NodeReady|Quorum)", alertstate="firing"}`)
	r.Heal(t)
	stops("no quorum", func() { rig.Check(t, r.Chassis[0].PowerOff()); rig.Check(t, r.Chassis[1].PowerOff()) }, "no quorum", "NoQuorum")
	r.Heal(t)
	stops("all nodes down", func() { all((*firmwaresim.Chassis).PowerOff) }, "systemctl status strongroom", "NoQuorum")
	if red := critical(ctx); strings.Count(red, "cluster status") > strings.Count(red, "cluster status` as root") {
		t.Errorf("the advice goes in a circle: %s", red)
	}
	stops("expired key", func() { startLater("192h") }, "its key expired", "ClientExpired")
	all((*firmwaresim.Chassis).PowerOff)
	stops("long pause", func() { startLater("1000h") }, "clock", "NodeNotReady")
	p.await(`ALERTS{alertname=~"StrongroomNo(NodeReady|Quorum)", alertstate="firing"}`)
}

// openConsole runs `strongroom console`. The function returns what its first page shows in red: an error, or the critical troubles.
func openConsole(t *testing.T, config string) func(context.Context) string {
	link := rig.Start(t, "strongroom", "console", "--client-config", config).Await(`(http://\S+)\n`)
	address, ticket, _ := strings.Cut(link, "#ticket=")
	ask := func(ctx context.Context, method, path, secret string) (body []byte, ok bool) {
		q, err := http.NewRequestWithContext(ctx, method, address+"api/"+path, nil)
		rig.Check(t, err)
		q.Header.Set("Authorization", "Bearer "+secret)
		answer, err := http.DefaultClient.Do(q)
		if err != nil {
			return []byte(err.Error()), false
		}
		defer answer.Body.Close()
		body, _ = io.ReadAll(answer.Body)
		return body, answer.StatusCode == http.StatusOK
	}
	token, _ := ask(t.Context(), http.MethodPost, "token", ticket)
	return func(ctx context.Context) (red string) {
		body, ok := ask(ctx, http.MethodGet, "overview", string(token))
		if !ok {
			return string(body)
		}
		var page struct{ Troubles []wire.Trouble }
		rig.Check(t, json.Unmarshal(body, &page))
		for _, trouble := range page.Troubles {
			if trouble.Severity == wire.SeverityCritical && trouble.Cause != "recovery" { // a rack has no backup
				red += trouble.Text + "\n"
			}
		}
		return red
	}
}
