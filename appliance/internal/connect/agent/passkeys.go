package agent

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/text"
)

// The agent checks a sign-in that asks for a passkey without random bytes. It computes the challenge, and adds that to
// the sign-in's id. The front-end keeps the id on its server, and sends it with the proof. So any agent can check the
// receipt, and none remembers anything. Nodes never see the addition.

const (
	challengeMarker  = ".challenge-"
	challengePattern = `\.challenge-([\w-]{43})` // a SHA-256 in base64url

	// maxNodeID bounds the id that a node gives. Otherwise, a front-end's database might cut the challenge off.
	maxNodeID = 64
)

var (
	challengeAnywhere = text.NewPattern(challengePattern)
	challengeAtEnd    = text.NewPattern(`(?s)^(.*)` + challengePattern + `$`)
	challengeInJSON   = text.NewPattern(`("sign_in"\s*:\s*"[^"]*)` + challengePattern)
)

func joinChallenge(attempt client.Attempt) string {
	return attempt.SignIn + challengeMarker + base64.RawURLEncoding.EncodeToString(attempt.Challenge)
}

// splitChallenge is the reverse of joinChallenge. hasChallenge is false for the id of a node.
func splitChallenge(account, id string) (_ client.Attempt, hasChallenge bool) {
	parts := challengeAtEnd.FindStringSubmatch(id)
	if parts == nil {
		return client.Attempt{}, false
	}

	challenge, _ := base64.RawURLEncoding.DecodeString(parts[2]) // the pattern has checked it
	return client.Attempt{Account: account, SignIn: parts[1], Challenge: challenge}, true
}

// removeChallenges removes the agent's addition from the ids in a request's body and Step-Up.
func removeChallenges(r *client.RawRequest) {
	r.Body = challengeInJSON.ReplaceAll(r.Body, []byte("$1"))
	for i, value := range r.Header["Step-Up"] {
		r.Header["Step-Up"][i] = challengeAnywhere.ReplaceAllString(value, "")
	}
}

// answerCheck checks the body of a node's successful answer. It returns what the front-end gets in its place.
type answerCheck func(ctx context.Context, body []byte) (answer any, _ error)

// prepareCheck changes a request about a sign-in with a passkey, and returns the check of its answer. It returns nil for
// all other requests.
func (h *Handler) prepareCheck(r *client.RawRequest) answerCheck {
	account, operation := splitAccountPath(r.URL)
	isPost := r.Method == http.MethodPost
	switch {
	case isPost && operation == "sign-ins":
		return h.prepareBeginning(account, r)
	case isPost && operation == "verifications":
		return h.prepareVerification(account, r)
	case strings.HasPrefix(operation, "sign-ins/"):
		return prepareUseOfSignIn(account, operation, r)
	}
	return nil
}

// splitAccountPath returns the account in a URL, and the path below it. Both are empty for other URLs.
func splitAccountPath(u *url.URL) (account, operation string) {
	below, isAboutAccount := strings.CutPrefix(u.EscapedPath(), "/v1/accounts/")
	if !isAboutAccount {
		return "", ""
	}

	account, operation, _ = strings.Cut(below, "/")
	account, _ = url.PathUnescape(account) // EscapedPath is always valid
	operation, _ = url.PathUnescape(operation)
	return account, operation
}

func (h *Handler) prepareBeginning(account string, r *client.RawRequest) answerCheck {
	var asked struct {
		Passkey *struct {
			Random string `json:"random"`
		} `json:"passkey"`
	}
	if err := wire.Unmarshal(r.Body, &asked); err != nil && len(r.Body) > 0 {
		return refuseUnreadableRequest
	}
	if asked.Passkey == nil || asked.Passkey.Random != "" {
		return nil
	}

	var begin wire.NewSignIn
	if err := wire.UnmarshalStrict(r.Body, &begin); err != nil {
		return refuseUnreadableRequest
	}

	r.Header.Set(wire.BareChallengeHeader, "true")
	begin.Passkey.Random = deriveRandom(r.Header.Get(idempotencyKey))
	r.Body, _ = wire.Marshal(begin) // it was JSON before

	return func(ctx context.Context, body []byte) (any, error) {
		var signIn wire.SignIn
		if err := wire.Unmarshal(body, &signIn); err != nil {
			return nil, errUnreadableAnswer
		}
		if len(signIn.ID) > maxNodeID {
			return nil, errors.New("the sign-in's id is too long")
		}

		attempt, err := h.passkeys.CheckSignIn(ctx, account, begin, &signIn)
		if attempt.Challenge != nil {
			signIn.ID = joinChallenge(attempt)
		}
		return signIn, err
	}
}

