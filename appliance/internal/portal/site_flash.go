package portal

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/appliance/internal/portal/deviceapp"
)

// flash is the message of a page. It stands at its field, or else at the top.
type flash struct {
	Sentences []texts.Message
	Bad       bool
	Field     string // the id of the input that has caused it; empty: none has
}

// infoFlash takes the id of a text, and the name and value of each placeholder. An empty id says nothing.
func infoFlash(id string, namesAndValues ...any) flash {
	if id == "" {
		return flash{}
	}
	return flash{}.followedBy(id, namesAndValues...)
}

// errorFlash is infoFlash for something that has failed.
func errorFlash(id string, namesAndValues ...any) flash {
	return flash{Bad: true}.followedBy(id, namesAndValues...)
}

// followedBy adds a whole sentence.
func (f flash) followedBy(id string, namesAndValues ...any) flash {
	f.Sentences = append(slices.Clip(f.Sentences), texts.NewMessage(id, namesAndValues...))
	return f
}

// logAndExplainError logs why a call has failed, and returns plain words and a status for the person.
func (p *site) logAndExplainError(doing string, err error) (_ flash, status int) {
	id := findTextOfError(err)
	if id != "" && client.IsRejection(err) {
		p.Log.Info(doing, "refused", err)
		return errorFlash(id), http.StatusBadRequest
	}
	if !errors.Is(err, client.ErrOverloaded) || isFirstInMinute(&p.overloadLogMinute) {
		p.Log.Error(doing, "error", err)
	}
	return errorFlash(cmp.Or(id, "error.ours")), http.StatusServiceUnavailable
}

// isFirstInMinute is true once a minute, so that a flood doesn't fill the log.
func isFirstInMinute(lastMinute *atomic.Int64) bool {
	minute := time.Now().Unix() / 60
	return lastMinute.Swap(minute) != minute
}

// adviseNextCode corrects the message about a failed request that had a code. After an unknown outcome, the cluster may
// have spent that code, and would count it as wrong if it were typed again.
func adviseNextCode(said flash, err error) flash {
	if errors.Is(err, client.ErrUnknownOutcome) {
		return errorFlash("code.unknown-outcome")
	}
	return said
}

// findTextOfError returns the id of the text for a failed call; empty for an error that isn't for people.
func findTextOfError(err error) string {
	switch id := "problem." + wire.ProblemName(err); {
	case errors.Is(err, client.ErrUnknownOutcome):
		return "error.unknown-outcome"
	case errors.Is(err, client.ErrOverloaded):
		return "error.busy"
	case errors.Is(err, client.ErrUnproven):
		return "error.unproven"
	case errors.Is(err, client.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return "error.unavailable"
	case texts.Exists(id):
		return id
	}
	return ""
}

// explainRefusal says why a code wasn't accepted, or wasn't sent.
func explainRefusal(a *wire.Answer) flash {
	switch {
	case a.Outcome == wire.TooSoon && a.Entry == 0: // the cluster was restored a moment ago
		return errorFlash("code.not-yet").withRetryHint(a.RetryAt)
	case a.Outcome == wire.TooSoon:
		return errorFlash("code.too-soon").withRetryHint(a.RetryAt)
	case a.Outcome == wire.Limit:
		return errorFlash("code.limit")
	case a.Outcome == wire.Locked:
		return errorFlash("code.locked").withRetryHint(a.RetryAt)
	case a.Outcome == wire.Ended:
		return errorFlash("problem.ended")
	}
	return errorFlash("code.wrong")
}

// withRetryHint says how long to wait. It avoids times of day, because the reader may be in another time zone.
func (f flash) withRetryHint(at time.Time) flash {
	switch wait := max(time.Until(at), 0); {
	case at.IsZero():
		return f
	case wait < 2*time.Minute:
		return f.followedBy("retry.seconds", "count", int(wait/time.Second)+1)
	case wait < 2*time.Hour:
		return f.followedBy("retry.minutes", "count", int(wait/time.Minute)+1)
	default:
		return f.followedBy("retry.hours", "count", int(wait/time.Hour)+1)
	}
}

// explainPasswordRejection says why the directory doesn't take a new password.
func explainPasswordRejection(rejection directory.PasswordRejection) flash {
	return errorFlash("password.rejected." + string(rejection)).at("new")
}

// maxParagraphBytes is the length above which a message is set in paragraphs.
const maxParagraphBytes = 200

// sayInParagraphs translates a message. A long one gets a paragraph for each of its texts.
func sayInParagraphs(l texts.Language, sentences []texts.Message) (paragraphs []string) {
	if whole := l.Say(sentences...); len(whole) <= maxParagraphBytes {
		return []string{whole}
	}

	for _, sentence := range sentences {
		paragraphs = append(paragraphs, strings.Split(l.Say(sentence), "\n")...) // storeFlash joins them with that
	}
	return paragraphs
}

// flashCookie has the message for the page after a redirect.
const flashCookie = "said"

// storedFlash is a flash in its cookie, in the reader's language.
type storedFlash struct {
	Text  string
	Bad   bool
	Field string `json:",omitzero"`
}

func (stored storedFlash) restore() flash {
	return flash{Sentences: []texts.Message{texts.Verbatim(stored.Text)}, Bad: stored.Bad, Field: stored.Field}
}

// redirectHome redirects to the first page, which then shows the message.
func (p *site) redirectHome(w http.ResponseWriter, r *http.Request, said flash) {
	p.storeFlash(w, r, said)
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// storeFlash leaves a message for the next page that calls takeFlash.
func (p *site) storeFlash(w http.ResponseWriter, r *http.Request, said flash) {
	if len(said.Sentences) > 0 {
		stored := storedFlash{strings.Join(sayInParagraphs(p.languageOf(r), said.Sentences), "\n"), said.Bad, said.Field}
		p.setCookie(w, flashCookie, p.seal(flashCookie, time.Now().Add(time.Minute), stored), 0)
	}
}

// takeFlash returns the message that storeFlash has left in a cookie, and deletes the cookie.
func (p *site) takeFlash(w http.ResponseWriter, r *http.Request) flash {
	var stored storedFlash
	if !p.unseal(flashCookie, p.readCookie(r, flashCookie), &stored) {
		return flash{}
	}
	p.setCookie(w, flashCookie, "", 0)
	return stored.restore()
}

// explainToApp is a refusal that the app shows as it is.
func (p *site) explainToApp(r *http.Request, said flash) error {
	return &deviceapp.Refusal{Name: "explained", Values: map[string]string{"text": p.languageOf(r).Say(said.Sentences...)}}
}

func refuseUntil(problem string, at time.Time) error {
	return &deviceapp.Refusal{Name: problem, Values: map[string]string{"time": at.Add(time.Minute).Format(time.RFC3339)}}
}
