package account

import (
	"strings"

	"strongroom.internal/cluster/audit"
)

// Claims are what a client says about its request, such as the service that somebody signs in to. Nobody has checked
// them, so they never decide who gets in. They need the feature level LevelHelpDesk.
type Claims struct {
	// OnBehalfOf is the pseudonym of the account of the person at a help desk.
	OnBehalfOf string `cbor:"1,keyasint,omitempty"`
	// Service is what somebody signs in to.
	Service string `cbor:"2,keyasint,omitempty"`
	// Occasion needs levelSignInFacts. Decision.RecordSignIn logs it, with its commas escaped.
	Occasion Occasion `cbor:"205,keyasint,omitzero"`

	// The following claims need LevelWarnings, and are not logged.

	// IsPasswordVerified is true if the user has passed the first factor before this attempt.
	IsPasswordVerified bool `cbor:"210,keyasint,omitempty"`
	// Origin is for attempts that belong to no stored sign-in.
	Origin Origin `cbor:"211,keyasint,omitzero"`
	// Requester is set by the node, for commands that can suspend something.
	Requester Requester `cbor:"212,keyasint,omitzero"`
}

// Prefixes of the claims in a log entry's detail. They are signed: never change one.
const (
	OnBehalfOfDetail = "claimed to be for "
	ServiceDetail    = "service "
)

// IsValid reports whether each claim has at most MaxID bytes of printable ASCII, without spaces and commas. With a
// space or a comma, a claim could imitate another part of a log entry's detail, and front-ends rely on those parts when
// they check a receipt.
func (x Claims) IsValid() bool {
	isWord := func(s string) bool {
		return len(s) <= MaxID && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' || r == ',' })
	}

	var v validation
	v.checkText("place", x.Origin.Place, 0, MaxText)
	v.checkText("browser", x.Origin.Browser, 0, MaxText)
	v.checkText("client", x.Requester.Client, 0, MaxActor)
	v.checkText("staff", x.Requester.Staff, 0, MaxAccount)
	return len(v.errs) == 0 && isWord(x.OnBehalfOf) && isWord(x.Service) && x.Occasion.isValid()
}

// AddTo appends what the client says about its request (the service, and on whose behalf it acts) to each log entry's
// detail.
func (x Claims) AddTo(entries []*audit.Entry) {
	for _, entry := range entries {
		if x.Service != "" {
			entry.Detail = strings.TrimPrefix(entry.Detail+", "+ServiceDetail+x.Service, ", ")
		}
		if x.OnBehalfOf != "" {
			entry.Detail = strings.TrimPrefix(entry.Detail+", "+OnBehalfOfDetail+x.OnBehalfOf, ", ")
		}
	}
}

// Occasion is the application, country and purpose of a sign-in, as its request gives them. It only goes into the log.
type Occasion struct {
	Application string  `cbor:"1,keyasint,omitempty"`
	Country     string  `cbor:"2,keyasint,omitempty"`
	Purpose     Purpose `cbor:"3,keyasint,omitempty"`
}

func (o Occasion) isValid() bool {
	var v validation
	v.checkText("application", o.Application, 0, MaxText)
	v.checkText("country", o.Country, 0, MaxText)
	return len(v.errs) == 0 && int(o.Purpose) < len(purposeNames)
}

// RuleChoice names the access rules that a connector has selected for a request. If the connector lacks a fact, such as
// the person's IP address, it names several, and all of them are enforced.
type RuleChoice struct {
	Version string   `cbor:"1,keyasint,omitempty"` // the AccessPolicy.RulesVersion that the connector has
	Names   []string `cbor:"2,keyasint,omitempty"`
}

// validate checks the lengths of the choice's fields. q may be nil.
func (q *RuleChoice) validate(v *validation) {
	if q == nil {
		return
	}
	v.checkText("version of the rules", q.Version, 0, MaxID)
	v.check(len(q.Names) <= maxRules, "rules", "too many")
	for _, name := range q.Names {
		v.checkText("rule", name, 1, maxRuleName)
	}
}
