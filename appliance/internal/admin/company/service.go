package company

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/base/textfile"
)

// serviceState is that of a connector's unit in systemd.
type serviceState string

const (
	serviceUnmanaged serviceState = "" // no unit reads the configuration, so the operator starts the connector
	serviceRunning   serviceState = "running"
	serviceDown      serviceState = "down"    // it is new, or has failed
	serviceStopped   serviceState = "stopped" // by somebody, so it stays that way
)

func (s serviceState) shouldRun() bool { return s == serviceRunning || s == serviceDown }

const (
	systemctlTimeout = 2 * time.Minute
	// startTimeout bounds the time until a connector listens.
	startTimeout = 30 * time.Second
	// settleTime is for how long it must then stay up. Otherwise, another program on its port would pass for it.
	settleTime   = time.Second
	pollInterval = 250 * time.Millisecond
)

// unitManager runs a server's services.
type unitManager struct {
	// runCommand takes the arguments of systemctl, and returns its output.
	runCommand func(ctx context.Context, arguments ...string) (string, error)
	// awaitService returns when a connector that was just started serves.
	awaitService func(*installation, context.Context) error
}

var systemd = unitManager{runCommand: runSystemctl, awaitService: (*installation).awaitListening}

func (p *part) unit() string { return "strongroom-connect@" + p.Name }

func runSystemctl(ctx context.Context, arguments ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, systemctlTimeout)
	defer cancel()
	output, err := exec.CommandContext(ctx, "systemctl", arguments...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("systemctl %s: %w: %s", strings.Join(arguments, " "), err, strings.TrimSpace(string(output)))
	}
	return string(output), err
}

// findServiceState counts a unit for another folder than the package's only if its command names the configuration.
func (x *installation) findServiceState(ctx context.Context) (serviceState, error) {
	if x.request.Writer == bySetup {
		return serviceUnmanaged, nil
	}
	shown, err := x.units.runCommand(ctx, "show", "--property=ActiveState,ExecStart", x.unit())
	_, errSystemd := os.Stat("/run/systemd/system") // sd_booted(3)
	switch {
	case err != nil && errSystemd == nil:
		return "", err
	case err != nil, x.request.Folder != "" && !strings.Contains(shown, x.folder.pathOf(x.configFile())):
		return serviceUnmanaged, nil
	case strings.Contains(shown, "ActiveState=active\n"):
		return serviceRunning, nil
	case strings.Contains(shown, "ActiveState=inactive\n") && x.folder.has(x.configFile()) && !x.folder.has(x.startingMark()):
		return serviceStopped, nil
	}
	return serviceDown, nil
}

// startService starts or restarts the connector, and returns when it serves.
func (x *installation) startService(ctx context.Context) error {
	for _, verb := range []string{"enable", "restart"} {
		if _, err := x.units.runCommand(ctx, verb, x.unit()); err != nil {
			return err
		}
	}
	return x.units.awaitService(x, ctx)
}

// stopService also keeps the connector from starting at the next boot.
func (x *installation) stopService(ctx context.Context, service serviceState) (err error) {
	if service != serviceUnmanaged {
		_, err = x.units.runCommand(ctx, "disable", "--now", x.unit())
	}
	return err
}

func (x *installation) awaitListening(ctx context.Context) error {
	for began, downAt := time.Now(), time.Now(); time.Since(began) < startTimeout; time.Sleep(pollInterval) {
		state, err := x.findServiceState(ctx)
		switch {
		case err != nil:
			return err
		case state != serviceRunning:
			return fmt.Errorf("the service has ended; `journalctl -u %s` on its server says why", x.unit())
		case !x.isListening():
			downAt = time.Now()
		case time.Since(downAt) >= settleTime:
			return nil
		}
	}
	return fmt.Errorf("the service doesn't listen after %v; `journalctl -u %s` on its server says why", startTimeout, x.unit())
}

// isListening is true for a connector without an address.
func (x *installation) isListening() bool {
	address, err := netip.ParseAddrPort(stringAt(x.settings, "listen"))
	if err != nil {
		return true
	}
	if x.part == radiusPart {
		return isUDPPortOpen(address.Port())
	}
	conn, err := net.DialTimeout("tcp", address.String(), dialTimeout)
	return err == nil && conn.Close() == nil
}

// isUDPPortOpen reads the kernel's lists, because RADIUS would log a probe as a malformed request.
func isUDPPortOpen(port uint16) bool {
	for _, path := range []string{"/proc/net/udp", "/proc/net/udp6"} {
		sockets, _ := textfile.ReadBytes(path, maxMessage) // a kernel without IPv6 lacks the second
		if strings.Contains(string(sockets), fmt.Sprintf(":%04X 00000000", port)) {
			return true
		}
	}
	return false
}

// rollBack puts the former files back, and has the service run with them. One that was paused stays so.
func (x *installation) rollBack(ctx context.Context) (err error) {
	if err := x.folder.undo(); err != nil {
		return err
	}
	j, err := x.folder.readJournal(x.part)
	if err != nil || j.IsPaused || !x.folder.has(x.configFile()) {
		err = errors.Join(err, x.stopService(ctx, serviceDown))
	} else if _, err = x.units.runCommand(ctx, "restart", x.unit()); err == nil {
		x.note("the former configuration is back, and the service was restarted with it")
	}
	return err
}
