package portal

import (
	"net/http"
	"slices"

	"strongroom.internal/api/wire"
)

// A way is a section of a step's page, with one method's heading, field, button and errors. The page has all ways, and
// shows one at a time. The choice decides only what is shown, never what counts.
const (
	wayPasskey = "passkey"
	wayCode    = "code"   // of a trusted device or an authenticator app
	wayPhone   = "phone"  // have a code sent, if there is no passkey and no other source of codes
	waySent    = "sent"   // the code of an SMS or a call
	wayBackup  = "backup" // a backup code, or a code of a temporary pass
)

// findWayOfForm returns the way whose form the request has; empty for any other request.
func findWayOfForm(r *http.Request) string {
	switch {
	case r.URL.Path == "/step/passkey":
		return wayPasskey
	case r.URL.Path == "/step/send":
		return waySent
	case r.URL.Path != "/step/code":
		return ""
	case r.PostForm.Has("backup") && r.PostForm.Get("code") == "":
		return wayBackup
	case r.PostForm.Get("way") == waySent:
		return waySent
	}
	return wayCode
}

// listWays returns the ways of the page, the preferred one first.
func (page stepPage) listWays() (ways []string) {
	if page.Key != nil {
		ways = append(ways, wayPasskey)
	}
	if page.NoCodes {
		return ways
	}

	// Even a refused sending leads to the field, because an earlier code may be on the phone.
	switch {
	case len(page.Phones) == 0:
	case page.hasAskedForCode():
		ways = append(ways, waySent)
	case !page.hasCodeWithoutSending() && page.Key == nil:
		ways = append(ways, wayPhone, waySent)
	}

	if page.hasCodeWithoutSending() {
		ways = append(ways, wayCode)
	}
	if !page.NoBackup {
		ways = append(ways, wayBackup)
	}
	return ways
}

func (page stepPage) hasAskedForCode() bool { return page.Channel != "" || page.Way == waySent }

// IsListed reports whether "Other ways to sign in" has a way. The field for a sent code isn't there before one is asked for.
func (page stepPage) IsListed(way string) bool { return way != waySent || page.hasAskedForCode() }

// chooseFirstWay returns the way to show before the user has tried one.
func (page stepPage) chooseFirstWay() string {
	switch {
	case page.Pass && page.Key == nil && page.HasWay(wayBackup): // a pass is for a phone that isn't at hand
		return wayBackup
	case len(page.Ways) == 0:
		return ""
	}
	return page.Ways[0]
}

// HasWay reports whether the page has a way.
func (page stepPage) HasWay(way string) bool { return slices.Contains(page.Ways, way) }

// IsOnDevice reports whether a trusted device shows the sign-in: by a push notification, or when its app is opened.
func (page stepPage) IsOnDevice() bool {
	isListed := page.DeviceCodes && page.Unreachable
	return !page.NoCodes && (page.Devices || isListed)
}

// FindHeading returns the id of a way's heading.
func (page stepPage) FindHeading(way string) string {
	switch {
	case way == wayPasskey && page.Title != "":
		return page.Title
	case way == wayPasskey:
		return "step.title.passkey"
	case way == wayPhone:
		return "step.title.phone"
	case way == waySent:
		return "step.title.sent"
	case way == wayBackup && page.Pass:
		return "step.title.pass"
	case way == wayBackup:
		return "step.title.backup"
	}
	return "step.title.code"
}

// sending is a button that has a code sent.
type sending struct {
	wire.PhoneChoice
	Channel string
}

// ListSendings returns each allowed pair of a phone and a channel. The preferred one is first: the last that was used,
// or else an SMS to the first phone.
func (page stepPage) ListSendings() (all []sending) {
	if page.NoCodes {
		return nil
	}

	for _, phone := range page.Phones {
		if !page.NoTexts {
			all = append(all, sending{phone, wire.ChannelText})
		}
		if !page.NoCalls {
			all = append(all, sending{phone, wire.ChannelVoice})
		}
	}

	if last := slices.IndexFunc(all, page.IsLastSending); last > 0 {
		all = slices.Concat(all[last:last+1], all[:last], all[last+1:])
	}
	return all
}

// IsLastSending reports whether the last code went this way.
func (page stepPage) IsLastSending(s sending) bool {
	isSamePhone := s.ID == page.SentTo || len(page.Phones) == 1
	return isSamePhone && s.Channel == page.Channel
}

// explainCodeRefusal says why a way's code wasn't accepted, and what to do.
func (o offeredMethods) explainCodeRefusal(a *wire.Answer, way string) flash {
	isWrong := a.Outcome == wire.Wrong || a.Outcome == wire.Spent || a.Outcome == wire.Expired
	isBlocked := a.Outcome == wire.Locked || a.Outcome == wire.Limit

	switch {
	case isWrong && way == waySent:
		return errorFlash("code.wrong-sent")
	case isWrong && way == wayBackup:
		return errorFlash("code.wrong-backup")
	case isWrong:
		return errorFlash("code.wrong-or-used")
	case isBlocked && way != wayBackup && !o.NoBackup:
		return explainRefusal(a).followedBy("code.backup-works")
	}
	return explainRefusal(a)
}

// explainMalformedCode says what a way's field takes.
func explainMalformedCode(way string) flash {
	if way == wayBackup {
		return errorFlash("code.not-a-backup-code")
	}
	return errorFlash("code.not-a-code")
}
