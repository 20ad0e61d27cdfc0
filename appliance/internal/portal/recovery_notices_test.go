package portal

import (
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/letters"
)

// vetoLinkPattern demands the event, because the page can't say otherwise what it stops.
var vetoLinkPattern = regexp.MustCompile(`\nhttps://2fa.example/veto#account=ann%E2%80%AE&event=\w+&token=t0ken\n`)

func TestNoticesAreMailedWithTheirVeto(t *testing.T) {
	c, token := Config{URL: "https://2fa.example", Company: "ACME", Help: "Hal"}, wire.NewSecret("t0ken")
	for _, x := range []struct {
		notice, kind string
		token        wire.Secret
		subject      string // empty: no mail
	}{
		{wire.NoticeResetStarted, "", token, "was reset"},
		{wire.NoticeResetStarted, "", wire.Secret{}, "was reset"}, // it is over
		{wire.NoticeRemovalStarted, "", token, "wants to remove"},
		{wire.NoticeRecoveryStarted, "", token, "is recovering"},
		{wire.NoticeRecoveryShortened, "", token, "is recovering"},
		{wire.NoticeCredentialAdded, wire.KindPhone, wire.Secret{}, "a phone number was added"},
		{wire.NoticeCredentialRemoved, "a later kind", wire.Secret{}, "a second factor was removed"},
		{wire.NoticeCredentialUsed, wire.KindBackupCodes, wire.Secret{}, "a backup code was used"},
		{wire.NoticeCredentialAdded, wire.KindPasskey, wire.Secret{}, "a passkey was added"},
		{wire.NoticeCredentialLost, wire.KindPasskey, wire.Secret{}, "a passkey was reported lost"},
		{wire.NoticeCredentialCopied, wire.KindPasskey, wire.Secret{}, "a passkey may have been copied"},
		{wire.NoticeKeysOnlyOn, "", wire.Secret{}, "only passkeys"},
		{wire.NoticeKeysOnlyOff, "", wire.Secret{}, "codes sign you in again"},
		{wire.NoticeCredentialCopied, wire.KindBrowser, wire.Secret{}, ""},
		{wire.NoticeCredentialAdded, wire.KindBrowser, wire.Secret{}, ""},
		{wire.NoticeSignInDenied, "", wire.Secret{}, "was not allowed"},
		{wire.NoticeSignInNotMe, "", wire.Secret{}, "may know your password"},
		{wire.NoticeSignInBegun, "", wire.Secret{}, ""},
		{wire.NoticeSignInAccepted, "", wire.Secret{}, ""},
		{wire.NoticeProtectionOff, "", wire.Secret{}, "protection is off"},
		{wire.NoticePasswordReset, "", wire.Secret{}, "password was reset"},
	} {
		m, wanted := c.composeNoticeMail(wire.Notice{Type: x.notice, Data: wire.NoticeData{
			Account: "ann\u202e", Credential: "k1", Kind: x.kind, Name: "see https://evil.example", LinkToken: x.token,
		}}, &wire.Account{}, letters.Addressee{Login: "ann\u202e"})
		veto := vetoLinkPattern.MatchString(m.Body)
		if wanted != (x.subject != "") || wanted && (!strings.Contains(m.Subject, x.subject) || veto == x.token.IsZero() ||
			strings.Contains(m.Body, "evil") || strings.Contains(m.Body, "\u202e")) {
			t.Errorf("%s of %q gives %v, %+v", x.notice, x.kind, wanted, m)
		}
	}
}

func TestMailsThatAskForANewPasswordLinkToItsForm(t *testing.T) {
	for _, notice := range []string{wire.NoticeSignInDenied, wire.NoticeSignInNotMe, wire.NoticeCredentialAdded} {
		for _, hasForm := range []bool{true, false} {
			c := Config{URL: "https://2fa.example", ChangeExpiredPasswords: hasForm}
			m, _ := c.composeNoticeMail(wire.Notice{Type: notice}, &wire.Account{}, letters.Addressee{Login: "ann"})
			if strings.Contains(m.Body, "\nhttps://2fa.example/new-password\n") != hasForm {
				t.Errorf("with change_expired_passwords = %t, the mail for %s is:\n%s", hasForm, notice, m.Body)
			}
		}
	}
}

func TestProtectionIsMailedWithItsOwnLink(t *testing.T) {
	c := Config{URL: "https://2fa.example", Company: "ACME", Help: "Hal"}
	n := wire.Notice{Type: wire.NoticeProtectionOn, Data: wire.NoticeData{Account: "ann", LinkToken: wire.NewSecret("t0ken")}}
	m, wanted := c.composeNoticeMail(n, &wire.Account{}, letters.Addressee{Login: "ann"})
	if !wanted || !strings.Contains(m.Body, "\nhttps://2fa.example/protection-off#account=ann&token=t0ken\n") || strings.Contains(m.Body, "/veto") {
		t.Errorf("%v, %+v", wanted, m)
	}
}

// The portal asks the cluster not to send these. If one gets a mail, it must stop asking.
func TestProgressOfASignInIsNeverMailed(t *testing.T) {
	for _, kind := range []string{
		wire.NoticeSignInBegun, wire.NoticeSignInAllowed, wire.NoticeSignInAccepted, wire.NoticeSignInCancelled,
	} {
		if mail := findMailOfNotice(wire.Notice{Type: kind}); mail != "" {
			t.Errorf("%s has the mail %s", kind, mail)
		}
	}
}
