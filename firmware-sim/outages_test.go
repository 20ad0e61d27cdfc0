//go:build e2e && soak

package firmwaresim

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// outagesVariable is how many faults of each kind there are.
const outagesVariable = "STRONGROOM_OUTAGES"

// outage is a way in which a node fails.
type outage struct {
	name     string
	victim   victim
	do, undo func(*Chassis) error
	lasts    time.Duration // and up to a second more
}

// victim is the node that fails.
type victim int

const (
	theLeader victim = iota
	aFollower
	eachInTurn
)

// TestOutages measures how long people wait to be signed in while a node fails, at worst. Their front-ends use the
// Go client as it comes. `make outages` runs it, and the next one.
func TestOutages(t *testing.T) {
	powerOn := func(c *Chassis) error { return c.PowerOn(t.Context()) }
	measure(t, nil, []outage{
		{"the leader is killed", theLeader, (*Chassis).Kill, powerOn, 2 * time.Second},
		{"the leader hangs", theLeader, (*Chassis).Pause, (*Chassis).Resume, 5 * time.Second},
		{"the leader hangs shortly", theLeader, (*Chassis).Pause, (*Chassis).Resume, 2 * time.Second},
		{"the leader's module is pulled", theLeader, (*Chassis).PullToken, (*Chassis).InsertToken, 4 * time.Second},
		{"a follower is killed", aFollower, (*Chassis).Kill, powerOn, time.Second},
		{"a node is paused for 30 s", eachInTurn, (*Chassis).Pause, (*Chassis).Resume, 30 * time.Second},
	})
}

// The nodes are connected by cables that can be cut, also in one direction. They make new connections slower.
func TestOutagesOfTheNetwork(t *testing.T) {
	x := &cables{}
	measure(t, x.connect, []outage{
		{"the leader is cut off", theLeader, x.cut, x.mend, 5 * time.Second},
		{"the leader receives nothing", theLeader, x.cutInbound, x.mend, 5 * time.Second},
		{"the leader sends nothing", theLeader, x.cutOutbound, x.mend, 5 * time.Second},
		{"a follower receives nothing", aFollower, x.cutInbound, x.mend, 5 * time.Second},
	})
}

// measure has each fault happen again and again, in a rack of its own. prepare, if any, gets the rack before it is on.
func measure(t *testing.T, prepare func(*Rack) error, faults []outage) {
	times, err := strconv.Atoi(os.Getenv(outagesVariable))
	if err != nil {
		t.Fatalf("%s: %v", outagesVariable, err)
	}
	binary, err := TestBinary(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r, err := Create(t.Context(), Config{Dir: t.TempDir(), Binary: binary})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}()
	if prepare != nil {
		if err := prepare(r); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(r.AllowGuesses(), r.Up(t.Context())); err != nil {
		t.Fatal(err)
	}
	o := &outages{soak: newSoak(t, r, 6)}
	ctx, stop := context.WithCancel(t.Context())
	var users sync.WaitGroup
	for i, u := range o.users {
		added, err := o.nodes[0].AddCredential(ctx, u.account,
			wire.NewCredential{Name: "mail", AppPassword: &wire.AppPassword{}})
		if err != nil {
			t.Fatal(err)
		}
		users.Go(func() { o.use(ctx, i, u.account, added.Issued.Password) })
	}
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			var worst []time.Duration
			for i := range times {
				c, err := r.Leader(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				switch f.victim {
				case aFollower:
					c = r.Chassis[(slices.Index(r.Chassis, c)+1)%len(r.Chassis)]
				case eachInTurn:
					c = r.Chassis[i%len(r.Chassis)]
				}
				o.forget()
				if err := f.do(c); err != nil {
					t.Fatal(err)
				}
				wait(t.Context(), f.lasts+mathrand.N(time.Second))
				if err := f.undo(c); err != nil {
					t.Fatal(err)
				}
				for _, c := range r.Chassis {
					healing, cancel := context.WithTimeout(t.Context(), time.Minute)
					if err := c.AwaitReady(healing); err != nil { // nobody starts a node that has ended
						t.Error(err)
					}
					cancel()
				}
				wait(t.Context(), 2*time.Second) // what the return of the node does counts too
				worst = append(worst, o.worst(t.Context()))
			}
			slices.Sort(worst)
			t.Logf("%d times: the longest wait was %v, the median %v", times, worst[times-1], worst[times/2])
		})
	}
	stop()
	users.Wait()
}

// outages are users who note how long they wait.
type outages struct {
	*soak
	mu      sync.Mutex // guards what follows
	longest time.Duration
	since   [6]time.Time // each user waits for an answer
}

func (o *outages) forget() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.longest = 0
}

// worst is the longest wait since forget. It waits for the answers that are still due.
func (o *outages) worst(ctx context.Context) time.Duration {
	now := time.Now()
	for {
		o.mu.Lock()
		longest, due := o.longest, slices.ContainsFunc(o.since[:], func(t time.Time) bool { return t.Before(now) })
		o.mu.Unlock()
		if !due || ctx.Err() != nil {
			return longest.Round(10 * time.Millisecond)
		}
		wait(ctx, pollEvery)
	}
}

