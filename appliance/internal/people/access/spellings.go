package access

import (
	"context"
	"slices"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/directory"
)

// enrolledNames has the accounts with a factor that no id ties to a person. Whoever has such a name, with any domain or
// none, may have enrolled, and isn't waived.
type enrolledNames map[string]bool

func (e enrolledNames) addAccount(name string, hadFactor bool, owner *wire.Person) {
	if hadFactor && owner == nil {
		e[directory.FoldName(cutDomain(name))] = true
	}
}

func (e enrolledNames) hasAny(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return e[directory.FoldName(cutDomain(name))] })
}

func cutDomain(name string) string {
	name, _, _ = strings.Cut(name[strings.LastIndex(name, `\`)+1:], "@")
	return name
}

// hasEnrolledUnderOtherName asks for each likely spelling, because a verifier's key lists no accounts. It needn't try
// cases and widths, because a waiver needs fold_names. Nodes look for other domains too, but know no aliases.
func (g *Gate) hasEnrolledUnderOtherName(ctx context.Context, p directory.Person) (bool, error) {
	names := slices.Concat([]string{p.Account, p.Login, p.ID}, p.OtherSpellings, p.Aliases)
	spellings := slices.Clone(names)
	for _, domain := range slices.Concat(g.StripDomains, p.ListDomains()) {
		domain = strings.ToLower(domain)
		short, _, _ := strings.Cut(domain, ".")
		for _, name := range []string{cutDomain(p.Account), cutDomain(p.Login)} {
			spellings = append(spellings, name, short+`\`+name, domain+`\`+name, name+"@"+domain)
		}
	}
	slices.Sort(spellings)

	enrolled := enrolledNames{}
	for _, spelling := range slices.Compact(spellings) {
		other, err := g.readAccount(ctx, spelling)
		if err != nil {
			return false, err
		}
		if other != nil {
			enrolled.addAccount(spelling, other.HadFactor, other.Person)
		}
	}
	return enrolled.hasAny(names...), nil
}
