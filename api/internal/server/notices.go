package server

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
)

var noticeOperations = []operation{
	newRawOperation("GET /v1/notices", verifier|enroller, "stream-notices", "text/event-stream", "Follow the notices of your tenant", `
Server-sent events. The name of an event is the type of its notice, its id is a number, and its data is a Notice. To
continue on any node, send the last id in the header Last-Event-ID. The event missed says that some notices are no longer
kept: read the accounts again. Only webhooks have link tokens. A node has at most 128 streams
of a tenant.`, (*API).streamNotices).withMaxWait(forever),
}

func (a *API) streamNotices(w http.ResponseWriter, c *call, _ *none) error {
	last, err := c.lastEventID()
	if err != nil {
		return err
	}
	f := &noticeFeed{node: a.node, tenant: c.Tenant}
	if f.next, f.missed, err = a.node.NoticesAfter(c.r.Context(), c.Tenant, last); err != nil {
		return err
	}
	a.serveEventStream(w, c.r, f)
	return nil
}

// noticeFeed is the eventFeed of a tenant's notices, starting at a sequence number.
type noticeFeed struct {
	node   *node.Node
	tenant string
	next   uint64
	missed bool            // notices were dropped, and the client hasn't been told yet
	wakeUp <-chan struct{} // closed when there may be new notices
}

func (f *noticeFeed) writeNextEvents(_ context.Context, b *bytes.Buffer) (more bool, err error) {
	if f.wakeUp == nil { // if this node fails before the first notice, the client continues there on another one
		fmt.Fprintf(b, "id: %d\n\n", f.next-1)
	}
	if f.missed {
		writeEvent(b, "missed", "", nil)
		f.missed = false
	}

	f.wakeUp = f.node.Noticed(f.tenant, "")
	notices, next, err := f.node.NoticesFrom(f.tenant, f.next)
	if err != nil {
		return false, err
	}

	for _, n := range notices {
		writeEvent(b, noticeTypes[n.Kind].name, strconv.FormatUint(n.Number, 10), n.Body)
	}
	f.next = next
	return len(notices) > 0, nil
}

