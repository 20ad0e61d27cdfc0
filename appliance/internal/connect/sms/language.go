package sms

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/text/language"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/texts"
)

// Languages say in which language, and in whose name, a phone is told.
type Languages struct {
	Texts     *texts.Catalog    // nil: the built-in languages
	ByCountry map[string]string // language tags, by ISO 3166 code
	Company   string            // begins each message; may be empty
}

// CheckCountries says what is wrong with ByCountry.
func (l Languages) CheckCountries() (problems []error) {
	for _, country := range slices.Sorted(maps.Keys(l.ByCountry)) {
		if country == "*" || (Countries{country}).Check() != nil {
			problems = append(problems, fmt.Errorf("%q is not an ISO 3166 code in capitals, such as CH", country))
		} else if _, isOffered := l.Texts.Match(l.ByCountry[country]); !isOffered {
			problems = append(problems, fmt.Errorf("%s: the language %q is not offered; see languages and texts_dir", country, l.ByCountry[country]))
		}
	}
	return problems
}

// translate returns a message with its text in the language in which the code was asked for, or else in that of the number's country,
// or else in the default one. Its field Language is that of the text.
func (l Languages) translate(m wire.MessageData, country string) wire.MessageData {
	text, chosen := translateText(m, l.Texts.Choose(m.Language, l.ByCountry[country]))
	if l.Company != "" {
		text = chosen.Text("sms.sender", "company", l.Company) + " " + text
	}
	m.Text, m.Language = wire.NewSecret(text), chosen.Tag
	return m
}

// translateText returns the text of a message in the wanted language, and the language that it used.
// It falls back to the node's English, because a node of the next release can have a new notice.
// For English it keeps the node's date format, which programs may read.
func translateText(m wire.MessageData, wanted texts.Language) (string, texts.Language) {
	switch english := texts.English(); {
	case m.Channel == wire.ChannelVoice:
		return wanted.Text("sms.call", "digits", m.Digits.Reveal()), wanted
	case m.Parts == nil || !texts.Exists(findTextOfMessage(m)) || composeText(m, wanted) == composeText(m, english):
		return m.Text.Reveal(), english
	}
	return composeText(m, wanted), wanted
}

// findTextOfMessage returns the id of the text for a message that has parts.
func findTextOfMessage(m wire.MessageData) string {
	switch {
	case m.About == "":
		return "sms.code." + m.Parts.CodeFor
	case m.About == wire.NoticeCredentialRemoved && m.Parts.Masked == "":
		return "sms.this-phone-removed"
	case m.About == wire.NoticeSuspensionStarted && m.Parts.Credential != "":
		return "sms.credential-suspended"
	}
	return "sms.notice." + m.About
}

// composeText builds an SMS from its parts.
// The text ends with the line that binds a code to its domain, or with a veto token.
func composeText(m wire.MessageData, l texts.Language) string {
	parts := m.Parts
	readyAt := l.FormatTime("format.sms", parts.ReadyAt.Local())
	text := l.Text(findTextOfMessage(m), "code", parts.Code.Reveal(), "number", parts.Masked, "time", readyAt)
	if !parts.VetoToken.IsZero() {
		text += " " + l.Text("sms.veto") + " " + parts.VetoToken.Reveal()
	}
	if parts.CodeDomain != "" {
		text += "\n\n@" + parts.CodeDomain + " #" + parts.Code.Reveal()
	}
	return text
}

// addLikelyRegion returns de-DE for de, as the voices of providers are named.
func addLikelyRegion(tag string) string {
	if strings.Contains(tag, "-") {
		return tag
	}
	region, _ := language.Make(tag).Region()
	return tag + "-" + region.String()
}
