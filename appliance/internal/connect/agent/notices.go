package agent

import (
	"errors"
	"net/http"
	"time"

	"strongroom.internal/api/client"
)

// eventWriter streams events to a caller, and flushes each one immediately.
type eventWriter struct {
	to       http.ResponseWriter
	hasBegun bool
}

// eventTimeout is how long a caller has to take an event.
const eventTimeout = 10 * time.Second

func (w *eventWriter) Write(event []byte) (int, error) {
	if !w.hasBegun {
		w.to.Header().Set("Content-Type", "text/event-stream")
		w.hasBegun = true
	}
	control := http.NewResponseController(w.to)
	if err := control.SetWriteDeadline(time.Now().Add(eventTimeout)); err != nil {
		return 0, err
	}
	n, err := w.to.Write(event)
	return n, errors.Join(err, control.Flush())
}

func (h *Handler) forwardNotices(w http.ResponseWriter, r *http.Request) {
	events := &eventWriter{to: w}
	err := h.cluster.ForwardNotices(r.Context(), r.Header.Get("Last-Event-ID"), events)
	if events.hasBegun {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(eventTimeout)) // for the end of the answer
		return
	}
	if problem, is := errors.AsType[*client.Problem](err); is {
		writeProblem(w, *problem)
		return
	}
	writeProblem(w, unavailable(err))
}
