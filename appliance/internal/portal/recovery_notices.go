package portal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/ratelimit"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/mail"
	"strongroom.internal/appliance/internal/people/texts"
)

// notices receives the cluster's notices, and mails them to the owners of the accounts.
type notices struct {
	*site
	people *people
	rules  *accessRules

	Directory     *directory.Directory
	Mail          *mail.Server
	WebhookSecret wire.Secret

	denialMails *ratelimit.Limiter

	composeNoticeMail func(wire.Notice, *wire.Account, letters.Addressee) (_ mail.Message, wanted bool)
}

// addNoticeRoutes adds the receiver of the tenant's front-end webhook, which mails the owners of accounts.
func (p *notices) addNoticeRoutes() error {
	if p.WebhookSecret.IsZero() {
		return nil
	}
	receiver, err := client.NewWebhookHandler(p.WebhookSecret, p.mailNotice)
	if err != nil {
		return fmt.Errorf("webhook_secret_file: %w, as `strongroom webhook set` prints it", err)
	}

	p.mux.HandleFunc("POST /notices", func(w http.ResponseWriter, r *http.Request) {
		// No mail is about the progress of a sign-in, and each such notice would cost the leader's TPM as much as a code.
		w.Header().Set("Strongroom-Skip", "sign-in-progress")
		receiver.ServeHTTP(w, r)
	})
	return nil
}

// mailNotice mails the owner about a notice. It returns an error if the cluster should send the notice again.
func (p *notices) mailNotice(ctx context.Context, body []byte) error {
	var n wire.Notice
	if err := wire.Unmarshal(body, &n); err != nil {
		p.Log.Error("a notice can't be read; is this the webhook of the front-end?")
		return nil
	}
	if findMailOfNotice(n) == "" {
		return nil
	}
	if !isSignInWarning(n) {
		return p.mailOwner(ctx, n, string(body))
	}

	limit := ratelimit.Bucket{Key: [4]string{n.Type, n.Data.Account}, Burst: 1, Interval: denialMailPause}
	if !p.denialMails.Charge(limit) {
		p.Log.Info("not mailed: the owner had such a mail within the hour",
			"account", p.people.findLogin(ctx, n.Data.Account), "notice", n.Type)
		return nil
	}
	err := p.mailOwner(ctx, n, string(body))
	if err != nil {
		p.denialMails.Refund(limit)
	}
	return err
}

// denialMailPause is the least time between two mails to an account about the same kind of warning. Otherwise,
// somebody who keeps trying a stolen password would fill the owner's mailbox.
const denialMailPause = time.Hour

func isSignInWarning(n wire.Notice) bool {
	return n.Type == wire.NoticeSignInDenied || n.Type == wire.NoticeSignInNotMe || n.Type == wire.NoticeSignInWrongCodes
}

// mailOwner sends a notice's mail. Its errors are those of mailNotice. The key is that of mail.Message.
func (p *notices) mailOwner(ctx context.Context, n wire.Notice, key string) error {
	ctx = context.WithoutCancel(ctx) // a slow server gets its time: the node's next try waits for this one, and sends no second mail
	owner, a, err := p.findAddressee(ctx, n.Data.Account)
	login := cmp.Or(owner.Login, n.Data.Account)
	if err == nil {
		to := letters.Addressee{Login: login, Language: owner.Language}
		if findMailOfNotice(n) == enrolmentMail {
			to.Outlook = p.rules.readOutlookAfterEnrolment(ctx, n.Data.Account)
		}
		m, _ := p.composeNoticeMail(n, a, to)
		m.To, m.Key = owner.Address, key
		err = p.Mail.Send(ctx, m)
	}
	log := p.Log.With("account", login, "notice", n.Type)
	_, noAddress := errors.AsType[directory.Refusal](err)
	rejection, rejected := errors.AsType[mail.Rejection](err)
	switch {
	case err == nil:
		log.Info("mailed")
	case noAddress, rejected && !rejection.Temporary && n.Data.LinkToken.IsZero(): // a veto is worth more tries, while its link works
		log.Warn("the owner can't be mailed", "error", err)
		return nil
	default:
		log.Error("the owner isn't mailed yet; the cluster will try again", "error", err)
		if rejected { // only this mailbox is at fault
			return client.ErrPostponed
		}
	}
	return err
}

