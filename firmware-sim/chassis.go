package firmwaresim

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
)

// Chassis is one virtual appliance.
type Chassis struct {
	Token
	rack  *Rack
	tpm   *softwareTPM // the module's, or one that only measures what boots; nil: the chassis has none
	slot  string       // its place in the rack and its directory; never changes
	ports []int        // cluster, API, monitoring, public log

	id string // guarded by rack.ids

	mu      sync.Mutex // guards running and env; held for the length of an operation
	running *process   // nil: off
	env     []string
}

// portsOfChassis is the number of a chassis's listeners; those of racks that were made before the log was public had
// one less.
const (
	portsOfChassis       = 4
	portsOfFormerChassis = 3
)

type chassisRecord struct {
	Slot  string `json:"slot"`
	ID    string `json:"id"`
	Ports []int  `json:"ports"`
	Spare bool   `json:"spare,omitempty"`
}

func newChassis(r *Rack, record chassisRecord) *Chassis {
	c := &Chassis{Token: r.tokenInFolder(record.Slot), rack: r, slot: record.Slot, id: record.ID, ports: record.Ports}
	if c.tpm = c.chip; c.tpm == nil && r.measured {
		c.tpm = &softwareTPM{stateDir: c.path("tpm")}
	}
	return c
}

// provision makes the directory of a chassis as new, with an initialised token. It removes what an interrupted build has
// left.
func (c *Chassis) provision(ctx context.Context) error {
	err := c.tpm.cutPower()
	if err == nil {
		err = c.createEmpty(ctx)
	}
	if err == nil && !c.rack.usesPairing {
		err = c.copyApprovalKey()
	}
	if err == nil && c.chip != nil && !c.rack.measured {
		err = os.WriteFile(c.PINFile(), []byte(rand.Text()+"\n"), 0o600)
	}
	if err == nil {
		err = c.writeConfig()
	}
	if err == nil && c.rack.measured {
		err = errors.Join(c.writeImage(), c.sealPIN(ctx))
	}
	if err != nil {
		return fmt.Errorf("building chassis %s: %w", c.slot, err)
	}
	return nil
}

// writeConfig writes the configuration of the node.
func (c *Chassis) writeConfig() error {
	var boot [][2]string
	_, noPIN := os.Stat(c.PINFile()) // the TPMs of older racks have none
	if c.chip != nil && (noPIN == nil || c.rack.measured) {
		boot = [][2]string{{"pin_file", c.PINFile()}} // in the table before
	}
	if c.rack.measured {
		boot = append(boot, [][2]string{
			{"[boot]"},
			{"tpm", c.tpm.socketPath()},
			{"image_key", c.bootedImage().ImageKey()},
			{"approvals", c.bootedImage().Approvals()},
		}...)
	}
	return c.writeTOML(slices.Concat([][2]string{
		{"[node]"},
		{"id", c.ID()},
		{"data_dir", c.DataDir()},
		{"[cluster]"},
		{"listen", c.ClusterAddr()},
		{"[api]"},
		{"listen", c.APIAddr()},
		{"metrics_listen", c.MetricsAddr()},
		{"[audit]"},
		{"public_listen", loopbackAddr(c.ports[3])},
	}, c.moduleConfig(), boot, [][2]string{
		{"[place]"},
		{"mmdb", c.rack.PlacesFile()},
	}))
}

// ID is the node's id. It changes when the chassis is replaced.
func (c *Chassis) ID() string {
	c.rack.ids.Lock()
	defer c.rack.ids.Unlock()
	return c.id
}

// SetEnv is what the node's environment has besides ours, as name=value, from its next PowerOn on.
func (c *Chassis) SetEnv(env ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.env = env
}

// Folders and files of the chassis. DataDir is the node's disk, and LogFile the node's output of all its runs.

func (c *Chassis) DataDir() string { return c.path("data") }
func (c *Chassis) LogFile() string { return c.path("log") }

// Where others reach the node, as host:port: other nodes, clients, and monitoring over plain HTTP.

func (c *Chassis) ClusterAddr() string { return loopbackAddr(c.ports[0]) }
func (c *Chassis) APIAddr() string     { return loopbackAddr(c.ports[1]) }
func (c *Chassis) MetricsAddr() string { return loopbackAddr(c.ports[2]) }

// LogURL is where everybody reads the node's key-usage log: the tree of a name is at LogURL/<name>, as C2SP tlog-tiles
// has it.
func (c *Chassis) LogURL() string { return "http://" + loopbackAddr(c.ports[3]) + "/log" }

// Initialised says whether the node is in a cluster.
func (c *Chassis) Initialised() bool {
	_, err := os.Stat(filepath.Join(c.DataDir(), "identity.json"))
	return err == nil
}

// Ports are taken below the range that the kernel gives to outgoing connections (32768 and up), so that a node that was
// off for a while finds its own free.
const (
	firstPort = 17000
	lastPort  = 32000
)

// portLeases keep the ports that this process has chosen from other processes, also before a node listens there.
var portLeases struct {
	sync.Mutex
	all []net.Listener
}

// ChoosePorts finds n free loopback ports.
func ChoosePorts(n int) ([]int, error) {
	portLeases.Lock()
	defer portLeases.Unlock()
	var ports []int
	for range 100 * n {
		port := firstPort + mathrand.IntN(lastPort-firstPort)
		lease, err := net.Listen("unix", fmt.Sprint("@strongroom-port-", port)) // a name without a file
		if errors.Is(err, syscall.EADDRINUSE) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("keeping a port from others: %w", err)
		}
		portLeases.all = append(portLeases.all, lease)
		listener, err := net.Listen("tcp", loopbackAddr(port))
		if errors.Is(err, syscall.EADDRINUSE) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("looking for free ports: %w", err)
		}
		defer listener.Close() // all at the end, so that none is found twice
		if ports = append(ports, port); len(ports) == n {
			return ports, nil
		}
	}
	return nil, fmt.Errorf("looking for free ports: %d of %d found", len(ports), n)
}

func loopbackAddr(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// Move gives a chassis that is off other addresses.
func (r *Rack) Move(c *Chassis) error {
	ports, err := ChoosePorts(portsOfChassis)
	if err != nil {
		return fmt.Errorf("moving %s: %w", c.ID(), err)
	}
	c.ports = ports
	return errors.Join(c.writeConfig(), r.saveRecord())
}
