//go:build e2e

package fence

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func signAs(r *rig.Rack, operator, text string) []byte {
	key := must(ssh.ParsePrivateKey(must(os.ReadFile(filepath.Join(r.OperatorNamed(operator).Dir, "operator")))))
	return must(sshsig.Sign(strings.NewReader(text), key, sshsig.HashSHA512, machine.ActNamespace)).Marshal()
}

// noticeDraft has the parts of a notice.
type noticeDraft struct {
	cluster       string
	act           machine.BeginEpoch
	operators     []string
	countersigner *ecdsa.PrivateKey
}

func newKey() *ecdsa.PrivateKey { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

// makeNotice changes a notice that would stop the rack if that were down, and has it signed. The notice has only the
// fields of release 1.9.0.
func makeNotice(t *testing.T, r *rig.Rack, change func(*noticeDraft)) (*machine.StopNotice, machine.EpochID) {
	d := noticeDraft{
		cluster: must(r.Operator.GetCluster(t.Context())).ID, operators: firmwaresim.Operators[:2], countersigner: newKey(),
	}
	d.act = machine.BeginEpoch{
		Number: 2, Off: account.Time(time.Now().UnixMilli()), StopsFormer: true, Transport: []byte("key"),
		Member: machine.Member{ID: "m1", IdentityKey: must(x509.MarshalPKIXPublicKey(d.countersigner.Public()))},
	}
	change(&d)

	order := machine.Proposal{Act: machine.Command{BeginEpoch: &d.act}, Signatures: map[string][]byte{}}
	for _, name := range d.operators {
		order.Signatures[name] = signAs(r, name, must(new(machine.Roster).OrderText(d.cluster, &order)))
	}
	id := must(machine.NewEpochID(d.cluster, &order))
	signature := must(crypto.SignMessage(d.countersigner, rand.Reader, []byte(id.BegunText()), crypto.SHA256))
	return &machine.StopNotice{Order: machine.Encode(order), Signature: signature}, id
}

// expectRefusal offers a notice until the node has the standing that gives this refusal. It must never stop.
func expectRefusal(t *testing.T, c *firmwaresim.Chassis, notice *machine.StopNotice, refusal string) {
	t.Helper()
	rig.Eventually(t, func(ctx context.Context) error {
		answer, err := sendRequest(ctx, c.ClusterAddr(), request{Epoch: 2, Notice: notice})
		if answer.IsStopped {
			t.Fatalf("%s has stopped", c.ID())
		}
		if err == nil && !strings.Contains(answer.Refusal, refusal) {
			err = fmt.Errorf("the refusal is %q, want %q", answer.Refusal, refusal)
		}
		return err
	})
}

// answerInPlaceOf switches a node off, and answers at its address with a notice until the listener is closed.
func answerInPlaceOf(t *testing.T, c *firmwaresim.Chassis, notice *machine.StopNotice, id machine.EpochID) net.Listener {
	rig.Check(t, c.PowerOff())
	listener := must(net.Listen("tcp", c.ClusterAddr()))
	t.Cleanup(func() { _ = listener.Close() })

	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			if readMessage(conn, &request{}) == nil {
				_ = writeMessage(conn, reply{Cluster: id.Cluster, Epoch: id.Number, IsStopped: true, Notice: notice})
			}
			_ = conn.Close()
		}
	}()
	return listener
}

func TestNoticeWithoutEveryProofStopsNobody(t *testing.T) {
	r := rig.Power(t)
	for name, c := range map[string]struct {
		change  func(*noticeDraft)
		refusal string
	}{
		"a node alone":         {func(d *noticeDraft) { d.operators = nil }, "have signed"},
		"one operator":         {func(d *noticeDraft) { d.operators = d.operators[:1] }, "have signed"},
		"an abandoned restore": {func(d *noticeDraft) { d.countersigner = newKey() }, "countersigned"},
		"a restore of 1.8.0":   {func(d *noticeDraft) { d.act.StopsFormer = false }, "doesn't say"},
		"another cluster":      {func(d *noticeDraft) { d.cluster = "another" }, "for this cluster"},
	} {
		t.Run(name, func(t *testing.T) {
			notice, _ := makeNotice(t, r, c.change)
			for _, node := range r.Chassis {
				expectRefusal(t, node, notice, c.refusal)
			}
		})
	}

	// A member lies to one that starts.
	notice, id := makeNotice(t, r, func(d *noticeDraft) { d.operators = d.operators[:1] })
	answerInPlaceOf(t, r.Chassis[0], notice, id)
	ctx, starting := rig.Deadline(t, rig.Patience), r.Chassis[1]
	rig.Check(t, errors.Join(starting.Kill(), starting.PowerOn(ctx), starting.AwaitReady(ctx)))
	if !strings.Contains(must(starting.Logs()), "another node tells of a restore") {
		t.Error("the starting node hasn't heard the lie")
	}
}

// awaitRecordedUptime waits until each node has a timestamp of the present term, which ends any earlier outage.
func awaitRecordedUptime(t *testing.T, r *rig.Rack) (uptime machine.Uptime) {
	t.Helper()
	for _, c := range r.Chassis {
		rig.Eventually(t, func(ctx context.Context) error {
			uptime = must(decodeRecordFile(must(os.ReadFile(filepath.Join(c.DataDir(), recordFile))))).Standing.Uptime
			seen, err := r.Cluster(ctx, c)
			if err == nil && uptime.Term != seen.Term {
				err = fmt.Errorf("%s has a timestamp of term %d, want %d", c.ID(), uptime.Term, seen.Term)
			}
			return err
		})
	}
	return uptime
}

