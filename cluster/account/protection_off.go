package account

import (
	"bytes"

	"strongroom.internal/hsm/message"
)

// Unprotect turns two-factor protection off, with the token of the link that the owner got when it was turned on.
// Matched says that the token was right for Link.
type Unprotect struct {
	Link    []byte `cbor:"1,keyasint,omitempty"` // the Enrolment.Link that was evaluated
	Matched bool   `cbor:"2,keyasint,omitempty"`
	MACs    uint32 `cbor:"3,keyasint,omitempty"`
	Token   uint64 `cbor:"4,keyasint,omitempty"` // digest of the token, for the fingerprint
}

func (*Unprotect) operationName() string { return "turn-off-protection" }

func (q *Unprotect) validate(v *validation) {
	v.check(len(q.Link) == 0 || len(q.Link) == LinkSize, "link", "must have 16 bytes")
	v.check(len(q.Link) > 0 || !q.Matched, "matched", "is set, but nothing was compared")
}

func (q *Unprotect) fingerprint() (kind uint8, about uint64) { return requestUnprotect, q.Token }

func (q *Unprotect) macCount() uint32 { return q.MACs }

func (q *Unprotect) decide(policy Policy, prev *State, cmd *Command) Decision {
	next := nextState(prev, cmd)
	result := verdict{macs: q.MACs}
	if q.MACs > 0 {
		result.clusterKey = PepperKey
	}

	switch {
	case prev.Enrolment.Mode == Unprotected, prev.Enrolment.Mode == TwoStep:
		result.outcome = Wrong // there is no link
	case prev.WayBackUntil(policy, cmd.Time) == 0:
		result.outcome = Permanent // the same answer for right and wrong tokens
	case !bytes.Equal(q.Link, prev.Enrolment.Link):
		return staleDecision
	case !q.Matched:
		result.outcome = Wrong
	default:
		result.outcome = Done
		next.Enrolment.Mode, next.Enrolment.Since, next.Enrolment.Link, next.Enrolment.Until = Unprotected, 0, nil, 0
		decision := saveAndRemember(next, cmd, result)
		if next.Enrolment.PriorDay != 0 {
			decision.addEntry(opOpenPrior, PriorKey, "")
		}
		decision.addNotices(cmd, Notice{Kind: NoticeProtectionOff, Devices: next.devicesToNotify(&SignIn{})})
		return decision
	}
	return saveAndRemember(next, cmd, result)
}

// WayBackUntil returns the time until which the owner's link can turn two-factor protection off, or 0 if it can't.
func (s *State) WayBackUntil(policy Policy, at Time) Time {
	enrolment := &s.Enrolment
	if enrolment.Mode != TwoFactor || enrolment.Born || len(enrolment.Link) == 0 || policy.NoWayBack ||
		max(at, s.Time) >= enrolment.Until {
		return 0
	}
	return enrolment.Until
}

// LinkMessage is what the pepper MACs to make a link's token, which is the first LinkTokenSize bytes of the MAC. The
// token is never stored: it is computed again for a repeated request and for the notice.
func LinkMessage(tenant, account string, link []byte) []byte {
	return message.New("strongroom/protection-link/v1", tenant, account, string(link))
}
