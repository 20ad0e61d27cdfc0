package machine

import (
	"bytes"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/sshpasskey"
)

// An entry of a policy's officers has one of two forms. The second one needs feature level 5, and only it can have passkeys.
//
//	NAME KEY
//	NAME account=ACCOUNT KEY [KEY...]
//
// A key is a line of an SSH public key file. ACCOUNT is the officer's own account in the tenant, percent-encoded.
const accountMarker = "account="

// NoAccount is the ACCOUNT of an officer who has none in the tenant.
const NoAccount = "none"

// Limits on a policy's list of officers, where its entries name the officers' own accounts: the keys of one officer,
// and the size of the list. The text that operators sign must hold both the old list and the new one.
const (
	MaxOfficerKeys  = 4
	maxOfficersText = 7500
)

// ParseOfficers reads the officers of a policy.
func ParseOfficers(entries []string) (all []Operator, err error) {
	for _, entry := range entries {
		officer, err := parseOfficer(entry)
		if err != nil {
			return nil, err
		}
		for _, other := range all {
			if other.Name == officer.Name || slices.ContainsFunc(officer.Keys(), other.HasKey) {
				return nil, fmt.Errorf("officer %s: the name or the key is there twice: each officer needs their own",
					officer.Name)
			}
			if officer.Account != NoAccount && other.IsOwnerOf(officer.Account) {
				return nil, fmt.Errorf("officer %s: %s has the same account: put all of a person's keys into one entry",
					officer.Name, other.Name)
			}
		}
		all = append(all, officer)
	}

	size := 0
	for _, officer := range all {
		if officer.Account != "" {
			size += len(officer.OfficerEntry())
		}
	}
	if size > maxOfficersText {
		return nil, fmt.Errorf("the list of officers takes %d bytes, but at most %d are allowed: list fewer keys",
			size, maxOfficersText)
	}
	return all, nil
}

// hasSeveralOfficersWithoutAccount reports whether two entries have NoAccount, which needs account.LevelSafeDefaults.
func hasSeveralOfficersWithoutAccount(entries []string) bool {
	officers, _ := ParseOfficers(entries) // the caller checks the list
	return len(slices.DeleteFunc(officers, func(o Operator) bool { return !o.IsOwnerOf(NoAccount) })) > 1
}

func parseOfficer(entry string) (Operator, error) {
	name, rest, _ := strings.Cut(strings.TrimSpace(entry), " ")
	if !isValidOperatorName(name) {
		return Operator{}, errors.New("each officer must be a name from a-z, 0-9, dot, hyphen and underscore, a space, and an SSH public key")
	}
	words := strings.Fields(rest)
	if len(words) == 0 || !strings.HasPrefix(words[0], accountMarker) {
		return parseOfficerKey(name, rest)
	}
	owned, err := url.PathUnescape(strings.TrimPrefix(words[0], accountMarker))
	if err != nil || owned == "" || len(owned) > account.MaxAccount {
		return Operator{}, fmt.Errorf("officer %s: account= must be followed by the name of their account, percent-encoded", name)
	}

	var keys [][]byte
	for i := 1; i < len(words); i++ {
		if !strings.HasPrefix(words[i], "AAAA") { // a key's type, or its comment
			continue
		}
		one, err := parseOfficerKey(name, words[i-1]+" "+words[i])
		if err != nil {
			return Operator{}, err
		}
		keys = append(keys, one.Key)
	}

	if len(keys) == 0 || len(keys) > MaxOfficerKeys {
		return Operator{}, fmt.Errorf("officer %s: the account must be followed by 1 to %d SSH public keys", name, MaxOfficerKeys)
	}
	return Operator{Name: name, Key: keys[0], MoreKeys: keys[1:], Account: owned}, nil
}

func parseOfficerKey(name, line string) (Operator, error) {
	officer, err := ParseOperator(name, line)
	if err == nil {
		_, err = officer.parseKey()
	}
	if err != nil {
		return officer, fmt.Errorf(
			"officer %s: the name must be followed by a line of ssh-keygen -t ed25519, such as ssh-ed25519 AAAA…", name)
	}
	return officer, nil
}

// OfficerEntry formats the officer as an entry of a policy, without the keys' comments.
func (o Operator) OfficerEntry() string {
	words := []string{o.Name}
	if o.Account != "" {
		words = append(words, accountMarker+url.PathEscape(o.Account))
	}
	for _, key := range o.Keys() {
		words = append(words, Operator{Key: key}.PublicKey())
	}
	return strings.Join(words, " ")
}

// Keys are all keys of an officer, as SSH encodes them.
func (o Operator) Keys() [][]byte { return append([][]byte{o.Key}, o.MoreKeys...) }

// HasKey reports whether a key is one of Keys.
func (o Operator) HasKey(key []byte) bool {
	return slices.ContainsFunc(o.Keys(), func(own []byte) bool { return bytes.Equal(own, key) })
}

// Passkeys returns the officer's keys that are WebAuthn passkeys. Only an officer with an Account has any.
func (o Operator) Passkeys() (passkeys []sshpasskey.Key) {
	for _, key := range o.Keys() {
		if passkey, is := sshpasskey.ParseKey(key); is && o.Account != "" {
			passkeys = append(passkeys, passkey)
		}
	}
	return passkeys
}

// SSHSigners returns an Operator for each of the officer's keys that isn't a passkey. Only those keys can sign a
// session.
func (o Operator) SSHSigners() (signers []Operator) {
	for _, key := range o.Keys() {
		if _, isPasskey := sshpasskey.ParseKey(key); !isPasskey || o.Account == "" {
			signers = append(signers, Operator{Name: o.Name, Key: key})
		}
	}
	return signers
}

// IsOwnerOf reports whether name is the account in the officer's entry, ignoring case.
func (o Operator) IsOwnerOf(name string) bool {
	return o.Account != "" && strings.EqualFold(o.Account, name)
}

// keptOfficers compares two lists of a tenant's officers, and returns the entries of next that grant nothing new: they
// are in old, unchanged or with fewer keys.
func keptOfficers(old, next []string) (kept []string) {
	for _, entry := range old {
		was, _ := parseOfficer(entry) // it was checked when the policy was set
		i := slices.IndexFunc(next, func(other string) bool {
			current, err := parseOfficer(other)
			hasNewKey := slices.ContainsFunc(current.Keys(), func(key []byte) bool { return !was.HasKey(key) })
			return other == entry ||
				err == nil && was.Account != "" && current.Account == was.Account &&
					current.Name == was.Name && !hasNewKey
		})
		if i >= 0 {
			kept = append(kept, next[i])
		}
	}
	return kept
}
