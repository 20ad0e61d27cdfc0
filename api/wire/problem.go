package wire

import (
	"errors"
	"strconv"
	"strings"
)

// ProblemPrefix begins each problem's type.
const ProblemPrefix = "urn:strongroom:problem:"

// Effects of a request that failed.
const (
	EffectNone    = "none"    // nothing was done; try it elsewhere or later
	EffectUnknown = "unknown" // it may have been done; repeat it with the same Idempotency-Key
)

// Problem is the response to a request that can't be done (RFC 9457). The client returns it as an error.
type Problem struct {
	// Doesn't change. Use it to decide what to do.
	Type   string `json:"type" example:"urn:strongroom:problem:not-found"`
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail,omitzero"`
	// none: nothing was done; repeat the request on any node. unknown: it may have been done; repeat it with the same
	// Idempotency-Key. Absent: nothing was done, and the same request gets the same response.
	Effect string `json:"effect,omitzero" enum:"none,unknown"`
	// The wrong fields. Their values are not repeated.
	Errors []FieldError `json:"errors,omitzero"`
	// With enrolment-needed, for a sign-in: the Step-Up that adds the user's first factor in the next ten minutes. It
	// lets nobody in.
	Enrolment Secret `json:"enrolment,omitzero"`
	// Names the request in the log of the node.
	RequestID string `json:"request_id,omitzero"`
}

// FieldError names a wrong field and says what it has to be.
type FieldError struct {
	Field  string `json:"field" example:"code"`
	Reason string `json:"reason" example:"must be 6 to 8 digits"`
}

// Named reports whether p is of the named type, with or without ProblemPrefix.
func (p *Problem) Named(name string) bool {
	return strings.TrimPrefix(p.Type, ProblemPrefix) == strings.TrimPrefix(name, ProblemPrefix)
}

// ProblemName returns the type of the [Problem] in err without ProblemPrefix, such as "not-found".
// It returns "" if err is nil or wraps no Problem.
func ProblemName(err error) string {
	problem, isProblem := errors.AsType[*Problem](err)
	if !isProblem {
		return ""
	}
	return strings.TrimPrefix(problem.Type, ProblemPrefix)
}

// Error reads: title (status): detail; field: reason.
func (p *Problem) Error() string {
	var b strings.Builder
	b.WriteString(p.Title)
	b.WriteString(" (" + strconv.Itoa(p.Status) + ")")
	if p.Detail != "" {
		b.WriteString(": " + p.Detail)
	}
	for _, e := range p.Errors {
		b.WriteString("; " + e.Field + ": " + e.Reason)
	}
	if p.RequestID != "" {
		b.WriteString(" [request " + p.RequestID + "]")
	}
	return b.String()
}
