package export

import (
	"fmt"
	"io"
	"maps"
	"slices"
)

// writeText writes the part of `verify` about ID tokens.
func (r *TokenReport) writeText(w io.Writer) {
	fmt.Fprintf(w, "\nID tokens\t%d of %d followed to a session and an accepted proof or a waiver\n", r.Followed, r.Issued)
	if wrong := r.Issued - r.Followed - r.BeforeRange - r.AfterCorrection; wrong > 0 {
		fmt.Fprintf(w, "WRONG\t%d, which no valid session justifies: ask the operators about each\n", wrong)
	}
	if r.BeforeRange > 0 {
		fmt.Fprintf(w, "not checked\t%d, whose sessions began before the export: begin it a day earlier\n",
			r.BeforeRange)
	}
	if r.AfterCorrection > 0 {
		fmt.Fprintf(w, "not checked\t%d, which have no running session by the log's time, after a clock correction\n",
			r.AfterCorrection)
	}
	r.writeKeptTokens(w)

	if len(r.Findings) > 0 {
		fmt.Fprintf(w, "\nTOKEN IN\tJTI\tTIME\tSUBJECT\tAUDIENCE\tFINDING\n")
	}
	for _, f := range r.Findings {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n",
			f.Where, quoteForTerminal(f.ID), quoteForTerminal(f.Time),
			quoteForTerminal(f.Subject), quoteForTerminal(f.Audience), f.Why)
	}
	if more := r.Wrong + int64(r.NotCompared-len(r.Findings)); more > 0 {
		fmt.Fprintf(w, "(%d more)\n", more)
	}
}

// writeKeptTokens says what was checked of the tokens themselves.
func (r *TokenReport) writeKeptTokens(w io.Writer) {
	if r.Kept == 0 {
		fmt.Fprintf(w, "not checked\tthe tokens that applications have received: give them with --tokens\n")
		return
	}

	fmt.Fprintf(w, "kept tokens\t%d of %d agree with an entry in signature, person, application, method and times; "+
		"%d wrong, %d not checked\n", r.Matched, r.Kept, r.Kept-r.Matched-r.NotCompared, r.NotCompared)
	for _, audience := range slices.Sorted(maps.Keys(r.UnknownSubjects)) {
		fmt.Fprintf(w, "portal's word\t%d of those for %s: the account is checked, "+
			"but only the portal knows whose name is in sub\n", r.UnknownSubjects[audience], quoteForTerminal(audience))
	}
}
