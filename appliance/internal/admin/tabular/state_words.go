package tabular

import (
	"strings"

	"strongroom.internal/cluster/text"
)

// wordSet has words as normalizeName returns them.
type wordSet map[string]bool

func newWordSet(words string) wordSet {
	set := wordSet{}
	for word := range strings.FieldsSeq(words) {
		set[normalizeName(word)] = true
	}
	return set
}

// How databases, spreadsheets and people write a truth value, and a state.
var (
	yes = newWordSet(`true t yes y 1 on x $true wahr ja j vrai oui verdadero sí si sì vero sim verdadeiro waar sant
		tak prawda ano kyllä igen evet да истина はい 是 ✓ ✔ ✔️ ✅ ☑ [x]`)
	no = newWordSet(`false f no n 0 off $false falsch nein faux non falso não nee onwaar nej nei falskt
		nie fałsz ne ei nem hayır нет ложь いいえ 否 ✗ ✘ ❌ ☐ []`)
	crosses = newWordSet("✗ ✘ ❌")

	inUse = newWordSet(`active enabled activated assigned ok employed current aktiv aktiviert actif activé activo
		activa habilitado attivo ativo actief aktywny активен 有効 在職 启用 在职`)
	notInUse = newWordSet(`inactive not-active disabled deactivated revoked blocked suspended expired deleted
		deprovisioned archived terminated left leaver former retired resigned dismissed departed offboarded withdrawn
		deceased banned pending-deletion
		inaktiv nicht-aktiv deaktiviert gesperrt ausgeschieden ausgetreten gelöscht
		inactif désactivé désactivée desactive suspendu suspendue bloqué supprimé sorti
		inactivo inactiva desactivado deshabilitado suspendido bloqueado eliminado baja
		inattivo disattivato disabilitato sospeso cessato inativo desativado suspenso desligado
		inactief uitgeschakeld geblokkeerd uit-dienst inaktiverad nieaktywny zablokowany
		отключен заблокирован уволен 無効 退職 禁用 离职`)
	missingTokens = newWordSet("lost stolen")

	// passingStates are temporary states in which a person still counts as active, such as Okta's and Duo's, and
	// the kinds of contract that personnel systems call an employment status.
	passingStates = newWordSet(`locked locked-out staged provisioned pending-user-action recovery password-reset
		password-expired bypass new invited pending pending-activation onboarding
		full-time part-time contractor intern probation vollzeit teilzeit probezeit`)
)

// IsNo reports whether a value is a way to write false.
func IsNo(value string) bool { return no[normalizeName(value)] }

// SaysNotInUse reports whether a word by itself marks a token as disabled or lost.
func SaysNotInUse(word string) bool {
	word = normalizeName(word)
	return notInUse[word] || missingTokens[word]
}

// stateColumns lists the columns that are known to mark a person or a token as disabled, and how each does so. Its
// keys are names as normalizeName returns them.
var stateColumns = func() map[string]stateKind {
	kinds := map[string]stateKind{}
	for kind, names := range map[stateKind]string{
		trueIfInUse: "enabled active employed aktiv aktiviert actif activé activo habilitado attivo ativo actief",
		trueIfNotInUse: `disabled deactivated inactive revoked suspended blocked archived deleted terminated
			nsAccountLock block-credential block-sign-in(yes/no)[accountEnabled]required
			deaktiviert gesperrt inaktiv ausgeschieden ausgetreten inactif désactivé suspendu
			inactivo desactivado deshabilitado suspendido`,
		trueIfLocked:        "locked",
		statusWord:          "status status[read-only] statut",
		accountControlFlags: "userAccountControl",
		sambaFlags:          "sambaAcctFlags",
		lockedTime:          "pwdAccountLockedTime",
		windowsExpiry:       "accountExpires",
		lastDay: `AccountExpirationDate employeeLeaveDateTime termination-date leaving-date exit-date end-date
			Austritt Austrittsdatum date-de-sortie fecha-de-baja`,
	} {
		for name := range newWordSet(names) {
			kinds[name] = kind
		}
	}
	return kinds
}()

// Patterns for the name of a column, as normalizeName returns it.
var (
	// nameFiller matches what adds no meaning, as in "Is account disabled?".
	nameFiller = text.NewPattern(`^(is)?(account|user|token|employee|employment|login|signin|konto|compte)?|\?$`)

	// statusOrRegion matches the words that mean both a status and a part of a country.
	statusOrRegion = text.NewPattern(`^(state|état|etat|estado|stato)$`)

	// otherTopic matches columns whose "disabled" is about something else than the person. Those whose two-factor
	// authentication is disabled are the very people to invite. The last line has columns of Strongroom's own CSV.
	otherTopic = text.NewPattern(`passw|pwd|kennwort|mfa|2fa|2sv|twofactor|multifactor|strongauth|enrol|sync|` +
		`licen[sc]|marital|veteran|disability|invitation|protect|lockout|lockedout|statuschange|limit|` +
		`^shadowinactive$|(sur|last|first|given|family)name|` +
		`^(factor|usedat|inviteduntil|textsonly|notsignedin)$`)

	// leavingTopic and statusTopic match columns that probably say who is disabled.
	leavingTopic = text.NewPattern(`disab|deact|inact|suspen|block|delet|terminat|termdate|expir|leav|left|exit|` +
		`offboard|separat|lastday|lastwork|until|validto|enddate|contractend|sperr|deakt|austritt|désact|sortie|baja`)
	statusTopic = text.NewPattern(`status|statut|lifecycle|zustand|(account|user)state|статус|状態|状态`)
	activeTopic = text.NewPattern(`a[ck]tiv|enabl|allow|canlogin|cansignin`)

	// usualFact matches columns whose truth values, numbers or dates say nothing about being disabled.
	usualFact = text.NewPattern(`admin|superuser|manager|verified|locked|required|delegat|critical|encrypt|otp|` +
		`(^|[^c])count|gender|sex|initial|language|remote|fulltime|parttime|^fte$|^id$|^index$|drift|offset|` +
		`last|creat|chang|modif|updat|start|since|join|hire|birth|eintritt|geburt|activationdate`)
)

// leavingRemark matches a text in lower case that may say that somebody has left, such as a note or the path of an
// organisational unit.
var leavingRemark = text.NewPattern(`\b(disabled|deactivated|inactive|suspended|terminated|offboarded|resigned|` +
	`leavers?|former|ex-employees?|has left|left (in|on|the|\d+)|nologin|` +
	`deaktiviert|gesperrt|ausgeschieden|ausgetreten|ehemalige?)\b`)
