package letters

import (
	"net/url"
	"strings"

	"strongroom.internal/api/wire"
)

// Link is the link of an invitation, a veto, or the end of protection. Its token is in the fragment, which browsers send to no server,
// neither in the request nor as Referer. Opening it changes nothing, so mail scanners do no harm: the person has to press
// a button.
type Link struct {
	Account string
	Token   wire.Secret
}

// SealedPrefix begins a token that the portal has sealed, and that the cluster doesn't take as it is.
const SealedPrefix = "sealed."

// IsSealed reports whether the link's token begins with SealedPrefix.
func (l Link) IsSealed() bool { return strings.HasPrefix(l.Token.Reveal(), SealedPrefix) }

// Invitation is the link on which the person enrols, at the portal with this URL.
func (l Link) Invitation(portal string) string { return l.pageURL(portal, "invitation") }

// Veto is the link that stops a reset, a removal or a recovery.
func (l Link) Veto(portal string) string { return l.pageURL(portal, "veto") }

// VetoOf is Veto with the kind of event that the link stops, so that its page can say so. The event has no other effect.
func (l Link) VetoOf(portal, event string) string {
	if event == "" {
		return l.Veto(portal)
	}
	return strings.Replace(l.Veto(portal), "&token=", "&event="+url.QueryEscape(event)+"&token=", 1)
}

// ProtectionOffPage is the path of the page behind [Link.ProtectionOff], without its slash.
const ProtectionOffPage = "protection-off"

// ProtectionOff is the link that turns two-factor protection off again.
func (l Link) ProtectionOff(portal string) string { return l.pageURL(portal, ProtectionOffPage) }

// pageURL puts the token last, because mail programs drop punctuation at the end of a link.
func (l Link) pageURL(portal, page string) string {
	return strings.TrimSuffix(portal, "/") + "/" + page + "#" + url.Values{"account": {l.Account}, "token": {l.Token.Reveal()}}.Encode()
}

// ParseLink reads a link that may have been broken into lines, put into brackets, copied with the end of its sentence, or
// rewritten by a mail filter.
func ParseLink(text string) (Link, bool) {
	_, fragment, _ := strings.Cut(restoreLink(strings.Trim(strings.Join(strings.Fields(text), ""), `<>()[]"'.,;`)), "#")
	fields, err := url.ParseQuery(fragment)
	account, token := fields.Get("account"), fields.Get("token")
	l := Link{account, wire.NewSecret(token)}
	isShort := len(account) <= 128 && (len(token) <= 64 || l.IsSealed() && len(token) <= 512)
	return l, err == nil && account != "" && token != "" && isShort
}
