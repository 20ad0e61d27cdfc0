package company

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/cluster/sshpasskey"
)

// officer is a table in [officers], or an entry of a policy.
type officer struct {
	Name    string
	Account string   `toml:"account"`
	Keys    []string `toml:"keys" example:"[\"ssh-ed25519 AAAA…\"]"` // without comments
}

func (o officer) door() string { return "officers." + o.Name }

func (o officer) entry() string {
	words := []string{o.Name}
	if o.Account != "" {
		words = append(words, "account="+url.PathEscape(o.Account))
	}
	return strings.Join(append(words, o.Keys...), " ")
}

// parseOfficers reads entries that have been checked.
func parseOfficers(entries []string) (all []officer) {
	parsed, _ := machine.ParseOfficers(entries)
	for _, p := range parsed {
		o := officer{Name: p.Name, Account: p.Account}
		for _, key := range p.Keys() {
			o.Keys = append(o.Keys, machine.Operator{Key: key}.PublicKey())
		}
		all = append(all, o)
	}
	return all
}

func indexOfOfficer(entries []string, name string) int {
	return slices.IndexFunc(entries, func(entry string) bool { return strings.HasPrefix(entry, name+" ") })
}

// findOfficer returns one without keys if there is none.
func findOfficer(entries []string, name string) officer {
	all := parseOfficers(entries)
	if i := slices.IndexFunc(all, func(o officer) bool { return o.Name == name }); i >= 0 {
		return all[i]
	}
	return officer{Name: name}
}

func isPasskey(line string) bool {
	key, _ := machine.ParseOperator("", line) // it has been checked
	_, is := sshpasskey.ParseKey(key.Key)
	return is
}

func decodeOfficers(file config.Report, tables table) (all []officer) {
	for _, name := range sortedKeys(tables) {
		o, report := officer{Name: name}, file.Table(name)
		report.Decode(tableAt(tables, name), &o)
		for i, line := range o.Keys {
			line, err := textfile.ConvertSSHKeys(line)
			key, errKey := machine.ParseOperator(name, line)
			if o.Keys[i] = key.PublicKey(); err != nil || errKey != nil || o.Keys[i] == "" {
				report.Addf("keys: number %d must be the line of an Ed25519 or P-256 public key, such as ssh-ed25519 AAAA…", i+1)
			}
		}
		switch {
		case !node.ValidName(name):
			report.Addf("the name %s", node.NameRule)
		case o.Account == "" && len(o.Keys) != 1, len(o.Keys) > machine.MaxOfficerKeys:
			report.Addf("must be a table with an account and up to %d keys", machine.MaxOfficerKeys)
		case o.Account == machine.NoAccount && len(o.Keys) == 0:
			report.Addf("keys: an officer without an account needs an SSH key")
		case o.Account != "" && !wire.IsAccountName(o.Account):
			report.Addf("account: must be the name of an account, of up to %d bytes", wire.MaxAccountName)
		}
		all = append(all, o)
	}
	return all
}

// officerChoice decides which keys the officers of the file get.
//
// One without keys in the file keeps those in the policy. They get their account's passkeys only while the tenant has no officers, or if
// the operator asks for it. Otherwise, whoever adds a passkey to that account would get into the next proposal.
type officerChoice struct {
	listed    []officer
	present   []string
	open      []string // doors
	approvals int
}

func (c officerChoice) takesPasskeys(o officer) bool {
	return len(o.Keys) == 0 && (len(c.present) == 0 || slices.Contains(c.open, o.door()))
}

// listAccounts returns those whose passkeys chooseEntries needs.
func (c officerChoice) listAccounts() (accounts []string) {
	for _, o := range c.listed {
		if c.takesPasskeys(o) {
			accounts = append(accounts, o.Account)
		}
	}
	return accounts
}

func (c officerChoice) chooseEntries(passkeys map[string][]passkey) (entries, notes []string) {
	for _, o := range c.listed {
		takesPasskeys := c.takesPasskeys(o)
		if was := findOfficer(c.present, o.Name); len(o.Keys) == 0 && cmp.Or(was.Account, o.Account) == o.Account {
			o.Keys = was.Keys
		}
		if own := passkeys[o.Account]; takesPasskeys && len(own) > 0 {
			o.Keys = slices.DeleteFunc(o.Keys, isPasskey)
			for _, k := range own[:min(len(own), machine.MaxOfficerKeys-len(o.Keys))] {
				o.Keys = append(o.Keys, k.SSHKey)
				notes = append(notes, fmt.Sprintf("have %s confirm that this is theirs: %s, %s", o.Name, describeKey(k.SSHKey), k.Description))
			}
		}
		switch {
		case len(o.Keys) > 0:
			entries = append(entries, o.entry())
		case takesPasskeys:
			notes = append(notes, fmt.Sprintf("%s is not an officer yet: when the account %q has a "+
				"passkey, run apply again", o.Name, o.Account))
		default:
			notes = append(notes, fmt.Sprintf("%s is not an officer, and may have been removed on purpose. "+
				"--open %s takes their passkeys", o.Name, o.door()))
		}
	}
	enough := account.ManagedPolicy{OfficerApprovals: uint8(c.approvals)}.Approvals() + 1
	if len(c.present) == 0 && len(entries) < min(enough, len(c.listed)) {
		return nil, append(notes, fmt.Sprintf("operators sign resets until %d officers have a key, "+
			"because an officer can't approve their own reset", min(enough, len(c.listed))))
	}
	slices.SortStableFunc(entries, func(x, y string) int { return c.rankEntry(x) - c.rankEntry(y) })
	return entries, notes
}

// rankEntry keeps the present order, because another one would need signatures.
func (c officerChoice) rankEntry(entry string) int {
	name, _, _ := strings.Cut(entry, " ")
	if i := indexOfOfficer(c.present, name); i >= 0 {
		return i
	}
	return len(c.present)
}

func describeKey(line string) string {
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
	switch {
	case err != nil:
		return "a key that can't be read"
	case isPasskey(line):
		return "the passkey " + ssh.FingerprintSHA256(key)
	}
	return "the SSH key " + ssh.FingerprintSHA256(key)
}

func describeOfficerChanges(present, wanted []string) (lines []string) {
	describeExtraKeys := func(verb string, entries, others []string) {
		for _, o := range parseOfficers(entries) {
			for _, key := range o.Keys {
				if !slices.Contains(findOfficer(others, o.Name).Keys, key) {
					lines = append(lines, fmt.Sprintf("%s: %s %s", o.door(), verb, describeKey(key)))
				}
			}
		}
	}
	describeExtraKeys("add", wanted, present)
	describeExtraKeys("remove", present, wanted)
	for _, o := range parseOfficers(wanted) {
		if was := findOfficer(present, o.Name); was.Account != o.Account {
			lines = append(lines, fmt.Sprintf("%s: account: %q -> %q", o.door(), was.Account, o.Account))
		}
	}
	if slices.Sort(lines); lines == nil && !slices.Equal(present, wanted) {
		return []string{"officers: another order"}
	}
	return lines
}

// checkNewOfficersHaveAccounts says in the file's terms what the cluster would refuse. Stored entries stay valid.
func checkNewOfficersHaveAccounts(present, wanted []string) error {
	officers, err := machine.ParseOfficers(wanted)
	for _, o := range officers {
		if o.Account == "" && !slices.Contains(present, o.OfficerEntry()) {
			return fmt.Errorf("officers: %s: add account = \"NAME\", so that they can't approve the reset of their own "+
				"account, or account = %q if they have none", o.Name, machine.NoAccount)
		}
	}
	return err
}
