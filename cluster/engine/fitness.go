package engine

import (
	"fmt"
	"slices"
	"time"
)

// Fitness describes the parts of a node that a leader needs. Each node sends its own with its answers to pings.
type Fitness struct {
	Disk   Latency `cbor:"1,keyasint"` // for one write of the Raft log
	Module Latency `cbor:"2,keyasint"` // Usual is for one command, and Worst for a health check of several

	// Blocked are the webhooks to which this node can't deliver. Open are those that other nodes have as Blocked, and that
	// this node has reached.
	Blocked []BlockedWebhook `cbor:"3,keyasint,omitempty"`
	Open    []string         `cbor:"4,keyasint,omitempty"`
}

// Latency has two estimates of a part's time. A node compares its own Usual with another's Worst, so that a fault which
// all nodes share doesn't look like that of the first to notice it.
type Latency struct {
	Usual time.Duration `cbor:"1,keyasint"` // several recent operations have taken this long
	Worst time.Duration `cbor:"2,keyasint"` // at least Usual; 0: not measured
}

// BlockedWebhook says why a node can't deliver to a webhook.
type BlockedWebhook struct {
	Name       string `cbor:"1,keyasint"` // TENANT/DESTINATION
	Reason     string `cbor:"2,keyasint"`
	HasBacklog bool   `cbor:"3,keyasint,omitempty"` // notices are waiting for it
}

const (
	// slowLatency is the time from which a write or a command is slow. A sign-in needs several of each.
	slowLatency = 250 * time.Millisecond
	// A slow part must take this many times as long as another node's. The module's factor is lower, because one command
	// is compared with a whole health check.
	diskFactor, moduleFactor = 4, 2

	// These bound what a node takes from another one.
	maxReportedWebhooks = 16
	maxReportedText     = 200 // characters
)

// IsSlow reports whether the part delays sign-ins.
func (l Latency) IsSlow() bool { return l.Usual >= slowLatency }

func (l Latency) isSlowerThan(other Latency, factor time.Duration) bool {
	return l.IsSlow() && other.Worst > 0 && l.Usual/factor >= other.Worst
}

// HasSlowerDisk reports whether this node's disk is slow, and another node's is clearly faster.
func (f *Fitness) HasSlowerDisk(other *Fitness) bool {
	return f.Disk.isSlowerThan(other.Disk, diskFactor)
}

// HasSlowerModule reports whether this node's module is slow, and another node's is clearly faster.
func (f *Fitness) HasSlowerModule(other *Fitness) bool {
	return f.Module.isSlowerThan(other.Module, moduleFactor)
}

func (f *Fitness) isBlockedAt(webhook string) bool {
	return slices.ContainsFunc(f.Blocked, func(b BlockedWebhook) bool { return b.Name == webhook })
}

// findReasonToPrefer says why another node would lead better than this one. It returns "" if that node has no clear
// advantage, or has a fault that this one hasn't.
func (f *Fitness) findReasonToPrefer(other *Fitness) string {
	if other == nil { // it has reported none
		return ""
	}

	isOnlyBlockedThere := func(b BlockedWebhook) bool { return !f.isBlockedAt(b.Name) }
	if other.HasSlowerDisk(f) || other.HasSlowerModule(f) || slices.ContainsFunc(other.Blocked, isOnlyBlockedThere) {
		return ""
	}

	switch {
	case f.HasSlowerDisk(other):
		return fmt.Sprintf("the disk takes %v for a write", f.Disk.Usual.Round(time.Millisecond))
	case f.HasSlowerModule(other):
		return fmt.Sprintf("the TPM or HSM takes %v for a command", f.Module.Usual.Round(time.Millisecond))
	}
	for _, b := range f.Blocked {
		if b.HasBacklog && slices.Contains(other.Open, b.Name) {
			return fmt.Sprintf("it can't deliver to the webhook %s: %s", b.Name, b.Reason)
		}
	}
	return ""
}

// trimToLimits shortens the lists and the texts.
func (f *Fitness) trimToLimits() {
	trim := func(text string) string { return fmt.Sprintf("%.*s", maxReportedText, text) }

	f.Blocked = slices.Clone(f.Blocked[:min(len(f.Blocked), maxReportedWebhooks)])
	for i, b := range f.Blocked {
		f.Blocked[i].Name, f.Blocked[i].Reason = trim(b.Name), trim(b.Reason)
	}

	f.Open = slices.Clone(f.Open[:min(len(f.Open), maxReportedWebhooks)])
	for i, name := range f.Open {
		f.Open[i] = trim(name)
	}
}

// measureFitness returns this node's Fitness.
func (r *Raft) measureFitness() *Fitness {
	var own Fitness
	if r.cfg.Fitness != nil {
		own = r.cfg.Fitness()
	}
	own.Disk = r.store.times.estimate(time.Now())
	own.trimToLimits()
	return &own
}
