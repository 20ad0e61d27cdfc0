package auditreport

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"strongroom.internal/cluster/audit"
)

// keys answers which keys were used how often.
type keys struct {
	Table     *table
	Uncounted int64 // entries of keys that came after maxKeys others
	uses      map[keyName]*keyUses
}

// keyName has the owner's pseudonym, because the id of a factor is unique only in its account.
type keyName struct{ id, owner string }

type keyUses struct {
	id, person, meaning string
	all, signIns        tally
}

const maxKeys = 50_000

// systemKeys says what each key is for that belongs to no person.
var systemKeys = map[string]string{
	"wrapping":     "Encrypts the stored seeds and keys, and backups",
	"binding":      "Ties each stored seed to its account",
	"device-trust": "Signs for trusted devices, and formerly for browsers",
	"authority":    "Signs the certificates of servers and clients",
	"code":         "Computes the codes that are sent to people",
	"pepper":       "Checks app passwords, backup codes, links, trusted browsers and similar secrets",
	"identity":     "Identifies a server",
	"log":          "Signs the log",
	"prior":        "Encrypts what is needed to undo turning two-factor protection on; servers replace it regularly",
}

const tokenKeyMeaning = "A portal's key, which signs ID tokens for applications"

// factorsByOperation says what a person's key is, by an operation that only such a key has.
var factorsByOperation = map[string]string{
	"reveal-seed": "Seed of an authenticator app", "import-seed": "Imported seed", "enrol-device": "Trusted device",
	"verify-device": "Trusted device", "add-passkey": "Passkey", "verify-passkey": "Passkey",
}

func newKeys() *keys {
	return &keys{uses: map[keyName]*keyUses{}, Table: &table{
		ID: "keys", Title: "Keys, the most used first", room: roomForKeys,
		Columns: []string{"Key", "What it is", "Person", "All uses", "Accepted sign-ins", "Refused sign-ins", "Other uses", "First entry", "Last entry"},
	}}
}

// factorsByProof says the same by the factor of a sign-in.
var factorsByProof = map[string]string{
	"push": "Trusted device", "sms": "Phone", "tel": "Phone", "browser": "Trusted browser", "backup_code": "Backup codes",
	"pass": "Temporary pass", "app_password": "App password", "recovery_key": "Recovery key",
}

// add counts a sign-in for the factor that the list of sign-ins names. If a key of the system has checked that factor, as
// with a texted code, the key gets one other use. Single sign-on uses only the portal's key.
func (k *keys) add(e *event) {
	key, factor := findUsedKey(e), ""
	if e.kind == audit.KindSignIn && e.Operation != audit.OpIssueToken {
		factor = cmp.Or(e.row.Credential, key)
	}

	if factor != "" {
		k.countUse(e, factor, true)
	}
	if key != "" && key != factor {
		k.countUse(e, key, false)
	}
}

func (k *keys) countUse(e *event, id string, isSignIn bool) {
	name := keyName{id, e.Account}
	meaning, isOfSystem := systemKeys[name.id]
	isOfPortal := e.IsIssuedToken() || e.Operation == audit.OpIssueLogoutToken
	if isOfPortal {
		meaning = tokenKeyMeaning
	}
	if isOfSystem || isOfPortal {
		name.owner = ""
	}

	uses := k.uses[name]
	if uses == nil {
		if len(k.uses) >= maxKeys && !isOfSystem {
			k.Uncounted++
			return
		}
		name = keyName{strings.Clone(name.id), strings.Clone(name.owner)}
		uses = &keyUses{
			id: name.id, person: cmp.Or(e.names.label(name.owner, e.Time), "(the system)"),
			meaning: cmp.Or(meaning, factorsByOperation[e.Operation], factorsByProof[e.row.Factor], "A person's factor"),
		}
		k.uses[name] = uses
	}

	if uses.all.count(e); isSignIn {
		uses.signIns.count(e)
	}
}

func (k *keys) finish() {
	mostUsedFirst := func(a, b *keyUses) int {
		return cmp.Or(cmp.Compare(b.all.total(), a.all.total()), cmp.Compare(a.all.first, b.all.first), cmp.Compare(a.id, b.id))
	}
	for _, u := range slices.SortedFunc(maps.Values(k.uses), mostUsedFirst) {
		k.Table.addRow(u.id, u.meaning, u.person, formatNumber(u.all.total()), formatNumber(u.signIns.Succeeded), formatNumber(u.signIns.Failed),
			formatNumber(u.all.total()-u.signIns.total()), formatNumber(u.all.first), formatNumber(u.all.last))
	}
}
