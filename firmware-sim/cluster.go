package firmwaresim

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// Up brings the whole rack up: it puts tokens back, creates the cluster if there is none, powers all chassis on, joins
// nodes that aren't members yet, and returns when every node is ready, votes, and has the highest feature level that
// all of them know. A node whose disk was wiped comes back as a new one. If Up fails, the nodes stay on.
func (r *Rack) Up(ctx context.Context) error {
	if err := r.Safe.chip.powerOn(ctx); err != nil { // for commands that people type
		return err
	}
	for _, c := range r.Chassis {
		if !c.TokenIn() {
			r.printProgress("putting the token of %s back", c.ID())
			if err := c.InsertToken(); err != nil {
				return err
			}
		}
		if c.hasOutdatedImages() {
			r.printProgress("updating %s", c.ID())
			if err := c.Update(ctx); err != nil {
				return err
			}
		}
	}
	members := r.initialisedChassis()
	if len(members) == 0 || !r.hasCluster() {
		if err := r.createCluster(ctx); err != nil {
			return err
		}
		members = r.initialisedChassis()
	}

	// The last run of this rack may be weeks ago. Its clock is that of this machine.
	// The command needs the TPM's socket, which a copy of the rack's folder lacks.
	if err := members[0].chip.powerOn(ctx); err != nil {
		return err
	}
	if _, err := r.Run(ctx, "", "clock", "--yes", "--config", members[0].ConfigFile()); err != nil {
		return err
	}
	if err := r.powerOnAndAwaitReady(ctx, members); err != nil {
		return err
	}
	if err := r.connectOperators(ctx); err != nil { // the creation may have been interrupted
		return err
	}
	for _, c := range r.Chassis {
		if c.Initialised() {
			continue
		}
		if err := r.replaceIfWiped(ctx, c); err != nil {
			return err
		}
		if err := r.NameOperators(ctx); err != nil { // the safe goes by their signatures
			return err
		}
		if err := r.Join(ctx, c); err != nil {
			return err
		}
		if err := r.powerOnAndAwaitReady(ctx, []*Chassis{c}); err != nil {
			return err
		}
	}
	if err := r.AwaitVoters(ctx); err != nil {
		return err
	}
	return r.awaitLevel(ctx)
}

// initialisedChassis are the chassis with an identity of the cluster on their disk.
func (r *Rack) initialisedChassis() []*Chassis {
	return slices.DeleteFunc(slices.Clone(r.Chassis), func(c *Chassis) bool { return !c.Initialised() })
}

// replaceIfWiped replaces a chassis whose node is a member of the cluster but has lost its disk.
func (r *Rack) replaceIfWiped(ctx context.Context, c *Chassis) error {
	leader, err := r.Leader(ctx)
	if err != nil {
		return err
	}
	seen, err := r.Cluster(ctx, leader)
	if err != nil {
		return fmt.Errorf("listing the members: %w", err)
	}
	if !slices.ContainsFunc(seen.Nodes, func(n wire.Node) bool { return n.ID == c.ID() }) {
		return nil
	}
	r.printProgress("%s has lost its disk: replacing it", c.ID())
	return r.Replace(ctx, c)
}

