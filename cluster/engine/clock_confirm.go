package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"strongroom.internal/cluster/durable"
)

const (
	// clockFile is in the data directory after ConfirmClock, and the node answers in clockAnswerFile.
	clockFile       = "clock-is-right"
	clockAnswerFile = "clock-answer"
	// confirmedFor is how long a confirmation waits for its node to start, and how long that node tells the others.
	confirmedFor = 10 * time.Minute
)

// ConfirmClock makes the node of a data directory trust its clock, whether it runs or not. A person has compared that clock with
// another one. The nodes whose clocks agree with it follow.
func ConfirmClock(dataDir string, now time.Time) error {
	return durable.WriteFile(filepath.Join(dataDir, clockFile), []byte(formatClockConfirmation(now)), 0o600)
}

func formatClockConfirmation(t time.Time) string { return t.Format(time.RFC3339Nano) + "\n" }

// clockAnswer says what a confirmation has done.
type clockAnswer struct {
	To      string `json:"to"`      // the content of clockFile
	Refused bool   `json:"refused"` // the node didn't believe its clock before
	Problem string `json:"problem"` // why it still doesn't
}

// AwaitClock waits until the running node of a data directory has taken the confirmation of that time, and believes its clock.
// changed is false if it did so before. If ctx ends first, the error says what the node lacks.
func AwaitClock(ctx context.Context, dataDir string, confirmed time.Time) (changed bool, err error) {
	err = fmt.Errorf("the node hasn't answered: it may be waiting for its module. "+
		"Your confirmation of the time stays valid for %.0f minutes",
		confirmedFor.Minutes())
	for tick := time.Tick(watchClockEvery / 10); ; {
		var a clockAnswer
		raw, _ := os.ReadFile(filepath.Join(dataDir, clockAnswerFile)) // there is none at first
		if json.Unmarshal(raw, &a) == nil && a.To == formatClockConfirmation(confirmed) {
			if a.Problem == "" {
				return a.Refused, nil
			}
			err = errors.New(a.Problem)
		}
		select {
		case <-ctx.Done():
			return false, err
		case <-tick:
		}
	}
}

// clockConfirmation is what a node knows of clockFile.
type clockConfirmation struct {
	seen             string      // the file's content
	answer, answered clockAnswer // answer.To is empty when none is due
}

// consumeClockConfirmation reports whether there is a new confirmation of the wall clock. Each counts once. Otherwise a false
// time server could set the clocks back to the time of an old one.
func (r *Raft) consumeClockConfirmation() bool {
	c := &r.clock.confirmation
	raw, err := os.ReadFile(filepath.Join(r.cfg.DataDir, clockFile))
	if err != nil || string(raw) == c.seen {
		return false
	}
	c.seen = string(raw)
	if at, err := time.Parse(time.RFC3339+"\n", c.seen); err != nil || r.cfg.Clock().Sub(at).Abs() >= confirmedFor {
		return false
	}
	c.answer = clockAnswer{To: c.seen, Refused: r.checkClock() != nil}
	return true
}

// writeClockAnswer tells AwaitClock the result, until the clock is accepted or the confirmation expires.
func (r *Raft) writeClockAnswer() {
	c := &r.clock.confirmation
	if c.answer.To == "" || !r.clock.isRecentlyConfirmed() {
		return
	}
	c.answer.Problem = ""
	if _, heard := r.ClockOffset(); !heard {
		c.answer.Problem = "the node has taken the confirmation, but it reaches no majority: start the other nodes"
	} else if r.checkClock() != nil {
		c.answer.Problem = "the node has taken the confirmation, but most nodes have a different time: correct their clocks"
	}
	if c.answer != c.answered {
		raw, _ := json.Marshal(c.answer) // strings and a bool
		if err := durable.WriteFile(filepath.Join(r.cfg.DataDir, clockAnswerFile), raw, 0o600); err != nil {
			r.cfg.Logger.Warn("answering strongroom clock", "error", err)
		}
		c.answered = c.answer
	}
	if c.answer.Problem == "" {
		c.answer.To = ""
	}
}
