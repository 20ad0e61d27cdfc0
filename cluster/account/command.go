package account

import (
	"bytes"
	"errors"
	"fmt"
)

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
	// effect_waits.go). It has nothing to do with decoding. It is false in commands of releases in which only devices
	// and protection guarded the account, and only against additions.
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
	// The next four fields need LevelPermits.

	// HasStepUpSecret is true if the node has checked the secret of the sign-in that FindStepUp returns.
	HasStepUpSecret bool `cbor:"104,keyasint,omitempty"`
	// Permit is the user's permit, if the request has one as its step-up. The node has checked its MAC, and passes
	// the zero permit if that was wrong.
	Permit *Permit `cbor:"105,keyasint,omitempty"`
	// ProofMAC is a MAC of the proof that is to finish a sign-in, and of a secret of the browser's session. It is
	// the same for both clicks of a double click.
	ProofMAC []byte `cbor:"106,keyasint,omitempty"`
	// CreateAccount creates the account first, if there is none.
	CreateAccount bool `cbor:"107,keyasint,omitempty"`

	// Rules names the access rules that apply to the command. It is nil if the client knows nothing of access rules, or
	// the command opens no application.
	Rules *RuleChoice `cbor:"110,keyasint,omitempty"`

	Create *Create `cbor:"10,keyasint,omitempty"`
	Delete *Delete `cbor:"11,keyasint,omitempty"`
	Enrol  *Enrol  `cbor:"12,keyasint,omitempty"`
	Remove *Remove `cbor:"13,keyasint,omitempty"`
	Verify *Verify `cbor:"14,keyasint,omitempty"`
	Resync *Resync `cbor:"15,keyasint,omitempty"`

	SkipCodes *SkipCodes `cbor:"17,keyasint,omitempty"`

	Begin             *Begin             `cbor:"20,keyasint,omitempty"`
	Decide            *Decide            `cbor:"21,keyasint,omitempty"`
	Fetch             *Fetch             `cbor:"22,keyasint,omitempty"`
	Send              *Send              `cbor:"23,keyasint,omitempty"`
	Enter             *Enter             `cbor:"24,keyasint,omitempty"`
	Cancel            *Cancel            `cbor:"25,keyasint,omitempty"`
	ImportPhones      *ImportPhones      `cbor:"18,keyasint,omitempty"`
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

	TurnOff *TurnOff `cbor:"45,keyasint,omitempty"`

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

	RemoveFactors *RemoveFactors `cbor:"-"`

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
	v.check(len(c.ProofMAC) == 0 || len(c.ProofMAC) == RepeatSize, "proof", "its MAC must have 16 bytes")
	c.Permit.validate(v)
	c.Rules.validate(v)

	set := 0
	for cmdKind := range c.kinds {
		cmdKind.validate(v)
		set++
	}
	v.check(set == 1, "kind", "exactly one must be set")
	return errors.Join(v.errs...)
}

// committedTime is the command's time, or the account's if that is later. So it never runs backwards.
func committedTime(state *State, cmd *Command) Time {
	if state == nil {
		return cmd.Time
	}
	return max(state.Time, cmd.Time)
}

// EncodeCommand returns the canonical CBOR encoding of a command. It panics if the command is invalid, because every
// node would stop at it. Call Validate first if the command depends on input.
func EncodeCommand(cmd *Command) []byte {
	if err := cmd.Validate(); err != nil {
		panic(fmt.Sprintf("encoding a command: %v", err))
	}
	return must(encoder.Marshal(cmd))
}

// DecodeCommand reads a command. It accepts only what EncodeCommand makes. Everything else is ErrCommand. An unknown
// kind or field is of a later release: if some nodes ignored it, their states would differ.
func DecodeCommand(raw []byte) (*Command, error) {
	cmd := &Command{}
	if len(raw) > MaxCommand {
		return nil, fmt.Errorf("%w: %d bytes are too many", ErrCommand, len(raw))
	}
	if err := decoder.Unmarshal(raw, cmd); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCommand, err)
	}
	if err := cmd.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCommand, err)
	}

	// The decoder accepts other orders of keys, longer forms of numbers and empty fields. Encoding the value again finds
	// all of them.
	if !bytes.Equal(raw, must(encoder.Marshal(cmd))) {
		return nil, fmt.Errorf("%w: its encoding is not canonical", ErrCommand)
	}
	return cmd, nil
}
