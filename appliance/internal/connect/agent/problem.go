package agent

import (
	"net/http"

	"strongroom.internal/api/wire"
)

// The agent's own problems. A type that nodes have too has the same status here.
var (
	noRoute = wire.Problem{
		Type: wire.ProblemPrefix + "no-route", Status: http.StatusNotFound, Title: "The agent doesn't pass this on",
		Detail: "it takes /v1/accounts/NAME and what is below it, and GET of /v1/accounts, /v1/notices, /v1/eligibility and /docs. " +
			"No part of the path can be empty",
	}
	headerTooLarge = wire.Problem{
		Type: wire.ProblemPrefix + "too-large", Status: http.StatusRequestEntityTooLarge, Title: "The request is too large",
		Detail: "the path, the query and the API's headers can have 4 KiB together",
	}
	tooManyWaiting = wire.Problem{
		Type: wire.ProblemPrefix + "overloaded", Status: http.StatusServiceUnavailable, Effect: wire.EffectNone,
		Title: "Too many requests wait in the agent, or this one is too large to wait",
	}
	tokenRequired = wire.Problem{
		Type: wire.ProblemPrefix + "token-required", Status: http.StatusUnauthorized, Title: "The agent's token is missing or wrong",
		Detail: "send the line of its token_file in the header Authorization, after the word Bearer",
	}
	foreignCaller = wire.Problem{
		Type: wire.ProblemPrefix + "forbidden", Status: http.StatusForbidden, Title: "The agent answers no web page and no other host name",
		Detail: "call it from your server, at localhost or a loopback address, without the header Origin",
	}
)

func unavailable(cause error) wire.Problem {
	return wire.Problem{
		Type: wire.ProblemPrefix + "unavailable", Status: http.StatusServiceUnavailable, Effect: wire.EffectNone,
		Title:  "No node can do it now: repeat the request",
		Detail: "the cluster may be out of reach or without a majority, or the agent stops. The last error: " + cause.Error(),
	}
}

func unknownOutcome(cause error) wire.Problem {
	return wire.Problem{
		Type: wire.ProblemPrefix + "unknown", Status: http.StatusGatewayTimeout, Effect: wire.EffectUnknown,
		Title: "The outcome is unknown: repeat the request with the same Idempotency-Key", Detail: cause.Error(),
	}
}

// unproven has an unknown effect, because the node may have spent the proof.
func unproven(cause error) wire.Problem {
	return wire.Problem{
		Type: wire.ProblemPrefix + "unproven", Status: http.StatusBadGateway, Effect: wire.EffectUnknown,
		Title: "The sign-in can't be confirmed: begin again", Detail: cause.Error(),
	}
}

func writeProblem(w http.ResponseWriter, p wire.Problem) {
	body, _ := wire.Marshal(p) // it has only texts and a number
	w.Header().Set("Content-Type", "application/problem+json")
	if p.Effect != "" {
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(p.Status)
	_, _ = w.Write(body)
}
