package export

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"strongroom.internal/cluster/audit"
)

// TokenReport says how far the ID tokens of the range, and those that applications have kept, can be followed.
type TokenReport struct {
	Issued      int64 `json:"issued"`             // by the log
	Followed    int64 `json:"followed"`           // to an accepted proof or a waiver
	BeforeRange int64 `json:"proof_before_range"` // not checked: their proofs may be in the day before the range
	// AfterCorrection counts those that seem to have no running session, while the log's time stood still after a clock
	// correction. They aren't checked.
	AfterCorrection int64 `json:"after_clock_correction,omitempty"`

	Kept        int `json:"kept"`              // in the file
	Matched     int `json:"kept_with_entry"`   // they have passed every check
	NotCompared int `json:"kept_not_compared"` // not checked, or only in part
	// UnknownSubjects counts, by application, the matched tokens whose sub is neither the account's name nor the person's id.
	// It is the sub that the portal had logged, but the cluster can't tell whose it is.
	UnknownSubjects map[string]int `json:"kept_with_unknown_sub,omitempty"`

	Wrong int64 `json:"wrong"` // entries and kept tokens together
	// Findings are the first 400 of the wrong tokens, and then of the kept ones that weren't checked.
	Findings []TokenFinding `json:"findings"`

	correctedAt int64 // the time of the last entry that records a clock correction

	trail audit.SessionTrail
	path  string
	kept  []*keptToken
	byID  map[string][]*keptToken // by the jti, as a detail has it
	// hasSingleSignOn marks the applications, as a detail has them, whose sub is known to be the person's id.
	hasSingleSignOn map[string]bool
}

// TokenFinding names a token, and never has all of it.
type TokenFinding struct {
	Where    string `json:"where"` // an entry, or a line of the file
	ID       string `json:"jti"`
	Time     string `json:"time"`
	Subject  string `json:"subject"` // an entry's pseudonym, or a token's sub
	Audience string `json:"audience"`
	Why      string `json:"why"`
}

// newTokenReport reads the kept tokens, unless the path is empty.
func newTokenReport(path string) (r *TokenReport, err error) {
	r = &TokenReport{Findings: []TokenFinding{}, path: path, byID: map[string][]*keptToken{}}
	if path != "" {
		r.hasSingleSignOn = map[string]bool{}
		r.kept, err = readKeptTokens(path)
	}
	for _, k := range r.kept {
		r.addKeptToken(k)
	}
	r.Kept = len(r.kept)
	return r, err
}

// addKeptToken judges a token that no entry could make right. Any other waits for its entry.
func (r *TokenReport) addKeptToken(k *keptToken) {
	switch t, err := k.decode(); {
	case errors.Is(err, errNoIDToken):
		k.verdict = uncheckedToken("%v", err)
	case err != nil:
		k.verdict = wrongToken("%v", err)
	case strings.EqualFold(t.header.readText("alg"), "none"):
		k.verdict = wrongToken("it is unsigned: its algorithm (alg) is none")
	case t.claims["events"] != nil && t.claims["sub"] == nil:
		k.verdict = uncheckedToken("it is a logout token, and not an ID token")
	default:
		r.byID[t.loggedID()] = append(r.byID[t.loggedID()], k)
	}
}

// addEntry takes each verified entry in order. Those before the period can have the sessions of its first tokens.
func (r *TokenReport) addEntry(e *audit.Entry, coverage *Coverage, isInPeriod bool) {
	err := r.trail.Add(e)
	if e.Operation == audit.OpCorrectClock {
		r.correctedAt = e.Time
	}
	if !e.IsIssuedToken() || !isInPeriod {
		return
	}

	r.Issued++
	id := e.FindDetail(audit.DetailToken)
	isTimeUnreliable := coverage.isTimeUnreliable(e.Time)
	mayHaveRun := isTimeUnreliable && e.Time == r.correctedAt && errors.Is(err, audit.ErrNoRunningSession)
	switch {
	case err == nil:
		r.Followed++
	case mayHaveRun:
		r.AfterCorrection++
	case errors.Is(err, audit.ErrProofBeforeRange):
		r.BeforeRange++
	default:
		r.Wrong++
		r.addFinding(TokenFinding{
			Where: "entry " + strconv.FormatInt(e.Index, 10), ID: id, Time: formatTime(e.Time), Subject: e.Account,
			Audience: e.FindDetail(audit.DetailAudience), Why: err.Error(),
		})
	}

	if r.Kept > 0 && e.FindDetail(audit.DetailSessionKind) == "sso" {
		r.hasSingleSignOn[e.FindDetail(audit.DetailAudience)] = true
	}
	if mayHaveRun || isTimeUnreliable && err == nil {
		err = errUnreliableTime
	}
	judgeTokensOfEntry(r.byID[id], e, err)
}

