package portal

import (
	"strconv"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/naming"
	"strongroom.internal/appliance/internal/people/texts"
)

// describeNotice returns the lines of a mail that say when something happened, and to which credential or sign-in.
func describeNotice(n wire.Notice, a *wire.Account, login string, l texts.Language) string {
	lines := []string{l.Text("mail.time", "time", n.Timestamp)}
	add := func(id, value string) {
		if value != "" {
			lines = append(lines, l.Text(id, "name", value))
		}
	}

	credential := labelCredentialOfNotice(n.Data, a, login, l)
	switch {
	case isSignInWarning(n):
		if n.Data.Service != "" {
			add("mail.fact.service", strconv.Quote(naming.TranslateService(n.Data.Service, l)))
		}
		if from := n.Data.Device; from != nil && from.Name != n.Data.Service { // RADIUS and PAM put the service there
			add("mail.fact.browser", naming.QuoteForMail(naming.TranslateBrowser(from.Name, l)))
		}
		if place := n.Data.Place; place != nil && place.Label != "" {
			add("mail.fact.place", strconv.Quote(place.Label))
		}
		add("mail.fact.answered-on", credential)
	case mailsByKind[n.Type] != "", n.Type == wire.NoticePasswordReset:
		add("mail.fact.credential", credential)
	}
	return strings.Join(lines, "\n")
}

// labelCredentialOfNotice names a notice's credential as "My account" does. It is empty for a kind of which an
// account has only one.
func labelCredentialOfNotice(n wire.NoticeData, a *wire.Account, login string, l texts.Language) string {
	if naming.ShortenID(n.Credential) == "" {
		return ""
	}

	if findCredential(a, n.Credential) == nil { // it is removed, so only the notice describes it
		removed := wire.Credential{ID: n.Credential, Kind: n.Kind, Name: n.Name}
		if n.Kind == wire.KindDevice {
			removed.Device = n.Device
		}
		if n.Masked != "" {
			removed.Phone = &wire.Phone{Masked: n.Masked}
		}
		a = &wire.Account{Account: a.Account, Credentials: []wire.Credential{removed}}
	}
	return naming.FindCredential(naming.ListCredentials(a, login, l), n.Credential).LabelForMail()
}
