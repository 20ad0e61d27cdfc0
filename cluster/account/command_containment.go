package account

import "strconv"

// Suspend suspends an account or one of its credentials, or lifts the suspension. Suspending needs
// neither a second-factor proof nor a waiting period, because it gives nobody access: a suspended credential can't
// sign in, but still counts as a factor, so nobody can enrol a "first" factor in its place. It needs feature level 4.
type Suspend struct {
	Credential string `cbor:"1,keyasint,omitempty"` // of any kind; empty: the whole account
	Lift       bool   `cbor:"2,keyasint,omitempty"`
	// Directory is true if the command sets or lifts the DirectorySuspension, which is for people who have left the
	// directory. It needs feature level 5.
	Directory bool `cbor:"3,keyasint,omitempty"`
	// Credentials names several credentials at once, instead of Credential. They need LevelHelpDesk.
	Credentials []string `cbor:"4,keyasint,omitempty"`
	// Stolen says that Credentials may be in other hands. All proofs end, and the next reset ends what is added from now on.
	Stolen bool `cbor:"5,keyasint,omitempty"`
	// SignIn is the sign-in of the user who asks. Only dispatch_change_rules.go reads it. It needs levelEnforcedStepUps.
	SignIn string `cbor:"6,keyasint,omitempty"`
}

func (q *Suspend) operationName() string {
	verb := "suspend"
	if q.Lift {
		verb = "resume"
	}
	if q.Credential == "" && len(q.Credentials) == 0 {
		return verb + "-account"
	}
	return verb + "-credential"
}

func (q *Suspend) validate(v *validation) {
	v.checkText("credential", q.Credential, 0, MaxID)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
	v.check(!q.Directory || q.Credential == "", "directory", "suspends only whole accounts")
	v.check(len(q.Credentials) == 0 || q.Credential == "" && !q.Directory, "credentials",
		"can't be combined with credential or directory")
	v.check(!q.Stolen || len(q.Credentials) > 0 && !q.Lift, "stolen", "is only allowed when suspending credentials")
	v.check(len(q.Credentials) <= MaxSuspendedAtOnce, "credentials", "too many")
	for _, id := range q.Credentials {
		v.checkText("credential", id, 1, MaxID)
	}
}

func (q *Suspend) fingerprint() (kind uint8, about uint64) {
	if q.Directory {
		return requestSuspend, digest(q.operationName(), "", "directory")
	}
	if q.Stolen {
		return requestSuspend, digest(append([]string{"stolen"}, q.Credentials...)...)
	}
	return requestSuspend, digest(append([]string{q.operationName(), q.Credential}, q.Credentials...)...)
}

// MaxSuspendedAtOnce is the maximum number of credentials in one Suspend.
const MaxSuspendedAtOnce = 64

// listCredentials returns the credentials that the command names, or nil if it is about the whole account.
func (q *Suspend) listCredentials() []string {
	if q.Credential != "" {
		return []string{q.Credential}
	}
	return q.Credentials
}

// ReportDirectory passes on what a connector has read in the directory about the account's user. It only takes access
// away, so it needs no proof.
type ReportDirectory struct {
	Disabled        bool `cbor:"1,keyasint,omitempty"` // or past their end date
	PasswordChanged Time `cbor:"2,keyasint,omitempty"` // by the directory's clock; 0: not known
}

func (*ReportDirectory) operationName() string { return "report-directory" }

func (q *ReportDirectory) validate(v *validation) {
	v.check(q.PasswordChanged >= 0 && q.PasswordChanged <= MaxTime, "password change", "its time is out of bounds")
}

func (q *ReportDirectory) fingerprint() (kind uint8, about uint64) {
	changed := strconv.FormatInt(int64(q.PasswordChanged), 10)
	return requestReportDirectory, digest(strconv.FormatBool(q.Disabled), changed)
}

// DismissWarnings is the owner's statement that they caused all open warnings themselves. Those warnings then no longer
// put the account at risk. A suspension or a disabling still does.
//
// It needs a step-up with a factor that is older than the first of them. Otherwise, an intruder could add a factor and
// cover their tracks. An ordinary sign-in isn't enough, or one lucky guess would dismiss the warnings about the others.
type DismissWarnings struct {
	Version string `cbor:"1,keyasint"` // State.WarningsVersion when the owner saw the warnings
	SignIn  string `cbor:"2,keyasint,omitempty"`
}

func (*DismissWarnings) operationName() string { return "dismiss-warnings" }

func (q *DismissWarnings) validate(v *validation) {
	v.checkText("warnings version", q.Version, 1, MaxID)
	v.checkText("sign-in", q.SignIn, 0, MaxID)
}

func (q *DismissWarnings) fingerprint() (kind uint8, about uint64) {
	return requestDismissWarnings, digest(q.Version)
}