// judgeTokensOfEntry compares the kept tokens that have an entry's jti with that entry.
func judgeTokensOfEntry(tokens []*keptToken, e *audit.Entry, errTrail error) {
	verdicts, fitting := make([]tokenVerdict, len(tokens)), map[string]bool{}
	for i, k := range tokens {
		t, _ := k.decode() // addKeptToken has seen that it works
		if verdicts[i] = t.compareWithEntry(e, errTrail); verdicts[i].result != tokenIsWrong {
			fitting[string(t.signed)] = true
		}
	}

	for i, verdict := range verdicts {
		if verdict.result == tokenIsNotChecked && len(fitting) > 1 {
			verdict = wrongToken("%d different tokens refer to entry %d, which allows one", len(fitting), e.Index)
		}
		if verdict.result > tokens[i].verdict.result {
			tokens[i].verdict = verdict
		}
	}
}

func (r *TokenReport) addFinding(f TokenFinding) {
	if len(r.Findings) < maxRowsInText {
		r.Findings = append(r.Findings, f)
	}
}

// finishTokens counts the kept tokens, or drops the report if there is no token at all.
func (r *Report) finishTokens() {
	if r.Tokens == nil || r.Tokens.Issued == 0 && r.Tokens.Kept == 0 {
		r.Tokens = nil
		return
	}
	r.Tokens.countKeptTokens(&r.coverage)
}

// countKeptTokens sums up the verdicts.
func (r *TokenReport) countKeptTokens(coverage *Coverage) {
	r.UnknownSubjects = map[string]int{}
	var unchecked []*keptToken
	for _, k := range r.kept {
		if k.verdict.result == tokenHasNoEntry {
			k.verdict = k.judgeWithoutEntry(coverage)
		}
		if k.verdict.isSubjectUnknown {
			r.judgeUnknownSubject(k)
		}

		switch k.verdict.result {
		case tokenAgrees:
			r.Matched++
		case tokenIsNotChecked:
			unchecked = append(unchecked, k)
		default:
			r.Wrong++
			r.addFinding(k.describe())
		}
	}

	r.NotCompared = len(unchecked)
	for _, k := range unchecked[:min(len(unchecked), maxRowsInText)] {
		r.addFinding(k.describe())
	}
}

// judgeUnknownSubject takes the portal's word for a sub, unless the application usually gets one that can be checked.
// Otherwise, a lying portal could escape that check by opening another kind of session.
func (r *TokenReport) judgeUnknownSubject(k *keptToken) {
	t, _ := k.decode() // it agrees with its entry, so it has one audience
	audience := t.claims.readList("aud")[0]
	if !k.verdict.isPortalsSignIn && r.hasSingleSignOn[audit.EscapeDetail(audience)] {
		k.verdict = uncheckedToken("its sub is not the person's id, although its application uses single sign-on: " +
			"ask whether the application's settings have changed")
		return
	}
	r.UnknownSubjects[audience]++
}

// judgeWithoutEntry calls a token wrong only if the export is proved to have every entry that could be the token's.
func (k *keptToken) judgeWithoutEntry(coverage *Coverage) tokenVerdict {
	t, _ := k.decode() // addKeptToken has seen that it works
	issued := t.claims.readTime("iat")
	if issued == 0 {
		return uncheckedToken("%v", errNoIDToken)
	}

	from := rangeBound{kind: boundTime, milli: issued - maxSigningDelay}
	to := rangeBound{kind: boundTime, milli: issued + maxSigningDelay}
	switch around := coverage.judge(from, to); {
	case around.Complete:
		return wrongToken("the log has no entry for it")
	case around.Gaps[0].Kind == GapClock:
		return uncheckedToken("it has no entry here, but the servers' clocks were wrong around that time")
	case around.Gaps[0].Kind == GapRestore:
		return uncheckedToken("it has no entry, but a restore may have lost that")
	}
	return uncheckedToken("it has no entry here, but the export doesn't cover the five minutes before and after it")
}

// CheckNoneIsWrong returns a *Fault if a logged or a kept ID token has no valid sign-in. r can be nil.
func (r *TokenReport) CheckNoneIsWrong() error {
	if r == nil || r.Wrong == 0 {
		return nil
	}

	first := r.Findings[0]
	return fileFault("", cmp.Or(r.path, "the log"), "wrong ID tokens: %d; the first is %q in %s: %s",
		r.Wrong, first.ID, first.Where, first.Why)
}

// checkAllKeptAreCompared returns ErrNotChecked if the export can't judge a kept token. r can be nil.
func (r *TokenReport) checkAllKeptAreCompared() error {
	if r == nil || r.NotCompared == 0 {
		return nil
	}
	return fmt.Errorf("%s: ID tokens that were %w: %d; the first is in %s, %s",
		r.path, ErrNotChecked, r.NotCompared, r.Findings[0].Where, r.Findings[0].Why)
}
