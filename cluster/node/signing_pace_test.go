package node

import (
	"testing"
	"testing/synctest"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// startPacedNode returns a node whose TPM has just begun a checkpoint of 0.4 s, and the state's intent. Call it in a bubble.
func startPacedNode(t *testing.T, isBusy bool) (*Node, *lagging, machine.Intent) {
	now := account.Time(time.Now().UnixMilli())
	last := intended{Tree: "2026", Size: 5, Published: true, Time: now}
	engine := &lagging{behind: last}
	n := &Node{Config: Config{NodeID: "n1", Engine: engine, Queue: &ModuleQueue{}, Now: time.Now}}
	n.level.hasReachedFloor.Store(true)
	n.lastSigning.Store(&checkpointSigning{intended: now, began: now, took: 400 * time.Millisecond})

	if isBusy {
		_, err := n.Queue.AwaitTurn(WithWork(t.Context(), &Work{Class: SignInWork}))
		if err != nil {
			t.Fatal(err)
		}
	}
	return n, engine, machine.Intent(last)
}

func TestReceiptWaitsForItsCheckpointOnlyBesideOtherWork(t *testing.T) {
	for name, c := range map[string]struct {
		isBusy       bool
		sinceLast    time.Duration
		wantProposed int
	}{
		"an idle TPM":                    {false, 400 * time.Millisecond, 1},
		"a busy TPM":                     {true, 1400 * time.Millisecond, 0},
		"a busy TPM, after the interval": {true, 1500 * time.Millisecond, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, engine, last := startPacedNode(t, c.isBusy)
			<-time.After(c.sinceLast)

			if err := n.proposeCheckpointIfDue(t.Context(), last); err != nil || engine.proposed != c.wantProposed {
				t.Errorf("%s: %d proposed, %v", name, engine.proposed, err)
			}
		})
	}
}

func TestBusyNodeSignsLateOnlyAsLongAsReceiptsCanWait(t *testing.T) {
	const soon, paced = 400 * time.Millisecond, 1500 * time.Millisecond
	for name, c := range map[string]struct {
		isBusy, isPublished bool
		proposedAfter, want time.Duration
	}{
		"an idle TPM":                     {false, false, soon, 0},
		"the others have made a majority": {true, true, soon, paced - soon},
		"the majority needs this node":    {true, false, soon, maxSigningDelay},
		"the proposer has waited":         {true, false, paced, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, engine, _ := startPacedNode(t, c.isBusy)
			<-time.After(c.proposedAfter)
			engine.behind = intended{Tree: "2026", Size: 6, Published: c.isPublished, Time: n.Time()}

			began := time.Now()
			i, err := n.awaitIntentToSign(t.Context())
			if waited := time.Since(began); err != nil || i.Tree == "" || waited != c.want {
				t.Errorf("%s: it signs %+v after %v, want %v; %v", name, i, waited, c.want, err)
			}
		})
	}
}
