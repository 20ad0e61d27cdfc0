package portal

import (
	"net/http"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/credential"
)

// needsPasskey reports whether the policy requires a passkey, and the account has one.
func (p *secondFactor) needsPasskey(r *http.Request, account string) (bool, error) {
	policy, err := p.fetchPasskeyPolicy(r)
	if err != nil || !policy.Required {
		return false, err
	}
	a, err := p.Cluster.GetAccount(r.Context(), account)
	return err == nil && slices.ContainsFunc(a.Credentials, credential.IsAllowedPasskey), err
}

func hasActivePasskeys(a *wire.Account, least int) bool {
	for _, k := range a.Credentials {
		if credential.IsWorkingPasskey(k) {
			least--
		}
	}
	return least <= 0
}

var (
	passkeyNeededPage    = notePage("note.passkey-needed")
	passkeyNowNeededPage = notePage("note.passkey-now-needed")
	passkeySuspendedPage = notePage("note.passkey-suspended")
	originNotListedPage  = notePage("note.origin-not-listed")
	codeNeededPage       = notePage("note.code-needed")
)

// signingHints tell people what their passkey is about to sign: the browser doesn't.
var signingHints = map[string]string{
	wire.ActionAddPasskey:       "step.signs.add-passkey",
	wire.ActionRemoveCredential: "step.signs.remove",
	wire.ActionDismissWarnings:  "step.signs.dismiss",
	wire.ActionKeysOnlyOn:       "step.signs.keys-only-on",
	wire.ActionKeysOnlyOff:      "step.signs.keys-only-off",
}

// applyPasskeyPolicy decides whether codes and trusted browsers count for the step.
func (s *step) applyPasskeyPolicy(a *wire.Account, policy passkeyPolicy, t terms) {
	needsPasskey := policy.Required
	lacksPasskey := !slices.ContainsFunc(a.Credentials, credential.IsAllowedPasskey)
	if needsPasskey && lacksPasskey && t.takesCodeForFirstPasskey {
		s.Change, needsPasskey = true, false // a code still lets people add their first key
	}

	if needsPasskey || a.Protection.KeysOnly || s.changeToSign != nil {
		s.NoCodes = true
	}
	if s.NoCodes {
		s.Fresh = true
	}

	s.Astray = policy.Astray && hasActivePasskeys(a, 1)
	if s.changeToSign != nil {
		s.Why = signingHints[s.changeToSign.Action]
	}
}

// askForPasskey asks for a passkey in q, if one can finish the step. It returns an obstacle if nothing could.
func (s step) askForPasskey(a *wire.Account, policy passkeyPolicy, q *wire.NewSignIn) (obstacle *messagePage) {
	keys, wait := hasActivePasskeys(a, 1), findEndOfAllWaits(a)
	switch {
	case !wait.IsZero() && s.isMethodAllowed(methodPasskey) && !s.isMethodAllowed(methodNewPasskey):
		if s.NoCodes {
			return new(explainPasskeyWait(wait))
		}
	case keys && policy.Offered && s.isMethodAllowed(methodPasskey):
		q.Passkey = &wire.PasskeyRequest{Change: s.changeToSign, Origin: policy.Origin}
	case !s.NoCodes:
	case !keys && slices.ContainsFunc(a.Credentials, credential.IsAllowedPasskey):
		return &passkeySuspendedPage
	case !keys:
		return &passkeyNeededPage
	case !s.isMethodAllowed(methodPasskey):
		return &codeNeededPage
	default:
		return &originNotListedPage
	}
	return nil
}

const (
	noScriptText       = "passkey.missing"
	passkeyTooLongText = "passkey.too-long"
	passkeyPolicyText  = "passkey.policy"
)

// readPasskeyResponse returns the WebAuthn response in the form, or an error message.
func readPasskeyResponse(r *http.Request) (answer string, _ flash) {
	switch answer = r.PostForm.Get("passkey"); {
	case answer == "":
		return "", errorFlash(noScriptText)
	case len(answer) > 32<<10:
		return "", errorFlash(passkeyTooLongText)
	}
	return answer, flash{}
}

// handlePasskeyForm verifies a passkey. It believes the receipt, not the node that answers.
func (p *secondFactor) handlePasskeyForm(w http.ResponseWriter, r *http.Request, s step) {
	response, said := readPasskeyResponse(r)
	if s.Key == nil {
		p.showMessage(w, r, http.StatusBadRequest, signInOverPage)
		return
	} else if said.Bad {
		p.showStep(w, r, s, said, http.StatusBadRequest)
		return
	}
	answer, err := p.signIns.Verify(r.Context(), s.Attempt, wire.Verification{Passkey: response})
	switch {
	case err == nil && answer.Outcome == wire.Accepted:
		p.completeStep(w, r, s, proofOfAnswer(answer, s.SignIn))
	case err == nil && answer.Outcome == wire.Wrong:
		p.showStep(w, r, s, errorFlash("passkey.refused"), http.StatusBadRequest)
	case wire.ProblemName(err) == "policy":
		p.showStep(w, r, s, p.admission.explainRefusalByPolicy(r, s.stepRequest), http.StatusBadRequest)
	default:
		p.showStepFailure(w, r, s, answer, err)
	}
}
