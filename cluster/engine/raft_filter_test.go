package engine_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"strongroom.internal/cluster/engine"
)

// dated is a Machine whose commands have their time as the operand, in Unix milliseconds. 0 is always.
type dated struct{ signing }

func (m dated) Check(c []byte, sender string, now int64) error {
	if err := m.Machine.Check(c, sender, now); err != nil {
		return err
	}
	if at := int64(binary.BigEndian.Uint64(c[1+idSize:])); at > now {
		return errors.New("its time has not come")
	}
	return nil
}

// The others take no entry from a leader that would stop them, and go on when another one leads.
func TestALeaderCantStopTheOthers(t *testing.T) {
	one := func(c []byte) []byte { return append(binary.AppendUvarint([]byte{1, 1}, uint64(len(c))), c...) }
	for name, attack := range map[string]func(c *testCluster, lead *engine.Raft){
		"no batch":   func(_ *testCluster, lead *engine.Raft) { lead.Append([]byte{9}) },
		"no command": func(_ *testCluster, lead *engine.Raft) { lead.Append(one(Halt())) },
		"a time to come": func(_ *testCluster, lead *engine.Raft) {
			lead.Append(one(Set(id(9), "x", time.Now().Add(time.Hour).UnixMilli())))
		},
		"the others are gone": func(c *testCluster, lead *engine.Raft) {
			for _, n := range c.nodes {
				if n.engine != lead {
					lead.Expel(n.id)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startCluster(t, 3, dated{}, steady)
				for i := range 3 {
					c.admit(t, i)
				}
				write(t, c.engine(c.leader()), 1)
				for i := range 3 { // each judges by the members in its own state
					catchUp(t, c.engine(i))
				}
				at := c.leader()
				evil, lead := c.node(at)
				attack(c, lead)
				eventually(t, "the entry is refused", func() bool { // a member that is removed may not even hear of it
					return c.engine((at+1)%3).Refused() || c.engine((at+2)%3).Refused()
				})
				c.crash(at)
				select { // the attacker's own node may end
				case <-evil.fatal:
				default:
				}
				write(t, c.engine(c.leader()), 2)
				for i := range 3 {
					if i != at {
						c.crash(i)
					}
				}
				for i := range 3 {
					if i != at {
						c.start(i)
					}
				}
				write(t, c.engine(c.leader()), 3)
			})
		})
	}
}

// never is a snapshot whose bytes don't come.
type never chan struct{}

func (n never) Read([]byte) (int, error) { <-n; return 0, io.EOF }

// While Raft reads a snapshot, it does nothing else. A member could send one that never ends.
func TestASnapshotThatStandsStillIsGivenUp(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3, Machine{}, func(cfg *engine.Config) { cfg.StoreDeadline = 2 * time.Second })
		write(t, c.engine(c.leader()), 1)
		at := (c.leader() + 1) % 3
		n, e := c.node((at + 1) % 3)
		evil := c.engine(at)
		end := make(never)
		defer close(end)
		go evil.Drip(n.id, n.address, end)
		givenUp := make(chan struct{})
		go func() {
			for err := error(nil); err == nil || !strings.Contains(err.Error(), "too slowly"); time.Sleep(10 * time.Millisecond) {
				err = evil.Drip(n.id, n.address, strings.NewReader("")) // waits for the first one
			}
			close(givenUp)
		}()
		select {
		case <-givenUp:
		case <-time.After(patience):
			t.Fatal("the node still waits for the snapshot")
		}
		write(t, e, 2)
	})
}

// After the last possible term, there would never be a leader again.
func TestAMemberCantUseUpTheTerms(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3, Machine{}, nil)
		write(t, c.engine(c.leader()), 1)
		at := (c.leader() + 1) % 3
		_, evil := c.node(at)
		for _, term := range []uint64{math.MaxUint64, uint64(time.Now().Add(time.Hour).UnixMilli())} {
			for i := range 3 {
				if n, _ := c.node(i); i != at && evil.AskVote(n.id, n.address, term) == nil {
					t.Errorf("%s takes term %d", n.id, term)
				}
			}
		}
		c.crash(at)
		write(t, c.engine(c.leader()), 2)
	})
}

