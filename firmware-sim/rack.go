// Package firmwaresim is a rack of virtual appliances on one machine.
//
// A [Chassis] is a folder with everything that a box has: a SoftHSM token or a TPM in software, the PINs, the
// configuration, the disk and the log of one node, and its addresses. It can be powered on and off, killed and paused,
// and its token can be pulled and put back. A [Rack] is several chassis, with the credentials of the clients of their
// cluster.
//
// The rack runs the real program strongroom, and talks to it through its command line and its API. The nodes end when
// the process that started them ends. Errors have the last lines of the node's log.
//
// Use it for tests and to try things out. It protects nothing: the PINs are next to the tokens.
//
// Users aren't meant to import this package.
package firmwaresim

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"strongroom.internal/cluster/durable"
)

// Config configures a rack.
type Config struct {
	// Dir is the rack's directory. Required.
	Dir string
	// Binary is the strongroom program. Required; see Build.
	Binary string
	// Nodes is the number of chassis of a new rack. Default: 3.
	Nodes int
	// Spare gives a new rack one chassis more, which Up leaves alone. It can ask to join: see AskToJoin.
	Spare bool
	// Hardware is the kind of a new rack's tokens. Default: SoftHSM. A rack that exists must have this kind, if one is
	// given.
	Hardware Hardware
	// Measured gives each chassis of a new rack signed images, and a TPM that measures what it boots. Update needs it.
	Measured bool
	// TrustDomain is the SPIFFE trust domain of a new rack's cluster. Default: strongroom.test.
	TrustDomain string
	// Progress gets a line for each step that takes a while. Default: none is written.
	Progress io.Writer
}

// Validate reports everything that is wrong.
func (c Config) Validate() error {
	var errs []error
	if c.Dir == "" {
		errs = append(errs, errors.New("dir: is required"))
	}
	if info, err := os.Stat(c.Binary); c.Binary == "" {
		errs = append(errs, errors.New("binary: is required"))
	} else if err != nil {
		errs = append(errs, fmt.Errorf("binary: %w", err))
	} else if info.IsDir() || info.Mode()&0o111 == 0 {
		errs = append(errs, fmt.Errorf("binary: %s is not a program", c.Binary))
	}
	if c.Nodes < 0 || c.Nodes > maxNodes {
		errs = append(errs, fmt.Errorf("nodes: must be 1 to %d", maxNodes))
	}
	if c.Hardware != "" && c.Hardware != SoftHSM && c.Hardware != TPM {
		errs = append(errs, fmt.Errorf("hardware: %q is neither %s nor %s", c.Hardware, SoftHSM, TPM))
	}
	return errors.Join(errs...)
}

const (
	maxNodes      = 9
	defaultNodes  = 3
	defaultDomain = "strongroom.test"
)

// PlacesFile is where all nodes look for a database of places (MMDB) when they are powered on. None is there unless
// somebody puts one: sign-ins have no place then.
func (r *Rack) PlacesFile() string { return filepath.Join(r.dir, "places.mmdb") }

// Names in a rack's directory.
const (
	rackFile       = "rack.json"
	credentialsDir = "credentials"
)

// Rack is several chassis and their cluster. Its methods may be called concurrently; two operations on one chassis wait
// for each other.
type Rack struct {
	// Chassis are the boxes, in the order of their numbers.
	Chassis []*Chassis
	// Safe is the token that can pass the wrapping keys on.
	Safe Token
	// Spare is a box that is in no cluster yet; nil if there is none. When it has joined, the next Open has it in
	// Chassis.
	Spare *Chassis

	dir         string
	binary      string
	trustDomain string
	hardware    Hardware
	measured    bool
	usesPairing bool // its nodes get their cluster by pairing codes, and not by init and join

	ids      sync.Mutex // guards the id of each chassis and the record
	mu       sync.Mutex // guards progress
	progress io.Writer

	issuing sync.Mutex // two proposals about one client would end each other
}

// rackRecord is rackFile: what has to be the same the next time.
type rackRecord struct {
	Format      int             `json:"format"`
	TrustDomain string          `json:"trust_domain"`
	Hardware    Hardware        `json:"hardware,omitempty"` // of former racks: SoftHSM
	Measured    bool            `json:"measured,omitempty"`
	UsesPairing bool            `json:"uses_pairing,omitempty"`
	Chassis     []chassisRecord `json:"chassis"`
}

