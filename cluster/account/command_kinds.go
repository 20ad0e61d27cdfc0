package account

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
		yieldIfSet(yield, c.SealPhones) && yieldIfSet(yield, c.ImportPhones) &&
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
		yieldIfSet(yield, c.ReportRefusal) && yieldIfSet(yield, c.CountRefusals) && yieldIfSet(yield, c.DismissWarnings) &&
		yieldIfSet(yield, c.TurnOff) && yieldIfSet(yield, c.RemoveFactors) && yieldIfSet(yield, c.SkipCodes)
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

// Numbers of the kinds of commands, for Request.Operation. They are stored: never change one, and never use one twice.
const (
	requestCreate uint8 = iota + 1
	requestDelete
	requestEnrol
	requestRemove
	requestVerify
	requestResync
	requestBegin
	requestDecide
	requestFetch
	requestSend
	requestEnter
	requestCancel
	requestAddPhone
	requestEditPhone
	requestSendPhone
	requestVerifyPhone
	_
	_
	_
	requestCreateAppPassword // 20
	requestRevokeAppPassword
	requestVerifyAppPassword
	requestTrustBrowser
	requestCheckBrowser
	requestEndTrust
	requestCheckDevice
	requestChangePassword
	requestProtect
	requestUnprotect
	requestLose // 30
	requestUpdateDevice
	requestClassify
	_
	requestStartRecovery
	requestRecoveryAct
	requestResetPassword
	requestRedeemGrant
	_
	requestEnrolTwoStep
	requestSendTwoStep // 40
	requestVerifyTwoStep
	requestMakeRecoveryKey
	requestEndTwoStep
	requestMoveToTwoFactor
	requestPresence
	requestSealPhones
	requestVeto
	requestSuspend
	requestMakeBackupCodes
	requestVerifyBackupCode // 50
	requestSpend
	requestTurnOff
	requestSkipCodes
	requestImportPhones
)

const (
	requestInvite uint8 = 60 + iota
	requestManage
	requestReset
	requestAddPasskey
	requestVerifyPasskey
	requestSetKeysOnly
)

const (
	requestSetPerson uint8 = 80 + iota
	requestReturnMail
	requestLinkPerson
)

const (
	requestIssuePass uint8 = 90 + iota
	requestInviteToAdd
	requestResume
	requestRemoveFactors
)

const (
	requestIssueToken uint8 = 100 + iota
	requestEndSession
)

const (
	requestDismissWarnings uint8 = 108
	requestReportDirectory uint8 = 109
)

const (
	requestWaive         uint8 = 110
	requestReportRefusal uint8 = 205
	requestCountRefusals uint8 = 206
)
