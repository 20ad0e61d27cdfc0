package supervisor

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/appliance/internal/base/config"
)

var exampleSettings = settings{
	"name": "rack1", "interface": "eno1", "address": "192.0.2.1/24 2001:db8::1/64", "gateway": "192.0.2.254", "dns": "192.0.2.53",
	"host": "n1.example", "peers": "n2=192.0.2.2:7301 n3=[2001:db8::3]:7301", "ntp": "a.example 192.0.2.9", "syslog": "log.example:514",
	"metrics": "yes", "backup": "s3://backups/main", "backup-endpoint": "https://s3.example", "backup-region": "eu-1", "backup-key": "ID:s3cr/et+",
	"bond": "eno1 00:00:5E:00:53:02", "lacp": "yes", "vlan": "4094", "min-free-mib": "64",
	"proxy": "http://ann:s3cr@proxy.example:3128", "no-proxy": ".corp.example 192.0.2.0/24",
	"tpm-certificate": "http://files.example/rack1.pem", "backup-hours": "6", "heartbeat": "2",
}

func TestSettingsAddNothingToAFile(t *testing.T) {
	for _, s := range allSettings {
		good := exampleSettings[s.name]
		if got, err := parseSetting(s.name, " "+good+"\r\n"); err != nil || got != good || good == "" {
			t.Errorf("%s: got %q, %v; want %q", s.name, got, err, good)
		}
		for _, tail := range []string{"\n" + good, `"`, `\`, "\x00", "\x1b[2J", " [x]", strings.Repeat("1", maxSettingLength)} {
			forged := record{Console: settings{s.name: good + tail}}
			if got, err := forged.mergeSettings(); err == nil || got[s.name] != "" || strings.Contains(err.Error(), "s3cr") {
				t.Errorf("%s with %.9q: got %q, %v", s.name, tail, got[s.name], err)
			}
		}
	}
}

func TestCredentialsAreAFixedList(t *testing.T) {
	got, err := parseCredentials([]string{
		"io.systemd.credential:strongroom.ntp=a.example, b.example", "io.systemd.credential.binary:strongroom.name=cmFjazEK",
		"io.systemd.credential:tmpfiles.extra=f /x", "io.systemd.credential:strongroom.library=/data/x.so", "Some vendor's text", "",
	})
	if diff := cmp.Diff(settings{"ntp": "a.example b.example", "name": "rack1"}, got); diff != "" {
		t.Error(diff)
	}
	if err == nil || err.Error() != `ignoring a credential: "library" is not a setting` {
		t.Errorf("the mistakes are: %v", err)
	}
}

func TestNodeReadsItsConfiguration(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.toml")
	text := formatNodeConfig(&record{NodeID: "rack1-abcd"}, exampleSettings, tpmDevice)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Read(path)
	if err != nil {
		t.Fatal(err)
	}
	if c.Limits.MinFreeMiB != 64 {
		t.Errorf("limits.min_free_mib is %d", c.Limits.MinFreeMiB)
	}
	want := []string{"n1.example:7300", "[2001:db8::3]:7301", "s3://backups/main", "https://s3.example", ":7302"}
	if diff := cmp.Diff(want, []string{c.APIAddress(), c.Peers()["n3"], c.Backup.To, c.Backup.Endpoint, c.API.MetricsListen}); diff != "" {
		t.Error(diff)
	}
}

func TestAddressChangesOnlyWhenItIsReplaced(t *testing.T) {
	for _, c := range []struct{ own, earlier, want string }{
		{"", "192.0.2.1", "192.0.2.1"},
		{"2001:db8::1", "192.0.2.1", "192.0.2.1"},
		{"192.0.2.2 192.0.2.1", "192.0.2.1", "192.0.2.1"},
		{"192.0.2.2", "192.0.2.1", "192.0.2.2"},
		{"2001:db8::1 192.0.2.2", "2001:db8::1", "192.0.2.2"},
		{"2001:db8::1", "", "2001:db8::1"},
	} {
		var port networkInterface
		for address := range strings.FieldsSeq(c.own) {
			port.addresses = append(port.addresses, netip.MustParseAddr(address))
		}
		if got := chooseAddress(nil, []networkInterface{port}, c.earlier, time.Hour); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestAddressStaysOnItsPortBesideOthers(t *testing.T) {
	const main, second, bmc = "192.0.2.1", "198.51.100.1", "203.0.113.1"
	for name, c := range map[string]struct {
		leased        []string
		earlier, want string
		sinceBoot     time.Duration
	}{
		"the BMC's port is listed first":      {leased: []string{bmc, main}, want: main},
		"the BMC's lease came first":          {leased: []string{bmc, main}, earlier: bmc, want: main},
		"another lease comes first at a boot": {leased: []string{second}, earlier: main, want: main},
		"both leases have come":               {leased: []string{second, main}, earlier: main, want: main, sinceBoot: time.Hour},
		"the cable was moved":                 {leased: []string{bmc, second}, earlier: main, want: second, sinceBoot: time.Hour},
	} {
		var ports []networkInterface
		for _, address := range c.leased {
			ports = append(ports, networkInterface{addresses: []netip.Addr{netip.MustParseAddr(address)}, hasGateway: address != bmc})
		}
		if got := chooseAddress(nil, ports, c.earlier, c.sinceBoot); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestOnlyTheDefaultRouteCountsAsAGateway(t *testing.T) {
	const routes = `Iface	Destination	Gateway 	Flags	RefCnt	Use	Metric	Mask		MTU	Window	IRTT
eno1	00000000	FE0200C0	0003	0	0	1024	00000000	0	0	0
usb0	007100CB	00000000	0001	0	0	1024	FCFFFFFF	0	0	0
`
	if !hasDefaultRoute(routes, "eno1") || hasDefaultRoute(routes, "usb0") {
		t.Error("eno1 has a gateway, and usb0 has none")
	}
}

func TestStaticAddressOnSeveralPortsIsAProblem(t *testing.T) {
	ports := []networkInterface{{name: "eno1", hasLink: true}, {name: "eno2"}, {name: "usb0", hasLink: true}}
	static := settings{"address": "192.0.2.1/24"}
	if err := checkPorts(static, ports); err == nil || !strings.Contains(err.Error(), "eno1, usb0") {
		t.Errorf("two links: %v", err)
	}
	if err := checkPorts(static, ports[:2]); err != nil {
		t.Errorf("one link: %v", err)
	}
	static["interface"] = "eno1"
	if err := checkPorts(static, ports); err != nil {
		t.Errorf("a named interface: %v", err)
	}
}

// typeAtConsole returns what the console has shown, and the settings that it has changed.
func typeAtConsole(typed ...string) (string, settings) {
	s := &supervisor{dataErr: errOtherBoot}
	s.shown.Store(&screen{settings: exampleSettings})
	lines := make(chan string, len(typed))
	for _, line := range typed {
		lines <- line
	}
	close(lines)
	var shown strings.Builder
	(&console{machine: s, out: &shown, lines: lines, setEcho: func(bool) {}}).run()
	return shown.String(), s.record.Console
}

func TestConsoleAsksAgainAndShowsNoSecret(t *testing.T) {
	shown, changed := typeAtConsole("backup", "/tmp", "s3://other", "", "-", "", "")
	if diff := cmp.Diff(settings{"backup": "s3://other", "backup-region": ""}, changed); diff != "" {
		t.Error(diff)
	}
	if !strings.Contains(shown, "must be s3://") || strings.Contains(shown, "s3cr") {
		t.Errorf("the console shows:\n%s", shown)
	}
	if _, changed := typeAtConsole("network", "other"); changed != nil {
		t.Errorf("half of a dialogue has changed %v", changed)
	}
}

func TestSettingsRefuseWhatOtherProgramsWouldMisread(t *testing.T) {
	for name, values := range map[string][]string{
		"vlan":            {"0", "4095", "010", "+5", "ten"},
		"heartbeat":       {"0", "61", "5s"},
		"min-free-mib":    {"0", "-1", "1048577"},
		"bond":            {"eno1 en*", "00:00:5e:00:53"},
		"proxy":           {"proxy.example:3128", "ftp://proxy.example", "http://proxy.example/proxy.pac", "http://"},
		"tpm-certificate": {"file:///data/pin", "/data/pin"},
	} {
		for _, value := range values {
			if _, err := parseSetting(name, value); err == nil {
				t.Errorf("%s takes %q", name, value)
			}
		}
	}
}

func TestConsoleAsksForEachSetting(t *testing.T) {
	offered := listCommands(&screen{}) + listCommands(&screen{isMember: true})
	for _, s := range allSettings {
		for menu := range strings.FieldsSeq(s.menu) {
			shown, _ := typeAtConsole(append([]string{menu}, make([]string, len(allSettings))...)...)
			if !strings.Contains(offered, menu+",") || !strings.Contains(shown, s.question) {
				t.Errorf("the console doesn't offer %s, or that doesn't ask for %s", menu, s.name)
			}
			if strings.Contains(shown, "s3cr") {
				t.Errorf("%s shows a secret", menu)
			}
		}
	}
}

func TestConsoleTakesCtrlHAsBackspace(t *testing.T) {
	for typed, want := range map[string]string{"timx\be": "time", "\b\blog": "log", "qü\br": "qr", "no\b\b": ""} {
		if got := applyBackspaces(typed); got != want {
			t.Errorf("%q gives %q, want %q", typed, got, want)
		}
	}
}

func TestConsoleTakesACommandAfterAnErrorOrItsHelp(t *testing.T) {
	shown, changed := typeAtConsole("tiem", "help", "time", "ntp.other.example")
	expectParts(t, shown, "no such command", "Name the time servers")
	if diff := cmp.Diff(settings{"ntp": "ntp.other.example"}, changed); diff != "" {
		t.Error(diff)
	}
}

func TestFrequentBackupsAreKeptForTwoWeeks(t *testing.T) {
	sixHourly := settings{"backup": "s3://b", "backup-key": "a:b", "backup-hours": "6"}
	text := formatNodeConfig(&record{}, sixHourly, tpmDevice)
	expectParts(t, text, `every = "6h`, "keep = 56")
}

func TestHeartbeatGoesFromTheConsoleToTheNode(t *testing.T) {
	_, changed := typeAtConsole("heartbeat", "5")
	expectParts(t, formatNodeConfig(&record{}, changed, tpmDevice), `heartbeat = "5s"`)
}
