package account

// NewestLevel is the feature level of this release's rules. Tests run it, unless they are about replay or upgrades.
const NewestLevel = 10

// The feature levels from which rules hold. Compare them with Policy.Level: older commands are decided by the rules of their time.
const (
	levelRemovalKeepsAttempts    = 2 // removing the last seed gives no new guesses while another factor is left
	levelFirstFactorEndsWaits    = 2 // the first factor ends unused seeds, a removal and a recovery
	levelComparedCodesAreCharged = 2 // a code that a module has compared costs, even if it can open nothing
	levelRefusesDuplicateSeeds   = 2 // a seed can't be enrolled twice
	levelSpentForAllCredentials  = 2 // a code that one credential has spent is spent for all that show it
	levelRoomCheckedAfterCode    = 2 // only a right code reveals that the account has no room for a new device
	levelPendingPhoneCodesExpire = 2 // a pending phone's code stops working when the time to confirm the phone is over
	levelRecoveryWarnsStepPhones = 2 // the phones of two-step verification are told of a recovery
	levelKeepsNewerAnswers       = 2 // the newer half of the remembered requests is never dropped

	levelEnrolCreatesAccount      = 4 // Enrol.CreateAccount
	levelDriftFollowsTrend        = 4 // the window moves only after several codes agree, and a right clock's code still works
	levelModuleThrottles          = 4 // Command.Throttled
	levelAppPasswordsIgnoreLock   = 4 // app passwords work on a locked account, and wrong ones cost nothing
	levelBackupCodes              = 4
	levelLegacySignInsMakeRoom    = 4 // on an account without devices, a new legacy sign-in replaces an open one
	levelRenamesAnyCredential     = 4 // UpdateDevice renames authenticators and passkeys too
	levelUnusedSeedIsNoFactor     = 4 // Credential.Unused
	levelSharedSeedsSpendTogether = 4 // a code is spent for all credentials that compute it from the same MAC
	levelWrongCodeCountsOnce      = 4 // State.WrongTexts
	levelInvitations              = 4
	levelPasskeys                 = 4
	levelPasswordChangeSuspends   = 4 // a change for security suspends the authenticators, passkeys and backup codes that aren't at hand
	levelSuspensions              = 4

	levelProofsEndForGood      = 5 // signin_proofs.go
	levelPendingWaysEnd        = 5 // signin_pending.go
	levelUnusedSeedsExpire     = 5
	levelResetWarnsFormerOwner = 5 // the phones and devices that a reset removes are told of it
	levelSignInsMakeRoom       = 5 // a new sign-in replaces an open one, whatever their purposes
	levelNoCodesInVain         = 5 // no device is asked and no code is sent for a sign-in that takes none
	levelPromptsAreBounded     = 5 // signin_prompts.go
	levelRemembersCalls        = 5 // SignIn.Called
	levelNoticeDetails         = 5 // notice_details.go
	levelPeople                = 5 // person.go
	levelSpentCodeCountsOnce   = 5 // also if several nodes took it for right at the same moment
	levelFinishingCodeIsFree   = 5 // the code that has just finished a sign-in isn't charged at a second node

	levelPasskeysWait          = 6 // passkey_wait.go
	levelResetAwaitsOwner      = 6 // Management.AwaitsOwner
	levelNewPasswordEndsProofs = 6

	levelManagedDeletionsWait = 8 // also under OpenEnrolment

	// LevelSignInNoticesYield is the feature level from which a sign-in begins even if its notice can't be queued.
	LevelSignInNoticesYield = 8

	// LevelTightenings is the feature level from which a stricter policy ends proofs: see Tightenings.
	LevelTightenings = 6
	// levelSessions is the feature level of the rules in session.go. From it on, a node may set NewSession and
	// Command.StepUpSignature.
	levelSessions = 6
	// levelTheftReports is the feature level from which a node may set Suspend.Stolen.
	levelTheftReports = 6

	// levelWebApps is the feature level of the rules in credential_web.go. From it on, a node may set Credential.Push,
	// Credential.Locked, UpdateDevice.Push, UpdateDevice.ClearPush and WebPolicy.
	levelWebApps = 5

	// LevelHelpDesk is the feature level of the rules in managed_pass.go and managed_reopening.go. From it on, a node
	// may set Suspend.Credentials, Command.Claims and ManagedPolicy.OfficerOrigins.
	LevelHelpDesk = 5
)
