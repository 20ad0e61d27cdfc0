package account

import (
	"slices"

	"strongroom.internal/cluster/audit"
)

// ReportRefusal logs that a client has turned somebody away without asking for a second factor.
type ReportRefusal struct {
	Reason string `cbor:"1,keyasint"` // one of reportedReasons
}

// reasonNoMethod says that none of the person's second factors counts for the application.
const reasonNoMethod = "no-method"

// reportedReasons are the reasons that a client can give for turning somebody away without asking for a second factor.
// They are logged: never change one.
var reportedReasons = []string{"not-in-group", "broken-group", "suspended", "no-factor", reasonNoMethod}

func (*ReportRefusal) operationName() string { return audit.OpReportRefusal }

func (q *ReportRefusal) validate(v *validation) {
	v.check(slices.Contains(reportedReasons, q.Reason), "reason", "not known")
}

func (q *ReportRefusal) fingerprint() (kind uint8, about uint64) {
	return requestReportRefusal, digest(q.Reason)
}

func (*ReportRefusal) decidesAnyName() {}

func (q *ReportRefusal) decide(_ Policy, prev *State, cmd *Command) Decision {
	result := verdict{outcome: Done, detail: audit.SignInFacts{Reason: q.Reason}.PrependTo("")}
	if prev == nil {
		return logOnly(prev, cmd, result)
	}
	return saveAndRemember(nextState(prev, cmd), cmd, result)
}
