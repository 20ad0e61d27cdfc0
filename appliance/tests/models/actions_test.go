//go:build e2e || race

package models

import (
	"slices"

	"strongroom.internal/api/wire"
)

// action is one step of a history. It acts on the site, and tells the oracle.
type action struct {
	name       string
	weight     float64 // its chance among the possible ones, before the history has had it
	isPossible func(*history) bool
	run        func(*history)
}

var actions = []action{
	// Enrolment: enrolment_test.go.
	{"invite", 12, canInvite, invitePerson},
	{"enrol with the password", 30, canEnrolWithPassword, enrolWithPassword},
	{"scan the seed of the invitation", 25, canScanInvitation, scanInvitation},
	{"create a passkey with the invitation", 12, canUseInvitation, createInvitedPasskey},
	{"type the first code of a seed", 40, canConfirmSeed, confirmSeed},

	// The owner in "My account": owner_test.go.
	{"add an app", 4, canAdd(wire.KindAuthenticator, 3), addApp},
	{"make backup codes", 2, canAdd(wire.KindBackupCodes, 2), makeBackupCodes},
	{"add a phone", 4, canAdd(wire.KindPhone, 1), addPhone},
	{"make an app password", 4, canAdd(wire.KindAppPassword, 2), makeAppPassword},
	{"trust a browser", 4, canAdd(wire.KindBrowser, 2), trustBrowser},
	{"add a passkey", 12, canAddPasskey, addPasskey},
	{"the owner suspends a credential", 2, canOwnerSuspend, suspendAsOwner},
	{"the owner removes a credential", 3, canOwnerRemove, removeAsOwner},
	{"the owner replaces an app with one step-up", 2, canReplaceApp, replaceApp},
	{"suspend the factor that has trusted a browser", 6, canSuspendFactorOfBrowser, suspendFactorOfBrowser},
	{"turn on keys only", 10, canTurnOnKeysOnly, turnOnKeysOnly},
	{"turn off keys only", 20, canTurnOffKeysOnly, turnOffKeysOnly},
	{"the owner deletes the account", 1.5, canOwnerDelete, deleteAsOwner},

	// Trusted devices: devices_test.go.
	{"add a device", 14, canAddDevice, addDevice},
	{"a device gets a new push or loses it", 2, hasDevice, changePush},
	{"a device denies a sign-in", 4, hasWorkingDevice, denySignIn},
	{"report a device lost", 2, canLoseDevice, loseDevice},
	{"refuse web devices", 2, canRefuseWebDevices, toggleWebDevices},
	{"accept web devices again", 10, areWebDevicesRefused, toggleWebDevices},

	// Protection and recoveries: selfservice_test.go.
	{"turn on protection", 20, canTurnOnProtection, turnOnProtection},
	{"recover the account", 1.5, canRecover, recoverAccount},
	{"stop a stranger's recovery", 1.5, canRecover, stopRecovery},

	// The help desk, officers, operators and time: staff_test.go.
	{"suspend the account", 1.5, isAccountActive, suspendAccount},
	{"resume the account", 40, isAccountSuspended, resumeAccount},
	{"suspend the account and resume it at once", 1.5, isAccountActive, suspendAndResumeAccount},
	{"suspend a credential", 3, hasActiveCredential, suspendCredential},
	{"resume a credential", 6, hasSuspendedCredential, resumeCredential},
	{"suspend a credential and resume it at once", 2, hasActiveCredential, suspendAndResumeCredential},
	{"reset the account", 1.5, canReset, resetAccount},
	{"reset the account of a person who can't get in", 15, isShutOut, resetAccount},
	{"reset one credential", 2, canResetCredential, resetCredential},
	{"delete the account", 0.7, canDelete, deleteAccount},
	{"erase the account after its wait", 40, isAccountDeleted, awaitErasure},
	{"require passkeys", 2, isPasskeyOptional, requirePasskeys},
	{"stop requiring passkeys", 6, isPasskeyRequired, stopRequiringPasskeys},
	{"suspend the last passkey while one is required", 12, hasOneRequiredPasskey, suspendLastPasskey},
	{"let time pass", 2, isAlwaysPossible, letTimePass},
	{"let a seed or an invitation expire", 8, hasUnfinishedEnrolment, letEnrolmentExpire},

	// What the help desk and officers do: officers_test.go.
	{"suspend all that is on a stolen phone", 2, hasActiveCredential, suspendStolenPhone},
	{"officers resume credentials", 6, canOfficersResumeCredentials, resumeCredentialsAsOfficers},
	{"officers resume the account", 30, canOfficersResumeAccount, resumeAccountAsOfficers},
	{"officers issue a pass", 6, canIssuePass, issuePass},
	{"officers invite the person to add a credential", 3, canReset, inviteToAdd},

	// What a proof is worth, and what ends it: proofs_test.go.
	{"bring a passkey's answer from the help desk", 3, hasWorkingPasskey, bringAnswerFromDesk},
	{"report a new password", 2, hadFactor, reportNewPassword},
	{"end all sessions", 2, hadFactor, endAllSessions},
	{"suspend a factor with a pass", 10, canSuspendWithPass, suspendWithPass},
	{"make the policy stricter for a moment", 3, isPasskeyOptional, tightenPolicyBriefly},
	{"add an app between a theft and its reset", 10, canAddAfterTheft, addAppAndReset},
	{"the person approves their own reset", 1, canReset, approveOwnReset},

	// The directory: directory_test.go.
	{"disable the person for a while", 2, hasAccount, disableAndEnable},
	{"let the person's end date pass for a while", 2, hasAccount, endAndProlong},
	{"synchronise while the person is disabled, and afterwards", 4, hasID, synchroniseLeaver},
	{"rename the person for a while, and give their name away", 3, canRename, renameAndGiveNameAway},

	// Visitors: visits_test.go and strangers_test.go.
	{"abandon sign-ins", 4, canBeginSignIn, abandonSignIns},
	{"use something that was kept", 6, hasUnusedArtefact, useArtefact},
	{"type the password under each spelling", 2, hadFactor, typePasswordUnderEachSpelling},
	{"send wrong links", 1.5, hasAccount, sendWrongLinks},
	{"send transaction ids that belong elsewhere", 2, canUsePlugin, sendForeignTransactions},
}

func isAlwaysPossible(*history) bool { return true }

func hasAccount(h *history) bool { return h.oracle.account.exists }

func hadFactor(h *history) bool { return h.oracle.account.hadFactor }

func isAccountActive(h *history) bool { return hasAccount(h) && !isAccountSuspended(h) }

func isAccountSuspended(h *history) bool { return h.oracle.account.isSuspended }

func isAccountDeleted(h *history) bool { return h.oracle.account.erasure != nil }

func isPasskeyRequired(h *history) bool { return h.oracle.passkeyRequired }

func isPasskeyOptional(h *history) bool { return !h.oracle.passkeyRequired }

func hasUnusedArtefact(h *history) bool { return len(h.listUnusedArtefacts()) > 0 }

func canBeginSignIn(h *history) bool {
	return slices.ContainsFunc(doors, func(d *door) bool { return d.beginsSignIn && len(h.oracle.listWorking(d)) > 0 })
}
