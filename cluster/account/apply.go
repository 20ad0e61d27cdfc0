package account

import (
	"slices"
	"strings"

	"strongroom.internal/cluster/audit"
)

// Apply decides one command on an account's state; nil is the state of a name without a record. It changes neither
// argument. The command must be valid, as every decoded command is. Apply adds to the decision what is the same for all
// kinds: what an accepted answer is worth, and what it says about the owner.
func Apply(p Policy, s *State, c *Command) Decision {
	if p.Level >= levelEnrolCreatesAccount && c.Enrol != nil && c.Enrol.CreateAccount && (s == nil || s.Phantom) {
		return createAndEnrol(p, s, c)
	}
	if p.Level >= levelDriftFollowsTrend {
		s = s.widened()
	}
	if p.Level >= levelUnusedSeedsExpire {
		s = s.withSeedExpiries(c.Time)
	}
	d := apply(p, s, c)
	if d.Next != nil {
		d.Next.forgetRequest(p)
	}
	if d.Result.Outcome == Accepted && !d.Result.Replayed {
		d.Result.Assurance = s.worth(c)
		if d.recorded {
			d.Next.Requests[len(d.Next.Requests)-1].Assurance = d.Result.Assurance
		}
		if d.Entry != nil && d.Result.Assurance > PasswordLevel {
			d.Entry.Detail = strings.TrimSuffix("assurance "+d.Result.Assurance.String()+", "+d.Entry.Detail, ", ")
		}
		if d.Result.Assurance != InvalidAssurance {
			d.ownerSeen(p, c, d.Result.Credential)
		}
	}
	if d.Result.Outcome == Done && d.Next != nil && s != nil {
		d.spendChange(p, s, c)
	}
	if c.Decide != nil && d.Result.Outcome == Done && d.Next != nil { // signed by a trusted device
		d.keep(c, "by a device")
	}
	if p.Level >= levelFirstFactorEndsWaits && s != nil && !s.factors() && d.Next != nil && d.Next.factors() { // it was told of no wait
		d.endedUnused(c, d.Next.endUnused(p))
		d.keep(c, "by the first factor")
		if d.Next.Access.Recovery.Running(d.Next.Time) {
			d.cancelRecovery(p, c, d.Result.Credential, "by the first factor")
		}
	}
	if d.Next != nil && p.Level >= levelUnusedSeedsExpire {
		d.expireUnusedSeeds(p, c)
	}
	if d.Next != nil && s != nil && p.Level >= levelProofsEndForGood {
		d.Next.endProofsOfClosedCredentials(s, c)
	}
	if d.Next != nil {
		d.Next.lift(func(id string) bool { return !d.Next.has(id) })
		d.Next.manage(p, s)
		d.tellOfKeysOnly(p, c, s)
	}
	return d
}

// Readable returns a decision of Apply, or a refusal if DecodeState would find its new state invalid. Each later command about
// the account would stop all nodes. It is apart from Apply, so that tests of the rules still find such a state.
func Readable(d Decision, s *State, c *Command) Decision {
	if d.Next == nil || d.Next.validate() == nil {
		return d
	}
	return unchanged(s, c, act{outcome: Conflict, macs: c.macs()})
}

// apply asks the questions that come first for every command. Their order is a security property. A request that was
// answered gets the same answer again, whatever has happened to the account since. A name without an account has
// nothing. With two-step verification on, proofs of two factors are refused, right or wrong. Then the command's kind
// decides, and each kind that compares a code first asks whether the account is locked.
func apply(p Policy, s *State, c *Command) Decision {
	if r := s.request(c.Request, c.Time); r != nil {
		if !c.repeats(r) {
			return refuseUnseen(p, s, c, Conflict)
		}
		return Decision{Result: Result{
			Outcome: r.Outcome, Credential: r.Credential, Replayed: true, Assurance: r.Assurance, Entry: r.Entry,
		}}
	}
	k := c.kind()
	if s == nil || s.Phantom {
		if _, is := k.(anyName); !is {
			return unchanged(s, c, act{outcome: NotFound, macs: c.macs()})
		}
	}
	if s.needsPasskey(p, c) {
		return refuseUnseen(p, s, c, RefusedByPolicy)
	}
	if s != nil && s.Passkeys.Only && c.addsOther() {
		outcome := KeysOnly
		if c.TrustBrowser != nil { // as for a name without an account
			outcome = StepUp
		}
		return changed(next(s, c), c, act{outcome: outcome, macs: c.macs()})
	}
	if s.otherScheme(c) {
		return refuseScheme(s, c)
	}
	if _, locked := s.LockedAt(c.Time); c.Throttled != 0 && p.Level >= levelModuleThrottles && !locked {
		return throttled(s, c)
	}
	return k.decide(p, s, c)
}

