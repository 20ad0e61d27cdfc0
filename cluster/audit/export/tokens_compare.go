package export

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/cluster/audit"
)

// tokenVerdict is what the comparison of a kept token with the log has found.
type tokenVerdict struct {
	result tokenResult
	why    string // empty if the token agrees
	// isSubjectUnknown says that the token agrees, and that its sub is a name that only the application and the portal know.
	isSubjectUnknown bool
	isPortalsSignIn  bool // the token agrees, and the portal has checked the password
}

// tokenResult is ordered: if several entries have a token's jti, the highest result counts.
type tokenResult int

const (
	tokenHasNoEntry tokenResult = iota // so far
	tokenIsWrong
	tokenIsNotChecked
	tokenAgrees
)

func wrongToken(format string, args ...any) tokenVerdict {
	return tokenVerdict{result: tokenIsWrong, why: fmt.Sprintf(format, args...)}
}

func uncheckedToken(format string, args ...any) tokenVerdict {
	return tokenVerdict{result: tokenIsNotChecked, why: "not checked: " + fmt.Sprintf(format, args...)}
}

// Bounds of a token's times, in milliseconds.
const (
	maxSigningDelay = 5 * audit.ClockSlack // between iat and the entry's time, in either direction
	maxTokenLife    = int64(24 * time.Hour / time.Millisecond)
)

const methodWaived = "waived"

// amrOfMethod has the value of amr (RFC 8176) that each method justifies. It repeats the portal's table on purpose:
// this is what checks the portal.
var amrOfMethod = map[string]string{
	"passkey": "fido", "new_passkey": "otp", "otp": "otp", "backup_code": "otp", "sms": "sms", "tel": "tel",
	"browser": "swk", "device": "swk",
}

// compareWithEntry judges a token by the entry that has its jti. errTrail is what audit.SessionTrail says of that entry.
// A difference makes the token wrong, even if other things can't be checked.
func (t *idToken) compareWithEntry(e *audit.Entry, errTrail error) tokenVerdict {
	isTimeReliable := !errors.Is(errTrail, errUnreliableTime)
	if errTrail != nil && !errors.Is(errTrail, audit.ErrProofBeforeRange) && isTimeReliable {
		return wrongToken("entry %d has it, but %v", e.Index, errTrail)
	}
	if what := t.findDifferenceInSignIn(e); what != "" {
		return wrongToken("its %s is not that of entry %d", what, e.Index)
	}
	if delay := t.claims.readTime("iat") - e.Time; isTimeReliable && max(delay, -delay) > maxSigningDelay {
		return wrongToken("its time of issue (iat) is not that of entry %d", e.Index)
	}
	if life := t.claims.readTime("exp") - t.claims.readTime("iat"); life <= 0 || life > maxTokenLife {
		return wrongToken("its expiry (exp) is not within 24 hours after its time of issue")
	}
	if e.FindDetail(audit.DetailPublicKey) == "" {
		return uncheckedToken("entry %d records neither its key nor its person, "+
			"as when the portal or a server is older than release 1.9", e.Index)
	}

	if what := t.findDifferenceInStatement(e); what != "" {
		return wrongToken("its %s is not that of entry %d", what, e.Index)
	}
	switch err := t.verifySignature(e.FindDetail(audit.DetailPublicKey)); {
	case errors.Is(err, errSignatureIsCut):
		return uncheckedToken("%v", err)
	case err != nil:
		return wrongToken("its signature is not from the key in entry %d", e.Index)
	case !isTimeReliable:
		return uncheckedToken("%v", errTrail)
	case errTrail != nil:
		return uncheckedToken("its session began before the export: begin it a day earlier")
	}

	isKnown := t.hasName("sub", e, audit.DetailPersonHash) || t.hasName("sub", e, audit.DetailAccountHash)
	return tokenVerdict{result: tokenAgrees, isSubjectUnknown: !isKnown, isPortalsSignIn: hasPortalCheckedPassword(e)}
}

func hasPortalCheckedPassword(e *audit.Entry) bool {
	return e.FindDetail(audit.DetailSessionKind) == "sso" || e.FindDetail(audit.DetailMethod) == methodWaived
}

// findDifferenceInSignIn compares what the entries of all releases have. It names the first difference, or is empty.
func (t *idToken) findDifferenceInSignIn(e *audit.Entry) string {
	audiences, method := t.claims.readList("aud"), e.FindDetail(audit.DetailMethod)

	switch {
	case len(audiences) != 1 || audit.EscapeDetail(audiences[0]) != e.FindDetail(audit.DetailAudience):
		return "application (aud)"
	case t.claims.readText("strongroom_method") != method:
		return "method (strongroom_method)"
	case t.claimsMoreThan(method):
		return "method (amr or acr)"
	case string(t.claims["strongroom_entry"]) != e.FindDetail(audit.DetailProof):
		return "proof (strongroom_entry)"
	}
	return ""
}

// claimsMoreThan reports whether amr or acr says something that the method doesn't justify.
func (t *idToken) claimsMoreThan(method string) bool {
	amr := t.claims.readList("amr")
	if method == methodWaived {
		return !slices.Equal(amr, []string{"pwd"}) || t.claims["acr"] != nil
	}

	isUnjustified := func(value string) bool { return value != "pwd" && value != "mfa" && value != amrOfMethod[method] }
	return len(amr) == 0 && t.claims["amr"] != nil || slices.ContainsFunc(amr, isUnjustified)
}

// findDifferenceInStatement compares what entries have from feature level 7 on. It names the first difference, or is empty.
func (t *idToken) findDifferenceInStatement(e *audit.Entry) string {
	// If the portal has checked the password, the token names its session, and its sub is the person's id.
	isPortalsSignIn := hasPortalCheckedPassword(e)
	isLinked := e.FindDetail(audit.DetailPersonHash) != ""
	claimsHash := base64.RawURLEncoding.EncodeToString(audit.TokenClaims(t.claims).Hash())

	sid := t.claims.readText("sid")
	hasRightSID := isPortalsSignIn && sid == e.Subject || !isPortalsSignIn && t.claims["sid"] == nil ||
		sid == audit.ApplicationSessionID(e.Subject, t.claims.readText("jti"))

	switch {
	case !t.hasName("strongroom_account", e, audit.DetailAccountHash):
		return "account (strongroom_account, with strongroom_salt)"
	case isPortalsSignIn && isLinked && !t.hasName("sub", e, audit.DetailPersonHash):
		return "person (sub)"
	case !hasRightSID:
		return "session (sid)"
	case string(t.claims["auth_time"]) != e.FindDetail(audit.DetailAuthTime):
		return "time of sign-in (auth_time)"
	case claimsHash != e.FindDetail(audit.DetailClaimsHash):
		return "content (a claim such as sub, email, iss or exp)"
	case audit.TokenKeyPrefix+t.header.readText("kid") != e.Key:
		return "key (kid)"
	}
	return ""
}

// hasName reports whether a claim has the name whose hash is in a part of the entry's detail.
func (t *idToken) hasName(claim string, e *audit.Entry, part string) bool {
	return audit.HashTokenName(t.claims.readText(audit.ClaimSalt), t.claims.readText(claim)) == e.FindDetail(part)
}
