package push

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"strongroom.internal/cluster/text"
)

// result says how a push has ended.
type result struct {
	outcome    outcome
	err        error // nil if it was sent; it never has the endpoint
	service    string
	retryAfter time.Duration
}

// outcome is a value of the metric's label.
type outcome string

const (
	outcomeSent        outcome = "sent"        // the push service has taken it
	outcomeGone        outcome = "gone"        // the subscription has ended, and is deleted
	outcomeBusy        outcome = "busy"        // the push service has throttled or failed until the end
	outcomeUnreachable outcome = "unreachable" // it hasn't answered
	outcomeRefused     outcome = "refused"     // by the push service, or by the list of hosts
	outcomeUnreadable  outcome = "unreadable"  // the subscription is sealed for another key
	outcomeDropped     outcome = "dropped"     // the cluster hasn't answered, or too many pushes were under way
)

var outcomes = []outcome{outcomeSent, outcomeGone, outcomeBusy, outcomeUnreachable, outcomeRefused, outcomeUnreadable, outcomeDropped}

func (r result) isTemporary() bool {
	return r.outcome == outcomeBusy || r.outcome == outcomeUnreachable
}

// maxAnswer bounds what is read of a push service's answer, in bytes.
const maxAnswer = 4 << 10

// judgeAnswer reads the answer of a push service.
func judgeAnswer(status int, header http.Header, body []byte, now time.Time) result {
	if status >= 200 && status < 300 {
		return result{outcome: outcomeSent}
	}
	err := fmt.Errorf("the push service answers %d %s%s", status, http.StatusText(status), findReason(body))
	switch {
	case status == http.StatusNotFound, status == http.StatusGone:
		return result{outcome: outcomeGone, err: err}
	case status == http.StatusTooManyRequests, status == http.StatusNotAcceptable, status >= 500: // Microsoft throttles with 406
		return result{outcome: outcomeBusy, err: err, retryAfter: parseRetryAfter(header.Get("Retry-After"), now)}
	}
	return result{outcome: outcomeRefused, err: err}
}

var reasonPattern = text.NewPattern(`^[A-Za-z]{1,40}$`)

// findReason returns Apple's reason or Mozilla's errno. It takes no free text, because that may quote the endpoint.
func findReason(body []byte) string {
	var answer struct {
		Reason string `json:"reason"`
		Errno  int    `json:"errno"`
	}
	_ = json.Unmarshal(body, &answer)
	switch {
	case reasonPattern.MatchString(answer.Reason):
		return " (" + answer.Reason + ")"
	case answer.Errno != 0:
		return fmt.Sprintf(" (errno %d)", answer.Errno)
	}
	return ""
}

// parseRetryAfter reads seconds or a date (RFC 9110, Section 10.2.3). It returns zero for anything else.
func parseRetryAfter(text string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(text); err == nil {
		return max(0, at.Sub(now))
	}
	return 0
}
