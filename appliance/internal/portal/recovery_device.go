package portal

import (
	"cmp"
	"context"
	"net/http"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/portal/deviceapp"
)

var (
	errRecoveryLink = &deviceapp.Refusal{Name: "recovery-link"}
	errRecoveryOver = &deviceapp.Refusal{Name: "recovery-over"}
)

// addRecoveryCalls adds what the app does about a recovery: an old device decides it, and a new one finishes it.
func (p *recoveryFlow) addRecoveryCalls() {
	deviceapp.HandleSigned(p.app, "decide-recovery", p.carryRecoveryDecision)
	deviceapp.Handle(p.app, "check-recovery", p.checkRecovery)
	deviceapp.Handle(p.app, "finish-recovery", p.finishRecovery)
}

// recoveryDecisionCall is confirm or cancel, signed for the cluster.
type recoveryDecisionCall struct {
	Recovery  string `json:"recovery"`
	Decision  string `json:"decision"`
	TimeMS    int64  `json:"time_ms"`
	Signature []byte `json:"signature"`
}

func (p *recoveryFlow) carryRecoveryDecision(ctx context.Context, call deviceapp.DeviceCall, q *recoveryDecisionCall) (any, error) {
	if running := call.Account.Recovery; running == nil || running.ID != q.Recovery {
		return nil, errRecoveryOver
	}
	answer, err := p.Cluster.DecideRecovery(ctx, call.Account.Account, q.Recovery, wire.Decision{
		Decision: q.Decision, Signed: &wire.Signed{By: call.Device.ID, TimeMS: q.TimeMS, Signature: q.Signature},
	})
	if err != nil {
		return nil, err
	} else if answer.Outcome != wire.Done {
		return nil, errRecoveryOver
	}
	p.Log.Info("a device has decided a recovery", "account", directory.LoginOf(call.Account), "decision", q.Decision, "entry", answer.Entry)
	return answer.Recovery, nil
}

// recoveryProof is the link of a recovery, and the password again. So a link that has leaked is not enough, and an owner who has changed
// the password since has shut a stranger out.
type recoveryProof struct {
	Link     string      `json:"link"`
	Password wire.Secret `json:"password"`
}

// checkRecovery tells the app whether it could finish a recovery, and for whom.
func (p *recoveryFlow) checkRecovery(ctx context.Context, call deviceapp.Call, proof *recoveryProof) (any, error) {
	pass, err := p.openReadyRecovery(call.Writer, call.Request.WithContext(ctx), *proof)
	return map[string]string{"login": pass.Name}, err
}

func (p *recoveryFlow) openReadyRecovery(w http.ResponseWriter, r *http.Request, proof recoveryProof) (recoveryPass, error) {
	pass, ok := p.unsealRecoveryLink(proof.Link)
	if !ok || p.Directory == nil {
		return pass, errRecoveryLink
	}
	switch recovery, err := p.readAndVouchForRecovery(r, pass); {
	case wire.ProblemName(err) == "not-found":
		return pass, errRecoveryOver
	case err != nil:
		return pass, err
	case recovery.State == wire.RecoveryWaiting:
		return pass, refuseUntil("recovery-waits", recovery.ReadyAt)
	case recovery.State != wire.RecoveryReady:
		return pass, errRecoveryOver
	}
	pass.Name = p.followRename(r.Context(), pass)
	a, refusal := p.findAccountToRecover(w, r, pass.Name, proof.Password)
	if refusal.Bad {
		return pass, p.explainToApp(r, refusal)
	} else if a.Account != pass.Account { // the name belongs to somebody else by now
		return pass, errRecoveryLink
	}
	return pass, nil
}

// followRename returns the name with which the password is checked again. A person can be renamed during the wait. After a failure it
// is the name that they typed, and the check of the password says what is wrong.
func (p *recoveryFlow) followRename(ctx context.Context, pass recoveryPass) string {
	a, err := p.Cluster.GetAccount(ctx, pass.Account)
	if err != nil || a.Person == nil {
		return pass.Name
	}
	if named, _ := p.Directory.Find(ctx, pass.Name, p.StripDomains...); named.ID == a.Person.ID {
		return pass.Name
	}
	owner, _ := p.Directory.FindOwner(ctx, a)
	return cmp.Or(owner.Login, pass.Name)
}

type finishRecoveryCall struct {
	recoveryProof
	Device deviceapp.NewDevice `json:"device"`
}

func (p *recoveryFlow) finishRecovery(ctx context.Context, call deviceapp.Call, q *finishRecoveryCall) (any, error) {
	pass, err := p.openReadyRecovery(call.Writer, call.Request.WithContext(ctx), q.recoveryProof)
	if err != nil {
		return nil, err
	}
	device, err := p.app.AdmitDevice(ctx, q.Device)
	if err != nil {
		return nil, err
	}
	claim, err := p.Cluster.ClaimRecovery(ctx, pass.Account, pass.Recovery)
	if err != nil {
		return nil, err
	} else if claim.Outcome != wire.Done {
		return nil, errRecoveryOver
	}
	answer, err := p.Cluster.CompleteRecovery(ctx, pass.Account, pass.Recovery, wire.Completion{Grant: claim.Issued.Grant, Device: *device})
	if err != nil {
		return nil, err
	}
	p.Log.Info("recovery completed", "account", p.people.findLogin(ctx, pass.Account), "entry", answer.Entry, "address", clientAddress(call.Request))
	p.forgetRecoveryPass(call.Writer, pass.Account)
	return p.app.CompleteEnrolment(ctx, call, answer.Issued.Binding), nil
}