// findAddressee finds the owner of an account by their id. Somebody else may have the account's name by now.
func (p *notices) findAddressee(ctx context.Context, account string) (directory.Person, *wire.Account, error) {
	reading, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	a, err := p.Cluster.GetAccount(reading, account)
	if wire.ProblemName(err) == "not-found" {
		a, err = &wire.Account{Account: account}, nil
	}
	if err != nil {
		return directory.Person{}, nil, err
	}

	owner, err := p.Directory.FindAddressee(ctx, a)
	return owner, a, err
}

// mailsByNotice has the ids of the texts ID.subject and ID.body. Of sign-ins, it has only warnings.
var mailsByNotice = map[string]string{
	wire.NoticeSignInDenied:      "mail.denied",
	wire.NoticeSignInNotMe:       "mail.not-me",
	wire.NoticeSignInWrongCodes:  "mail.wrong-codes",
	wire.NoticeResetStarted:      "mail.reset",
	wire.NoticePassIssued:        "mail.pass",
	wire.NoticePassUsed:          "mail.pass-used",
	wire.NoticeInvitationIssued:  "mail.invited",
	wire.NoticeRemovalStarted:    "mail.removal",
	wire.NoticeRecoveryStarted:   "mail.recovery",
	wire.NoticeRecoveryShortened: "mail.recovery",
	wire.NoticeRecoveryGranted:   "mail.recovery",
	wire.NoticeRecoveryCancelled: "mail.recovery-stopped",
	wire.NoticeRecoveryCompleted: "mail.recovered",
	wire.NoticeKeysOnlyOn:        "mail.keys-only-on",
	wire.NoticeKeysOnlyOff:       "mail.keys-only-off",
	wire.NoticeProtectionOn:      "mail.protection-on",
	wire.NoticeProtectionOff:     "mail.protection-off",
	wire.NoticePasswordReset:     "mail.password-reset",
	wire.NoticePasswordChanged:   "mail.password-changed",
}

// mailsByKind has the beginning of such ids. The kind of the credential follows, or "other".
var mailsByKind = map[string]string{
	wire.NoticeCredentialAdded:     "mail.added.",
	wire.NoticeCredentialConfirmed: "mail.added.",
	wire.NoticeCredentialRemoved:   "mail.removed.",
	wire.NoticeCredentialLost:      "mail.lost.",
	wire.NoticeCredentialCopied:    "mail.copied.",
	wire.NoticeCredentialUsed:      "mail.used.",
}

const enrolmentMail = "mail.enrolled"

// findMailOfNotice returns the id of a notice's texts; empty if it isn't mailed, as for the browsers that sign-ins trust.
func findMailOfNotice(n wire.Notice) string {
	switch prefix := mailsByKind[n.Type]; {
	case n.Data.TheftReport:
		return "mail.theft"
	case n.Data.Kind == wire.KindBrowser:
		return ""
	case n.Type == wire.NoticeSignInDenied && n.Data.Reason != "": // a mistake, or sign_in.not_me follows
		return ""
	case n.Type == wire.NoticeCredentialAdded && !n.Data.LinkToken.IsZero(): // a passkey that waits for a veto
		return prefix + wire.KindPasskey
	case n.Data.Unused, n.Data.WithFirst, n.Data.Synced: // a seed is mailed with its first code, and an enrolment once
		return ""
	case n.Data.First:
		return enrolmentMail
	case n.Data.Last:
		return "mail.used.last-backup-code"
	case prefix == "":
		return mailsByNotice[n.Type]
	case texts.Exists(prefix + n.Data.Kind + ".subject"):
		return prefix + n.Data.Kind
	default:
		return prefix + "other"
	}
}