// Create makes a rack of new chassis, each with an initialised, empty token. It refuses a directory that has one.
func Create(ctx context.Context, c Config) (*Rack, error) {
	r, err := newRack(c)
	if err != nil {
		return nil, fmt.Errorf("creating a rack: %w", err)
	}
	c.Nodes = cmp.Or(c.Nodes, defaultNodes)
	if _, err := os.Stat(r.path(rackFile)); err == nil {
		return nil, fmt.Errorf("creating a rack: %s has one already", c.Dir)
	}
	r.trustDomain = cmp.Or(c.TrustDomain, defaultDomain)
	r.setHardware(c.Hardware, c.Measured)
	r.usesPairing = r.hardware == TPM
	boxes := c.Nodes
	if c.Spare {
		boxes++
	}
	ports, err := ChoosePorts(boxes * portsOfChassis)
	if err != nil {
		return nil, fmt.Errorf("creating a rack: %w", err)
	}
	for i := range boxes {
		slot := fmt.Sprintf("n%d", i+1)
		r.Chassis = append(r.Chassis, newChassis(r, chassisRecord{
			Slot: slot, ID: slot, Ports: ports[i*portsOfChassis : (i+1)*portsOfChassis],
		}))
	}
	if c.Measured {
		if err := r.generateVendorKey(); err != nil {
			return nil, fmt.Errorf("creating a rack: making the vendor's key: %w", err)
		}
	}
	if err := r.makeSafe(ctx); err != nil {
		return nil, fmt.Errorf("creating a rack: making the safe: %w", err)
	}
	for _, c := range r.Chassis {
		r.printProgress("building chassis %s", c.slot)
		if err := c.provision(ctx); err != nil {
			return nil, fmt.Errorf("creating a rack: %w", err)
		}
	}
	if c.Spare {
		r.Spare, r.Chassis = r.Chassis[c.Nodes], r.Chassis[:c.Nodes]
	}
	// The record goes last: without it there is no rack, and building starts over.
	if err := r.saveRecord(); err != nil {
		return nil, fmt.Errorf("creating a rack: %w", err)
	}
	return r, nil
}

// Open finds a rack again. All its chassis are off. It answers fs.ErrNotExist when there is none.
func Open(c Config) (*Rack, error) {
	r, err := newRack(c)
	if err != nil {
		return nil, fmt.Errorf("opening a rack: %w", err)
	}
	raw, err := os.ReadFile(r.path(rackFile))
	if err != nil {
		return nil, fmt.Errorf("opening a rack: %w", err)
	}
	var record rackRecord
	if err := json.Unmarshal(raw, &record); err != nil {
		return nil, fmt.Errorf("opening a rack: reading %s: %w", rackFile, err)
	}
	if record.Format != 1 {
		return nil, fmt.Errorf("opening a rack: %s has format %d, which is not known", rackFile, record.Format)
	}
	r.trustDomain = record.TrustDomain
	r.setHardware(record.Hardware, record.Measured)
	r.usesPairing = record.UsesPairing
	if c.Hardware != "" && c.Hardware != r.hardware {
		return nil, fmt.Errorf("opening a rack: the one in %s has %s; delete the folder, or choose another one",
			r.dir, r.hardware)
	}
	former := 0
	for _, chassis := range record.Chassis {
		switch len(chassis.Ports) {
		case portsOfFormerChassis:
			former++
		case portsOfChassis:
		default:
			return nil, fmt.Errorf("opening a rack: %s: %s has %d ports", rackFile, chassis.Slot, len(chassis.Ports))
		}
		if box := newChassis(r, chassis); chassis.Spare && !box.Initialised() {
			r.Spare = box
		} else {
			r.Chassis = append(r.Chassis, box)
		}
	}
	if former > 0 {
		if err := r.addPorts(former); err != nil {
			return nil, fmt.Errorf("opening a rack: giving it ports for the public log: %w", err)
		}
	}
	if err := r.ensureSafe(); err != nil {
		return nil, fmt.Errorf("opening a rack: %w", err)
	}
	for _, c := range r.chassisWithSpare() { // that of an earlier version may have what is refused now
		if err := c.writeConfig(); err != nil {
			return nil, fmt.Errorf("opening a rack: %w", err)
		}
	}
	return r, nil
}

func (r *Rack) setHardware(h Hardware, measured bool) {
	r.hardware, r.measured = cmp.Or(h, SoftHSM), measured
	r.Safe = r.tokenInFolder("safe")
}

