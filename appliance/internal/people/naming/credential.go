// Package naming gives a credential the one name by which its owner and the help desk know it, on pages and in mails.
package naming

import (
	"cmp"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/texts"
)

// Credential is a credential with the names that people see.
type Credential struct {
	wire.Credential

	// Title is the name that the owner gave it, or else says what it is. A second one with the same title is "Android (2)".
	Title string
	// Model is a device's model or a passkey's maker, as it claims. It is empty if it isn't known, or if the title has it.
	Model string
	// ShortID is the beginning of the id. Unlike the title, it never changes.
	ShortID string
}

const shortIDLength = 6

// ShortenID returns the beginning of a credential's id. It is short enough to read out, and a search for it finds the
// whole id in the output of the command line and in the auditor's report. It is empty for a kind of which an account
// has only one, whose id is a word.
func ShortenID(id string) string {
	if slices.Contains([]string{"backup-codes", "recovery-key", "temporary-pass"}, id) {
		return ""
	}
	return id[:min(len(id), shortIDLength)]
}

// Label returns all names in one line, such as "Work phone · Pixel 9 · mfzgk5".
func (k Credential) Label() string {
	parts := slices.DeleteFunc([]string{k.Title, k.Model, k.ShortID}, func(part string) bool { return part == "" })
	return strings.Join(parts, " · ")
}

// CountCodesLeft returns CodesLeft as a number for templates: 0 for a kind without such codes.
func (k Credential) CountCodesLeft() int {
	if k.CodesLeft == nil {
		return 0
	}
	return *k.CodesLeft
}

// CanBeRenamed reports whether the owner can give the credential another name.
func (k Credential) CanBeRenamed() bool {
	hasName := k.Authenticator != nil || k.Device != nil || k.Phone != nil || k.Passkey != nil
	return hasName && k.State == wire.StateActive
}

// ListCredentials names an account's credentials, and returns the oldest first. It numbers equal titles by age, because the
// cluster's order changes with a report, and two phones would then swap their names. The login is the owner's.
func ListCredentials(a *wire.Account, login string, l texts.Language) []Credential {
	byAge := func(x, y wire.Credential) int { return cmp.Or(x.AddedAt.Compare(y.AddedAt), cmp.Compare(x.ID, y.ID)) }

	var list []Credential
	seen := map[[2]string]int{}
	for _, k := range slices.SortedFunc(slices.Values(a.Credentials), byAge) {
		if k.Kind == wire.KindAuthenticator && (k.Name == a.Account || k.Name == login) { // the API's default says nothing here
			k.Name = ""
		}

		named := Credential{Credential: k, Title: chooseTitle(k, l), ShortID: ShortenID(k.ID)}
		if model := findModel(k); !strings.Contains(named.Title, model) {
			named.Model = model
		}

		same := [2]string{k.Kind, named.Title}
		if seen[same]++; seen[same] > 1 {
			named.Title = l.Text("account.name.numbered", "name", named.Title, "number", seen[same])
		}
		list = append(list, named)
	}
	return list
}

// FindCredential returns the credential with this id. If the list lacks it, as after a removal, only ShortID is set.
func FindCredential(list []Credential, id string) Credential {
	if i := slices.IndexFunc(list, func(k Credential) bool { return k.ID == id }); i >= 0 {
		return list[i]
	}
	return Credential{ShortID: ShortenID(id)}
}

func chooseTitle(k wire.Credential, l texts.Language) string {
	switch {
	case k.Kind == wire.KindBackupCodes:
		return l.Text("account.backup-codes.title")
	case k.Kind == wire.KindBrowser && k.Name != "":
		return TranslateBrowser(k.Name, l)
	case k.Name != "" && k.Phone != nil:
		return k.Name + ", " + k.Phone.Masked
	case k.Name != "":
		return k.Name
	case k.Phone != nil:
		return k.Phone.Masked
	case k.CodesLeft != nil:
		return l.Text("account.codes-left", "count", *k.CodesLeft)
	case k.Kind == wire.KindAuthenticator:
		return l.Text("account.name.app")
	case k.Kind == wire.KindPasskey:
		return cmp.Or(findModel(k), l.Text("account.name.passkey"))
	}
	return cmp.Or(findModel(k), l.Text("account.name.none"))
}

func findModel(k wire.Credential) string {
	switch {
	case k.Passkey != nil:
		return passkeyMakers[k.Passkey.AAGUID]
	case k.Device != nil:
		return k.Device.Model
	}
	return ""
}
