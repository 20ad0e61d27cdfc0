package safe

import (
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"strongroom.internal/appliance/internal/node/datadir"
)

func TestOnlyAnAddressOfThisMachineMakesItANode(t *testing.T) {
	own := []net.Addr{
		&net.IPNet{IP: net.ParseIP("127.0.0.1"), Mask: net.CIDRMask(8, 32)},
		&net.IPNet{IP: net.ParseIP("192.0.2.7"), Mask: net.CIDRMask(24, 32)},
		&net.IPNet{IP: net.ParseIP("2001:db8::7"), Mask: net.CIDRMask(64, 128)},
	}
	for address, want := range map[string]bool{
		"192.0.2.7": true, "::ffff:192.0.2.7": true, "2001:db8::7": true, "192.0.2.8": false, "127.0.0.1": false,
		"127.0.1.1": true, "::ffff:127.0.1.1": true,
	} {
		if got := hasOwnAddress([]netip.Addr{netip.MustParseAddr(address)}, own); got != want {
			t.Errorf("%s: got %v, want %v", address, got, want)
		}
	}
}

func TestNodeBehindNATIsFoundWhileItRuns(t *testing.T) {
	noConfig := filepath.Join(t.TempDir(), "strongroom.toml")
	for address, want := range map[string]bool{"203.0.113.7:7300": true, "127.0.0.1:7300": false} {
		stop := datadir.AnnounceNode(address)
		if got := isOnNode(t.Context(), address, noConfig); got != want {
			t.Errorf("%s: got %v, want %v", address, got, want)
		}
		if isOnNode(t.Context(), "203.0.113.7:7400", noConfig) {
			t.Error("another node behind the same gateway counts as this machine")
		}
		stop()
	}
}

func TestStoppedNodeBehindNATIsFoundByThePackagesConfiguration(t *testing.T) {
	path := filepath.Join(t.TempDir(), "strongroom.toml")
	const text = `
node = { id = "n1", data_dir = "/var/lib/strongroom" }
api = { listen = ":7300", advertise = "203.0.113.8:7300" }
cluster = { listen = ":7301", advertise = "203.0.113.8:7301" }
module = { kind = "pkcs11", path = "/usr/lib/softhsm/libsofthsm2.so", token_label = "n1", pin_file = "pin" }
`
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	for address, want := range map[string]bool{"203.0.113.8:7300": true, "203.0.113.9:7300": false} {
		if got := isOnNode(t.Context(), address, path); got != want {
			t.Errorf("%s: got %v, want %v", address, got, want)
		}
	}
}
