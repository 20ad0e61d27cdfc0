package demo

import (
	"crypto/rand"
	"crypto/subtle"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/api/wire"
)

// The text messages and calls to the person's phone, and the service's mail.

type shownMessage struct {
	ID       int
	At       time.Time
	To       string
	Voice    bool
	Ringing  bool
	Spoken   []string // digits
	Lines    []string
	Autofill string // the last line, that binds the code to a domain
	Mail     *mail  // then the rest is empty
}

func (s *Site) messagesPage(w http.ResponseWriter, r *http.Request, h *home) {
	var list []shownMessage
	now := h.snapshot()
	for _, m := range now.messages {
		list = append(list, formatMessage(m, time.Now()))
	}
	for _, m := range now.mails {
		list = append(list, shownMessage{At: m.At, To: h.person.Account, Mail: &m})
	}
	slices.SortStableFunc(list, func(a, b shownMessage) int { return b.At.Compare(a.At) })
	s.renderPage(w, r, http.StatusOK, view{
		Title: "Messages, calls and mail", Page: "messages", Pane: paneMessages, Refresh: 5, Data: list,
	})
}

const ringDuration = 2 * time.Minute

func formatMessage(m message, now time.Time) shownMessage {
	x := shownMessage{ID: m.id, At: m.at, To: m.To.Reveal(), Voice: m.Channel == wire.ChannelVoice}
	if x.Voice {
		x.Ringing = !m.answered && now.Sub(m.at) < ringDuration
		if m.answered {
			x.Spoken = strings.Fields(m.Digits.Reveal())
		}
		return x
	}
	x.Lines = strings.Split(strings.TrimSpace(m.Text.Reveal()), "\n")
	// WICG, "Origin-bound one-time codes delivered via SMS": the last line is "@" domain " #" code.
	if last := x.Lines[len(x.Lines)-1]; len(x.Lines) > 1 && strings.HasPrefix(last, "@") && strings.Contains(last, " #") {
		x.Autofill, x.Lines = last, x.Lines[:len(x.Lines)-1]
	}
	return x
}

func (s *Site) answerCall(_ http.ResponseWriter, r *http.Request, h *home) flash {
	h.update(func(x *state) {
		x.messages = slices.Clone(x.messages)
		for i := range x.messages {
			m := &x.messages[i]
			m.answered = m.answered || strconv.Itoa(m.id) == r.PostFormValue("id")
		}
	})
	return flash{}
}

// awaitTextedCode waits for the text message with the code that confirms a phone; empty: it didn't come.
func (h *home) awaitTextedCode(phone string, done <-chan struct{}) (code string) {
	changes, end, ok := h.watchPanes()
	if !ok {
		return ""
	}
	defer end()
	for {
		for _, m := range slices.Backward(h.snapshot().messages) {
			if code := textCode.FindString(m.Text.Reveal()); m.Phone == phone && code != "" {
				return code
			}
		}
		select {
		case <-changes:
		case <-done:
			return ""
		}
	}
}

// mail is a mail of the service to the person. Mails are kept with the home, because their links work for weeks.
type mail struct {
	Off bool      `json:"off,omitempty"` // protection was turned off, otherwise on
	At  time.Time `json:"at"`
	// Token is in the link that turns protection off again; empty: nothing does. In the mail about a recovery, it is in
	// the link that is evidence.
	Token    string    `json:"token,omitempty"`
	Until    time.Time `json:"until,omitzero"`
	Recovery string    `json:"recovery,omitempty"` // the recovery that was started
	// Stop is in the link that stops a recovery or a deletion.
	Stop string `json:"stop,omitempty"`
}

// addMailForNotice writes to the person about protection, a deletion or a recovery. The link in the mail about a recovery has a token
// of this service. A notice can come twice, the mail comes once.
func (h *home) addMailForNotice(n wire.Notice) (changed bool) {
	m := mail{
		Off: n.Type == wire.NoticeProtectionOff, At: n.Timestamp, Token: n.Data.LinkToken.Reveal(), Until: n.Data.ExpiresAt,
	}
	switch n.Type {
	case wire.NoticeProtectionOn, wire.NoticeProtectionOff:
	case wire.NoticeRecoveryStarted:
		m.Recovery, m.Token, m.Stop, m.Until = n.Data.Recovery, rand.Text(), m.Token, n.Data.ReadyAt
	case wire.NoticeRemovalStarted:
		m.Token, m.Stop, m.Until = "", m.Token, n.Data.ReadyAt
	default:
		return false
	}
	h.update(func(x *state) {
		changed = !slices.ContainsFunc(x.mails, func(old mail) bool {
			return old.Off == m.Off && old.Recovery == m.Recovery && old.Stop == m.Stop && old.At.Equal(m.At)
		})
		if changed {
			x.mails = appendCapped(x.mails, m, maxMails)
		}
	})
	return changed
}

// findRecoveryByToken returns the recovery for which the mailed link with this token is evidence, or "".
func (h *home) findRecoveryByToken(token string) (id string) {
	for _, m := range h.snapshot().mails {
		if m.Recovery != "" && subtle.ConstantTimeCompare([]byte(m.Token), []byte(token)) == 1 {
			id = m.Recovery
		}
	}
	return id
}
