package privacyidea

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/web"
)

// reply is an answer to a plugin. Its zero value lets nobody in.
type reply struct {
	status         int    // of a failure; 0 otherwise
	authentication string // of a decision or a challenge
	message        string // plugins show it to the person, so it has nothing of the request
	transaction    string // the id of a challenge
	isAuthToken    bool   // it answers /auth
	pending        bool   // it answers a poll: Allow alone finishes no sign-in, so there is nothing to wait for
}

// The values of result.authentication.
const accept, reject, challenge = "ACCEPT", "REJECT", "CHALLENGE"

// replyToOutcome is the reply to a verification. It is the only source of accept.
func replyToOutcome(outcome string) reply {
	message := "You can't sign in. Ask your help desk."
	switch outcome {
	case wire.Accepted:
		return reply{authentication: accept, message: "The code is right."}
	case wire.Wrong:
		message = "The code is wrong, or was used before. Try again with a new code."
	case wire.Spent, wire.Expired:
		message = "The code was used before, or is too old. Try again with a new code."
	case wire.TooSoon: // the cluster was restored a moment ago
		message = "Codes can't be checked yet. Try again in a few minutes with a new code."
	case wire.Locked:
		message = "Too many codes were wrong. Try again later, or ask your help desk."
	case wire.Ended:
		message = "This sign-in is over. Start again with your password."
	}
	return reply{authentication: reject, message: message}
}

// challengeText says where the code is, after client.AskForCodeAndReport.
func challengeText(x *wire.SignIn, text *wire.Answer) string {
	const instead = " Enter the code of your authenticator or a backup code, or start again later. Messages for earlier sign-ins don't work here."
	switch {
	case x.Devices:
		return client.ExplainDevices(x, text)
	case len(x.Phones) == 0 && slices.Equal(x.Methods, []string{wire.MethodBackupCode}):
		return "Enter one of your backup codes."
	case len(x.Phones) == 0:
		return "Enter the code of your authenticator."
	case text == nil:
		return "Your phone may get no code." + instead
	case text.Outcome != wire.Sent:
		return web.Refusal(text) + instead
	}
	return "Enter the code of your authenticator, or the code that was sent to your phone."
}

func failureReply(status int, message string) reply { return reply{status: status, message: message} }

// errorCodes are privacyIDEA's numbers for our failures. Its 904, an unknown user, is never sent: it would tell who has an account.
var errorCodes = map[int]int{
	http.StatusBadRequest: 905, http.StatusNotFound: 905, http.StatusForbidden: 403, http.StatusServiceUnavailable: 903,
}

type object = map[string]any

// jsonBody is the reply as JSON. Plugins let a person in for any true result.value, so a challenge has false where privacyIDEA has
// the number of challenges.
func (r reply) jsonBody(now time.Time) object {
	result, detail := object{"status": true, "value": r.authentication == accept}, object{"message": r.message}
	if r.authentication != "" {
		result["authentication"] = r.authentication
	}
	switch {
	case r.status != 0:
		result = object{"status": false, "error": object{"code": errorCodes[r.status], "message": r.message}}
	case r.isAuthToken:
		result["value"] = object{"token": newUnsignedToken(now), "role": "admin"} // the PHP client takes no other role
	case r.pending:
		detail["challenge_status"] = "pending"
	case r.authentication == challenge:
		detail["transaction_id"], detail["transaction_ids"] = r.transaction, []string{r.transaction}
		detail["messages"], detail["preferred_client_mode"] = []string{r.message}, "interactive"
		// With the type push, some plugins would offer to wait for Allow.
		detail["multi_challenge"] = []object{{
			"type": "totp", "client_mode": "interactive", "serial": "strongroom", "transaction_id": r.transaction, "message": r.message,
		}}
	}
	return object{"jsonrpc": "2.0", "id": 1, "time": now.Unix(), "result": result, "detail": detail}
}

func (r reply) write(w http.ResponseWriter, now time.Time) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(cmp.Or(r.status, http.StatusOK))
	_ = json.NewEncoder(w).Encode(r.jsonBody(now))
}

// newUnsignedToken is an unsigned JWT (RFC 7519, Section 6) for plugins that insist on a service account. It opens nothing, and nobody checks
// it: each call needs the client's secret. The Java client reads exp with standard base64, which is the same for these characters.
func newUnsignedToken(now time.Time) string {
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(`{"alg":"none"}`)) + "." + encode(fmt.Appendf(nil, `{"exp":%d}`, now.Add(24*time.Hour).Unix())) + "."
}
