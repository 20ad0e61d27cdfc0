package portal

import (
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/mail"
	"strongroom.internal/appliance/internal/people/texts"
)

// composeNoticeMail writes the mail about a notice. The account is as it is now.
func (c Config) composeNoticeMail(n wire.Notice, a *wire.Account, to letters.Addressee) (_ mail.Message, wanted bool) {
	id := findMailOfNotice(n)
	if id == "" {
		return mail.Message{}, false
	}
	l, link := c.chooseLanguage(to.Language), letters.Link{Account: n.Data.Account, Token: n.Data.LinkToken}
	paragraphs := []string{l.Text(id+".body", "time", n.Data.ReadyAt) + "\n" + describeNotice(n, a, to.Login, l)}
	switch {
	case id == enrolmentMail:
		paragraphs = append(paragraphs, l.Text("mail.advice.enrolled"))
		paragraphs = append(paragraphs, letters.DescribeAfterEnrolment(l, to.Outlook)...)
	case n.Type == wire.NoticeSignInDenied, n.Type == wire.NoticeSignInWrongCodes:
		paragraphs = append(paragraphs, c.adviseNewPassword(l, "mail.advice.denied"), l.Text("history.warning.afterwards"))
	case n.Type == wire.NoticeSignInNotMe:
		paragraphs = append(paragraphs, c.adviseNewPassword(l, "mail.advice.not-me"), l.Text("history.warning.afterwards"))
	case n.Type == wire.NoticePasswordReset || n.Type == wire.NoticePasswordChanged: // the owner no longer knows the password
		paragraphs = append(paragraphs, l.Text("mail.advice.ask"))
	case n.Type == wire.NoticeRecoveryCancelled:
		paragraphs = append(paragraphs, c.adviseNewPassword(l, "note.recovery-stopped.body"))
	case n.Data.LinkToken.IsZero():
		paragraphs = append(paragraphs, c.adviseNewPassword(l, "mail.advice.change-password"))
	case n.Type == wire.NoticeProtectionOn:
		paragraphs = append(paragraphs, l.Text("mail.advice.ask"), l.Text("mail.advice.undo", "time", n.Data.ExpiresAt),
			link.ProtectionOff(c.URL))
	default:
		paragraphs = append(paragraphs, l.Text("mail.advice.stop"), link.VetoOf(c.URL, vetoEvents[id]))
	}
	paragraphs = append(paragraphs, l.Text("mail.my-account")+"\n"+c.URL+"/")
	return c.sender().ComposeMail(to, id+".subject", paragraphs...), true
}

// adviseNewPassword returns a text that asks for a new password, followed by the link to the form if the portal has one.
func (c Config) adviseNewPassword(l texts.Language, id string) string {
	if !c.ChangeExpiredPasswords {
		return l.Text(id)
	}
	return l.Text(id) + "\n\n" + l.Text("mail.new-password") + "\n" + c.URL + newPasswordPath
}
