package engine_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"strongroom.internal/cluster/engine"
)

// These tests have a member that doesn't keep to the rules: somebody else uses its identity.

// frame is a request or an answer of the forward protocol.
func frame(id uint64, kind byte, payload []byte) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(9+len(payload)))
	b = binary.BigEndian.AppendUint64(b, id)
	return append(append(b, kind), payload...)
}

func readFrame(r io.Reader) (id uint64, kind byte, payload []byte, err error) {
	head := make([]byte, 13)
	if _, err := io.ReadFull(r, head); err != nil {
		return 0, 0, nil, err
	}
	payload = make([]byte, binary.BigEndian.Uint32(head)-9)
	_, err = io.ReadFull(r, payload)
	return binary.BigEndian.Uint64(head[4:]), head[12], payload, err
}

// ask sends a request to the leader in the name of another node, whatever that node thinks of it.
func (c *testCluster) ask(t *testing.T, kind byte, payload []byte) (answer []byte) {
	t.Helper()
	lead := c.leader()
	leader, _ := c.node(lead)
	member, _ := c.node((lead + 1) % 3)
	conn, err := tls.Dial("tcp", leader.address, &tls.Config{
		Certificates: []tls.Certificate{*member.cert}, InsecureSkipVerify: true, NextProtos: []string{engine.ALPNForward},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	if _, err := conn.Write(frame(1, kind, payload)); err != nil {
		t.Fatal(err)
	}
	if _, _, answer, err = readFrame(conn); err != nil {
		t.Fatal(err)
	}
	return answer
}

// The leader commits no command that would stop the nodes.
func TestAMemberCantStopTheOthers(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, Machine{}, steady)
	bad := Halt()
	answer := c.ask(t, 1, append(binary.AppendUvarint([]byte{1, 1}, uint64(len(bad))), bad...))
	if !bytes.HasPrefix(answer, []byte{0, 1}) { // the batch was read, and its command had no effect
		t.Errorf("the command was answered %q", answer)
	}
	write(t, c.engine(c.leader()), 1)
	for i := range 3 {
		if v := count(t, c.engine(i)); v != 1 {
			t.Errorf("node %d reads %d", i, v)
		}
	}
}

// A member can't have the leader remove another one. An earlier release took such requests.
func TestAMemberCantRemoveAnother(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, Machine{}, nil)
	lead := c.leader()
	victim, _ := c.node((lead + 2) % 3)
	request, err := cbor.Marshal(map[int]any{1: "remove", 2: victim.id, 3: "", 4: patience})
	if err != nil {
		t.Fatal(err)
	}
	if answer := c.ask(t, 4, request); !bytes.HasPrefix(answer, []byte{1}) {
		t.Errorf("the request was answered %q", answer)
	}
	if s := c.engine(c.leader()).Status(); len(s.Members) != 3 {
		t.Errorf("the members are now %+v", s.Members)
	}
}

// leaving is a Machine that does something when the leader looks whether a new node is a member.
type leaving struct {
	signing
	look *atomic.Pointer[func()]
}

func (m leaving) StateSigners(r engine.Reader) (map[string]func(text, signature []byte) bool, error) {
	signers, err := m.signing.StateSigners(r)
	if strings.Contains(string(debug.Stack()), "(*Raft).addMember") {
		if look := m.look.Swap(nil); look != nil {
			(*look)()
		}
	}
	return signers, err
}

// A node is removed in the moment in which it is added. The leader must not commit the addition after the removal: the
// others would refuse it, and all that comes after it.
func TestANodeThatLeavesAsItJoins(t *testing.T) {
	t.Parallel()
	var look atomic.Pointer[func()]
	c := startCluster(t, 3, leaving{look: &look}, steady)
	for i := range 4 {
		c.admit(t, i)
	}
	for i := range 3 {
		catchUp(t, c.engine(i))
	}
	n := c.join()
	lead := c.leader()
	retired := make(chan struct{})
	retire := func() {
		go func() {
			defer close(retired)
			for i := range 3 { // so that all of them have applied it
				if err := decide(t, c.engine(i), Set(newID(), n.id, 2)); err != nil {
					t.Error(err)
				}
			}
		}()
		select { // it may have to wait until the node is added
		case <-retired:
		case <-time.After(time.Second):
		}
	}
	look.Store(&retire)
	eventually(t, "a leader looks at the new node", func() bool {
		_ = c.engine(c.leader()).AddNode(within(t), n.id, n.address) // either comes first
		return look.Load() == nil
	})
	<-retired
	write(t, c.engine(lead), 1)
	for i := range 3 {
		if c.engine(i).Refused() {
			t.Errorf("node %d refuses what the leader commits", i)
		}
	}
}

// signed is a Machine whose commands have the name of their node as their register.
type signed struct{ Machine }

func (signed) Check(c []byte, sender string, now int64) error {
	if name := string(c[1+idSize+8:]); sender != "" && name != sender {
		return fmt.Errorf("%s sends a command of %s", sender, name)
	}
	if away := time.Since(time.UnixMilli(now)).Abs(); away > 10*time.Second {
		return fmt.Errorf("the cluster's time is %v off", away)
	}
	return nil
}