// powerOnAndAwaitReady powers several chassis on at once, those that are off, and waits until they are ready.
func (r *Rack) powerOnAndAwaitReady(ctx context.Context, chassis []*Chassis) error {
	errs := make([]error, len(chassis))
	var wg sync.WaitGroup
	for i, c := range chassis {
		wg.Go(func() {
			if c.Power() != On {
				r.printProgress("powering %s on", c.ID())
			}
			if errs[i] = c.PowerOn(ctx); errors.Is(errs[i], ErrOn) {
				errs[i] = nil
			}
			if errs[i] == nil {
				errs[i] = c.AwaitReady(ctx)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// hasCluster reports whether the cluster was created, and its operators have its certificate.
func (r *Rack) hasCluster() bool {
	_, err := os.Stat(r.Operator().AuthorityFile())
	return err == nil
}

// createCluster creates the cluster on as many chassis as it can begin with.
func (r *Rack) createCluster(ctx context.Context) error {
	if r.usesPairing {
		return r.createByPairing(ctx, r.Chassis[:min(len(r.Chassis), maxFirstNodes)])
	}
	return r.Init(ctx, r.Chassis[0])
}

// Init creates the cluster on a chassis that is off, with the rack's operators. Power it on afterwards.
func (r *Rack) Init(ctx context.Context, c *Chassis) error {
	r.printProgress("creating the cluster on %s", c.ID())
	if r.usesPairing {
		return errors.Join(r.createByPairing(ctx, []*Chassis{c}), c.PowerOff())
	}
	operators, err := r.generateOperatorKeys()
	if err != nil {
		return err
	}
	pin, err := readLine(r.Safe.SOPINFile())
	if err = errors.Join(err, r.Safe.chip.powerOn(ctx), c.SetUp(ctx)); err != nil {
		return err
	}
	_, err = r.Run(ctx, pin, append([]string{
		"init", "--config", c.ConfigFile(), "--safe", r.Safe.ConfigFile(), "--trust-domain", r.trustDomain,
	}, operators...)...)
	if err != nil {
		return fmt.Errorf("creating the cluster on %s: %w", c.ID(), err)
	}
	return r.copyAuthorityToOperators(filepath.Join(c.DataDir(), "authority.pem"))
}

// Join lets a chassis that is off into the cluster: the operators approve its request. Power it on afterwards.
func (r *Rack) Join(ctx context.Context, c *Chassis) error {
	if r.usesPairing {
		if err := r.joinByPairing(ctx, c); err != nil {
			return fmt.Errorf("joining %s: %w", c.ID(), err)
		}
		return nil
	}
	return r.joinByRequest(ctx, c)
}

// joinByRequest has a chassis ask by itself, and operators approve its file.
func (r *Rack) joinByRequest(ctx context.Context, c *Chassis) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	joined, err := r.AskToJoin(ctx, c)
	if err != nil {
		return err
	}
	operator, err := r.Client(r.Operator())
	if err != nil {
		return fmt.Errorf("joining %s: %w", c.ID(), err)
	}
	defer operator.Close()
	raw, err := os.ReadFile(c.joinFile())
	if err != nil {
		return fmt.Errorf("joining %s: %w", c.ID(), err)
	}
	var request wire.JoinRequest
	if err := wire.UnmarshalStrict(raw, &request); err != nil {
		return fmt.Errorf("joining %s: %w", c.ID(), err)
	}
	if err := r.Approved(ctx)(operator.AdmitNode(ctx, request)); err != nil {
		return fmt.Errorf("joining %s: %w", c.ID(), err)
	}
	if err := r.Ceremony(ctx); err != nil {
		return fmt.Errorf("joining %s: %w", c.ID(), err)
	}
	return <-joined
}

// Ceremony has the safe do what operators have approved.
func (r *Rack) Ceremony(ctx context.Context) error {
	pin, err := readLine(r.Safe.SOPINFile())
	if err != nil {
		return err
	}
	_, err = r.RunAs(ctx, r.Operator(), pin, "ceremony", "--safe", r.Safe.ConfigFile(), "--yes")
	return err
}

// RotateKey has the operators approve a new version of the wrapping key. A Ceremony makes it.
func (r *Rack) RotateKey(ctx context.Context) error {
	answer, err := r.RunAs(ctx, r.Operator(), "", "key", "rotate", "--safe", r.Safe.ConfigFile(), "--yes", "--output", "json")
	var p wire.Proposal
	if err == nil {
		err = wire.UnmarshalStrict([]byte(answer), &p)
	}
	return r.Approved(ctx)(&p, err)
}

// joinFile is where a node writes its request to join.
func (c *Chassis) joinFile() string { return filepath.Join(c.DataDir(), "join.json") }

// AskToJoin has a chassis that is off write its request, and wait for the operators and a Ceremony. joined receives nil when
// the node is in the cluster, or else the error. This is the way of a node that operators can't reach, so it gets copied files. See Pair
// for the other way.
func (r *Rack) AskToJoin(ctx context.Context, c *Chassis) (joined <-chan error, err error) {
	r.printProgress("%s asks to join", c.ID())
	peer, err := r.awaitReadyPeer(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("joining %s: %w", c.ID(), err)
	}
	if err := os.Remove(c.joinFile()); err != nil && !errors.Is(err, fs.ErrNotExist) { // of a node with another id
		return nil, fmt.Errorf("joining %s: %w", c.ID(), err)
	}
	if err := errors.Join(c.copyApprovalKey(), c.SetUp(ctx)); err != nil {
		return nil, fmt.Errorf("joining %s: %w", c.ID(), err)
	}
	ended := make(chan error, 1)
	go func() {
		_, err := r.Run(ctx, "", "join", "--config", c.ConfigFile(), "--peer", "https://"+peer.APIAddr(),
			"--authority", r.Operator().AuthorityFile())
		if err != nil {
			err = fmt.Errorf("joining %s: %w", c.ID(), err)
		}
		ended <- err
	}()
	for {
		if _, err := os.Stat(c.joinFile()); err == nil {
			return ended, nil
		}
		select {
		case err := <-ended:
			return nil, err
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// awaitReadyPeer waits for a node that can let a chassis in. During an election, none is ready.
func (r *Rack) awaitReadyPeer(ctx context.Context, c *Chassis) (peer *Chassis, err error) {
	ctx, cancel := context.WithTimeout(ctx, liveTimeout)
	defer cancel()
	err = poll(ctx, neverFatal, func(context.Context) error {
		for _, p := range slices.Backward(r.Chassis) {
			if p != c && p.Ready(ctx) == nil { // each has its own time: a paused one uses up that of a round
				peer = p
				return nil
			}
		}
		return errors.New("no node is ready to let it in")
	})
	return peer, err
}

// Replace puts a new box in the place of a chassis that is off: an empty disk, a new token and a new node id. It
// removes the former node from the cluster. Join lets the new one in.
func (r *Rack) Replace(ctx context.Context, c *Chassis) error {
	if r.hasCluster() {
		if err := r.RemoveNode(ctx, c.ID()); err != nil {
			return fmt.Errorf("replacing %s: %w", c.ID(), err)
		}
	}
	return r.Renew(ctx, c)
}

// Renew is like Replace, but doesn't contact the cluster, which may be lost.
func (r *Rack) Renew(ctx context.Context, c *Chassis) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	former := c.ID()
	if c.isOn() {
		return fmt.Errorf("replacing %s: %w", former, ErrOn)
	}
	r.ids.Lock()
	c.id = nextID(c.slot, former)
	r.ids.Unlock()
	if err := c.provision(ctx); err != nil {
		return fmt.Errorf("replacing %s: %w", former, err)
	}
	return r.saveRecord()
}

// Restore has the cluster go on with one chassis: from backups, if it is a new one. Two operators sign what that means.
func (r *Rack) Restore(ctx context.Context, c *Chassis, args ...string) error {
	switch {
	case !r.usesPairing:
		pin, err := readLine(r.Safe.SOPINFile())
		if err = errors.Join(err, r.Safe.chip.powerOn(ctx)); err != nil {
			return err
		}
		return r.restoreAtNode(ctx, c, pin, append([]string{"--safe", r.Safe.ConfigFile()}, args...))
	case !c.Initialised():
		return r.restoreByPairing(ctx, c, args)
	}
	copies := c.path("safe-records")
	if err := errors.Join(os.MkdirAll(copies, 0o700), r.copySafeRecords(r.Safe.dir, copies)); err != nil {
		return err
	}
	err := r.restoreAtNode(ctx, c, "", append([]string{"--safe", filepath.Join(copies, filepath.Base(r.Safe.ConfigFile()))}, args...))
	return errors.Join(err, r.copySafeRecords(copies, r.Safe.dir), os.RemoveAll(copies))
}

// restoreAtNode runs `strongroom restore` twice: for the text to sign, and with the signatures.
func (r *Rack) restoreAtNode(ctx context.Context, c *Chassis, pin string, args []string) error {
	if err := c.SetUp(ctx); err != nil {
		return err
	}
	args = append([]string{"restore", "--config", c.ConfigFile()}, args...)
	if _, err := r.Run(ctx, pin, args...); err == nil || !strings.Contains(err.Error(), "0 of 2 operators have approved it") {
		return fmt.Errorf("restoring without approvals: %w", err)
	}
	text := filepath.Join(c.DataDir(), "begin-epoch.txt")
	for _, name := range Operators[1:] {
		key := r.OperatorNamed(name).operatorKeyFile()
		out, err := exec.CommandContext(ctx, "ssh-keygen", "-Y", "sign", "-n", "strongroom-act-v1", "-f", key, text).CombinedOutput()
		if err == nil {
			err = os.Rename(text+".sig", key+".sig")
		}
		if err != nil {
			return fmt.Errorf("signing as %s: %w: %s", name, err, out)
		}
		args = append(args, "--approval", key+".sig")
	}
	_, err := r.Run(ctx, pin, args...)
	return err
}

// RemoveNode takes a node out of the cluster, by its id.
func (r *Rack) RemoveNode(ctx context.Context, id string) error {
	operator, err := r.Client(r.Operator())
	if err != nil {
		return err
	}
	defer operator.Close()
	if err := r.Approved(ctx)(operator.RemoveNode(ctx, id)); err != nil {
		return fmt.Errorf("removing node %s: %w", id, err)
	}
	return nil
}

// nextID is slot, slot-2, slot-3, ...: an id is never used twice.
func nextID(slot, id string) string {
	n := 1
	if _, after, ok := strings.Cut(id, slot+"-"); ok {
		_, _ = fmt.Sscanf(after, "%d", &n)
	}
	return fmt.Sprintf("%s-%d", slot, n+1)
}

// Cluster asks one node what it sees.
func (r *Rack) Cluster(ctx context.Context, c *Chassis) (*wire.Cluster, error) {
	config, err := r.Operator().TLS()
	if err != nil {
		return nil, err
	}

	// There is no other node to leave time for.
	operator, err := client.New(client.Config{
		Nodes: []string{c.APIAddr()}, TLS: config, Timeout: probeTimeout, AttemptTimeout: probeTimeout,
	})
	if err != nil {
		return nil, err
	}
	defer operator.Close()
	return operator.GetCluster(ctx)
}

// Leader finds the chassis that leads: it is on, not paused, and says itself that it leads, in the newest term. Leader
// waits for an election as long as ctx lasts.
func (r *Rack) Leader(ctx context.Context) (*Chassis, error) {
	var leader *Chassis
	err := poll(ctx, neverFatal, func(context.Context) error {
		leader = nil
		var term uint64
		var errs []error
		for _, c := range r.Chassis {
			if power := c.Power(); power != On {
				errs = append(errs, fmt.Errorf("%s is %s", c.ID(), power))
				continue
			}
			one, cancel := context.WithTimeout(ctx, probeTimeout) // for each node, not for the round
			seen, err := r.Cluster(one, c)
			cancel()
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", c.ID(), err))
			} else if seen.Leader == c.ID() && seen.Term >= term {
				leader, term = c, seen.Term
			}
		}
		if leader == nil {
			return errors.Join(append(errs, errors.New("no node says that it leads"))...)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("finding the leader: %w", err)
	}
	return leader, nil
}

// AwaitVoters returns when the leader says that every chassis votes.
func (r *Rack) AwaitVoters(ctx context.Context) error {
	err := poll(ctx, neverFatal, func(ctx context.Context) error {
		leader, err := r.Leader(ctx)
		if err != nil {
			return err
		}
		seen, err := r.Cluster(ctx, leader)
		if err != nil {
			return err
		}
		for _, c := range r.Chassis {
			if !slices.ContainsFunc(seen.Nodes, func(n wire.Node) bool { return n.ID == c.ID() && n.Voter }) {
				return fmt.Errorf("%s has no vote yet", c.ID())
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("waiting for all nodes to vote: %w", err)
	}
	return nil
}

func neverFatal() error { return nil }
