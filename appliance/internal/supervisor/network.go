package supervisor

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// networkInterface is a port of this machine, with the addresses that others can reach.
type networkInterface struct {
	name, mac string
	hasLink   bool
	addresses []netip.Addr
}

func listInterfaces() (all []networkInterface, err error) {
	found, err := net.Interfaces()
	for _, one := range found {
		if one.Flags&net.FlagLoopback != 0 {
			continue
		}
		port := networkInterface{name: one.Name, mac: one.HardwareAddr.String(), hasLink: one.Flags&net.FlagRunning != 0}
		addresses, _ := one.Addrs() // it may just have been renamed
		for _, a := range addresses {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().IsGlobalUnicast() {
				port.addresses = append(port.addresses, prefix.Addr())
			}
		}
		all = append(all, port)
	}
	return all, err
}

// chooseAddress returns the address to advertise. It prefers a static one, then IPv4, then the earlier choice. It never goes from IPv4 to
// IPv6 by itself: at each boot, the IPv6 address can come first.
func chooseAddress(s settings, interfaces []networkInterface, earlier string) string {
	if static, _, isSet := strings.Cut(s["address"], "/"); isSet {
		return static
	}
	var own []netip.Addr
	for _, port := range interfaces {
		own = append(own, port.addresses...)
	}
	before, _ := netip.ParseAddr(earlier) // there may be none
	if before.Is4() || slices.ContainsFunc(own, netip.Addr.Is4) {
		own = slices.DeleteFunc(own, netip.Addr.Is6)
	}
	if len(own) == 0 || slices.Contains(own, before) {
		return earlier
	}
	return own[0].String()
}

func formatNetworkConfig(s settings) string {
	text := "[Match]\nType=ether\nName=" + cmp.Or(s["interface"], "*") + "\n[Network]\n"
	if s["address"] == "" {
		text += "DHCP=yes\n"
	}
	for _, key := range []string{"Address", "Gateway", "DNS"} {
		for word := range strings.FieldsSeq(s[strings.ToLower(key)]) {
			text += key + "=" + word + "\n"
		}
	}
	// The machine's id is new at each boot, so leases must not depend on it.
	dhcp := fmt.Sprintf("UseHostname=no\nUseDomains=yes\nUseNTP=%t\n", s["ntp"] == "")
	return text + "[DHCPv4]\nClientIdentifier=mac\n" + dhcp + "[DHCPv6]\nDUIDType=link-layer\n" + dhcp
}

func formatSyslogConfig(s settings) string {
	host, port, err := net.SplitHostPort(s["syslog"])
	if err != nil {
		return ""
	}
	return fmt.Sprintf(`action(type="omfwd" protocol="tcp" target=%q port=%q template="RSYSLOG_SyslogProtocol23Format"
  action.resumeRetryCount="-1" action.resumeInterval="5" action.resumeIntervalMax="30")
`, host, port)
}

// configureSystem writes the files of the system's services, and restarts those whose file has changed.
func configureSystem(s settings) error {
	failures := unix.Sethostname([]byte(cmp.Or(s["name"], "strongroom")))
	var changed []string
	for _, service := range []struct{ unit, path, text string }{
		{"systemd-networkd", "/run/systemd/network/50-strongroom.network", formatNetworkConfig(s)},
		{"systemd-timesyncd", "/run/systemd/timesyncd.conf.d/strongroom.conf", "[Time]\nConnectionRetrySec=5\nNTP=" + s["ntp"] + "\n"},
		{"strongroom-syslog", configDir + "/syslog.conf", formatSyslogConfig(s)},
	} {
		hasChanged, err := writeIfChanged(service.path, service.text)
		if failures = errors.Join(failures, err); hasChanged {
			changed = append(changed, service.unit)
		}
	}
	if changed == nil {
		return failures
	}
	return errors.Join(failures, run("systemctl", append([]string{"restart", "--no-block"}, changed...)...))
}

func isClockSynchronised() bool { return exists("/run/systemd/timesync/synchronized") }
