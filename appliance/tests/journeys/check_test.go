package journeys

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"layeh.com/radius"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

func TestCheckAsksTheDirectory(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true})
	s.Directory.AddGroup("Sales", "ann")
	vpn := s.Directory.AddGroup("VPN", "Sales")
	s.EnrolApp(s.InviteWithID("ann"))
	s.Directory.Disable("bob")
	settings, err := os.ReadFile(s.ConnectorDirs["radius"] + "/config.toml")
	rig.Check(t, err)
	try := func(name, old, new string) (*connect.TrialResult, error) {
		path := rig.Write(t, s.ConnectorDirs["radius"]+"/trial.toml", strings.Replace(string(settings), old, new, 1))
		return connect.RADIUS.Try(t.Context(), connect.Trial{Config: path, Name: name}, hclog.NewNullLogger())
	}

	result, err := try("ann@mail.example", "", "")
	if p := result.Person; err != nil || result.OK != connect.Works || p.Login != "ann" ||
		p.ID != s.Directory.ID("ann") || p.Account != "ann" || p.State != "enrolled" ||
		!slices.ContainsFunc(p.Groups, func(dn string) bool { return strings.EqualFold(dn, vpn) }) {
		t.Errorf("%+v, %v", p, err)
	}
	for _, c := range []struct {
		name, old, new string
		code           int
		says           string
	}{
		{"bob", "", "", term.ExitRefused, "disabled"},
		{"nobody", "", "", term.ExitRefused, "no such person"},
		{"", `"]` + "\nca_file", `", "ldaps://` + rig.FreeAddress(t) + `"]` + "\nca_file", term.ExitFailure, "connection refused"},
		{"", "ou=people", "ou=none", term.ExitFailure, "base_dn"},
		{"", "ou=people", "ou=groups", term.ExitFailure, "finds nobody"},
		{"", "kind =", "group_base_dn = 'ou=none,dc=acme,dc=example'\nkind =", term.ExitFailure, "group_base_dn"},
	} {
		result, err := try(c.name, c.old, c.new)
		if result.OK != connect.Fails || term.ExitCode(err) != c.code || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%+v: %+v, %v", c, result, err)
		}
	}
}

func TestFaultsOfTheDirectoryShowInLogMetricsAndReadiness(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true})
	start := func(old, new string) (monitor string) {
		s.RADIUSAddress, monitor = rig.FreeAddress(t), rig.FreeAddress(t)
		s.StartConnector(connect.RADIUS, "verifier", fmt.Sprintf(
			"listen = %q\nmetrics_listen = %q\n%s[[clients]]\nnetwork = '127.0.0.1/32'\nsecret_file = 'secret'\nservice = 'vpn'\naccepts = ['challenge']",
			s.RADIUSAddress, monitor, strings.Replace(s.LDAPTable(), old, new, 1)))
		return "http://" + monitor
	}
	await := func(read func(context.Context) (string, error), texts ...string) {
		t.Helper()
		rig.Eventually(t, func(ctx context.Context) error {
			page, err := read(ctx)
			if err == nil && slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(page, text) }) {
				err = fmt.Errorf("want %q in:\n%s", texts, page)
			}
			return err
		})
	}
	metrics := func(monitor string) func(context.Context) (string, error) {
		return func(ctx context.Context) (string, error) { return rig.Get(ctx, monitor+"/metrics") }
	}
	log := func(context.Context) (string, error) { return s.ReadLog("radius"), nil }

	dead := rig.FreeAddress(t)
	monitor := start(`urls = [`, `urls = ["ldaps://`+dead+`", `)
	await(metrics(monitor), `server_up{connector="radius",server="1"} 0`, `server_up{connector="radius",server="2"} 1`, `{check="directory",connector="radius"} 1`)
	await(log, `a directory server has failed; the others in urls are asked: server=`, dead)

	monitor = start("ou=people", "ou=none")
	await(metrics(monitor), `{check="directory",connector="radius"} 0`)
	await(log, "listening")
	ctx, stop := context.WithTimeout(t.Context(), rig.Patience)
	defer stop()
	answers := make(chan *radius.Packet, 1)
	go func() {
		answer, _ := s.ExchangeRADIUS(ctx, site.VPNGateway, radius.New(radius.CodeStatusServer, []byte(rig.Secret)))
		answers <- answer
	}()
	await(log, "the directory could not be asked")
	stop()
	if answer := <-answers; answer != nil {
		t.Errorf("with a wrong base_dn, Status-Server gets %v", answer.Code)
	}
}

func TestCheckAndMetricsNameASlowServer(t *testing.T) {
	t.Parallel()
	s := site.Start(t, site.Config{Company: true})
	relay := rig.StartRelay(t, strings.TrimPrefix(s.Directory.LDAPS, "ldaps://"))
	relay.SetDelay(550 * time.Millisecond)
	monitor := rig.FreeAddress(t)
	s.RADIUSAddress = rig.FreeAddress(t)
	table := strings.Replace(s.LDAPTable(), `urls = [`, `urls = ["ldaps://`+relay.Address+`", `, 1)
	const gateway = "[[clients]]\nnetwork = '127.0.0.1/32'\nsecret_file = 'secret'\nservice = 'vpn'\naccepts = ['challenge']"
	s.StartConnector(connect.RADIUS, "verifier",
		fmt.Sprintf("listen = %q\nmetrics_listen = %q\n%s%s", s.RADIUSAddress, monitor, table, gateway))
	awaitMetric := func(line string) {
		t.Helper()
		rig.Eventually(t, func(ctx context.Context) error {
			page, err := rig.Get(ctx, "http://"+monitor+"/metrics")
			if err == nil && !strings.Contains(page, line) {
				err = fmt.Errorf("want %q in:\n%s", line, page)
			}
			return err
		})
	}

	if _, err := s.CheckConnector(connect.RADIUS); !strings.Contains(fmt.Sprint(err), relay.Address+": too slow") {
		t.Errorf("check says: %v", err)
	}
	awaitMetric(`server_up{connector="radius",server="1"} 0`)
	awaitMetric(`{check="directory",connector="radius"} 1`)

	relay.SetDelay(0)
	awaitMetric(`server_up{connector="radius",server="1"} 1`)
	_, err := s.CheckConnector(connect.RADIUS)
	rig.Check(t, err)
}
