package company

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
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
	// settleTime is for how long it must then stay up.
	settleTime   = time.Second
	pollInterval = 250 * time.Millisecond
)

// unitManager runs a server's services.
type unitManager struct {
	// runCommand takes the arguments of systemctl, and returns its output.
	runCommand func(ctx context.Context, arguments ...string) (string, error)
	// awaitService returns when a connector that was just started serves. It gets the sockets that its port had before.
	awaitService func(*installation, context.Context, []string) error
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
	former, _ := x.listSockets()
	for _, verb := range []string{"enable", "restart"} {
		if _, err := x.units.runCommand(ctx, verb, x.unit()); err != nil {
			return err
		}
	}
	return x.units.awaitService(x, ctx, former)
}

// stopService also keeps the connector from starting at the next boot.
func (x *installation) stopService(ctx context.Context, service serviceState) (err error) {
	if service != serviceUnmanaged {
		_, err = x.units.runCommand(ctx, "disable", "--now", x.unit())
	}
	return err
}

func (x *installation) awaitListening(ctx context.Context, former []string) error {
	for began, downAt := time.Now(), time.Now(); time.Since(began) < startTimeout; time.Sleep(pollInterval) {
		state, err := x.findServiceState(ctx)
		switch {
		case err != nil:
			return err
		case state != serviceRunning:
			return fmt.Errorf("the service has ended; `journalctl -u %s` on its server says why", x.unit())
		case !x.isListening(former):
			downAt = time.Now()
		case time.Since(downAt) >= settleTime:
			return nil
		}
	}
	return fmt.Errorf("the service doesn't listen after %v; `journalctl -u %s` on its server says why", startTimeout, x.unit())
}

// isListening says whether the connector's port has a new socket. A former one is another program's, since the restart
// has closed the connector's own. It is true for a connector without an address.
func (x *installation) isListening(former []string) bool {
	sockets, hasAddress := x.listSockets()
	isNew := func(inode string) bool { return !slices.Contains(former, inode) }
	return !hasAddress || slices.ContainsFunc(sockets, isNew)
}

// listSockets returns the inodes of the sockets that listen on the connector's port.
func (x *installation) listSockets() (inodes []string, hasAddress bool) {
	address, err := netip.ParseAddrPort(stringAt(x.settings, "listen"))
	if err != nil {
		return nil, false
	}

	path := "/proc/net/tcp"
	if x.part == radiusPart {
		path = "/proc/net/udp"
	}
	return append(readListeners(path, address.Port()), readListeners(path+"6", address.Port())...), true
}

// readListeners returns the inodes of a port's sockets without a peer, from a list in the format of proc_net(5).
func readListeners(path string, port uint16) (inodes []string) {
	file, err := os.Open(path)
	if err != nil {
		return nil // a kernel without IPv6 lacks its lists
	}
	defer file.Close()

	const local, remote, inode = 1, 2, 9 // columns
	suffix := fmt.Sprintf(":%04X", port)
	for lines := bufio.NewScanner(file); lines.Scan(); {
		row := strings.Fields(lines.Text())
		if len(row) > inode && strings.HasSuffix(row[local], suffix) && strings.HasSuffix(row[remote], ":0000") {
			inodes = append(inodes, row[inode])
		}
	}
	return inodes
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
