package account

import (
	"errors"
	"fmt"
	"unicode/utf8"
)

// Time is a moment in Unix milliseconds.
type Time int64

// Command is one act on one account, with the facts that its decision needs. Exactly one of the pointers is set.
type Command struct {
	Time    Time      `cbor:"1,keyasint"`           // of the node that made the command
	Tenant  string    `cbor:"2,keyasint"`           // checked by the caller, as Account is; 1 to 64 bytes
	Account string    `cbor:"3,keyasint"`           // 1 to 128 bytes
	Actor   string    `cbor:"4,keyasint"`           // SPIFFE ID
	Request RequestID `cbor:"5,keyasint"`           // zero: no Idempotency-Key was given
	Salt    []byte    `cbor:"6,keyasint,omitempty"` // 16 random bytes; a new record's salt
	Node    string    `cbor:"7,keyasint"`
	Module  string    `cbor:"8,keyasint"` // serial number of the module that computed
	// CodeMAC is a MAC of what was typed (a code, password, key or token), made in the module. The same Request with
	// another CodeMAC is a Conflict. It is empty if nothing was typed, and in commands of releases that didn't have it.
	CodeMAC []byte `cbor:"9,keyasint,omitempty"` // 8 to 32 bytes
	// FingerprintKey is the Policy.FingerprintKey that the node knew before it read the account: see TypedKey.
	FingerprintKey uint32 `cbor:"16,keyasint,omitempty"`
	// Strict switches on two rules: every factor guards the account, and the removal of a factor may have to wait (see
	// account_removal.go). It has nothing to do with decoding. It is false in commands of releases in which only devices and
	// protection guarded the account, and only against additions.
	Strict bool `cbor:"57,keyasint,omitempty"`
	// Throttled is the time until which the node's module refuses to compare codes for the account, after too many
	// wrong ones. Only from feature level 4 on.
	Throttled Time `cbor:"61,keyasint,omitempty"`
	// Claims go into the command's log entries.
	Claims Claims `cbor:"90,keyasint,omitzero"`
	// Language is the tag of the language in which a code is asked for. It goes into the notice for the gateway.
	Language string `cbor:"100,keyasint,omitempty"`
	// StepUpSignature is the session key's signature over StepUpMessage. It is needed if the sign-in that FindStepUp
	// returns has such a key.
	StepUpSignature []byte `cbor:"101,keyasint,omitempty"`
	// Rules names the access rules that apply to the command. It is nil if the client knows nothing of access rules, or
	// the command opens no application.
	Rules *RuleChoice `cbor:"110,keyasint,omitempty"`

	Create *Create `cbor:"10,keyasint,omitempty"`
	Delete *Delete `cbor:"11,keyasint,omitempty"`
	Enrol  *Enrol  `cbor:"12,keyasint,omitempty"`
	Remove *Remove `cbor:"13,keyasint,omitempty"`
	Verify *Verify `cbor:"14,keyasint,omitempty"`
	Resync *Resync `cbor:"15,keyasint,omitempty"`

	Begin             *Begin             `cbor:"20,keyasint,omitempty"`
	Decide            *Decide            `cbor:"21,keyasint,omitempty"`
	Fetch             *Fetch             `cbor:"22,keyasint,omitempty"`
	Send              *Send              `cbor:"23,keyasint,omitempty"`
	Enter             *Enter             `cbor:"24,keyasint,omitempty"`
	Cancel            *Cancel            `cbor:"25,keyasint,omitempty"`
	AddPhone          *AddPhone          `cbor:"26,keyasint,omitempty"`
	EditPhone         *EditPhone         `cbor:"27,keyasint,omitempty"`
	SendPhone         *SendPhone         `cbor:"28,keyasint,omitempty"`
	VerifyPhone       *VerifyPhone       `cbor:"29,keyasint,omitempty"`
	CreateAppPassword *CreateAppPassword `cbor:"30,keyasint,omitempty"`
	RevokeAppPassword *RevokeAppPassword `cbor:"31,keyasint,omitempty"`
	VerifyAppPassword *VerifyAppPassword `cbor:"32,keyasint,omitempty"`

	TrustBrowser   *TrustBrowser   `cbor:"33,keyasint,omitempty"`
	CheckBrowser   *CheckBrowser   `cbor:"34,keyasint,omitempty"`
	EndTrust       *EndTrust       `cbor:"35,keyasint,omitempty"`
	CheckDevice    *CheckDevice    `cbor:"36,keyasint,omitempty"`
	ChangePassword *ChangePassword `cbor:"37,keyasint,omitempty"`

	Protect      *Protect      `cbor:"40,keyasint,omitempty"`
	Unprotect    *Unprotect    `cbor:"41,keyasint,omitempty"`
	Lose         *Lose         `cbor:"42,keyasint,omitempty"`
	UpdateDevice *UpdateDevice `cbor:"43,keyasint,omitempty"`
	Classify     *Classify     `cbor:"44,keyasint,omitempty"`

	Suspend          *Suspend          `cbor:"60,keyasint,omitempty"`
	MakeBackupCodes  *MakeBackupCodes  `cbor:"62,keyasint,omitempty"`
	VerifyBackupCode *VerifyBackupCode `cbor:"63,keyasint,omitempty"`
	Spend            *Spend            `cbor:"64,keyasint,omitempty"`

	ReportDirectory *ReportDirectory `cbor:"65,keyasint,omitempty"`
	DismissWarnings *DismissWarnings `cbor:"67,keyasint,omitempty"`

	Veto            *Veto            `cbor:"59,keyasint,omitempty"`
	SealPhones      *SealPhones      `cbor:"58,keyasint,omitempty"`
	Presence        *ReportPresence  `cbor:"56,keyasint,omitempty"`
	EnrolTwoStep    *EnrolTwoStep    `cbor:"50,keyasint,omitempty"`
	SendTwoStep     *SendTwoStep     `cbor:"51,keyasint,omitempty"`
	VerifyTwoStep   *VerifyTwoStep   `cbor:"52,keyasint,omitempty"`
	MakeRecoveryKey *MakeRecoveryKey `cbor:"53,keyasint,omitempty"`
	EndTwoStep      *EndTwoStep      `cbor:"54,keyasint,omitempty"`
	StartRecovery   *StartRecovery   `cbor:"46,keyasint,omitempty"`
	RecoveryAct     *RecoveryAct     `cbor:"47,keyasint,omitempty"`
	ResetPassword   *ResetPassword   `cbor:"48,keyasint,omitempty"`
	RedeemGrant     *RedeemGrant     `cbor:"49,keyasint,omitempty"`

	Invite *Invite `cbor:"70,keyasint,omitempty"`
	Manage *Manage `cbor:"71,keyasint,omitempty"`
	Reset  *Reset  `cbor:"-"`

	IssuePass   *IssuePass   `cbor:"-"`
	InviteToAdd *InviteToAdd `cbor:"-"`
	Resume      *Resume      `cbor:"-"`

	AddPasskey    *AddPasskey    `cbor:"72,keyasint,omitempty"`
	VerifyPasskey *VerifyPasskey `cbor:"73,keyasint,omitempty"`
	SetKeysOnly   *SetKeysOnly   `cbor:"74,keyasint,omitempty"`

	IssueToken *IssueToken `cbor:"102,keyasint,omitempty"`
	EndSession *EndSession `cbor:"103,keyasint,omitempty"`
	Waive      *Waive      `cbor:"111,keyasint,omitempty"`

	ReportRefusal *ReportRefusal `cbor:"205,keyasint,omitempty"`
	CountRefusals *CountRefusals `cbor:"206,keyasint,omitempty"`

	SetPerson  *SetPerson  `cbor:"80,keyasint,omitempty"`
	ReturnMail *ReturnMail `cbor:"81,keyasint,omitempty"`
	LinkPerson *LinkPerson `cbor:"-"`
}

