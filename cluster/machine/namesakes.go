package machine

import (
	"bytes"
	"errors"
	"unicode"
	"unicode/utf8"

	"strongroom.internal/cluster/account"
)

// FindEnrolledNamesakes finds accounts that are exempt from the second factor although their owner seems to have
// enrolled under another account. It returns the set of their names, out of the given accounts. The name of the other
// account must match the name or login of the exempt one, ignoring the domain. The other account must also have had a
// second factor, and must not be linked to a person in the directory.
//
// If any given account is exempt, it reads every name of the tenant once, and decodes only the accounts that match.
func (s State) FindEnrolledNamesakes(
	policy account.Policy, now account.Time, accounts ...Listed,
) (map[string]bool, error) {
	wanted := map[string][]string{} // accounts by their names without a domain
	for _, listed := range accounts {
		if !listed.State.IsWaived(policy, now) {
			continue
		}
		for _, name := range []string{listed.Name, listed.State.Person.Login} {
			if bare := string(appendFolded(nil, cutDomain([]byte(name)))); bare != "" {
				wanted[bare] = append(wanted[bare], listed.Name)
			}
		}
	}
	if len(wanted) == 0 {
		return nil, nil
	}

	var failed error
	var bare []byte
	found, prefix := map[string]bool{}, accountKey(accounts[0].Tenant, "")
	err := s.Scan(prefix, prefix, func(key, raw []byte) bool {
		bare = appendFolded(bare[:0], cutDomain(key[len(prefix):]))
		for _, name := range wanted[string(bare)] {
			var other *account.State
			if other, failed = account.DecodeState(raw); failed != nil {
				return false
			}
			if other.Person.ID == "" && !other.Phantom && !other.Invitable(policy, now) {
				found[name] = true
			}
		}
		return true
	})
	return found, errors.Join(err, failed)
}

// appendFolded appends a form of the name that is the same for all names that bytes.EqualFold takes for equal.
func appendFolded(dst, name []byte) []byte {
	for _, letter := range string(name) {
		least := letter
		for other := unicode.SimpleFold(letter); other != letter; other = unicode.SimpleFold(other) {
			least = min(least, other)
		}
		dst = utf8.AppendRune(dst, least)
	}
	return dst
}

// cutDomain returns the NAME of DOMAIN\NAME and of NAME@DOMAIN.
func cutDomain(name []byte) []byte {
	name, _, _ = bytes.Cut(name[bytes.LastIndexByte(name, '\\')+1:], []byte("@"))
	return name
}