// Raft panics on some entries, and its disk fails on others.
func TestVetEntries(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1, Machine{}, nil)
		e := c.engine(0)
		good := func(index uint64) *raft.Log { return &raft.Log{Index: index, Term: 2, Type: raft.LogNoop} }
		list := func(ids ...string) *raft.Log {
			var c raft.Configuration
			for i, id := range ids {
				c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(fmt.Sprintf("%s@host:%d", id, i))})
			}
			return &raft.Log{Index: 11, Term: 2, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}
		}
		for name, bad := range map[string]*raft.Log{
			"none":              nil,
			"a gap":             good(12),
			"a later term":      {Index: 11, Term: 4},
			"an earlier term":   {Index: 11, Term: 1},
			"an unknown type":   {Index: 11, Term: 2, Type: 99},
			"peers":             {Index: 11, Term: 2, Type: raft.LogAddPeerDeprecated},
			"no configuration":  {Index: 11, Term: 2, Type: raft.LogConfiguration, Data: []byte{0xc1}},
			"more than fits":    {Index: 11, Term: 2, Type: raft.LogCommand, Data: bytes.Repeat([]byte{1}, 1<<20)},
			"ballast":           {Index: 11, Term: 2, Type: raft.LogNoop, Data: []byte{1}},
			"three votes":       list("n0", "n0", "n0"),
			"eight members":     list("n0", "n1", "n2", "n3", "n4", "n5", "n6", "n7"),
			"an empty command":  {Index: 11, Term: 2, Type: raft.LogCommand},
			"no known commands": {Index: 11, Term: 2, Type: raft.LogCommand, Data: []byte{1, 1, 1, 'x'}},
		} {
			q := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 9, Entries: []*raft.Log{good(10), bad}}
			if n, err := e.VetEntries(q); n != 1 || err == nil {
				t.Errorf("%s: %d entries are taken, %v", name, n, err)
			}
		}
	})
}

// A leader can't pass a list of members off as an entry that the node has, behind one that makes Raft cut that entry off.
func TestAListBehindACutIsVetted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1, signing{}, nil)
		c.admit(t, 0)
		e := c.engine(0)
		last := e.LastLog()
		stranger := raft.Configuration{Servers: []raft.Server{{ID: "n9", Address: "n9@host:1"}}}
		for before, taken := range map[uint64]int{last.Term: 2, last.Term - 1: 1} {
			n, err := e.VetEntries(&raft.AppendEntriesRequest{Term: last.Term, PrevLogEntry: last.Index - 2, Entries: []*raft.Log{
				{Index: last.Index - 1, Term: before, Type: raft.LogNoop},
				{Index: last.Index, Term: last.Term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(stranger)},
			}})
			if n != taken {
				t.Errorf("behind an entry of term %d, and the node's is of %d: %d entries are taken, %v", before, last.Term, n, err)
			}
		}
	})
}

// With one new voter at a false address, a leader that goes away would leave two of four.
func TestANewMemberIsWhereTheStateHasIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1, signing{}, nil)
		c.admit(t, 0)
		c.admit(t, 1)
		n, e := c.node(0)
		if err := decide(t, e, setAddress("n1", "127.0.0.1:7001")); err != nil {
			t.Fatal(err)
		}
		last := e.LastLog()
		last.Index += 1000 // the node appends entries by itself, and doesn't vet one that it has
		for _, x := range []struct {
			suffrage raft.ServerSuffrage
			address  raft.ServerAddress
			taken    int
		}{
			{raft.Nonvoter, "n1@127.0.0.1:7001", 1},
			{raft.Nonvoter, "n1@240.0.0.1:7001", 0},
			{raft.Voter, "n1@127.0.0.1:7001", 0}, // it has no state yet
		} {
			list := raft.Configuration{Servers: []raft.Server{
				{ID: "n0", Address: raft.ServerAddress("n0@" + n.address)}, {ID: "n1", Address: x.address, Suffrage: x.suffrage},
			}}
			got, err := e.VetEntries(&raft.AppendEntriesRequest{Term: last.Term, PrevLogEntry: last.Index, Entries: []*raft.Log{
				{Index: last.Index + 1, Term: last.Term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(list)},
			}})
			if got != x.taken {
				t.Errorf("%v at %s: %d entries are taken, %v", x.suffrage, x.address, got, err)
			}
		}
	})
}
