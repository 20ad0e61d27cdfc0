package node

import (
	"context"
	"errors"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"strongroom.internal/cluster/machine"
)

// DeliveryStep is a step in the delivery of a notice.
type DeliveryStep uint32

// The steps, in their order.
const (
	InvalidDeliveryStep DeliveryStep = iota
	PreparingStep                    // the leader's module computes the code, and signs the notice
	ConnectingStep                   // DNS, TCP and TLS
	AnsweringStep                    // the receiver has to accept the notice
	RecordingStep                    // the cluster commits that it was accepted
)

// deliveryProgress has the step that a delivery has reached.
type deliveryProgress struct {
	step     atomic.Uint32
	postedAt atomic.Pointer[time.Time] // of the last request
}

// hangs reports whether the delivery has waited for its receiver for hangsAfter.
func (p *deliveryProgress) hangs(now time.Time) bool {
	step := p.currentStep()
	return (step == ConnectingStep || step == AnsweringStep) && now.Sub(*p.postedAt.Load()) >= hangsAfter
}

func (p *deliveryProgress) begin(step DeliveryStep) { p.step.Store(uint32(step)) }

func (p *deliveryProgress) currentStep() DeliveryStep { return DeliveryStep(p.step.Load()) }

// beginPosting returns a context whose HTTP request advances the steps.
func (p *deliveryProgress) beginPosting(ctx context.Context) context.Context {
	p.postedAt.Store(new(time.Now()))
	p.begin(ConnectingStep)
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { p.begin(AnsweringStep) },
	})
}

// annotate adds the current step to an error, unless that is nil.
func (p *deliveryProgress) annotate(err error) error {
	if err == nil {
		return nil
	}
	return stepError{err, p.currentStep()}
}

// stepError is the failure of a step.
type stepError struct {
	error
	step DeliveryStep
}

func (e stepError) Unwrap() error { return e.error }

// DeliveryDelay says what holds up the notices for a webhook.
type DeliveryDelay struct {
	Step    DeliveryStep // InvalidDeliveryStep: this node doesn't know
	Failure string       // empty: the step hasn't ended yet
}

// ExplainDelay returns the step that has failed last for a webhook, or else the earliest one that is under way. Only the
// leader knows it.
func (n *Node) ExplainDelay(tenant string, to machine.Destination) (delay DeliveryDelay) {
	if !n.isLeader() {
		return delay
	}

	d, webhook := &n.delivery, webhookKey{tenant, to}
	d.mu.Lock()
	defer d.mu.Unlock()
	if failure, hasFailed := errors.AsType[stepError](d.lastFailure[webhook]); hasFailed {
		return DeliveryDelay{Step: failure.step, Failure: failure.Error()}
	}

	for q, state := range d.queues {
		step := state.progress.currentStep()
		isEarlier := delay.Step == InvalidDeliveryStep || step < delay.Step
		if q.webhook() == webhook && state.busy && isEarlier {
			delay.Step = step
		}
	}
	return delay
}