// use signs in with an app password again and again, with a client that knows all nodes.
func (o *outages) use(ctx context.Context, i int, account string, password wire.Secret) {
	web, err := o.rack.IssueClient(ctx, Frontend, "soak", "web")
	if err != nil {
		o.t.Error(err)
		return
	}
	n := i % len(o.rack.Chassis)
	c, err := o.rack.Client(web, slices.Concat(o.rack.Chassis[n:], o.rack.Chassis[:n])...)
	if err != nil {
		o.t.Error(err)
		return
	}
	defer c.Close()
	for ctx.Err() == nil {
		begun := time.Now()
		o.mu.Lock()
		o.since[i] = begun
		o.mu.Unlock()
		key := client.WithIdempotencyKey(ctx, rand.Text())
		for {
			got, err := c.Verify(key, account, wire.Verification{AppPassword: password})
			if err == nil && got.Outcome != wire.Accepted {
				o.t.Errorf("%s: a right password was answered %q", account, got.Outcome)
			}
			if !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrUnknownOutcome) {
				if err != nil {
					o.t.Error(err)
				}
				break
			}
			if ctx.Err() != nil {
				break
			}
		}
		o.mu.Lock()
		o.longest = max(o.longest, time.Since(begun))
		o.mu.Unlock()
		wait(ctx, pace/5)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.since[i] = time.Now().Add(time.Hour)
}

// cables are between the nodes of a rack. What is sent over one that is cut is lost without an error.
type cables struct {
	rack                    *Rack
	inboundOff, outboundOff []atomic.Bool // by chassis
}

// connect has the nodes of a new rack reach each other through cables.
func (x *cables) connect(r *Rack) error {
	x.rack, x.inboundOff, x.outboundOff = r, make([]atomic.Bool, len(r.Chassis)), make([]atomic.Bool, len(r.Chassis))
	for i, c := range r.Chassis {
		l, err := net.Listen("tcp", loopbackAddr(0))
		if err != nil {
			return err
		}
		text, err := os.ReadFile(c.ConfigFile())
		if err != nil {
			return err
		}
		advertise := fmt.Sprintf("[cluster]\nadvertise = %q\n", l.Addr())
		changed := strings.Replace(string(text), "[cluster]\n", advertise, 1)
		if err := os.WriteFile(c.ConfigFile(), []byte(changed), 0o600); err != nil {
			return err
		}
		go func() {
			for {
				from, err := l.Accept()
				if err != nil {
					return
				}
				go x.lay(from, i)
			}
		}()
	}
	return nil
}

func (x *cables) cut(c *Chassis) error { return errors.Join(x.cutInbound(c), x.cutOutbound(c)) }

func (x *cables) cutInbound(c *Chassis) error {
	x.inboundOff[slices.Index(x.rack.Chassis, c)].Store(true)
	return nil
}

func (x *cables) cutOutbound(c *Chassis) error {
	x.outboundOff[slices.Index(x.rack.Chassis, c)].Store(true)
	return nil
}

func (x *cables) mend(c *Chassis) error {
	i := slices.Index(x.rack.Chassis, c)
	x.inboundOff[i].Store(false)
	x.outboundOff[i].Store(false)
	return nil
}

// canSend reports whether bytes get from one chassis to another. -1 is a process that is no node.
func (x *cables) canSend(from, to int) bool {
	return (from < 0 || !x.outboundOff[from].Load()) && (to < 0 || !x.inboundOff[to].Load())
}

// lay joins a connection to the chassis that it is for.
func (x *cables) lay(from net.Conn, to int) {
	defer from.Close()
	source := x.owner(from.RemoteAddr().(*net.TCPAddr).Port)
	there := func() bool { return x.canSend(source, to) }
	back := func() bool { return x.canSend(to, source) }
	for !there() || !back() { // TCP needs both to connect
		time.Sleep(pollEvery)
	}
	conn, err := net.Dial("tcp", x.rack.Chassis[to].ClusterAddr())
	if err != nil {
		from.(*net.TCPConn).SetLinger(0)
		return
	}
	defer conn.Close()
	pipe := func(to, from net.Conn, through func() bool) {
		defer to.Close()
		defer from.Close()
		buf := make([]byte, 64<<10)
		for lost := false; ; {
			n, err := from.Read(buf)
			if lost = lost || !through(); lost && (err != nil || through()) {
				return // TCP would find out that something is missing
			}
			if err != nil {
				return
			}
			if lost {
				continue
			}
			if _, err := to.Write(buf[:n]); err != nil {
				return
			}
		}
	}
	go pipe(from, conn, back)
	pipe(conn, from, there)
}

// owner is the chassis whose process has a port of an outgoing connection; -1 if none has.
func (x *cables) owner(port int) int {
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		return -1
	}
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line)
		if len(f) < 10 || !strings.HasSuffix(f[1], fmt.Sprintf(":%04X", port)) {
			continue
		}
		for i, c := range x.rack.Chassis {
			dir := fmt.Sprintf("/proc/%d/fd", c.PID())
			files, _ := os.ReadDir(dir)
			for _, file := range files {
				if to, _ := os.Readlink(dir + "/" + file.Name()); to == "socket:["+f[9]+"]" {
					return i
				}
			}
		}
	}
	return -1
}
