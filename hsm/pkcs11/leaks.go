//go:build cgo

package pkcs11

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// leakKind is a way in which somebody with the user's PIN could get a key, or a part of it, out of a module.
type leakKind struct {
	name   string // short, because it goes into texts that operators sign
	trial  string // what a sound module does
	effect string // what a leaky module does; %s stands for the keys
	cure   string // %s, if present, stands for the mechanisms
}

const (
	switchOffCure = "Switch %s off in the module's settings, or use another module."
	vendorCure    = "Ask the vendor for a setting or firmware that refuses this, or use another module."
)

var (
	leakOtherMechanism = leakKind{
		"other-mechanism", "keys refuse mechanisms that they don't need", "another mechanism works with %s",
		switchOffCure,
	}
	leakDecryption = leakKind{
		"decryption", "keys that unwrap don't encrypt or decrypt", "the user can encrypt or decrypt with %s", vendorCure,
	}
	leakReadable = leakKind{
		"readable-key", "no key can be read", "the user can read %s", vendorCure,
	}
	leakExtractable = leakKind{
		"extractable-key", "a user's key can't wrap other keys", "a key of the user can wrap %s", vendorCure,
	}
	leakDerivation = leakKind{
		"derivation", "nothing is derived from a key", "the user can derive a key from %s", switchOffCure,
	}
	leakSecondKey = leakKind{
		"second-key", "no key is appended to a user's key", "the user can append %s to a key of their own", switchOffCure,
	}
	leakWeakened = leakKind{
		"weakened-key", "no key is copied or changed into a weaker one", "the user can weaken %s", vendorCure,
	}
	leakOmittedAttribute = leakKind{
		"omitted-attribute", "an unwrap template can't be evaded", "the user can evade the template for %s", vendorCure,
	}
	leakShortKey = leakKind{
		"short-key", "a key is only unwrapped whole", "the user can unwrap a part of %s", vendorCure,
	}
	// leakUntried counts as a leak, so that a module which fails during the search doesn't pass it.
	leakUntried = leakKind{
		"untried", "the search for leaks runs to its end", "the search stopped at %s",
		"Check that the module works and has room for eight temporary keys.",
	}
)

var leakKinds = []leakKind{
	leakOtherMechanism, leakDecryption, leakReadable, leakExtractable, leakDerivation, leakSecondKey, leakWeakened,
	leakOmittedAttribute, leakShortKey, leakUntried,
}

// leak is a successful attempt to extract or misuse a key, which the module should have refused.
type leak struct {
	kind leakKind
	key  string // for example "the wrapping key"
	way  string // the mechanism or the attribute
}

// leakList lists the ways to extract keys that were found in a module.
type leakList []leak

// asTrials converts the list to rows of the module's test report: one for each kind of key extraction, which fails if
// that kind was found.
func (l leakList) asTrials() (results []Trial) {
	for _, kind := range leakKinds {
		var keys, ways []string
		for _, found := range l {
			if found.kind == kind {
				keys, ways = appendOnce(keys, found.key), appendOnce(ways, found.way)
			}
		}

		result := Trial{What: kind.trial, For: "keeping seeds in the module", OK: keys == nil}
		if !result.OK {
			allWays := strings.Join(ways, ", ")
			result.Leak = kind.name
			result.How = fmt.Sprintf("%s: "+kind.effect+" (%s)", kind.name, strings.Join(keys, ", "), allWays)
			result.Cure = strings.Replace(kind.cure, "%s", allWays, 1)
		}
		results = append(results, result)
	}
	return results
}

func (l leakList) failedTrials() []Trial {
	return slices.DeleteFunc(l.asTrials(), func(t Trial) bool { return t.OK })
}

func appendOnce(list []string, item string) []string {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

// knownLeaks is what a backend has found out about its module and the keys on it. It is safe for concurrent use.
type knownLeaks struct {
	mu        sync.Mutex
	module    leakList            // found with temporary keys
	transport leakList            // of the transport key on the token
	wrapping  map[uint32]leakList // of the wrapping keys on the token, by version
	unchecked []string            // mechanisms of which it isn't known whether they leak

	names, warning string // for hsm.Info
}

// update runs change under the lock, and rebuilds the warning about the ways to extract keys from the module.
func (k *knownLeaks) update(change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change()

	var names, sentences []string
	for _, t := range slices.Concat(k.module, k.transport).failedTrials() {
		names = append(names, t.Leak)
		sentences = append(sentences, "Leak "+t.How+". "+t.Cure)
	}
	if len(k.module) > 0 {
		sentences = append(sentences,
			"No rotation closes a leak of the module. It is tried again when its process starts.")
	}
	for _, version := range slices.Sorted(maps.Keys(k.wrapping)) {
		if text := describeOldWrappingKey(version, k.wrapping[version], k.module); text != "" {
			sentences = append(sentences, text)
		}
	}

	k.names, k.warning = strings.Join(names, ", "), ""
	if sentences != nil {
		k.warning = "whoever has the module's PIN may be able to copy seeds. " + strings.Join(sentences, " ") +
			" No rotation protects seeds that were already copied, or replaces the binding key. " +
			`See "A module or a key that leaks" in hsm.md`
	}
}

// describeOldWrappingKey returns a warning if a stored wrapping key allows unsafe mechanisms that a newly made one
// wouldn't, and otherwise "".
func describeOldWrappingKey(version uint32, own, ofModule leakList) string {
	var ways []string
	for _, found := range own {
		if !slices.Contains(ofModule, found) {
			ways = appendOnce(ways, found.way)
		}
	}
	if ways == nil {
		return ""
	}

	return fmt.Sprintf("Version %d of the wrapping key isn't limited to RFC 5649: it also works with %s. To close that, "+
		"upgrade all nodes and the safe's machine, run `strongroom key rotate`, and retire version %[1]d.",
		version, strings.Join(ways, ", "))
}

// describe returns the names of the known ways to extract keys from the module, and the warning about them, for
// hsm.Info.
func (k *knownLeaks) describe() (names, warning string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.names, k.warning
}