// waitForEvents fails on a node that is cut off, so that the client continues on another one.
func (f *noticeFeed) waitForEvents(ctx context.Context) error {
	for tick := time.Tick(streamCheckInterval); ; {
		select {
		case <-f.wakeUp:
			f.node.Settle(ctx)
			return nil
		case <-tick:
			if f.node.Members.HearsLeader() {
				continue
			}
			if err := f.node.Sync(ctx); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// streamCheckInterval is how often an idle stream of notices checks that its node still has a leader.
const streamCheckInterval = 2 * time.Second

// noticeType is the type of a notice, with the kind of its credential or the mode of protection that it is about.
type noticeType struct{ name, kind, mode string }

var noticeTypes = map[account.NoticeKind]noticeType{
	account.NoticeBegun:               {name: wire.NoticeSignInBegun},
	account.NoticeAllowed:             {name: wire.NoticeSignInAllowed},
	account.NoticeDenied:              {name: wire.NoticeSignInDenied},
	account.NoticeWrongCodes:          {name: wire.NoticeSignInWrongCodes},
	account.NoticeNotMe:               {name: wire.NoticeSignInNotMe},
	account.NoticeVerified:            {name: wire.NoticeSignInAccepted},
	account.NoticeCancelled:           {name: wire.NoticeSignInCancelled},
	account.NoticeDeviceAdded:         {name: wire.NoticeCredentialAdded}, // or an authenticator: the notice says which
	account.NoticeDeviceRemoved:       {name: wire.NoticeCredentialRemoved},
	account.NoticeSeedConfirmed:       {name: wire.NoticeCredentialConfirmed},
	account.NoticeDeviceLost:          {name: wire.NoticeCredentialLost},
	account.NoticePhoneAdded:          {name: wire.NoticeCredentialAdded, kind: wire.KindPhone},
	account.NoticePhoneRemoved:        {name: wire.NoticeCredentialRemoved, kind: wire.KindPhone},
	account.NoticeBrowserTrusted:      {name: wire.NoticeCredentialAdded, kind: wire.KindBrowser},
	account.NoticeBrowserReused:       {name: wire.NoticeCredentialCopied, kind: wire.KindBrowser},
	account.NoticeRecoveryKeyMade:     {name: wire.NoticeCredentialAdded, kind: wire.KindRecoveryKey},
	account.NoticeRecoveryKeyUsed:     {name: wire.NoticeCredentialUsed, kind: wire.KindRecoveryKey},
	account.NoticeProtectionOn:        {name: wire.NoticeProtectionOn, mode: wire.ProtectionTwoFactor},
	account.NoticeProtectionOff:       {name: wire.NoticeProtectionOff, mode: wire.ProtectionTwoFactor},
	account.NoticeTwoStepOn:           {name: wire.NoticeProtectionOn, mode: wire.ProtectionTwoStep},
	account.NoticeTwoStepOff:          {name: wire.NoticeProtectionOff, mode: wire.ProtectionTwoStep},
	account.NoticePasswordChanged:     {name: wire.NoticePasswordChanged},
	account.NoticePasswordReset:       {name: wire.NoticePasswordReset},
	account.NoticeRecoveryStarted:     {name: wire.NoticeRecoveryStarted},
	account.NoticeRecoveryShortened:   {name: wire.NoticeRecoveryShortened},
	account.NoticeRecoveryGranted:     {name: wire.NoticeRecoveryGranted},
	account.NoticeRecoveryCancelled:   {name: wire.NoticeRecoveryCancelled},
	account.NoticeRecoveryCompleted:   {name: wire.NoticeRecoveryCompleted},
	account.NoticeRemovalStarted:      {name: wire.NoticeRemovalStarted},
	account.NoticeRemovalCancelled:    {name: wire.NoticeRemovalCancelled},
	account.NoticeSuspended:           {name: wire.NoticeSuspensionStarted},
	account.NoticeResumed:             {name: wire.NoticeSuspensionLifted},
	account.NoticeBackupCodeUsed:      {name: wire.NoticeCredentialUsed},
	account.NoticeManaged:             {name: wire.NoticeAccountManaged},
	account.NoticeLeft:                {name: wire.NoticeAccountDeleted},
	account.NoticeReset:               {name: wire.NoticeResetStarted},
	account.NoticeResetCancelled:      {name: wire.NoticeResetCancelled},
	account.NoticePassIssued:          {name: wire.NoticePassIssued},
	account.NoticePassUsed:            {name: wire.NoticePassUsed},
	account.NoticePassCancelled:       {name: wire.NoticePassCancelled},
	account.NoticeInvited:             {name: wire.NoticeInvitationIssued},
	account.NoticeInvitationCancelled: {name: wire.NoticeInvitationCancelled},
	account.NoticeKeysOnlyOn:          {name: wire.NoticeKeysOnlyOn},
	account.NoticeKeysOnlyOff:         {name: wire.NoticeKeysOnlyOff},
	account.NoticePasskeyCopied:       {name: wire.NoticeCredentialCopied},
	account.NoticeSend:                {name: wire.NoticeCodeSend},
	account.NoticeTell:                {name: wire.NoticeTextSend},
}

// NoticeBody writes the body of a notice: a wire.Notice for the front-end, a wire.Message for the gateway. It is for
// node.Config.
func NoticeBody(n node.Notice) ([]byte, error) {
	secret := ""
	if n.Secret != nil {
		secret = string(n.Secret.Reveal())
	}
	t := noticeTypes[n.Kind]
	if n.Kind.Gateway() {
		return wire.Marshal(wire.Message{Type: t.name, Timestamp: node.Moment(n.Time), Data: gatewayMessageData(n, secret)})
	}

	_, channel, _ := strings.Cut(n.Credential, "/") // phone/id: a code that was sent to that phone
	data := wire.NoticeData{
		Account: n.Account, SignIn: n.SignIn, Recovery: n.Recovery, Credential: cmp.Or(channel, n.Credential, n.Phone),
		Kind: t.kind, Name: n.Name, Nonce: n.Nonce, Device: wireNewDevice(n.Device), Place: wirePlace(n.Place),
		Devices: n.Devices, Phones: n.Phones, Masked: n.Masked, Reason: n.Reason.String(), Mode: t.mode, ReadyAt: node.Moment(n.Ready),
		ExpiresAt: node.Moment(n.Expires), LinkToken: wire.NewSecret(secret), Service: serviceName(n.Service, n.Purpose, n.Device),
		Unused: n.Unused, First: n.First, WithFirst: n.WithFirst, Last: n.Last, Synced: n.Synced,
		TheftReport: n.TheftReport,
	}
	if n.Purpose != account.InvalidPurpose {
		data.Purpose = hyphensToUnderscores(n.Purpose.String())
	}
	if data.Device != nil && n.SignIn == "" && n.Kind != account.NoticeWrongCodes { // it describes a credential
		if data.Kind, data.Device.Kind = data.Device.Kind, ""; data.Kind != wire.KindDevice {
			data.Device = nil
		}
	}
	return wire.Marshal(wire.Notice{Type: t.name, Timestamp: node.Moment(n.Time), Data: data})
}

func gatewayMessageData(n node.Notice, code string) wire.MessageData {
	m := wire.MessageData{
		Account: n.Account, Phone: n.Phone, Channel: "text", To: wire.NewSecret(n.Number), ExpiresAt: node.Moment(n.Expires),
		Language: n.Language,
	}
	switch {
	case n.Kind == account.NoticeTell:
		m.About, m.Text = noticeTypes[n.About].name, wire.NewSecret(noticeMessageText(n)+vetoInstructions(code))
		m.Parts = &wire.MessageParts{Masked: n.Masked, Credential: n.Credential, ReadyAt: node.Moment(n.Ready), VetoToken: wire.NewSecret(code)}
	case n.Voice:
		m.Channel, m.Digits = "voice", wire.NewSecret(strings.Join(strings.Split(code, ""), " "))
	default:
		m.Text = wire.NewSecret(codeMessageText(n, code))
		m.Parts = &wire.MessageParts{Code: wire.NewSecret(code), CodeFor: findUseOfCode(n), CodeDomain: n.CodeDomain}
	}
	return m
}

// Values of wire.MessageParts.CodeFor.
const codeForSignIn, codeForRecovery, codeForPhone = "sign_in", "recovery", "phone"

func findUseOfCode(n node.Notice) string {
	switch {
	case n.Recovery != "":
		return codeForRecovery
	case n.SignIn == "" && !n.TwoStep:
		return codeForPhone
	}
	return codeForSignIn
}

// codeMessageText is a text message with a code. If the tenant has a code domain, the last line names it, so that a
// phone fills the code in only there: "Origin-bound one-time codes delivered via SMS" (WICG).
func codeMessageText(n node.Notice, code string) string {
	const secret = " Nobody who works for us will ask you for it."
	text := code + " is your sign-in code." + secret
	switch findUseOfCode(n) {
	case codeForRecovery:
		text = code + " is your code for the recovery of your account." + secret
	case codeForPhone:
		text = code + " is the code that confirms your phone number."
	}
	if n.CodeDomain == "" {
		return text
	}
	return fmt.Sprintf("%s\n\n@%s #%s", text, n.CodeDomain, code)
}

// vetoInstructions returns the sentence that tells the reader of a text message how to use a veto token, or "" without
// a token.
func vetoInstructions(token string) string {
	if token == "" {
		return ""
	}
	return " If you can't sign in, stop it by copying this into the page where you sign in: " + token
}

// noticeMessageText is a text message without a code. It has no link, so that people don't learn to follow links. It names
// neither the account nor the service: a number that somebody gave up may belong to a stranger now.
func noticeMessageText(n node.Notice) string {
	switch n.About {
	case account.NoticePhoneRemoved:
		if n.Masked == "" {
			return "This phone number was removed from an account and gets no more codes for it. " +
				"If you didn't do this, sign in and check your devices and phone numbers."
		}
		return "The phone number " + n.Masked + " was removed from your account. " +
			"If you didn't do this, sign in and check your devices and phone numbers."
	case account.NoticeRecoveryStarted:
		return "Somebody asked to recover your account. The recovery can be completed from " +
			node.Moment(n.Ready).Format("2 January 2006, 15:04 MST") + " on, or earlier with more evidence. " +
			"If this isn't you, sign in, or cancel the recovery on one of your devices. " +
			"Nobody who works for us can make it faster."
	case account.NoticeRemovalStarted:
		return "Somebody asked to delete your account, or to remove its last device. This is possible from " +
			node.Moment(n.Ready).Format("2 January 2006, 15:04 MST") + " on. If you don't want this, sign in with a code."
	case account.NoticeSuspended:
		if n.Credential == "" {
			return "Your account was suspended, and nobody can sign in to it. If you don't know why, ask the help desk."
		}
		return "One of your ways to sign in was suspended. If you don't know why, ask the help desk."
	case account.NoticeBackupCodeUsed:
		return "Somebody signed in to your account with a backup code. If this wasn't you, tell the help desk now."
	case account.NoticeKeysOnlyOn:
		return "From now on, only your passkeys sign you in. If you didn't ask for this, tell the help desk now."
	case account.NoticeKeysOnlyOff:
		return "Your account takes codes again, and not only passkeys. If you didn't ask for this, tell the help desk now."
	case account.NoticeResumed:
		return "A suspension on your account was lifted. If you didn't ask for this, tell the help desk."
	case account.NoticeManaged:
		return "From " + node.Moment(n.Ready).Format("2 January 2006, 15:04 MST") + " on, your organisation can reset the second " +
			"factor of your account. If this is your private account, tell the help desk."
	case account.NoticeLeft:
		return "Your organisation has closed your account. If you don't know why, ask the help desk."
	case account.NoticeReset:
		return "Your organisation has reset the second factor of your account. If you didn't ask for this, tell the help desk now."
	case account.NoticePassIssued:
		return "Your organisation has issued a temporary pass for your account. If you didn't ask for this, tell the help desk now."
	case account.NoticePassUsed:
		return "Somebody signed in to your account with a temporary pass. If this wasn't you, tell the help desk now."
	case account.NoticeInvited:
		return "Your organisation has invited somebody to add a second factor to your account. " +
			"If you didn't ask for this, tell the help desk now."
	case account.NoticeRecoveryGranted:
		return "The wait for the recovery of your account is over, and it will be completed soon. " +
			"If this isn't you, cancel the recovery on one of your devices now."
	case account.NoticeRecoveryCompleted:
		return "Your account was recovered and has a new device. Your earlier devices are no longer trusted."
	}
	return "The recovery of your account was stopped. If you didn't start it, change your password now."
}