// refuseUnseen refuses a command without a look at its proof, such as one whose id another request has. It is free, unless a code
// was compared.
func refuseUnseen(p Policy, s *State, c *Command, o Outcome) Decision {
	a := act{outcome: o, macs: c.macs()}
	if _, locked := s.LockedAt(c.Time); s == nil || p.Level < levelComparedCodesAreCharged || locked || !c.compared() {
		return unchanged(s, c, a)
	}
	n := next(s, c)
	n.fail(s.cost("")+s.live("", n.Time)*unit[CodeDigits], n.Time)
	return replaced(n, c, a)
}

// act is what was decided on a command, for its result and its log entry.
type act struct {
	outcome Outcome
	retryAt Time
	// credential goes into the result and key into the entry, which may say more.
	credential string
	key        *Credential
	named      string // a key of the cluster, instead of a credential
	subject    string // what the command is about, if the operation doesn't say it
	macs       uint32
	detail     string
}

var stale = Decision{Result: Result{Outcome: Stale}}

// now is the committed time. It never runs backwards.
func now(s *State, c *Command) Time {
	if s == nil {
		return c.Time
	}
	return max(s.Time, c.Time)
}

// next starts the new state: the old one at the command's time. It still shares Credentials and Requests with the old
// one.
func next(s *State, c *Command) *State {
	n := *s
	n.Time = now(s, c)
	return &n
}

// orPhantom is the state, or a new phantom for a name without a record, which answers as an account does from then on.
// It is nil if the command has no salt for a phantom.
func (s *State) orPhantom(c *Command) *State {
	if s != nil || len(c.Salt) != SaltSize {
		return s
	}
	return &State{Version: version, Phantom: true, Salt: c.Salt}
}

// ownCredentials copies the credentials of a new state, so that they can be changed.
func (s *State) ownCredentials() { s.Credentials = slices.Clone(s.Credentials) }

// changed is the decision to replace the state and to remember the request.
func changed(n *State, c *Command, a act) Decision {
	d := replaced(n, c, a)
	if c.Request != (RequestID{}) {
		n.remember(c, d.Result)
		d.recorded = true
	}
	return d
}

// replaced is the decision to replace the state.
func replaced(n *State, c *Command, a act) Decision {
	d := unchanged(n, c, a)
	if d.Entry != nil {
		d.Entry.Coalesced = n.Refused.Count
		d.Entry.MACs += n.Refused.MACs
		n.Refused = Refused{}
	}
	d.Next = n
	return d
}

// unchanged is a decision that adds a log entry and leaves the state as it is. For a name without a record, the entry
// has a pseudonym that is used only once.
func unchanged(s *State, c *Command, a act) Decision {
	salt := c.Salt
	if s != nil {
		salt = s.Salt
	}
	if len(salt) != SaltSize {
		return stale
	}
	e := &audit.Entry{
		Time: int64(now(s, c)), Tenant: c.Tenant, Account: Pseudonym(salt, c.Tenant, c.Account), Actor: c.Actor,
		Request: LogRequest(salt, c.Request), Operation: c.operation(), MACs: a.macs, Outcome: a.outcome.String(),
		Node: c.Node, Module: c.Module,
	}
	if a.key != nil {
		e.Key, e.KeyVersion = a.key.ID, a.key.KeyVersion
	} else if a.named != "" {
		e.Key, e.KeyVersion = a.named, 1
	}
	e.Subject, e.Detail = a.subject, a.detail
	return Decision{
		Result: Result{Outcome: a.outcome, RetryAt: a.retryAt, Credential: a.credential},
		Entry:  e,
	}
}
