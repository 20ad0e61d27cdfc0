package connect

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
)

// AdmissionNotice is how long before the end date of an admission plan and check warn of it.
const AdmissionNotice = 30 * 24 * time.Hour

// DescribeAdmissionEnd returns a warning if a client's admission expires within AdmissionNotice, and otherwise "".
func DescribeAdmissionEnd(c wire.Client, now time.Time) string {
	if c.Suspended || !c.RenewUntil.After(now) || c.RenewUntil.After(now.Add(AdmissionNotice)) {
		return ""
	}
	return fmt.Sprintf("the admission of %s expires at %s, and the client then stops working. "+
		"An operator can run `strongroom client extend --ending`. "+`See "Extend an admission" in clients.md`,
		c.Identity, term.FormatTime(c.RenewUntil))
}

// warnOfAdmissionEnd logs a warning if the admission of one of the connector's keys expires soon.
func (s *service) warnOfAdmissionEnd(ctx context.Context, key client.Folder) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	state, err := key.Describe(ctx, s.cluster)
	if problem, ok := errors.AsType[*wire.Problem](err); ok && problem.Named("unknown-client") {
		return // the key has no valid admission: other probes report a refusal
	}
	if err != nil {
		s.log.Warn("the end date of the admission was not checked", "folder", key, "error", term.Explain(err))
	} else if warning := DescribeAdmissionEnd(*state, time.Now()); warning != "" {
		s.log.Warn(warning)
	}
}
