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

	levelProofsEndForGood      = 5 // State.EndedProofs
	levelPendingWaysEnd        = 5 // Decision.endPendingWaysIn
	levelUnusedSeedsExpire     = 5
	levelResetWarnsFormerOwner = 5 // the phones and devices that a reset removes are told of it
	levelSignInsMakeRoom       = 5 // a new sign-in replaces an open one, whatever their purposes
	levelNoCodesInVain         = 5 // no device is asked and no code is sent for a sign-in that takes none
	levelPromptsAreBounded     = 5 // Channels.Unanswered
	levelRemembersCalls        = 5 // SignIn.Called
	levelNoticeDetails         = 5 // apply_notices.go
	levelPeople                = 5 // State.Person
	levelSpentCodeCountsOnce   = 5 // also if several nodes took it for right at the same moment
	levelFinishingCodeIsFree   = 5 // the code that has just finished a sign-in isn't charged at a second node

	levelPasskeysWait          = 6 // Passkey.WaitsUntil
	levelResetAwaitsOwner      = 6 // Management.AwaitsOwner
	levelNewPasswordEndsProofs = 6

	levelManagedDeletionsWait = 8 // also under OpenEnrolment

	// LevelSignInNoticesYield is the feature level from which a sign-in begins even if its notice can't be queued.
	LevelSignInNoticesYield = 8

	// LevelTightenings is the feature level from which a stricter policy ends proofs: see Tightenings.
	LevelTightenings = 6
	// levelSessions is the feature level of the rules about sessions. From it on, a node may set NewSession and
	// Command.StepUpSignature.
	levelSessions = 6
	// levelTheftReports is the feature level from which a node may set Suspend.Stolen.
	levelTheftReports = 6

	// levelWebApps is the feature level of the rules about web apps. From it on, a node may set Credential.Push,
	// Credential.Locked, UpdateDevice.Push, UpdateDevice.ClearPush and WebPolicy.
	levelWebApps = 5

	// LevelHelpDesk is the feature level of IssuePass, InviteToAdd and Resume. From it on, a node
	// may set Suspend.Credentials, Command.Claims and ManagedPolicy.OfficerOrigins.
	LevelHelpDesk = 5
)

// levelAccessRules is the feature level from which a node may set AccessPolicy, Command.Rules and Waive.
const levelAccessRules = 6

// levelRulesRefuseUncompared is the feature level from which a code is refused without being compared if the access
// rules would refuse it anyway.
const levelRulesRefuseUncompared = 7

// levelDependants is the feature level from which trusted browsers and unfinished enrolments are revoked together with
// the factor that authorised them.
const levelDependants = 7

// levelLastPhoneIsRemovable is the feature level from which an account's only verified phone can be removed: see
// canRemoveLastPhone.
const levelLastPhoneIsRemovable = 7

// levelNewSeedEndsUnused is the feature level from which showing a new QR code removes the seeds of earlier, unused
// ones, even if the account has a factor. Otherwise, each abandoned seed could sign in, and would make guessing easier.
const levelNewSeedEndsUnused = 7

// levelEachUseCounts is the feature level from which each use of a device, a phone or the recovery key updates its time
// of last use.
const levelEachUseCounts = 7

// levelInheritedMethods is the feature level from which access rules also treat a credential as the method that
// authorised its addition, and a rule's remember_days applies to a device's signature as it does to a trusted browser.
const levelInheritedMethods = 7

// levelResetLogsAllRemovals is the feature level from which a reset's entry also lists what the officers didn't name,
// such as unused seeds and unconfirmed phones.
const levelResetLogsAllRemovals = 7

// levelSeedsEndWithSessions is the feature level from which ending all sessions also removes the authenticator apps
// whose enrolment wasn't finished.
const levelSeedsEndWithSessions = 7

// levelBrowsersEndWithSessions is the feature level from which ending all sessions also revokes the trusted browsers.
const levelBrowsersEndWithSessions = 7

// levelTokenStatements is the feature level from which the entry of an ID token has what an auditor needs to
// check the token.
const levelTokenStatements = 7

