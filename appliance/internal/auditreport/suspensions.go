package auditreport

import (
	"strings"

	"strongroom.internal/cluster/audit"
)

// suspensions counts the requests that have suspended an account or factors. Those of leavers have their own question.
type suspensions struct {
	Total, Thefts int64

	// A request has one entry for each factor.
	lastAccount string
	lastTime    int64
}

func (s *suspensions) add(e *event) {
	isSuspension := e.Operation == "suspend-account" || e.Operation == "suspend-credential"
	isCounted := e.Account == s.lastAccount && e.Time == s.lastTime
	if !isSuspension || !e.hasSucceeded() || isCounted || strings.Contains(e.Detail, audit.DetailByDirectory) {
		return
	}

	s.lastAccount, s.lastTime = e.Account, e.Time
	s.Total++
	if strings.Contains(e.Detail, audit.DetailReportedStolen) {
		s.Thefts++
	}
}