// RequestID is the first 16 bytes of SHA-256 over the actor and its Idempotency-Key. So two clients never share one.
type RequestID [16]byte

// kind is the interface that each kind of command implements, in the file of its noun. To add a kind, write its struct
// with these methods, and add it to Command and to kinds.
type kind interface {
	// operationName is its name in log entries. The names are signed: never change one.
	operationName() string
	// validate reports everything that is wrong with it. A later release may widen the bounds, but never narrow them.
	validate(v *validation)
	// fingerprint returns what distinguishes a retry from a different request with the same id: a number that no other
	// kind has, and a digest of what the request is about. It leaves out what a retry generates afresh: ids, seeds,
	// certificates and matches. It is stored: add a new field to the digest only if the field is set.
	fingerprint() (kind uint8, about uint64)
	// decide is the transition: see Apply. The state is that of an account, unless the kind is an anyNameKind.
	decide(policy Policy, prev *State, cmd *Command) Decision
}

// signedKind is a kind of command that may carry a device's signature. signatureDigest hashes the signature and the
// signed data, or is 0 if there is none. It tells retries from new requests: otherwise, a wrong signature would get the
// stored answer of the right one.
type signedKind interface{ signatureDigest() uint64 }

// macKind is a kind of command for which the node's HSM or TPM computes MACs. macCount returns how many. The log entry
// records that number even if there is nothing left to decide, because the account was deleted or the request id was
// used in the meantime: a key was used all the same.
type macKind interface{ macCount() uint32 }

