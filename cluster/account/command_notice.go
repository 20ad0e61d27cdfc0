package account

// Notice tells somebody outside what happened: the front-end, which tells the account's devices, or the operator's
// gateway, which sends codes and messages. It is stored in the same step as the decision and kept until it is
// delivered. Its encoding is CBOR; new fields get new keys.
type Notice struct {
	Kind       NoticeKind `cbor:"1,keyasint"`
	ID         string     `cbor:"2,keyasint"` // the same for each delivery, and unique
	Account    string     `cbor:"3,keyasint"`
	Time       Time       `cbor:"4,keyasint"`
	SignIn     string     `cbor:"5,keyasint,omitempty"`
	Nonce      []byte     `cbor:"6,keyasint,omitempty"`
	Purpose    Purpose    `cbor:"7,keyasint,omitempty"`
	Expires    Time       `cbor:"8,keyasint,omitempty"`
	Device     NewDevice  `cbor:"9,keyasint,omitzero"`
	Place      Place      `cbor:"10,keyasint,omitzero"`
	Devices    []string   `cbor:"11,keyasint,omitempty"` // ids of the devices to notify
	Credential string     `cbor:"12,keyasint,omitempty"` // the one that decided, was added, removed or accepted
	Name       string     `cbor:"13,keyasint,omitempty"` // the person's name for it
	Phone      string     `cbor:"14,keyasint,omitempty"`
	Masked     string     `cbor:"15,keyasint,omitempty"`
	// Number, Voice and N are for the gateway: where to send, how, and the number of the code. The code itself is
	// computed on delivery. A message without a code has N 0.
	Number string `cbor:"16,keyasint,omitempty"`
	Voice  bool   `cbor:"17,keyasint,omitempty"`
	N      uint32 `cbor:"18,keyasint,omitempty"`
	// Link is Enrolment.Link, or one of VetoLinks. The link's token is computed from it on delivery.
	Link []byte `cbor:"40,keyasint,omitempty"`
	// Reason is why a sign-in was denied.
	Reason DenyReason `cbor:"56,keyasint,omitempty"`
	// TwoStep says that the code belongs to two-step verification.
	TwoStep bool `cbor:"50,keyasint,omitempty"`
	// Recovery and Ready are about a recovery; Ready is about a removal too. Phones are the phones that the gateway tells of it, each with a
	// NoticeTell.
	Recovery string     `cbor:"46,keyasint,omitempty"`
	Ready    Time       `cbor:"47,keyasint,omitempty"`
	Phones   []string   `cbor:"48,keyasint,omitempty"`
	About    NoticeKind `cbor:"49,keyasint,omitempty"`
	// Service names what the person signs in to.
	Service string `cbor:"57,keyasint,omitempty"`
	// Language is the language in which the code was requested.
	Language string `cbor:"58,keyasint,omitempty"`
	// Unused is true if the seed that was added or removed has never produced an accepted code.
	Unused bool `cbor:"59,keyasint,omitempty"`
	// First is true if a person has set up their only factor. WithFirst is true if this credential was added in the
	// same sign-in as that factor.
	First     bool `cbor:"60,keyasint,omitempty"`
	WithFirst bool `cbor:"61,keyasint,omitempty"`
	// Last says that no backup code is left.
	Last bool `cbor:"62,keyasint,omitempty"`
	// Synced is true if the passkey whose signature counter went backwards is a synced one, which has a counter on each
	// device.
	Synced bool `cbor:"63,keyasint,omitempty"`
	// TheftReport marks the first NoticeSuspended of a theft report, from LevelContainment on.
	TheftReport bool `cbor:"64,keyasint,omitempty"`
	// The next number is 65.
}

// MaxLanguage is the length of the longest language tag, in bytes.
const MaxLanguage = 35

// NoticeKind says what a notice is about.
type NoticeKind uint8

// The basic kinds of notice. They are in stored notices: never change a number.
const (
	InvalidNotice NoticeKind = iota
	NoticeBegun
	NoticeAllowed
	NoticeDenied
	NoticeVerified
	NoticeCancelled
	NoticeSend // for the gateway
	NoticeDeviceAdded
	NoticeDeviceRemoved
	NoticePhoneAdded
	NoticePhoneRemoved
)

// Kinds of notice about trusted browsers and changed passwords.
const (
	NoticeBrowserTrusted NoticeKind = 33 + iota
	NoticeBrowserReused             // the trust has ended: two browsers have had its token
	NoticePasswordChanged
)

// Kinds of notice about two-factor protection.
const (
	NoticeProtectionOn NoticeKind = 40 + iota
	NoticeProtectionOff
	NoticeDeviceLost
)

// NoticeNotMe is a warning: somebody denied a sign-in and says that it isn't theirs.
const NoticeNotMe NoticeKind = 56

// NoticeWrongCodes is a warning: several different wrong codes have followed a verified password.
const NoticeWrongCodes NoticeKind = 57

// Kinds of notice about two-step verification, the older scheme with 4-digit codes.
const (
	NoticeTwoStepOn NoticeKind = 50 + iota
	NoticeTwoStepOff
	NoticeRecoveryKeyMade
	NoticeRecoveryKeyUsed
)