// levelSignInFacts is the feature level from which log entries have audit.SignInFacts. From it on, a node may set
// Claims.Occasion, and propose ReportRefusal and CountRefusals.
const levelSignInFacts = 7

// levelStepUpOutlivesRemoval is the feature level from which a step-up stays valid after it has authorised the removal
// of its own factor: see findStepUpOfRemoval.
const levelStepUpOutlivesRemoval = 7

// levelRightCodeIsNoGuess is the feature level from which spareRightCode applies.
const levelRightCodeIsNoGuess = 8

// LevelLogouts is the feature level from which the cluster keeps ApplicationSessions. From it on, a node may set
// IssueToken.HasLogout and EndSession.Successor.
const LevelLogouts = 8

// LevelContainment is the feature level from which all of containmentTable applies. From it on, a node may propose
// ReportDirectory, and set Lose.SignIn for a device.
const LevelContainment = 8

// levelDenialIsNoUse is the feature level from which denying a sign-in leaves the device's time of last use alone.
// Otherwise, an attacker's attempts would make an unused account look active.
const levelDenialIsNoUse = 8

// levelLastVerification is the feature level from which Passkey.LastVerification is recorded.
const levelLastVerification = 8

// levelDroppedTickets is the feature level from which an account keeps Tickets.Dropped.
const levelDroppedTickets = 8

// LevelWarnings is the feature level from which accounts keep Warnings, Origins and Suspenders. From it on, a node may
// set the claims IsPasswordVerified, Origin and Requester, and Enter.Typed.
const LevelWarnings = 8

// levelLogoutsFollowProofs is the feature level from which every command that ends proofs logs their applications out.
const levelLogoutsFollowProofs = 9

// levelEnforcedStepUps is the feature level from which a node may set Policy.EnforceStepUps, Suspend.SignIn and
// ChangePassword.FollowsReset, and from which Pass.SignIns is recorded.
const levelEnforcedStepUps = 9

// LevelErrorDates is the feature level from which a clock correction moves the dates back that were written during the error.
const LevelErrorDates = 9

// levelNewCodesEndDependants is the feature level from which replacing the backup codes counts as removing the old
// ones.
const levelNewCodesEndDependants = 9

// levelFirstFactorEndsUnproved is the feature level from which the first factor also ends unconfirmed phones, app
// passwords and the registration of a passkey.
const levelFirstFactorEndsUnproved = 9

// LevelLostWarnings is the feature level from which a restore assumes that the gap had a warning for each account.
const LevelLostWarnings = 9

// levelTokensPassOn is the feature level from which the tokens of a replaced session stay valid with its successor.
const levelTokensPassOn = 9

// levelDismissals is the feature level from which the owner can dismiss warnings. From it on, a node may propose
// DismissWarnings, and a challenge with its action.
const levelDismissals = 9

// LevelPermits is the feature level from which step-ups are enforced for every tenant, and need the sign-in's secret.
// From it on, a node may propose TurnOff, and set what belongs to permits, confirmations and double clicks.
const LevelPermits = 10

// LevelSafeDefaults is the feature level from which a reset waits by default, clients lift no suspension by staff, an
// abandoned QR code expires within the hour, and an app password opens one service. From it on, a node may propose
// SkipCodes, and set Browser.Verifier, ManagedPolicy.NoResetWait, and Suspend.Directory for an unlinked account.
const LevelSafeDefaults = 10

// LevelBrowserMACs is the feature level from which a trusted browser's new token is a MAC, and not a signature. From it
// on, a node may set IssuesMAC of TrustBrowser and CheckBrowser.
const LevelBrowserMACs = 10

// LevelRuleExemptions is the feature level from which access rules bind every client that the policy doesn't exempt.
// From it on, a node may set AccessPolicy.RuleExemptions.
const LevelRuleExemptions = 10

// LevelPhoneImports is the feature level from which a node may propose ImportPhones.
const LevelPhoneImports = 10

// LevelRecoveryChoices is the feature level from which a node may set KeptRecovery of CheckBrowser and CheckDevice, and
// cancel a recovery on a front-end's word.
const LevelRecoveryChoices = 10

// LevelSecondTokens is the feature level from which a node may set Invite.KeepsEarlier.
const LevelSecondTokens = 10
