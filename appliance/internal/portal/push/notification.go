package push

import (
	"bytes"
	"encoding/json"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/naming"
	"strongroom.internal/appliance/internal/people/texts"
)

// notification is what a device shows. Whoever holds the locked phone can read it, so it names no account.
type notification struct {
	Title    string `json:"title"`
	Body     string `json:"body"`
	Navigate string `json:"navigate"`
	Lang     string `json:"lang"`
	Tag      string `json:"tag"` // a newer notification replaces one with the same tag, except in Safari
}

// isWorthRinging reports whether a notice needs the owner's decision. Browsers end a subscription whose pushes show nothing, so the end
// of a sign-in is never pushed.
func isWorthRinging(n wire.Notice) bool {
	needsDecision := n.Type == wire.NoticeSignInBegun || n.Type == wire.NoticeRecoveryStarted || n.Type == wire.NoticeRecoveryGranted
	return needsDecision && len(n.Data.Devices) > 0 && !IsCodeless(n.Data.Device)
}

// composeNotification returns the text of the push for a notice that is worth ringing. It has the declarative form of the Push API,
// which Safari shows without a script.
func composeNotification(n wire.Notice, l texts.Language, appURL string) []byte {
	shown := notification{Title: l.Text("push.sign-in.title"), Body: l.Text("push.sign-in.body"), Navigate: appURL, Tag: "sign-in", Lang: l.Tag}
	details := describeSignIn(n.Data, l)
	if n.Type != wire.NoticeSignInBegun {
		shown.Title, shown.Body, shown.Tag, details = l.Text("push.recovery.title"), l.Text("push.recovery.body"), "recovery", ""
	}
	shown.Title, shown.Body = cutLetters(shown.Title, maxTitle), cutLetters(shown.Body, maxSentence)
	if details != "" {
		shown.Body = details + "\n" + shown.Body
	}
	const declarative = 8030
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // otherwise a < takes six bytes
	_ = encoder.Encode(struct {
		WebPush      int          `json:"web_push"`
		Notification notification `json:"notification"`
	}{declarative, shown}) // it has only strings and a number
	return bytes.TrimSpace(text.Bytes())
}

// These limits, in letters, keep a push small enough for every service.
const maxTitle, maxSentence, maxDetail = 100, 120, 64

func cutLetters(text string, most int) string {
	letters := []rune(text)
	return string(letters[:min(len(letters), most)])
}

// describeSignIn lists what is known of the service, the browser and the place.
func describeSignIn(data wire.NoticeData, l texts.Language) string {
	details := []string{naming.TranslateService(data.Service, l)}
	if data.Device != nil && data.Device.Name != data.Service {
		details = append(details, naming.TranslateBrowser(data.Device.Name, l))
	}
	if data.Place != nil {
		details = append(details, data.Place.Label)
	}
	var known []string
	for _, detail := range details {
		if detail != "" {
			known = append(known, cutLetters(detail, maxDetail))
		}
	}
	return strings.Join(known, " · ")
}