// anyNameKind is a kind of command that answers for an unknown name as it does for an account, to prevent user
// enumeration. Its state may be nil or a phantom. All other kinds answer NotFound for such a name.
type anyNameKind interface{ decidesAnyName() }

// kinds yields the operations that the command carries: exactly one, in a valid command. The most frequent ones come
// first.
func (c *Command) kinds(yield func(kind) bool) {
	_ = yieldIfSet(yield, c.Verify) && yieldIfSet(yield, c.Enter) && yieldIfSet(yield, c.VerifyAppPassword) &&
		yieldIfSet(yield, c.CheckBrowser) && yieldIfSet(yield, c.CheckDevice) &&
		yieldIfSet(yield, c.Begin) && yieldIfSet(yield, c.Decide) && yieldIfSet(yield, c.Fetch) && yieldIfSet(yield, c.Send) &&
		yieldIfSet(yield, c.Cancel) && yieldIfSet(yield, c.Spend) && yieldIfSet(yield, c.IssueToken) && yieldIfSet(yield, c.EndSession) &&
		yieldIfSet(yield, c.VerifyPasskey) && yieldIfSet(yield, c.AddPasskey) && yieldIfSet(yield, c.SetKeysOnly) &&
		yieldIfSet(yield, c.Create) && yieldIfSet(yield, c.Delete) && yieldIfSet(yield, c.Classify) && yieldIfSet(yield, c.ChangePassword) &&
		yieldIfSet(yield, c.Enrol) && yieldIfSet(yield, c.Remove) && yieldIfSet(yield, c.Resync) &&
		yieldIfSet(yield, c.Lose) && yieldIfSet(yield, c.UpdateDevice) && yieldIfSet(yield, c.Presence) &&
		yieldIfSet(yield, c.AddPhone) && yieldIfSet(yield, c.EditPhone) && yieldIfSet(yield, c.SendPhone) && yieldIfSet(yield, c.VerifyPhone) &&
		yieldIfSet(yield, c.SealPhones) &&
		yieldIfSet(yield, c.CreateAppPassword) && yieldIfSet(yield, c.RevokeAppPassword) &&
		yieldIfSet(yield, c.TrustBrowser) && yieldIfSet(yield, c.EndTrust) && yieldIfSet(yield, c.Protect) && yieldIfSet(yield, c.Unprotect) &&
		yieldIfSet(yield, c.Veto) && yieldIfSet(yield, c.Suspend) && yieldIfSet(yield, c.MakeBackupCodes) && yieldIfSet(yield, c.VerifyBackupCode) &&
		yieldIfSet(yield, c.Invite) && yieldIfSet(yield, c.Manage) && yieldIfSet(yield, c.Reset) &&
		yieldIfSet(yield, c.IssuePass) && yieldIfSet(yield, c.InviteToAdd) && yieldIfSet(yield, c.Resume) &&
		yieldIfSet(yield, c.SetPerson) && yieldIfSet(yield, c.ReturnMail) && yieldIfSet(yield, c.LinkPerson) &&
		yieldIfSet(yield, c.EnrolTwoStep) && yieldIfSet(yield, c.SendTwoStep) && yieldIfSet(yield, c.VerifyTwoStep) &&
		yieldIfSet(yield, c.EndTwoStep) && yieldIfSet(yield, c.MakeRecoveryKey) &&
		yieldIfSet(yield, c.StartRecovery) && yieldIfSet(yield, c.RecoveryAct) && yieldIfSet(yield, c.ResetPassword) &&
		yieldIfSet(yield, c.RedeemGrant) && yieldIfSet(yield, c.Waive) && yieldIfSet(yield, c.ReportDirectory) &&
		yieldIfSet(yield, c.ReportRefusal) && yieldIfSet(yield, c.CountRefusals) && yieldIfSet(yield, c.DismissWarnings)
}

