package deviceapp

import (
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"strings"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

const (
	callPath = Path + "api/"
	// maxCall is the size of the largest call in bytes. A subscription can have 2 KiB.
	maxCall = 8 << 10
	// callTimeout bounds what a call asks of the cluster. An election takes less.
	callTimeout = 15 * time.Second
)

// Call is a request of the app.
type Call struct {
	Request *http.Request
	Writer  http.ResponseWriter // only for cookies
}

// Refusal is an error that the app explains to the person, with the text "problem.NAME" of texts.json.
type Refusal struct {
	Name   string            `json:"problem"`
	Values map[string]string `json:"values,omitzero"` // for the text's placeholders
}

func (r *Refusal) Error() string { return "refused: " + r.Name }

var (
	errMalformed    = &Refusal{Name: "malformed"}
	errTooLarge     = &Refusal{Name: "too-large"}
	errTooManyTries = &Refusal{Name: "too-many-tries"}
	errEnded        = &Refusal{Name: "ended"}
	errUnavailable  = &Refusal{Name: "unavailable"}
)

// done is the answer of a call that has nothing to say.
type done struct{}

// Handle adds a call that anybody can make. The app sends it with post in portal.js. A rejection by the cluster reaches the app under
// the name of its problem, so act must replace those that would tell a stranger something about an account.
func Handle[Body any](app *App, name string, act func(context.Context, Call, *Body) (answer any, err error)) {
	app.mux.HandleFunc("POST "+callPath+name, func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
		defer cancel()
		var body Body
		if err := readCall(r, &body); err != nil {
			app.writeAnswer(w, r, nil, err)
			return
		}
		answer, err := act(ctx, Call{Request: r, Writer: w}, &body)
		app.writeAnswer(w, r, answer, err)
	})
}

// readCall decodes the body of a call.
// It requires the JSON content type, which forms and scripts of other sites can't send here.
func readCall(r *http.Request, body any) error {
	media, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	text, err := io.ReadAll(io.LimitReader(r.Body, maxCall+1))
	switch {
	case len(text) > maxCall:
		return errTooLarge
	case err != nil || media != "application/json" || wire.Unmarshal(text, body) != nil:
		return errMalformed
	}
	return nil
}

func (app *App) writeAnswer(w http.ResponseWriter, r *http.Request, answer any, err error) {
	if errors.Is(r.Context().Err(), context.Canceled) { // the app was closed, or the portal stops
		w.WriteHeader(http.StatusNoContent)
		return
	}
	status := http.StatusOK
	if err != nil {
		answer, status = app.logAndExplainError(strings.TrimPrefix(r.URL.Path, callPath), err)
	}
	text, err := wire.Marshal(answer)
	if err != nil {
		app.Log.Error("encoding an answer to the app", "error", err)
		status = http.StatusInternalServerError
	}
	app.setTimeHeaders(r.Context(), w.Header())
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write(text)
}

func (app *App) logAndExplainError(call string, err error) (_ *Refusal, status int) {
	if refusal, is := errors.AsType[*Refusal](err); is {
		return refusal, http.StatusBadRequest
	}
	if client.IsRejection(err) {
		app.Log.Info("the cluster refuses a call of the app", "call", call, "refused", err)
		return &Refusal{Name: wire.ProblemName(err)}, http.StatusBadRequest
	}
	app.Log.Error("answering a call of the app", "call", call, "error", err)
	return errUnavailable, http.StatusServiceUnavailable
}