// The leader has a command checked against the certificate of the node that sends it, and against the time of most nodes:
// its own clock may be wrong.
func TestTheLeaderKnowsWhoSends(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3, signed{}, func(c *engine.Config) {
			steady(c)
			if c.NodeID == "n0" {
				c.Clock = func() time.Time { return time.Now().Add(time.Hour) }
			}
		})
		lead := c.leader()
		other, e := c.node((lead + 1) % 3)
		eventually(t, "a node speaks for itself", func() bool {
			_, err := e.Propose(within(t), Add(id(1), other.id, 1))
			return err == nil
		})
		third, _ := c.node((lead + 2) % 3)
		if _, err := e.Propose(within(t), Add(id(2), third.id, 1)); !errors.Is(err, engine.ErrNoEffect) {
			t.Errorf("a node speaks for another: %v", err)
		}
	})
}

// A node doesn't let another one replace what it has applied. It ends instead, and keeps its log.
func TestWhatWasAppliedStaysInTheLog(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, Machine{}, steady)
	write(t, c.engine(c.leader()), 1)
	lead := c.leader()
	evil, at := c.engine((lead+1)%3), (lead+2)%3
	n, e := c.node(at)
	catchUp(t, e)
	catchUp(t, evil)
	_ = evil.Overwrite(n.id, n.address) // the node may end before it answers
	select {
	case err := <-n.fatal:
		if !strings.Contains(err.Error(), "another node replaces entries") {
			t.Error(err)
		}
	case <-time.After(patience):
		t.Fatal("the node goes on")
	}
	c.crash(at)
	// The process would be gone, and its locks with it: a copy of the disk has none.
	disk := n.dir + "-copy"
	if err := os.CopyFS(disk, os.DirFS(n.dir)); err != nil {
		t.Fatal(err)
	}
	n.dir = disk
	c.start(at)
	if v := count(t, c.engine(at)); v != 1 {
		t.Errorf("after a restart it reads %d, not 1", v)
	}
}

// A member answers pings with a list of members that it made up. The others don't believe that they are no members.
func TestAFalseListOfMembersPutsNobodyOut(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, Machine{}, nil)
	at := (c.leader() + 1) % 3
	answers := c.impersonate(t, at, nil)
	eventually(t, "both others were told often", func() bool { return answers.Load() > 20 })
	write(t, c.engine((at+1)%3), 1)
	for i := range 3 {
		if i == at {
			continue
		}
		if s := c.engine(i).Status(); len(s.Members) != 3 || s.State == "removed" {
			t.Errorf("node %d is %s and has the members %+v", i, s.State, s.Members)
		}
	}
}

// A node was away while another was replaced. It follows the new one, which it doesn't know.
func TestAMemberIsReplacedWhileAnotherIsAway(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startSigning(t, 3, 4096)
		c.crash(2)
		_, e := c.node(0)
		c.admit(t, 3)
		added := c.add()
		if err := decide(t, e, Set(id(2_000_000), "n1", 2)); err != nil { // it is retired
			t.Fatal(err)
		}
		c.remove(1)
		c.crash(1)
		eventually(t, "the new node leads", func() bool {
			_ = e.TransferLeadership(t.Context())
			return c.engine(added).Status().State == "leader"
		})
		write(t, e, 1)
		c.start(2)
		if v := count(t, c.engine(2)); v != 1 {
			t.Errorf("the node that was away reads %d", v)
		}
		c.crash(0)
		write(t, c.engine(2), 2)
	})
}

// Strangers connect to all nodes and say nothing. The nodes elect a leader all the same.
func TestSilentStrangersDontStopAnElection(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, Machine{}, steady) // the strangers run in this process, and can delay a vote by more than a short heartbeat
	strangers := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}, Timeout: patience}
	ctx, stop := context.WithCancel(t.Context())
	var holding, connected sync.WaitGroup
	defer holding.Wait()
	defer stop()
	for i := range 3 {
		n, _ := c.node(i)
		for range 100 {
			connected.Add(1)
			first := sync.OnceFunc(connected.Done)
			holding.Go(func() {
				defer first()
				pause := time.NewTicker(500 * time.Millisecond) // or the strangers would need all of this machine's CPU
				defer pause.Stop()
				for ; ctx.Err() == nil; <-pause.C {
					conn, err := strangers.DialContext(ctx, "tcp", n.address)
					first()
					if err != nil { // the node is down
						continue
					}
					end := context.AfterFunc(ctx, func() { conn.Close() })
					_, _ = io.Copy(io.Discard, conn) // until the node gives up
					end()
					conn.Close()
				}
			})
		}
	}
	connected.Wait()
	old := c.leader()
	c.crash(old)
	write(t, c.engine((old+1)%3), 1)
}

// A call to a leader that was cut off ends when the others have another one. It doesn't wait for the old one.
func TestACallEndsWithTheLeadership(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3, Machine{}, nil)
		n := 0
		eventually(t, "a call ended because another node leads", func() bool {
			at := c.leader()
			follower := c.engine((at + 1) % 3)
			c.cut(at)
			defer c.net.heal()
			n++
			_, err := follower.Propose(within(t), Add(id(n), "x", 1))
			return errors.Is(err, engine.ErrUnknown) && strings.Contains(err.Error(), "is no longer the leader")
		})
	})
}