// awaitTimestampAfter waits until a node's disk has a timestamp after a time. No status shows that, so it offers a
// restore that had exactly a day of uptime behind it at that time.
func awaitTimestampAfter(t *testing.T, r *rig.Rack, c *firmwaresim.Chassis, at account.Time, outages []machine.Outage) {
	t.Helper()
	for _, outage := range outages {
		at -= outage.To - outage.From
	}
	probe, _ := makeNotice(t, r, func(d *noticeDraft) { d.act.Off = at - machine.MaxUptimeAfterRestore })
	expectRefusal(t, c, probe, "more than a day")
}

func TestPracticeRestoreStopsNoIdleNode(t *testing.T) {
	r := rig.Power(t)
	outages := awaitRecordedUptime(t, r).Outages
	ctx, leader := rig.Deadline(t, 3*rig.Patience), r.Leader(t)
	absent, follower := r.Chassis[(leader+1)%3], r.Chassis[(leader+2)%3]
	rig.Check(t, absent.PowerOff())

	// The restore is newer than the last timestamp, so the leader commits another.
	applied := must(r.Cluster(ctx, r.Chassis[leader])).Applied
	var restoredAt account.Time
	notice, _ := makeNotice(t, r, func(d *noticeDraft) { restoredAt = d.act.Off })
	expectRefusal(t, follower, notice, "was running")
	rig.Eventually(t, func(ctx context.Context) error {
		expectRefusal(t, r.Chassis[leader], notice, "was running")
		seen, err := r.Cluster(ctx, r.Chassis[leader])
		if err == nil && (seen.Applied == applied || !strings.Contains(fmt.Sprint(seen.Troubles), `restored node "m1"`)) {
			err = fmt.Errorf("the leader has committed nothing, or doesn't name the other side: %v", seen.Troubles)
		}
		return err
	})
	awaitTimestampAfter(t, r, r.Chassis[leader], restoredAt, outages) // other commands raise Applied too

	rig.Check(t, errors.Join(absent.PowerOn(ctx), absent.AwaitReady(ctx)))
	expectRefusal(t, absent, notice, "was running")

	override, _ := makeNotice(t, r, func(d *noticeDraft) {
		d.act.Overrides, d.act.Off = true, d.act.Off-2*machine.MaxUptimeAfterRestore
	})
	expectRefusal(t, r.Chassis[leader], override, "more than a day")

	// After a power cut, a node without a quorum has the timestamp only in Raft's log.
	for _, c := range r.Chassis {
		rig.Check(t, c.Kill())
	}
	rig.Check(t, r.Chassis[leader].PowerOn(ctx))
	expectRefusal(t, r.Chassis[leader], notice, "was running")
}

// Nobody tells the nodes. One learns of the restore by asking, and passes it on.
func TestStopSpreadsAndStaysUndone(t *testing.T) {
	r := rig.Power(t)
	ctx, absent, stopping := rig.Deadline(t, 3*rig.Patience), r.Chassis[0], r.Chassis[1:]
	notice, id := makeNotice(t, r, func(d *noticeDraft) { d.act.Overrides = true })
	listener := answerInPlaceOf(t, absent, notice, id)
	rig.Check(t, errors.Join(stopping[0].Kill(), stopping[0].PowerOn(ctx)))

	for _, c := range stopping {
		rig.Eventually(t, func(ctx context.Context) error {
			if err := c.Ready(ctx); !strings.Contains(fmt.Sprint(err), ErrStopped.Error()) {
				return fmt.Errorf("the health of %s doesn't say that it is stopped: %v", c.ID(), err)
			}
			return nil
		})
	}

	var undo request
	for _, name := range firmwaresim.Operators[1:] {
		undo.Approvals = append(undo.Approvals, signAs(r, name, id.ResumeText()))
	}
	for _, c := range stopping {
		if answer := must(sendRequest(ctx, c.ClusterAddr(), undo)); answer.IsStopped {
			t.Fatalf("%s stays stopped: %s", c.ID(), answer.Refusal)
		}
	}

	// The third node gets the operators' decision with the state.
	rig.Check(t, listener.Close())
	r.Heal(t)
	expectRefusal(t, absent, &machine.StopNotice{Order: notice.Order}, "undone")
	expectRefusal(t, absent, notice, "undone")
}

func TestOnlyAMajorityWithItsKeysHoldsUpARestore(t *testing.T) {
	r := rig.Power(t)
	var members []machine.Member
	for _, n := range must(r.Operator.GetCluster(t.Context())).Nodes {
		members = append(members, machine.Member{ID: n.ID, Joined: true, APIAddr: n.APIAddress, IdentityKey: n.IdentityKey})
	}

	for i, wantsRefusal := range []bool{true, true, false} {
		if err := CheckFormerMajorityIsOff(t.Context(), &machine.BeginEpoch{}, members); (err != nil) != wantsRefusal {
			t.Errorf("one node answers in place of %d others: %v", i, err)
		}
		members[i].APIAddr = members[2].APIAddr
	}
}
