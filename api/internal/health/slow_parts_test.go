package health

import (
	"strings"
	"testing"
	"time"

	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

func TestSlowPartIsNamedWithItsTime(t *testing.T) {
	const ms = time.Millisecond
	latency := func(usual, worst time.Duration) engine.Latency { return engine.Latency{Usual: usual, Worst: worst} }
	healthy := engine.Fitness{Disk: latency(ms, ms), Module: latency(4*ms, 100*ms)}
	blocked := engine.Fitness{Blocked: []engine.BlockedWebhook{{Name: "acme/gateway", Reason: "too many open files"}}}

	for name, c := range map[string]struct {
		own, other engine.Fitness
		want       string // the cause and a part of the text
	}{
		"healthy":               {healthy, healthy, ""},
		"a slow disk":           {engine.Fitness{Disk: latency(2000*ms, 2000*ms)}, healthy, "disk-slow: takes 2s"},
		"one stall of the disk": {engine.Fitness{Disk: latency(ms, 2000*ms)}, healthy, ""},
		"all disks are slow": {
			engine.Fitness{Disk: latency(900*ms, 900*ms)}, engine.Fitness{Disk: latency(900*ms, 900*ms)}, "disk-slow: takes 900ms",
		},
		"a slow TPM": {engine.Fitness{Module: latency(300*ms, 300*ms)}, healthy, "module-slow: takes 300ms for a command"},
		"all TPMs are slow": {
			engine.Fitness{Module: latency(300*ms, 1200*ms)}, engine.Fitness{Module: latency(300*ms, 1200*ms)}, "module-slow: 300ms",
		},
		"a busy TPM that swaps slowly": {
			engine.Fitness{Module: latency(380*ms, 400*ms)}, engine.Fitness{Module: latency(4*ms, 400*ms)}, "",
		},
		"only this node misses a webhook": {blocked, engine.Fitness{Open: []string{"acme/gateway"}}, "webhook-blocked: open files"},
		"the receiver is down":            {blocked, blocked, ""},
	} {
		f := facts{node: "n1", hasTPM: true, members: []engine.MemberStatus{
			{Member: engine.Member{ID: "n1"}, Fitness: &c.own},
			{Member: engine.Member{ID: "n2"}, Fitness: &c.other},
			{Member: engine.Member{ID: "n3"}},
		}}
		got := f.findTroubles()

		cause, text, isWanted := strings.Cut(c.want, ": ")
		isRight := len(got) == 1 && got[0].Cause == cause && got[0].Node == "n1" && strings.Contains(got[0].Text, text)
		if isWanted && !isRight || !isWanted && got != nil {
			t.Errorf("%s: got %+v, want %q", name, got, c.want)
		}
	}
}

func TestBacklogBlamesOnlyTheStepThatFails(t *testing.T) {
	for step, want := range map[node.DeliveryStep]string{
		node.PreparingStep:       "node n1, is stuck preparing them with its TPM or HSM: the cause",
		node.ConnectingStep:      "node n1, can't connect to the webhook: the cause",
		node.AnsweringStep:       "receiver is slow, or refuses them: the cause",
		node.RecordingStep:       "slow to record that: the cause",
		node.InvalidDeliveryStep: "Only the leader",
	} {
		delay := node.DeliveryDelay{Step: step, Failure: "the cause"}
		f := facts{node: "n1", now: time.Now(), waiting: []waitingNotices{{tenant: "acme", to: machine.ToGateway, delay: delay}}}
		if got := f.findTroubles(); len(got) != 1 || !strings.Contains(got[0].Text, want) {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}