// Kinds of notice about account recoveries and password resets.
const (
	NoticeRecoveryStarted NoticeKind = 60 + iota
	NoticeRecoveryShortened
	NoticeRecoveryGranted
	NoticeRecoveryCompleted
	NoticeRecoveryCancelled
	NoticePasswordReset
	// NoticeTell is for the gateway: a text message without a code to Number. About says what it tells. If that is a
	// removed phone, Masked is that phone's number, unless the message goes to that phone.
	NoticeTell
	// NoticeRemovalStarted says that the account, or its last factor, can be removed from Ready on.
	NoticeRemovalStarted
	NoticeRemovalCancelled
)

// Kinds of notice about suspensions. The notice's Credential names what is suspended, and is empty for the whole
// account.
const (
	NoticeSuspended NoticeKind = 70 + iota
	NoticeResumed
)

// NoticeBackupCodeUsed says that a backup code was accepted.
const NoticeBackupCodeUsed NoticeKind = 72

// NoticeSeedConfirmed says that the first code of an unused seed was right.
const NoticeSeedConfirmed NoticeKind = 73

// Kinds of notice about managed accounts, which an employer owns.
const (
	NoticeManaged NoticeKind = 80 + iota // officers can reset the account from Ready on
	NoticeReset                          // the invitation works from Ready on
	NoticeResetCancelled
	NoticeLeft       // the account is deleted, and is erased at Ready
	NoticePassIssued // it works from Ready to Expires
	NoticePassUsed
	NoticePassCancelled
	NoticeInvited // to add a credential, from Ready on
	NoticeInvitationCancelled
)

// Kinds of notice about passkeys.
const (
	NoticeKeysOnlyOn NoticeKind = 90 + iota
	NoticeKeysOnlyOff
	NoticePasskeyCopied // its signature counter went backwards
)

var noticeNames = [...]string{
	InvalidNotice: "invalid",
	NoticeBegun:   "sign-in.begun", NoticeAllowed: "sign-in.allowed", NoticeDenied: "sign-in.denied",
	NoticeVerified: "sign-in.verified", NoticeCancelled: "sign-in.cancelled", NoticeSend: "code.send",
	NoticeDeviceAdded: "device.added", NoticeDeviceRemoved: "device.removed", NoticePhoneAdded: "phone.added",
	NoticePhoneRemoved:   "phone.removed",
	NoticeBrowserTrusted: "browser.trusted", NoticeBrowserReused: "browser.token-reused",
	NoticePasswordChanged: "password.changed",
	NoticeProtectionOn:    "protection.on", NoticeProtectionOff: "protection.off", NoticeDeviceLost: "device.lost",
	NoticeManaged: "account.managed", NoticeReset: "reset.started", NoticeResetCancelled: "reset.cancelled",
	NoticeLeft:  "account.deleted",
	NoticeNotMe: "sign-in.not_me", NoticeWrongCodes: "sign-in.wrong-codes",
	NoticeTwoStepOn: "two-step.on", NoticeTwoStepOff: "two-step.off", NoticeRecoveryKeyMade: "recovery-key.made",
	NoticeRecoveryKeyUsed: "recovery-key.used",
	NoticeRecoveryStarted: "recovery.started", NoticeRecoveryShortened: "recovery.shortened",
	NoticeRecoveryGranted: "recovery.granted", NoticeRecoveryCompleted: "recovery.completed",
	NoticeRecoveryCancelled: "recovery.cancelled", NoticePasswordReset: "password.reset", NoticeTell: "phone.tell",
	NoticeRemovalStarted: "removal.started", NoticeRemovalCancelled: "removal.cancelled",
	NoticeSuspended: "suspension.started", NoticeResumed: "suspension.lifted", NoticeBackupCodeUsed: "backup-code.used",
	NoticeKeysOnlyOn: "keys-only.on", NoticeKeysOnlyOff: "keys-only.off", NoticePasskeyCopied: "passkey.copied",
	NoticePassIssued: "pass.issued", NoticePassUsed: "pass.used", NoticePassCancelled: "pass.cancelled",
	NoticeInvited: "invitation.issued", NoticeInvitationCancelled: "invitation.cancelled", NoticeSeedConfirmed: "seed.confirmed",
}

// String is the kind's name on the wire.
func (k NoticeKind) String() string {
	if int(k) >= len(noticeNames) || noticeNames[k] == "" {
		return noticeNames[0]
	}
	return noticeNames[k]
}

// Gateway reports whether the notice is for the operator's gateway, and not for the front-end.
func (k NoticeKind) Gateway() bool { return k == NoticeSend || k == NoticeTell }

// IsSignInProgress reports whether the notice only says how far a sign-in has got. A denial is a warning instead.
func (k NoticeKind) IsSignInProgress() bool {
	return k == NoticeBegun || k == NoticeAllowed || k == NoticeVerified || k == NoticeCancelled
}

// minSignInNoticeLife leaves time to deliver the notice of a sign-in that ends just before it expires.
const minSignInNoticeLife = minuteInMilliseconds

// HasExpired reports whether it is too late to deliver the notice. Security warnings for the front-end never expire.
func (n *Notice) HasExpired(now Time) bool {
	if n.Kind.IsSignInProgress() {
		return now >= max(n.Expires, n.Time+minSignInNoticeLife)
	}
	return n.Kind == NoticeTell && now >= n.Expires
}