// addPorts gives the chassis of a rack that was made before the log was public a port for it. An interrupted one is
// begun again: the record goes last.
func (r *Rack) addPorts(n int) error {
	ports, err := ChoosePorts(n)
	if err != nil {
		return err
	}
	for _, c := range r.Chassis {
		if len(c.ports) != portsOfFormerChassis {
			continue
		}
		c.ports, ports = append(c.ports, ports[0]), ports[1:]
	}
	return r.saveRecord()
}

// OpenOrCreate opens the rack of c.Dir, and creates it when there is none.
func OpenOrCreate(ctx context.Context, c Config) (*Rack, error) {
	r, err := Open(c)
	if errors.Is(err, fs.ErrNotExist) {
		return Create(ctx, c)
	}
	return r, err
}

func newRack(c Config) (*Rack, error) {
	err := c.Validate()
	if err != nil {
		return nil, err
	}
	r := &Rack{progress: c.Progress}
	if r.dir, err = filepath.Abs(c.Dir); err != nil {
		return nil, err
	}
	if r.binary, err = filepath.Abs(c.Binary); err != nil {
		return nil, err
	}
	return r, os.MkdirAll(r.dir, 0o700)
}

// saveRecord writes rackFile.
func (r *Rack) saveRecord() error {
	r.ids.Lock()
	defer r.ids.Unlock()
	record := rackRecord{Format: 1, TrustDomain: r.trustDomain, Hardware: r.hardware, Measured: r.measured, UsesPairing: r.usesPairing}
	for _, c := range r.Chassis {
		record.Chassis = append(record.Chassis, chassisRecord{Slot: c.slot, ID: c.id, Ports: c.ports})
	}
	if c := r.Spare; c != nil {
		record.Chassis = append(record.Chassis, chassisRecord{Slot: c.slot, ID: c.id, Ports: c.ports, Spare: true})
	}
	raw, err := json.MarshalIndent(record, "", "\t")
	if err != nil {
		return fmt.Errorf("encoding %s: %w", rackFile, err)
	}
	return durable.WriteFile(r.path(rackFile), append(raw, '\n'), 0o600)
}

// Dir is the rack's directory, absolute.
func (r *Rack) Dir() string { return r.dir }

// TrustDomain is the trust domain of the rack's cluster.
func (r *Rack) TrustDomain() string { return r.trustDomain }

// Hardware is the kind of the rack's tokens.
func (r *Rack) Hardware() Hardware { return r.hardware }

func (r *Rack) path(elements ...string) string {
	return filepath.Join(append([]string{r.dir}, elements...)...)
}

func (r *Rack) printProgress(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.progress != nil {
		fmt.Fprintf(r.progress, format+"\n", args...)
	}
}

// Close powers everything off in order and kills what does not go.
func (r *Rack) Close() error {
	errs := make([]error, len(r.chassisWithSpare()))
	var wg sync.WaitGroup
	for i, c := range r.chassisWithSpare() {
		wg.Go(func() {
			if errs[i] = c.PowerOff(); errs[i] != nil {
				errs[i] = errors.Join(errs[i], c.Kill())
			}
		})
	}
	wg.Wait()
	return errors.Join(append(errs, r.Safe.chip.shutDown())...)
}

func (r *Rack) chassisWithSpare() []*Chassis {
	if r.Spare == nil {
		return r.Chassis
	}
	return append(r.Chassis[:len(r.Chassis):len(r.Chassis)], r.Spare)
}

// Find finds a chassis by its number, its slot or its node's id.
func (r *Rack) Find(name string) (*Chassis, error) {
	for i, c := range r.chassisWithSpare() {
		if name == strconv.Itoa(i+1) || name == c.slot || name == c.ID() {
			return c, nil
		}
	}
	return nil, fmt.Errorf("there is no chassis %q", name)
}

// AllowGuesses has nodes answer wrong codes at once, however many there are. Call it before Up.
func (r *Rack) AllowGuesses() error {
	for _, c := range r.Chassis {
		text, err := os.ReadFile(c.ConfigFile())
		if err != nil {
			return err
		}
		text = append(text, "[limits]\nwrong_codes = 1000000000\n"...)
		if err := os.WriteFile(c.ConfigFile(), text, 0o600); err != nil {
			return err
		}
	}
	return nil
}
