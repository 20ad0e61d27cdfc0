package radius

import (
	"context"
	"net/netip"
	"slices"
	"time"

	layeh "layeh.com/radius"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// Access applies a tenant's access rules, its waiver and a gateway's groups. Its methods are called concurrently. After an error, nothing
// is decided.
type Access interface {
	// RulesVersion is that of the rules that it knows. It asks nobody.
	RulesVersion() string
	// ReloadRules asks the cluster for the present ones.
	ReloadRules(ctx context.Context) error
	// Admit decides about a person whom the directory hasn't refused. The address is invalid if the request has none.
	Admit(ctx context.Context, from Client, person Person, address netip.Addr) (Admission, error)
	// HasWaiver reports whether anybody may be waived at a gateway. It asks nobody.
	HasWaiver(from Client) bool
	// FindWaiver returns nil for somebody who needs a second factor.
	FindWaiver(ctx context.Context, from Client, person Person) (*Waiver, error)
}

// Admission is the answer of Access.Admit.
type Admission struct {
	// Person has the groups that count for the gateway. It has Refused if no proof gets them in, and Advice if a rule may refuse them.
	Person Person
	// Version and Rules are for the cluster to enforce.
	Version string
	Rules   []string
	// IsDenied says that one of Rules has refused the person.
	IsDenied bool
	// ReasonToLog is the reason of a wire.Refusal, if the person is refused for their groups.
	ReasonToLog string
	// NeedsFactor says that one of Rules overrides a waiver.
	NeedsFactor bool
}

// Waiver lets somebody in who hasn't enrolled yet.
type Waiver struct {
	PersonID string
	Reminder string // for Reply-Message
}

// CanWaive reports whether somebody checks the password at this gateway, provided that there is a directory.
func (c Client) CanWaive() bool {
	return !c.IsPasswordUnchecked(true) && slices.ContainsFunc(c.Accepts, func(f Form) bool { return f != AppPassword })
}

// reloadTimeout is short, because a rejection waits for it.
const reloadTimeout = 2 * time.Second

// decideByPresentRules decides by the rules that the server knows, and again if those turn out to be old. So rules cost a sign-in no
// further call to the cluster.
func (x exchange) decideByPresentRules(ctx context.Context, a attempt) reply {
	if x.access == nil {
		return x.decideAttempt(ctx, a)
	}
	known := x.access.RulesVersion()
	first := x.decideAttempt(ctx, a)
	if !first.dependsOnRules {
		return first
	}
	reloading, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	switch err := x.access.ReloadRules(reloading); {
	case err != nil && first.code == 0:
		return x.dropForClusterError(err)
	case x.access.RulesVersion() == known:
		return first
	}
	return x.decideAttempt(ctx, a)
}

// admitPerson returns the context for the cluster. Unless refusal is nil, the request ends with it.
func (x *exchange) admitPerson(ctx context.Context, a attempt, person *Person) (_ context.Context, refusal *reply) {
	if x.access == nil {
		return ctx, nil
	}
	address, _ := netip.ParseAddr(a.address)
	admission, err := x.access.Admit(ctx, x.from, *person, address)
	if err != nil {
		return ctx, new(x.dropForLookUpError(err))
	}
	*person, ctx = admission.Person, client.WithRules(ctx, admission.Version, admission.Rules...)
	if x.isPasswordRight { // anybody else would learn that the name exists
		x.ruleAdvice = person.Advice
	}
	if person.Refused == "" {
		return ctx, nil
	}

	if silence := x.hideRefusalInOutage(); silence != nil {
		return ctx, silence
	}
	if admission.ReasonToLog != "" { // with old rules, nothing is logged, and the request is decided again
		x.logRefusal(ctx, a, person.Account, admission.ReasonToLog)
	}
	if admission.IsDenied { // the cluster refuses this, and logs it
		who := client.Prompt{Account: person.Account, Service: x.from.Service, Address: a.address}
		if _, _, err := x.cluster.AskForCodeAndReport(ctx, who); wire.ProblemName(err) == "rules-changed" {
			return ctx, &reply{dependsOnRules: true}
		}
	}
	rejection := x.rejectByRule(person.Refused)
	rejection.dependsOnRules, rejection.refusesPerson = !admission.IsDenied, true
	return ctx, &rejection
}

// logRefusal has the cluster log a refusal of this server's own. The reason is one of wire.Refusal.
func (x exchange) logRefusal(ctx context.Context, a attempt, account, reason string) {
	who := client.Prompt{Account: account, Service: x.from.Service, Address: a.address}
	x.cluster.LogRefusal(x.id.withIdempotencyKey(ctx, "refuse"), who, reason)
}

func (x exchange) rejectByRule(why string, more ...any) reply {
	rejection := x.rejectRequest(why, more...)
	rejection.prompt = x.ruleAdvice
	return rejection
}

// findWaiver looks before the password is checked, because the answer says whether the typed text ends with a code.
func (x exchange) findWaiver(ctx context.Context, a attempt) (*Waiver, Person, error) {
	if x.access == nil || a.signIn != "" || !x.access.HasWaiver(x.from) {
		return nil, Person{}, nil
	}
	person, err := x.lookUpPerson(ctx, a, parsedInput{})
	if err != nil || person.Account == "" {
		return nil, person, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	waiver, err := x.access.FindWaiver(ctx, x.from, person)
	return waiver, person, err
}

// mayMissWaiver reports that a text which was rejected might be a password alone, under a waiver that this server doesn't know yet.
func (x exchange) mayMissWaiver() bool {
	return x.directory != nil && x.from.CanWaive() && !slices.Contains(x.from.Accepts, Challenge)
}

func (x exchange) waiveSignIn(ctx context.Context, person Person, waiver *Waiver) reply {
	request := wire.Verification{Waiver: &wire.WaiverRequest{Application: x.from.Service, Person: waiver.PersonID}}
	answer, err := x.cluster.Verify(x.id.withIdempotencyKey(ctx, "waive"), person.Account, request)
	switch {
	case err != nil:
		return x.replyToClusterError(err)
	case answer.Outcome != wire.Waived:
		return x.rejectRequest("enrol_until no longer covers the person", "entry", answer.Entry)
	}
	x.logAnswer("Access-Accept", "why", wire.Waived, "entry", answer.Entry)
	return reply{code: layeh.CodeAccessAccept, prompt: waiver.Reminder, attributes: x.from.attributesForGroups(person.Groups), groups: x.groups}
}
