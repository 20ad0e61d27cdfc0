package sms

import (
	"strings"
	"testing"
	"unicode/utf8"

	"strongroom.internal/api"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/texts"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// gsmAlphabet is the default alphabet of 3GPP TS 23.038, without the extension, whose letters count twice.
const gsmAlphabet = "@£$¥èéùìòÇ\nØø\rÅåΔ_ΦΓΛΩΠΨΣΘΞÆæßÉ !\"#¤%&'()*+,-./0123456789:;<=>?¡" +
	"ABCDEFGHIJKLMNOPQRSTUVWXYZÄÖÑÜ§¿abcdefghijklmnopqrstuvwxyzäöñüà"

const vetoToken = "abcdefghijklmnopqrstuvwxyz234567"

// messageOfNode returns what a node posts for a notice.
func messageOfNode(t *testing.T, n account.Notice, secret string) wire.MessageData {
	t.Helper()
	body, err := api.NoticeBody(node.Notice{Notice: n, Secret: hsm.NewSecret([]byte(secret)), CodeDomain: "2fa.acme-industries.example"})
	var m wire.Message
	if err != nil || wire.Unmarshal(body, &m) != nil {
		t.Fatalf("%s: %v", body, err)
	}
	return m.Data
}

// listMessagesOfNodes returns one message for each text that nodes have.
func listMessagesOfNodes(t *testing.T) (all []wire.MessageData) {
	for _, n := range []account.Notice{{SignIn: "s"}, {Recovery: "r"}, {}} {
		n.Kind = account.NoticeSend
		all = append(all, messageOfNode(t, n, code))
	}
	for about := account.InvalidNotice; about < 255; about++ {
		for _, n := range []account.Notice{{}, {Masked: "•••• •• 67", Credential: "c"}} {
			n.Kind, n.About, n.Ready = account.NoticeTell, about, 1
			m := messageOfNode(t, n, vetoToken)
			if hasOwnText := !strings.HasPrefix(m.Text.Reveal(), "The recovery of your account was stopped."); hasOwnText || m.About == wire.NoticeRecoveryCancelled {
				all = append(all, m)
			}
		}
	}
	return all
}

func TestEachTextOfTheNodesIsTranslatedInTheGSMAlphabet(t *testing.T) {
	for _, m := range listMessagesOfNodes(t) {
		ours := strings.Replace(composeText(m, texts.English()), texts.English().FormatTime("format.sms", m.Parts.ReadyAt.Local()), "TIME", 1)
		if nodes := strings.Replace(m.Text.Reveal(), m.Parts.ReadyAt.UTC().Format("2 January 2006, 15:04 MST"), "TIME", 1); ours != nodes {
			t.Errorf("the English text is\n%s\nand that of the nodes\n%s", ours, nodes)
		}
		for _, tag := range []string{"en", "de", "fr", "es"} {
			m.Language = tag
			translated := Languages{}.translate(m, "")
			text, end := strings.ReplaceAll(translated.Text.Reveal(), "•", "*"), " "+vetoToken
			if m.About == "" {
				end = "\n\n@2fa.acme-industries.example #" + code
			}
			switch {
			case translated.Language != tag || (translated.Text.Reveal() == m.Text.Reveal()) != (tag == "en"):
				t.Errorf("%s is not in %s", text, tag)
			case !strings.HasSuffix(text, end) || strings.Contains(text, "{"):
				t.Errorf("%s doesn't end with %q, or has a placeholder", text, end)
			case strings.ContainsFunc(text, func(r rune) bool { return !strings.ContainsRune(gsmAlphabet, r) }):
				t.Errorf("%s has a letter outside the GSM alphabet", text)
			case m.About == "" && utf8.RuneCountInString(text) > 160:
				t.Errorf("%s takes two messages", text)
			}
		}
	}
}

func TestLanguageIsThatOfThePageThenOfTheCountryThenTheDefault(t *testing.T) {
	catalog, _ := texts.Settings{Default: "es"}.Load()
	languages := Languages{Texts: catalog, ByCountry: map[string]string{"AT": "de"}}
	for _, x := range []struct{ page, country, want string }{{"fr", "AT", "fr"}, {"it", "AT", "de"}, {"", "AT", "de"}, {"", "US", "es"}} {
		m := messageOfNode(t, account.Notice{Kind: account.NoticeSend, Language: x.page}, code)
		if got := languages.translate(m, x.country).Language; got != x.want {
			t.Errorf("%+v: %s", x, got)
		}
	}
	for what, m := range map[string]wire.MessageData{
		"a message without parts": {Text: wire.NewSecret("as it is")},
		"a later node":            {Text: wire.NewSecret("as it is"), About: "something.new", Parts: &wire.MessageParts{}},
	} {
		if got := languages.translate(m, "AT").Text.Reveal(); got != "as it is" {
			t.Errorf("the text of %s becomes %q", what, got)
		}
	}
	if problems := (Languages{ByCountry: map[string]string{"AT": "de", "IT": "it", "de": "de"}}).CheckCountries(); len(problems) != 2 {
		t.Errorf("the problems are %v", problems)
	}
}

func TestCallNamesItsLanguageToTheProvider(t *testing.T) {
	m := messageOfNode(t, account.Notice{Kind: account.NoticeSend, Voice: true, Language: "de"}, code)
	p := &Provider{Requests: map[string]Request{wire.ChannelVoice: {URL: "https://calls.example/?to={to}&voice={language}&say={text}"}}}
	r, err := p.buildRequest(Languages{Company: "ACME"}.translate(m, ""))
	if err != nil {
		t.Fatal(err)
	}
	if q := r.URL.Query(); q.Get("voice") != "de-DE" || q.Get("say") != "ACME: Ihr Code lautet 3 9 2 8 8 6." {
		t.Errorf("the provider gets %v", q)
	}
}