// yieldIfSet passes one of Command's operations to an iterator unless it is nil, and reports whether to go on.
func yieldIfSet[T any, K interface {
	*T
	kind
}](yield func(kind) bool, k K) bool {
	return k == nil || yield(k)
}

// kind returns the operation that the command carries, such as its Verify or its Enrol.
func (c *Command) kind() kind {
	for cmdKind := range c.kinds {
		return cmdKind
	}
	panic("an account command is of no kind") // Validate refuses it
}

func (c *Command) operationName() string { return c.kind().operationName() }

func (c *Command) macCount() uint32 {
	if k, ok := c.kind().(macKind); ok {
		return k.macCount()
	}
	return 0
}

// Validate reports everything that is wrong with the command. Never propose an invalid command: every node would stop
// at it. For the same reason a later release may widen the bounds, but never narrow them: the log holds commands of
// earlier releases.
func (c *Command) Validate() error {
	v := &validation{commandTime: c.Time}
	v.check(c.Time > 0 && c.Time <= MaxTime, "time", "out of bounds")
	v.checkText("tenant", c.Tenant, 1, MaxTenant)
	v.checkText("account", c.Account, 1, MaxAccount)
	v.checkText("actor", c.Actor, 0, MaxActor)
	v.checkText("node", c.Node, 0, MaxNode)
	v.checkText("module", c.Module, 0, MaxModule)
	v.check(len(c.Salt) == 0 || len(c.Salt) == SaltSize, "salt", "must have 16 bytes")
	v.check(len(c.CodeMAC) == 0 || len(c.CodeMAC) >= MinCodeMAC && len(c.CodeMAC) <= MACSize,
		"code", "its MAC must have 8 to 32 bytes")
	v.check(c.Throttled >= 0 && c.Throttled <= MaxTime, "throttled", "out of bounds")
	v.check(c.Claims.IsValid(), "claims", "must be words of at most 64 bytes")
	v.checkText("language", c.Language, 0, MaxLanguage)
	v.check(len(c.StepUpSignature) <= MaxSignature, "step-up", "its signature is too long")
	c.Rules.validate(v)

	set := 0
	for cmdKind := range c.kinds {
		cmdKind.validate(v)
		set++
	}
	v.check(set == 1, "kind", "exactly one must be set")
	return errors.Join(v.errs...)
}

// validation collects the errors that are found while fields are validated. Without an error it allocates nothing more.
type validation struct {
	commandTime Time // the command's time
	errs        []error
}

func (v *validation) check(ok bool, field, wrong string) {
	if !ok {
		v.errs = append(v.errs, fmt.Errorf("%s: %s", field, wrong))
	}
}

func (v *validation) checkText(field, s string, least, most int) {
	if len(s) < least || len(s) > most || !utf8.ValidString(s) {
		v.errs = append(v.errs, fmt.Errorf("%s: must be %d to %d bytes of UTF-8", field, least, most))
	}
}

// checkMatches validates the size of a node's list of credentials that a typed code has matched, and the lengths of
// their ids.
func (v *validation) checkMatches(list []Match) {
	v.check(len(list) <= MaxMatches, "matches", "too many")
	for i := range list {
		v.checkText("match", list[i].Credential, 1, MaxID)
	}
}

// checkSignature checks the form of a device's signature, and the time that is signed with it.
func (v *validation) checkSignature(at Time, signature []byte) {
	v.check(at > 0 && at <= MaxTime, "signed time", "out of bounds")
	v.check(len(signature) > 0 && len(signature) <= MaxSignature, "signature", "too short or too long")
}
