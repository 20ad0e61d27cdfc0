package pamcheck

import (
	"maps"
	"slices"
	"strings"

	"strongroom.internal/cluster/text"
)

const ownModule = "pam_strongroom.so"

// firstFactorModules succeed only for somebody who has a password, a key or the like.
var firstFactorModules = []string{
	"pam_unix.so", "pam_sss.so", "pam_ldap.so", "pam_krb5.so", "pam_winbind.so", "pam_userdb.so", "pam_pwdfile.so",
	"pam_extrausers.so", "pam_systemd_home.so", "pam_radius_auth.so",
	"pam_u2f.so", "pam_pkcs11.so", "pam_fprintd.so", "pam_ssh_agent_auth.so", "pam_sss_gss.so",
}

// otherModules are known to check no factor.
var otherModules = []string{
	"pam_access.so", "pam_cap.so", "pam_debug.so", "pam_deny.so", "pam_echo.so", "pam_ecryptfs.so", "pam_env.so",
	"pam_faildelay.so", "pam_faillock.so", "pam_gnome_keyring.so", "pam_group.so", "pam_issue.so", "pam_keyinit.so",
	"pam_listfile.so", "pam_localuser.so", "pam_mount.so", "pam_nologin.so", "pam_permit.so", "pam_rootok.so",
	"pam_securetty.so", "pam_sepermit.so", "pam_shells.so", "pam_succeed_if.so", "pam_tally2.so", "pam_timestamp.so",
	"pam_usertype.so", "pam_warn.so", "pam_wheel.so",
}

// The results of modules, as controls name them.
const (
	success   = "success"
	authError = "auth_err"
	ignored   = "ignore"

	moduleUnknown = "module_unknown"
)

// situation is what decides, besides the lines, how a stack runs.
type situation struct {
	service string
	// isAfterMethod says that sshd tells the module of a method that has succeeded.
	isAfterMethod bool
	// hasOneText says that each prompt gets the same answer, as with the method "password" of sshd.
	hasOneText bool
	// watchedLine is the place of a first factor whose success the paths record. It can be empty.
	watchedLine string
}

// outcome is one thing that a line can do.
type outcome struct {
	result string
	proof  proof // with what the line adds
}

// listOutcomes returns all that a module can do, with any user and any input.
func (e entry) listOutcomes(where situation, before proof) (all []outcome) {
	name := e.moduleName()
	isSwitchingUser := slices.Contains([]string{"su", "su-l", "runuser", "runuser-l"}, where.service)
	switch {
	case e.isMissing:
		return []outcome{{moduleUnknown, before}}
	case name == ownModule:
		return e.listOwnOutcomes(where, before)
	case name == "pam_permit.so":
		return []outcome{{success, before}}
	case name == "pam_deny.so",
		name == "pam_faillock.so" && slices.Contains(e.options, "authfail"),
		name == "pam_rootok.so" && isSwitchingUser: // a caller who is root already gains nothing
		return []outcome{{authError, before}}
	}

	passed := before
	results := append(slices.Sorted(maps.Keys(e.actions)), authError)
	switch {
	case slices.Contains(firstFactorModules, name):
		before.hasAskedPassword = true
		passed.hasAskedPassword, passed.hasFirstFactor = true, true
		passed.hasPassedWatchedLine = before.hasPassedWatchedLine || e.place == where.watchedLine
		// They ignore only the users of other such modules, which then stand beside them.
		results = slices.DeleteFunc(results, func(result string) bool { return result == ignored })
	case !slices.Contains(otherModules, name):
		passed.hasAskedPassword, passed.unknownModule = true, e.place
	}

	for _, result := range results {
		switch {
		case result == ignored && passed.unknownModule == e.place: // it may never return that
			all = append(all, outcome{result, passed})
		case result != success:
			all = append(all, outcome{result, before})
		}
	}
	return append(all, outcome{success, passed})
}

// listOwnOutcomes follows pam_sm_authenticate in pam_strongroom.c.
func (e entry) listOwnOutcomes(where situation, before proof) []outcome {
	has := func(option string) bool { return slices.Contains(e.options, option) }
	if has("split") || e.findOption("split", "") != "" {
		split := before
		split.hasAskedPassword, split.hasSplit = true, true
		return []outcome{{ignored, split}, {authError, before}}
	}

	failed := before
	failed.diversion, failed.hasRunModule = e.place+", whose failure doesn't count", true
	lacksMethod := where.service == sshdService && !where.isAfterMethod && !has("code_alone")
	if lacksMethod && (!before.hasAskedPassword || has("use_first_pass")) {
		failed.diversion = e.place + ", which leaves the first step to the lines after it"
		return []outcome{{"cred_insufficient", failed}}
	}

	accepts := e.findOption("accepts", "challenge")
	failures := []outcome{{authError, failed}, {"authinfo_unavail", failed}, {"service_err", failed}}
	isTextTaken := where.hasOneText && before.hasFirstFactor && !before.hasSplit && !has("use_first_pass")
	if isTextTaken || (accepts == "password_and_code" && !before.hasSplit) {
		return failures
	}

	passed := before
	passed.hasCode = true
	if has("code_alone") || accepts == "app_password" { // one secret is all that the line asks for
		passed.hasFirstFactor = true
	}
	return append(failures, outcome{success, passed})
}

// ownOptionPattern matches what read_options in pam_strongroom.c takes.
var ownOptionPattern = text.NewPattern(`^(` + strings.Join([]string{
	`(config|program)=/.*`, `split(=[678])?`,
	`accepts=(challenge|password_and_code|(code|app_password)(,(code|app_password))*)`,
	`debug`, `try_first_pass`, `use_first_pass`, `code_alone`, `no_warn`, `expose_account`,
}, "|") + `)$`)

// findUnknownOption returns the first option of our module's line that makes it fail; empty if there is none.
func (e entry) findUnknownOption() string {
	for _, option := range e.options {
		if !ownOptionPattern.MatchString(option) {
			return option
		}
	}
	return ""
}
