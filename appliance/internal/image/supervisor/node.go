package supervisor

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/base/config"
)

const (
	configDir       = "/run/strongroom-image/etc" // /etc/strongroom is a link to it
	bucketKeyFile   = configDir + "/s3-key"
	approvalKeyFile = dataDir + "/approval.pub"

	// directTPMDevice is tpmDevice without the kernel's resource manager, and so several times as fast. Only one
	// process can open it. The module's service gets it, so that commands such as `backup verify` can run beside it.
	directTPMDevice = "/dev/tpm0"

	// maxClockWait is how long after the boot a node waits for a time server.
	maxClockWait = 3 * time.Minute
	// slowStart is the time after which the console shows the messages of a node that hasn't started.
	slowStart = 2 * time.Minute
	// maxCrashes is how often the node of a new image may end before the machine falls back.
	maxCrashes = 5
)

// formatNodeConfig writes the node's configuration. It isn't stored, so the data partition can't name a library.
func formatNodeConfig(r *record, s settings, device string) string {
	host := cmp.Or(s["host"], r.Address)
	c := config.Defaults()
	c.Node.ID, c.Node.DataDir = r.NodeID, nodeDir
	c.API.Listen, c.API.Advertise = ":7300", net.JoinHostPort(host, "7300")
	c.Cluster.Listen, c.Cluster.Advertise, c.Cluster.Peers = ":7301", net.JoinHostPort(host, "7301"), strings.Fields(s["peers"])
	c.Module = config.Module{
		Kind: config.TPM, Path: device, PINFile: pinFile, ApprovalKey: approvalKeyFile, Socket: config.ModuleSocket,
	}
	if s["metrics"] == "yes" {
		c.API.MetricsListen = ":7302"
	}
	if limit, err := strconv.Atoi(s["min-free-mib"]); err == nil {
		c.Limits.MinFreeMiB = limit
	}
	if seconds, err := strconv.Atoi(s["heartbeat"]); err == nil {
		c.Cluster.Heartbeat = time.Duration(seconds) * time.Second
	}
	if s.hasBackups() {
		c.Backup.To, c.Backup.Region, c.Backup.KeyFile = s["backup"], s["backup-region"], bucketKeyFile
		c.Backup.Endpoint = cmp.Or(s["backup-endpoint"], c.Backup.Endpoint)
	}
	if hours, err := strconv.Atoi(s["backup-hours"]); err == nil {
		c.Backup.Every = time.Duration(hours) * time.Hour
		c.Backup.Keep = c.Backup.Keep * 24 / hours // as many days as with daily backups
	}
	return string(c.Text())
}

func configureNode(r *record, s settings) (hasChanged bool, err error) {
	if _, err := writeIfChanged(configDir+"/module.toml", formatNodeConfig(r, s, directTPMDevice)); err != nil {
		return false, err
	}
	hasChanged, err = writeIfChanged(configDir+"/strongroom.toml", formatNodeConfig(r, s, tpmDevice))
	if err != nil {
		return hasChanged, err
	}

	hasOtherProxy, err := configureProxy(s)
	if err == nil && readOrEmpty(bucketKeyFile) != s["backup-key"] {
		return true, writeSecret(bucketKeyFile, nodeUID, s["backup-key"])
	}
	return hasChanged || hasOtherProxy, err
}

// nodeService is what systemd knows about the node.
type nodeService struct {
	state   string // ActiveState
	crashes int
}

func readNodeService() (service nodeService, err error) {
	properties, err := readOutput("systemctl", "show", "--property=ActiveState,NRestarts", "strongroom")
	for line := range strings.FieldsSeq(properties) {
		switch name, value, _ := strings.Cut(line, "="); name {
		case "ActiveState":
			service.state = value
		case "NRestarts":
			service.crashes, err = strconv.Atoi(value)
		}
	}
	return service, err
}

func (s nodeService) isStopped() bool { return s.state == "inactive" }

func (s nodeService) isBroken() bool { return s.state == "failed" || s.crashes >= maxCrashes }

// askNodeToEnd has the node end as soon as the others can do without it.
func askNodeToEnd() error {
	return run("systemctl", "kill", "--kill-whom=main", "--signal=USR1", "strongroom")
}

func explainStoppedNode() error {
	said, err := readOutput("journalctl", "--identifier=strongroom", "--lines=3", "--output=cat", "--quiet")
	return cmp.Or(err, fmt.Errorf("the node hasn't started. Its last messages:\n%s", said))
}
