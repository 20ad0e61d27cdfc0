package export

import (
	"fmt"
	"io"
	"strings"

	"strongroom.internal/cluster/audit"
)

// SignInReport says how the people of one tenant signed in during the range.
type SignInReport struct {
	Tenant   string `json:"tenant"`
	Passkeys int64  `json:"passkeys"`
	Others   int64  `json:"others"` // accepted proofs of any other kind
	// Exceptions are the first 400 of the others.
	Exceptions []Exception `json:"exceptions"`
}

// Exception is an accepted proof that was no passkey.
type Exception struct {
	Index     int64  `json:"index"`
	Time      string `json:"time"`
	Account   string `json:"account"` // its pseudonym
	Operation string `json:"operation"`
	Actor     string `json:"actor"`
}

// countEntry counts an unknown kind of verification as an exception. The code that confirms a phone signs nobody in. A
// recovery, and a password reset for which a device has signed, open an account without any verification.
func (r *SignInReport) countEntry(e *audit.Entry) {
	kind := audit.DescribeOperation(e.Operation).Kind
	verified := e.Outcome == "accepted" && (kind == audit.KindSignIn || kind == audit.KindUnknown && strings.HasPrefix(e.Operation, "verify"))
	opened := e.Outcome == "done" && (e.Operation == "redeem-recovery" || e.Operation == "grant-password-reset" && e.Key != "")
	switch {
	case e.Tenant != r.Tenant || !verified && !opened && e.Outcome != "waived":
	case e.Operation == "verify-passkey":
		r.Passkeys++
	default:
		if r.Others++; r.Others <= maxRowsInText {
			r.Exceptions = append(r.Exceptions, Exception{e.Index, formatTime(e.Time), e.Account, e.Operation, e.Actor})
		}
	}
}

func (r *SignInReport) writeText(w io.Writer) {
	verdict := fmt.Sprintf("%d with passkeys, %d otherwise", r.Passkeys, r.Others)
	switch {
	case r.Passkeys+r.Others == 0:
		verdict = "none in this range: check the tenant's name"
	case r.Others == 0:
		verdict = fmt.Sprintf("%d, all with passkeys", r.Passkeys)
	}
	fmt.Fprintf(w, "\nsign-ins of %s\t%s\n", quoteForTerminal(r.Tenant), verdict)
	if r.Others > 0 {
		fmt.Fprintf(w, "\nWITHOUT A PASSKEY\tTIME\tACCOUNT\tOPERATION\tCLIENT\n")
	}
	for _, x := range r.Exceptions {
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\n",
			x.Index, x.Time, quoteForTerminal(x.Account), quoteForTerminal(x.Operation), quoteForTerminal(x.Actor))
	}
	if r.Others > maxRowsInText {
		fmt.Fprintf(w, "(%d more: export a shorter range)\n", r.Others-maxRowsInText)
	}
}