// deriveRandom returns the random bytes of a challenge. They are as new as the request's Idempotency-Key, so a retry has
// the same, also at another agent. Otherwise, the cluster would take it for another request.
func deriveRandom(key string) []byte {
	sum := sha256.Sum256([]byte("strongroom/agent-passkey-random/v1 " + key))
	return sum[:]
}

func (h *Handler) prepareVerification(account string, r *client.RawRequest) answerCheck {
	var asked struct {
		SignIn jsontext.Value `json:"sign_in"`
	}
	if err := wire.Unmarshal(r.Body, &asked); err != nil {
		return refuseUnreadableRequest
	}

	var id string
	_ = wire.Unmarshal(asked.SignIn, &id) // anything but a string has no challenge
	attempt, hasChallenge := splitChallenge(account, id)
	if !hasChallenge {
		return nil
	}

	var proof wire.Verification
	if err := wire.UnmarshalStrict(r.Body, &proof); err != nil {
		return refuseUnreadableRequest
	}
	wantsReceipt := proof.Receipt
	proof.SignIn, proof.Receipt = attempt.SignIn, true
	r.Body, _ = wire.Marshal(proof) // it was JSON before

	return func(ctx context.Context, body []byte) (any, error) {
		var answer wire.Answer
		if err := wire.Unmarshal(body, &answer); err != nil {
			return nil, errUnreadableAnswer
		}

		err := h.passkeys.CheckAnswer(ctx, attempt, proof, &answer)
		if !wantsReceipt {
			answer.Receipt = ""
		}
		return answer, err
	}
}

// prepareUseOfSignIn handles a request that has a sign-in's id in its path. A front-end may replace its id and its
// options with those that it reads, so they must keep the challenge.
func prepareUseOfSignIn(account, operation string, r *client.RawRequest) answerCheck {
	id := strings.Split(operation, "/")[1]
	attempt, hasChallenge := splitChallenge(account, id)
	if !hasChallenge {
		return nil
	}

	r.URL = r.URL.Clone()
	r.URL.Path = strings.Replace(r.URL.Path, id, attempt.SignIn, 1)
	r.URL.RawPath = strings.Replace(r.URL.RawPath, id, attempt.SignIn, 1)
	if r.Method != http.MethodGet {
		return nil
	}

	return func(_ context.Context, body []byte) (any, error) {
		var signIn wire.SignIn
		if err := wire.Unmarshal(body, &signIn); err != nil {
			return nil, errUnreadableAnswer
		}
		if signIn.Passkey != nil && !attempt.IsChallengeOf(signIn.Passkey) {
			return nil, errors.New("the sign-in's passkey challenge has changed")
		}

		signIn.ID, signIn.Permit = id, wire.Secret{}
		return signIn, nil
	}
}

// errUnreadableAnswer leaves the decoder's error out, because that may quote a secret.
var errUnreadableAnswer = errors.New("the node's answer is not the JSON that was expected")

// refuseUnreadableRequest is the check for a request that the agent can't read. An honest node says what is wrong with
// it. A success can't be checked, so it doesn't pass.
func refuseUnreadableRequest(context.Context, []byte) (any, error) {
	return nil, errors.New("a node has accepted a request that this agent can't read; is the agent older than the nodes?")
}

// applyCheck replaces the body of a node's answer with its checked form. That has only the fields that the agent knows.
// Otherwise, a node could put a permit into a problem, or spell its name in a way that only the front-end reads.
func applyCheck(ctx context.Context, check answerCheck, answer *client.RawAnswer) error {
	if answer.Status >= http.StatusMultipleChoices {
		check = checkProblem
	}

	checked, err := check(ctx, answer.Body)
	if err != nil {
		return err
	}

	if answer.Body, err = wire.Marshal(checked); err != nil {
		return fmt.Errorf("encoding the checked answer: %w", err)
	}
	answer.Header.Del("Content-Length")
	return nil
}

func checkProblem(_ context.Context, body []byte) (any, error) {
	var problem wire.Problem
	if err := wire.Unmarshal(body, &problem); err != nil {
		return nil, errUnreadableAnswer
	}
	return problem, nil
}
